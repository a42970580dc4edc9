package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestMetadataIsWrittenConditionally(t *testing.T) {
	r := newDeliveryRig(t, nil)
	uid := r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "m", Metadata: &fsm.Metadata{Text: "first"}}).Queue.UID
	write := fsm.Command{Op: fsm.OpUpdateThisQueue, Queue: "m", UID: uid, Metadata: &fsm.Metadata{Text: "second", Revision: 1}}
	r.ok(write)
	write.Patch = fsm.Patch{Set: fsm.FieldPaused, To: fsm.Settings{Paused: true}}
	r.want(fsm.CodeVersionConflict, write)
	got := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "m"}).Queues[0]
	if got.Metadata != (fsm.Metadata{Text: "second", Revision: 2}) || got.Settings.Paused {
		t.Errorf("the queue is %s", show(got))
	}
}
