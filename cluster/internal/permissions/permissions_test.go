package permissions

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
)

type anyHolder struct{ permit.Holder }

// leading returns the checker of a leader whose reads go to the given function.
func leading(t *testing.T, read func(context.Context) error) *Checker {
	n := parttest.New(t, nil)
	n.Raft.BeginLeadership(&raftview.Leadership{})
	return New(Config{Raft: n.Raft, Mesh: n.Mesh, Read: func(ctx context.Context, _ fsm.Query) (fsm.QueryResult, error) {
		return fsm.QueryResult{}, read(ctx)
	}})
}

func TestOnlyAWithdrawalStopsTheWork(t *testing.T) {
	for _, readErr := range []error{nil, fsm.ErrNoLeader, context.DeadlineExceeded, permit.Withdrawn{}} {
		err := leading(t, func(context.Context) error { return readErr }).Confirm(permit.With(t.Context(), anyHolder{}))
		if stops := errors.Is(readErr, permit.ErrWithdrawn); (err != nil) != stops {
			t.Errorf("after a read that ended with %v, Confirm returned %v", readErr, err)
		}
	}
}

func TestAHangingLeaderLeavesTheWorkMostOfItsTime(t *testing.T) {
	for _, timeout := range []time.Duration{400 * time.Millisecond, 2 * time.Second, time.Minute} {
		ctx, cancel := context.WithTimeout(permit.With(t.Context(), anyHolder{}), timeout)
		allowed := timeout
		err := leading(t, func(ctx context.Context) error {
			deadline, _ := ctx.Deadline()
			allowed = time.Until(deadline)
			return nil
		}).Confirm(ctx)
		cancel()
		if err != nil || allowed > min(timeout/4, confirmTimeout) {
			t.Errorf("the leader may take %v of a timeout of %v, and the error is %v", allowed, timeout, err)
		}
	}
}
