package snapshot_test

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// sharingMachine has two queues, each with one publish from before the cluster shared payloads and two from
// afterwards.
func sharingMachine(t testing.TB) *fsm.Machine {
	f := newFeeder(t)
	f.apply(fsm.AdoptRules(fsm.Topics, false))
	f.do(fsm.Command{Op: fsm.OpCreateTopic, Topic: "orders"})
	for _, queue := range []string{"a", "b"} {
		f.create(queue, fsm.DefaultSettings())
		f.do(fsm.Command{Op: fsm.OpSubscribe, Topic: "orders", Queue: queue, Subscription: &fsm.Subscription{}})
	}
	f.do(fsm.Command{Op: fsm.OpSend, Topic: "orders", Payload: "separate"})
	f.apply(fsm.AdoptRules(fsm.SharedPayloads, false))
	f.do(fsm.Command{Op: fsm.OpSend, Topic: "orders", Payload: "shared"})
	f.do(fsm.Command{Op: fsm.OpSend, Topic: "orders", Payload: "another"})
	return f.m
}

func TestGoldenSharedPayloads(t *testing.T) {
	checkGolden(t, "testdata/v6-shared.snapshot", sharingMachine(t))
}

// The golden file is only read, because the compressed bytes may differ between processors.
func TestCompressedPayloadsStayCompressed(t *testing.T) {
	payload := strings.Repeat("order ", 1000)
	f := &feeder{t: t, m: sharingMachine(t)}
	f.index = f.m.AppliedIndex()
	f.do(*(&fsm.Command{Op: fsm.OpSend, Topic: "orders", Payload: payload}).Compressed())
	f.do(*(&fsm.Command{Op: fsm.OpSend, Queue: "a", Payload: payload}).Compressed())
	whole, files := write(t, f.m), shelved(f.m)
	var inlined bytes.Buffer
	if err := snapshot.Inline(&inlined, bytes.NewReader(writeReferring(t, f.m, files)), files); err != nil || !bytes.Equal(inlined.Bytes(), whole) {
		t.Errorf("a transfer differs from a backup: %v", err)
	}
	recorded, err := os.ReadFile("testdata/v6-compressed.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	for _, data := range [][]byte{whole, recorded} {
		m, err := snapshot.Read(bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		found := 0
		for q := range m.Image().Queues() {
			for message := range q.Contents(m.NowMs()) {
				if message.Load() == nil && message.Payload == payload {
					found++
				}
			}
		}
		if found != 3 || len(data) > len(payload)/2 {
			t.Errorf("a snapshot of %d bytes has the payload in %d messages", len(data), found)
		}
	}
}

func TestASharedPayloadIsSavedOnce(t *testing.T) {
	m := sharingMachine(t)
	whole := write(t, m)
	if separate, shared := bytes.Count(whole, []byte("separate")), bytes.Count(whole, []byte("shared")); separate != 2 || shared != 1 {
		t.Errorf("the payloads are saved %d and %d times", separate, shared)
	}
	files := shelved(m)
	var inlined bytes.Buffer
	if err := snapshot.Inline(&inlined, bytes.NewReader(writeReferring(t, m, files)), files); err != nil || !bytes.Equal(inlined.Bytes(), whole) {
		t.Errorf("a transfer differs from a backup: %v", err)
	}
}

func TestALostSharedPayloadNamesAllItsMessages(t *testing.T) {
	m := sharingMachine(t)
	for run := range m.Image().Oldest() {
		m.Move(run, strings.NewReader(strings.Replace(strings.Join(run.Texts, ""), "shared", "shaved", 1)), 0)
	}
	var backup bytes.Buffer
	if err := snapshot.WriteBackup(&backup, m.Image(), func(fsm.Stored, error) (string, error) { return "", snapshot.ErrLeaveOut }); err != nil {
		t.Fatal(err)
	}
	const want = "[message 2-2 of queue a in spool default message 3-2 of queue b in spool default]"
	if _, lost, err := snapshot.Scan(bytes.NewReader(backup.Bytes()), nil); err != nil || fmt.Sprint(lost) != want {
		t.Errorf("the backup lacks %v: %v", lost, err)
	}
	m, err := snapshot.Read(&backup)
	if err != nil {
		t.Fatal(err)
	}
	lost := snapshot.LeftOut(m)
	if lost.Drop(m); fmt.Sprint(lost) != want || m.PayloadSizes().Placed != 0 {
		t.Errorf("a restore discards %v, and leaves %+v", lost, m.PayloadSizes())
	}
}
