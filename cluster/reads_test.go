package cluster

import (
	"context"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// A cancelled read returns an error, because its result could be incomplete.
func TestACancelledReadReturnsAnError(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 20 { // Repeat, because the read may or may not start before it sees the cancellation.
			if a, err := n.readLocal(ctx, fsm.Query{Kind: fsm.QuerySpools, Limit: 1}); err == nil {
				t.Errorf("it found %+v", a)
			}
		}
	})
}
