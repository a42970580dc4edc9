package host_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// stall holds up the first claim that passes it, until resume is closed.
type stall struct {
	used   atomic.Bool
	resume chan struct{}
}

func (s *stall) pass() {
	if !s.used.Swap(true) {
		<-s.resume
	}
}

type stallingRedis struct {
	*fakeRedis
	*stall
}

func (s stallingRedis) Claim(ctx context.Context, c channel.Claim, t channel.Terms) (channel.Decision, error) {
	if c.Key == fsm.FingerprintOf("k") { // The host's health checks claim another key.
		s.pass()
	}
	return s.fakeRedis.Claim(ctx, c, t)
}

type stallingNode struct {
	*node
	*stall
}

func (n stallingNode) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	if c.Op == fsm.OpClaim || c.Op == fsm.OpClaimAndSend {
		n.pass()
	}
	return n.node.Do(ctx, c)
}

func (r *rig) enqueued() int {
	count := 0
	for {
		result, _ := r.node.Do(r.Context(), &fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"})
		if result.Code != fsm.CodeOK {
			return count
		}
		count++
	}
}

func TestDenyRunsAKeyOnceIfItsClaimStallsDuringAChangeOfStore(t *testing.T) {
	for name, c := range map[string]struct {
		from, to, steps string
		messages        int
	}{
		"from Redis":                {"store", "", twoEnqueues, 2},
		"from Redis to one command": {"store", "", oneEnqueue, 1},
		"to Redis":                  {"", "store", twoEnqueues, 2},
		"from one command to Redis": {"", "store", oneEnqueue, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				first := &stall{resume: make(chan struct{})}
				store := stallingRedis{newFakeRedis(), first}
				r := &rig{T: t, node: newNode(t, false), steps: c.steps}
				r.startHost(stallingNode{r.node, first}, func(context.Context, string) (channel.RemoteStore, error) { return store, nil })
				r.connector("redis://h:1")
				r.useStore("deny", c.from)
				stalled := make(chan error)
				go func() {
					_, err := r.host.Deliver(t.Context(), "in", &channel.Delivery{Header: http.Header{"Idempotency-Key": {"k"}}})
					stalled <- err
				}()
				synctest.Wait()

				r.useStore("deny", c.to)
				r.expect("k", "")
				close(first.resume)
				if err := <-stalled; r.kind(err) == "" {
					t.Errorf("the stalled delivery gives %v, want a refusal", err)
				}
				r.expect("k", channel.KindDuplicate)
				if got := r.enqueued(); got != c.messages {
					t.Errorf("the queue has %d messages, want %d", got, c.messages)
				}
			})
		})
	}
}

// forgetfulNode is a node that cannot record a change of store while its failing field is set.
type forgetfulNode struct {
	*node
	failing atomic.Bool
}

func (n *forgetfulNode) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	if n.failing.Load() && c.Op == fsm.OpPutDocument {
		return fsm.Result{}, fsm.ErrNotApplied
	}
	return n.node.Do(ctx, c)
}

func TestDenyUsesANewStoreOnlyOnceTheChangeIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, node: newNode(t, false), steps: twoEnqueues}
		n := &forgetfulNode{node: r.node}
		r.startHost(n, newFakeRedis().open)
		r.connector("redis://h:1")
		r.useStore("deny", "store")
		n.failing.Store(true)
		r.useStore("deny", "")
		r.expect("k", channel.KindStoreDown)
		n.failing.Store(false)
		r.useStore("deny", "")
		r.expect("k", "")
	})
}
