package snapshot_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// The bits of a kind of job.
const (
	withKey = 1 << iota
	withGroup
	withTenant
	finished
	withResult
	kindsOfJobs
)

// The disk reserve allows for a snapshot that is a quarter larger than its estimate. Millions of messages have longer
// numbers than these, and use a part of that allowance.
func TestTheEstimateOfASnapshotIsNearItsSize(t *testing.T) {
	for kind := range kindsOfJobs {
		f := newFeeder(t)
		f.apply(fsm.AdoptRules(fsm.Results, false))
		f.create("q", fsm.Settings{DedupWindowSeconds: 3600, ResultRetentionSeconds: 3600, RetentionSeconds: 3600})
		for i := range 600 {
			f.addJob(kind, i)
		}
		data := writeReferring(t, f.m, shelvedWhole(f.m))
		size, estimate := int64(len(data)), f.m.RecordBytes()
		if size > estimate+estimate/10 || estimate > size+size/3 {
			t.Errorf("kind %05b: the snapshot has %d bytes, and its estimate is %d", kind, size, estimate)
		}
		f.nowMs += 2 * 3600 * 1000
		f.addJob(kind, 0)
		restored, err := snapshot.Read(bytes.NewReader(write(t, f.m)))
		if err != nil {
			t.Fatal(err)
		}
		if kept, counted := f.m.RecordBytes(), restored.RecordBytes(); kept != counted {
			t.Errorf("kind %05b: after expiries the estimate is %d, but %d after a restore", kind, kept, counted)
		}
	}
}

func (f *feeder) addJob(kind, number int) {
	send := sendCommand("q", "", "job", 0)
	if kind&withKey != 0 {
		send = sendCommand("q", fmt.Sprint(number), "job", 0)
	}
	if kind&withGroup != 0 {
		send.Envelope, _ = fsm.NewEnvelope(fmt.Sprint(number%3), nil)
	}
	if kind&withTenant != 0 {
		send.Envelope, _ = send.Envelope.WithTenant(strings.Repeat("t", 100))
	}
	f.do(send)
	if kind&withResult != 0 {
		f.do(fsm.Command{Op: fsm.OpAck, Token: f.receive("q"), HasResult: true, Payload: "done"})
	} else if kind&finished != 0 {
		f.settle(fsm.OpAck, f.receive("q"))
	}
}

// shelvedWhole is like [shelved], but moves all payloads.
func shelvedWhole(m *fsm.Machine) shelf {
	s := make(shelf)
	for run := range m.Image().Oldest() {
		file := strings.NewReader(strings.Join(run.Texts, ""))
		s[fmt.Sprint("file ", len(s))] = file
		m.Move(run, file, 0)
	}
	return s
}
