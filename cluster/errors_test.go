package cluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// If a command is refused while a leader is known, the error names that leader instead of saying that
// there is none.
func TestARefusalNamesTheLeaderThatIsKnown(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ string, cfg *Config) { cfg.tuning.leaderWait = 0 })
		n := c.leader()
		n.batcher.SetOpen(false)
		_, err := n.Do(within(t), &fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"})
		if cause := fsm.CauseOf(err); !errors.Is(err, fsm.ErrNoLeader) || !strings.HasPrefix(cause, "the leader, a, ") {
			t.Errorf("the cause of %v is %q", err, cause)
		}
	})
}
