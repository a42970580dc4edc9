package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/testtier"
	"github.com/spoolraft/spoolraft/test/parts"
)

// TestReleasedServer runs the client against a real node of an earlier release, [parts.SecondRelease].
func TestReleasedServer(t *testing.T) {
	testtier.Need(t, testtier.All, "starts a process")
	t.Parallel()
	parts.NeedRelease(t)
	binary, err := parts.BuildCommit(parts.SecondRelease, t.TempDir())
	must(t, err)
	node := parts.StartClusterOf(t, binary, 1, "--faults")[0].URL

	t.Run("optional-features-are-left-out", func(t *testing.T) {
		s, ctx := newSpool(t, node, client.Settings{}), t.Context()
		// Each request uses a new client, which has to discover what the server supports.
		fresh := func() *client.Client {
			return newClient(t, func(c *client.Config) { c.Nodes, c.Spool = []string{node}, s.name })
		}
		s.send(make([]client.Message, 3)...)
		d, err := fresh().Receive(ctx, "q", time.Minute)
		must(t, err)
		rest, err := fresh().ReceiveBatch(ctx, "q", 2, time.Minute)
		must(t, err)
		must(t, fresh().Settle(ctx, client.Settle{Lease: d.Lease, Op: client.OpFail, Reason: "invalid"}))
		_, err = fresh().SettleBatch(ctx, []client.Settle{{Lease: rest[0].Lease, Op: client.OpNack, Reason: "busy"}})
		must(t, err)
		_, err = fresh().AckAndSend(ctx, rest[1].Lease, "q", client.Message{})
		must(t, err)
		if stats := s.stats(); stats.Failed != 1 || stats.NackedTotal != 1 || stats.AckedTotal != 1 || stats.Visible != 2 {
			t.Errorf("the queue is %+v", stats)
		}
	})

	t.Run("other-features-are-rejected", func(t *testing.T) {
		s, ctx := newSpool(t, node, client.Settings{}), t.Context()
		s.send(client.Message{})
		nack := client.Settle{Lease: s.receive("q").Lease, Op: client.OpNack, Backoff: new(time.Hour)}
		second := func(_ any, err error) error { return err }
		for name, err := range map[string]error{
			"group":        second(s.Send(ctx, "q", client.Message{Group: "g"})),
			"attributes":   second(s.SendBatch(ctx, "q", []client.Message{{Attributes: map[string]string{"a": "b"}}})),
			"lease length": second(s.ReceiveWith(ctx, "q", client.ReceiveOptions{LeaseFor: time.Hour})),
			"nack delay":   s.Settle(ctx, nack),
			"batch delay":  second(s.SettleBatch(ctx, []client.Settle{nack})),

			"tenant":          second(s.Send(ctx, "q", client.Message{Tenant: "a"})),
			"batch tenant":    second(s.SendBatch(ctx, "q", []client.Message{{Tenant: "a"}})),
			"tenant's purge":  second(s.OpenJob(ctx, "q", client.Job{ID: "j", Action: client.DiscardAll, Tenant: "a"})),
			"tenant limit":    second(s.UpdateQueue(ctx, "q", client.Settings{TenantConcurrency: new(1)})),
			"publish":         second(s.Publish(ctx, "q", client.Message{})),
			"ack-and-publish": second(s.AckAndPublish(ctx, nack.Lease, "q", client.Message{})),
		} {
			if !errors.Is(err, client.Refused) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if stats := s.stats(); stats.Total != 1 || stats.Pending != 1 {
			t.Errorf("the queue is %+v", stats)
		}
	})

	t.Run("a-stale-lease-proves-nothing", func(t *testing.T) {
		if err := staleAfterLostResponse(newSpool(t, node, client.Settings{})); !errors.Is(err, client.StaleToken) || !errors.Is(err, client.Unknown) {
			t.Errorf("the ack ended with %v", err)
		}
	})

	// The old server's batch responses have no creation times, so the consumer must receive messages one at a
	// time.
	t.Run("consumer-gets-creation-times", func(t *testing.T) {
		s := newSpool(t, node, client.Settings{})
		s.send(make([]client.Message, 8)...)
		consume(t, client.Consumer{Client: s.Client, Queue: "q", Workers: 8, DrainFor: time.Millisecond,
			Handle: func(ctx context.Context, d *client.Delivery) error {
				if d.CreatedAt.IsZero() {
					t.Errorf("message %s has no creation time", d.ID)
				}
				<-ctx.Done()
				return ctx.Err()
			}}, func(s client.Stats) bool { return s.Pending == 8 })
	})

	// The old server cannot delay a nacked message, so the consumer keeps a failed message leased during its
	// backoff. That message must not occupy the only worker. The consumer nacks it at shutdown.
	t.Run("backoff", func(t *testing.T) {
		s := newSpool(t, node, client.Settings{})
		s.send(client.Message{Payload: []byte("bad")}, client.Message{})
		var calls atomic.Int32
		consume(t, client.Consumer{
			Client: s.Client, Queue: "q", LeaseFor: time.Minute,
			Backoff: func(*client.Delivery, error) time.Duration { return time.Hour },
			Handle: func(_ context.Context, d *client.Delivery) error {
				if calls.Add(1); len(d.Payload) > 0 {
					return errors.New("no")
				}
				return nil
			},
		}, func(s client.Stats) bool { return s.AckedTotal == 1 && s.Pending == 1 })
		if stats := s.stats(); calls.Load() != 2 || stats.NackedTotal != 1 || stats.Visible != 1 {
			t.Errorf("after %d calls the queue is %+v", calls.Load(), stats)
		}
	})
}

// After a cluster has rejected a feature, the client uses that feature again only once /v1/features lists
// it. The client does not simply try again, because a partly upgraded cluster is slow to reject a request.
func TestUpgradeIsNoticed(t *testing.T) {
	t.Parallel()
	var listed, used atomic.Bool
	var rejected atomic.Int32
	node, _ := scriptedServer(t, func(w http.ResponseWriter, r *http.Request) {
		switch repeatable := r.URL.Query().Has("repeatable"); {
		case r.URL.Path == "/v1/features":
			listed.Store(true)
			_, _ = io.WriteString(w, `{"features":["delivery"]}`)
		case repeatable && !listed.Load():
			rejected.Add(1)
			refusal(503, "upgrade_pending")(w, r)
		default:
			used.Store(repeatable)
			w.WriteHeader(http.StatusNoContent)
		}
	})
	c := newClient(t, func(c *client.Config) { c.Nodes = []string{node} })
	must(t, eventually(t.Context(), func() error {
		if must(t, c.Ack(t.Context(), "lease")); !used.Load() {
			return errors.New("acks are still not repeatable")
		}
		return nil
	}))
	if rejected.Load() != 1 {
		t.Errorf("%d requests were rejected", rejected.Load())
	}
}
