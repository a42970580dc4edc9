package host_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/fsm"
)

// leaderless is a node whose reads can wait for a leader in vain.
type leaderless struct {
	*node
	lost atomic.Bool
}

func (n *leaderless) Read(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) {
	if n.lost.Load() {
		<-ctx.Done()
		return fsm.QueryResult{}, fsm.ErrNoLeader
	}
	return n.node.Read(ctx, q)
}

func TestANodeThatIsCutOffRejectsWithoutWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &leaderless{node: newNode(t, false)}
		h := host.Start(host.Config{Node: n, Logger: slog.New(slog.DiscardHandler)})
		defer h.Close(t.Context())
		synctest.Wait()
		n.lost.Store(true)
		for i, waits := range []bool{true, false, false} {
			begun, refusal := time.Now(), errors.New("no key")
			_, err := h.Deliver(t.Context(), "in", &channel.Delivery{Authenticate: func() error { return refusal }})
			if err != refusal || time.Now().After(begun) != waits {
				t.Errorf("delivery %d got %v after %v of virtual time", i, err, time.Since(begun))
			}
			synctest.Wait()
		}
	})
}
