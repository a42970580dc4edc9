package cluster

import (
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestOverdueExpiriesAreHurriedIfCommitsTakeLongerThanAStep(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const messages, retention = 20_000, time.Minute
		c := newCluster(t, 3, nil)
		leader := c.leader()
		patch := fsm.Patch{Set: fsm.FieldRetention, To: fsm.Settings{RetentionSeconds: uint32(retention.Seconds())}}
		mustDo(t, leader, fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: patch})
		c.fill("q", messages, 0)
		c.delayLinks(backlogStep * 3 / 4)
		time.Sleep(retention + backlogAge + timeStep)
		before := leader.replica.AppliedIndex()
		time.Sleep(3 * timeStep)
		if entries := leader.replica.AppliedIndex() - before; entries < 6 {
			t.Errorf("the leader applied %d entries in the time of three ordinary steps", entries)
		}
	})
}
