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

func (n *leaderless) Read(ctx context.Context, q fsm.Query) (fsm.Answer, error) {
	if n.lost.Load() {
		<-ctx.Done()
		return fsm.Answer{}, fsm.ErrNoLeader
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

// newcomer is a node that has not applied the adoption of any log version yet.
type newcomer struct{ *node }

func (newcomer) Rules() fsm.Version              { return 0 }
func (newcomer) AppliedIndex() uint64            { return 0 }
func (newcomer) PeerVersions() map[string]string { return nil }
func (n newcomer) AdoptedRules() fsm.Version     { return n.node.Rules() }

func TestANewNodeReadsKafkaWithTheClustersLogVersion(t *testing.T) {
	n, versions := newNode(t, false), make(chan fsm.Version, 1)
	n.do(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in",
		Payload: `{"steps": [{"enqueue": {"queue": "q"}}], "ingress": {"kafka": {"brokers": ["b:1"], "topic": "t", "group": "g"}}}`})
	h := host.Start(host.Config{Node: newcomer{n}, Logger: slog.New(slog.DiscardHandler), Kafka: func(_ *channel.KafkaIngress, in channel.Intake) (channel.Ingress, error) {
		versions <- in.Rules()
		return &topic{in, make(chan struct{})}, nil
	}})
	defer h.Close(t.Context())
	if got := <-versions; got != fsm.LastVersion {
		t.Errorf("the Kafka consumer was given the log version %d", got)
	}
}
