package snapshot_test

import (
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// The disk reserve allows for a snapshot that is a quarter larger than its estimate.
func TestTheEstimateOfASnapshotIsNearItsSize(t *testing.T) {
	finish := func(f *feeder, ack fsm.Command) {
		f.send("q", "", "job", 0)
		ack.Token = f.receive("q")
		f.do(ack)
	}
	for name, add := range map[string]func(f *feeder, i int){
		"messages":       func(f *feeder, _ int) { f.send("q", "", "job", 0) },
		"keyed messages": func(f *feeder, i int) { f.send("q", fmt.Sprint(i), "job", 0) },
		"plain acks":     func(f *feeder, _ int) { finish(f, fsm.Command{Op: fsm.OpAck}) },
		"results":        func(f *feeder, _ int) { finish(f, fsm.Command{Op: fsm.OpAck, HasResult: true, Payload: "done"}) },
	} {
		f := newFeeder(t)
		f.apply(fsm.AdoptRules(fsm.Results, false))
		f.create("q", fsm.Settings{DedupWindowSeconds: 3600, ResultRetentionSeconds: 3600})
		for i := range 5_000 {
			add(f, i)
		}
		size := int64(len(write(t, f.m)))
		estimate := f.m.RecordBytes() + int64(f.m.PayloadSizes().InMemory)
		if size > estimate+estimate/4 || estimate > 2*size {
			t.Errorf("%s: the snapshot has %d bytes, and its estimate is %d", name, size, estimate)
		}
	}
}
