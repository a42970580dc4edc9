package client_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// TestSettleOptions combines every settle operation with every option, alone and in a batch. Either the
// option takes effect, or the request fails and the message stays leased.
func TestSettleOptions(t *testing.T) {
	t.Parallel()
	delayed := func(m client.MessageInfo) bool { return m.VisibleAt.Sub(m.CreatedAt) >= time.Hour }
	options := map[string]struct {
		client.Settle
		applied func(client.MessageInfo) bool
		accepts int // how many operations accept the option
	}{
		"delay":          {client.Settle{Delay: time.Hour}, delayed, 2},
		"past":           {client.Settle{Delay: -time.Hour}, func(m client.MessageInfo) bool { return m.State == "visible" }, 2},
		"backoff":        {client.Settle{Backoff: new(time.Hour)}, delayed, 2},
		"two-delays":     {client.Settle{Delay: time.Minute, Backoff: new(time.Hour)}, delayed, 0},
		"reason":         {client.Settle{Reason: "why"}, func(m client.MessageInfo) bool { return m.Reason == "why" }, 2},
		"lease":          {client.Settle{LeaseFor: 2 * time.Hour}, func(m client.MessageInfo) bool { return m.LeaseExpiresAt.Sub(m.CreatedAt) >= 2*time.Hour }, 1},
		"negative-lease": {client.Settle{LeaseFor: -time.Hour}, delayed, 0},
	}
	for name, option := range options {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, accepted := newSpool(t, address, client.Settings{LeaseTimeoutSeconds: new(3600)}), 0
			for _, batch := range []bool{false, true} {
				for op := client.OpAck; op <= client.OpRenew; op++ {
					s.send(client.Message{})
					settle := option.Settle
					settle.Op, settle.Lease = op, s.receive("q").Lease
					var err error
					if batch {
						_, err = s.SettleBatch(t.Context(), []client.Settle{settle})
					} else {
						err = s.Settle(t.Context(), settle)
					}
					left := s.messages()
					if len(left) != 1 || err == nil && !option.applied(left[0]) || err != nil && left[0].State != "pending" {
						t.Fatalf("operation %d (batch: %v) returned %v and left %+v", op, batch, err, left)
					}
					if err == nil {
						accepted++
					}
					must(t, s.Cancel(t.Context(), left[0].Handle))
				}
			}
			if accepted != 2*option.accepts {
				t.Errorf("%d calls succeeded, want %d", accepted, 2*option.accepts)
			}
		})
	}
}

// An invalid option must cause an error instead of being replaced by its default.
func TestUnusableOptionsAreRejected(t *testing.T) {
	t.Parallel()
	s, ctx := newSpool(t, address, client.Settings{}), t.Context()
	s.send(client.Message{}, client.Message{})
	lease := s.receive("q").Lease
	second := func(_ any, err error) error { return err }
	run := func(c client.Consumer) error {
		c.Client, c.Queue, c.Handle = s.Client, "missing", succeed
		return c.Run(ctx)
	}
	for name, err := range map[string]error{
		"client timeout":      second(client.New(client.Config{Nodes: []string{address}, Timeout: -1})),
		"password":            second(client.New(client.Config{Nodes: []string{"http://user:password@" + strings.TrimPrefix(address, "http://")}})),
		"workers":             run(client.Consumer{Workers: -1}),
		"handler timeout":     run(client.Consumer{Timeout: -1}),
		"consumer lease":      run(client.Consumer{LeaseFor: -1}),
		"blank receive key":   second(s.ReceiveWith(ctx, "q", client.ReceiveOptions{Key: "  "})),
		"receive lease":       second(s.ReceiveBatchWith(ctx, "q", 1, client.ReceiveOptions{LeaseFor: -1})),
		"single per group":    second(s.ReceiveWith(ctx, "q", client.ReceiveOptions{PerGroup: 2})),
		"renewal":             second(s.RenewFor(ctx, lease, -1)),
		"blank key":           second(s.Send(ctx, "q", client.Message{Key: " "})),
		"blank key in batch":  second(s.SendBatch(ctx, "q", []client.Message{{Key: " "}})),
		"blank group":         second(s.Send(ctx, "q", client.Message{Group: " "})),
		"key and hash":        second(s.Send(ctx, "q", client.Message{Key: "k", KeyHash: "00112233445566778899aabbccddeeff"})),
		"attribute in batch":  second(s.SendBatch(ctx, "q", []client.Message{{Attributes: map[string]string{"a": "\xff"}}})),
		"rate of a purge":     second(s.OpenJob(ctx, "q", client.Job{ID: "j", Action: client.DiscardAll, PerSecond: 1})),
		"target of a purge":   second(s.OpenJob(ctx, "q", client.Job{ID: "j", Action: client.DiscardAll, To: "q"})),
		"key without a spool": second(s.PutKey(ctx, client.Key{ID: client.KeyID(client.NewKey()), Name: "none", Scopes: []string{"read"}, Spools: []string{}})),
	} {
		if err == nil || errors.Is(err, client.QueueNotFound) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if stats := s.stats(); stats.Visible != 1 || stats.Total != 2 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
}
