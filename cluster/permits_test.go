package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// testHolder holds the permit of an API key that may have changed since.
type testHolder struct {
	version, current uint64
	withdrawn        bool
	renewals         int
}

func (h *testHolder) Permit() fsm.Permit { return fsm.PermitOf(fsm.APIKeyDocument, "k", h.version) }

func (h *testHolder) Renew(context.Context) error {
	if h.renewals++; h.withdrawn {
		return permit.Withdrawn{}
	}
	h.version = h.current
	return nil
}

func TestAStalePermitIsRenewedOrWithdrawn(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil)
	makeQueue(t, c.leader(), "q")
	version := mustDo(t, c.leader(), fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: "k"}).Version
	var want []string
	for _, n := range c.others() {
		for _, h := range []*testHolder{{withdrawn: true}, {current: version}, {version: version, current: version}} {
			ctx, stale := permit.With(within(t), h), h.version != version
			key := fmt.Sprint(name(n), h.current, h.version)
			sends := []fsm.Command{keyed("q", key+"a", key+"a"), keyed("q", key+"b", key+"b"), fsm.SendInOrder([]fsm.Command{keyed("q", key+"c", key+"c")})}
			for i, o := range n.DoAll(ctx, sends) {
				if errors.Is(o.Err, permit.ErrWithdrawn) != h.withdrawn || !h.withdrawn && (o.Err != nil || o.Result.Code != fsm.CodeOK) {
					t.Errorf("%s, %+v: send %d got code %d and %v", name(n), h, i, o.Result.Code, o.Err)
				}
			}
			if !h.withdrawn {
				want = append(want, key+"a", key+"b", key+"c")
			}
			if !stale && h.renewals > 0 {
				t.Errorf("%s renewed a current permit", name(n))
			}
			h.version = 0
			if _, err := n.Read(ctx, fsm.Query{Kind: fsm.QuerySpool, Spool: fsm.DefaultSpool}); errors.Is(err, permit.ErrWithdrawn) != h.withdrawn {
				t.Errorf("%s, %+v: a read got %v", name(n), h, err)
			}
		}
	}
	var got []string
	for _, d := range mustDo(t, c.leader(), fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 100, MaxBytes: 1 << 20}).Deliveries {
		got = append(got, d.Payload)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the queue holds %v, want %v", got, want)
	}
}

func TestOnlyANodeThatIsOutOfReachIsUninformed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil)
	followers := c.followers()
	c.stop(name(followers[0]))
	for _, n := range []*Node{c.leader(), followers[1]} {
		await.UntilState(t, "only the stopped node is named", func() (bool, []string) {
			mustDo(t, n, fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: "k"})
			nodes := n.Uninformed(within(t))
			if !slices.Contains(nodes, name(followers[0])) {
				t.Fatalf("%s names only %v", name(n), nodes)
			}
			return len(nodes) == 1, nodes // On a busy machine, a running node can be late too.
		})
	}
}
