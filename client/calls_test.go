package client_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// TestQueueCalls follows a queue from creation to deletion.
func TestQueueCalls(t *testing.T) {
	t.Parallel()
	c, ctx := newClient(t), t.Context()
	queue := newQueue(t, c, client.Settings{MaxRetries: new(0)})
	made, err := c.Queue(ctx, queue)
	if err != nil || made.State != "active" || made.Settings.MaxRetries != 0 || made.Settings.LeaseTimeoutSeconds != 300 || made.CreatedAt.IsZero() {
		t.Errorf("made %+v, %v", made, err)
	}
	if _, err := c.CreateQueue(ctx, queue, client.Settings{}); !errors.Is(err, client.QueueExists) {
		t.Errorf("made again: %v", err)
	}
	limit := client.RateLimit{IntervalMicros: 1000, Burst: 5}
	if changed, err := c.UpdateQueue(ctx, queue, client.Settings{RecvRateLimit: &limit}); err != nil || *changed.Settings.RecvRateLimit != limit {
		t.Errorf("changed to %+v, %v", changed, err)
	}
	if page, err := c.Queues(ctx, client.List{Match: "^" + queue + "$", Limit: 1}); err != nil || len(page.Items) != 1 || page.Items[0].UID != made.UID {
		t.Errorf("listed %+v, %v", page, err)
	}
	var other *client.Error
	if _, err := c.UpdateQueueByUID(ctx, queue, "another", client.Settings{MaxRetries: new(9)}); !errors.As(err, &other) || other.Kind != client.QueueReplaced || other.Details.UID != made.UID {
		t.Errorf("changed by another's uid: %v", err)
	}
	if _, err := c.UpdateQueueByUID(ctx, queue, made.UID, client.Settings{MaxRetries: new(9)}); err != nil {
		t.Error(err)
	}
	if err := c.DeleteQueue(ctx, queue, "another"); !errors.Is(err, client.QueueReplaced) {
		t.Errorf("deleted by another's uid: %v", err)
	}
	sendOne(t, c, queue)
	if err := c.DrainQueue(ctx, queue, made.UID); err != nil {
		t.Error(err)
	}
	if _, err := c.Send(ctx, queue, client.Message{}); !errors.Is(err, client.QueueDeleting) {
		t.Errorf("sent to a draining queue: %v", err)
	}
	if err := c.DeleteQueue(ctx, queue, made.UID); err != nil {
		t.Error(err)
	}
}

// TestMessageCalls applies every message operation to one message.
func TestMessageCalls(t *testing.T) {
	t.Parallel()
	c, ctx := newClient(t), t.Context()
	queue := newQueue(t, c, client.Settings{})
	sent, err := c.Send(ctx, queue, client.Message{Payload: []byte("x"), Handle: true, Delay: 1500 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	seen, err := c.Inspect(ctx, sent.Handle)
	if err != nil || seen.ID != sent.ID || seen.State != "delayed" || string(seen.Payload) != "x" || !seen.VisibleAt.After(seen.CreatedAt) || !seen.ExpiresAt.IsZero() {
		t.Errorf("inspected %+v, %v", seen, err)
	}
	if err := c.Cancel(ctx, sent.Handle); err != nil {
		t.Error(err)
	}
	if err := c.Cancel(ctx, sent.Handle); !errors.Is(err, client.StaleToken) || !errors.Is(err, client.Refused) {
		t.Errorf("cancelled again: %v", err)
	}

	sendOne(t, c, queue)
	receive := func() *client.Delivery {
		t.Helper()
		d, err := c.Receive(ctx, queue, 5*time.Second)
		if err != nil || d == nil {
			t.Fatalf("received %+v, %v", d, err)
		}
		return d
	}
	if q, err := c.QueueCounts(ctx, queue); err != nil || q.Name != queue || q.Stats.Visible != 1 || q.Stats.SampledAt.IsZero() {
		t.Errorf("the queue is %+v, %v", q, err)
	}
	d := receive()
	if d.CreatedAt.IsZero() {
		t.Errorf("received %+v", d)
	}
	if until, err := c.Renew(ctx, d.Lease); err != nil || until.Before(d.LeaseExpiresAt) {
		t.Errorf("renewed until %v, %v, from %v", until, err, d.LeaseExpiresAt)
	}
	if err := c.Release(ctx, d.Lease, 0); err != nil {
		t.Error(err)
	}
	if err := c.Nack(ctx, receive().Lease); err != nil {
		t.Error(err)
	}
	d = receive()
	if d.Retries != 1 {
		t.Errorf("%d retries are counted after a release and a nack", d.Retries)
	}
	if err := c.Fail(ctx, d.Lease); err != nil {
		t.Error(err)
	}
	page, err := c.Messages(ctx, queue, client.MessageList{State: "failed", Handles: true, Limit: 5})
	if err != nil || len(page.Items) != 1 || page.Items[0].ID != d.ID || !page.Items[0].ExpiresAt.IsZero() {
		t.Fatalf("listed %+v, %v", page, err)
	}
	if err := c.Recover(ctx, page.Items[0].Handle, 0); err != nil {
		t.Error(err)
	}
	if err := c.Discard(ctx, receive().Lease); err != nil {
		t.Error(err)
	}
	if d, err := c.Receive(ctx, queue, 0); d != nil || err != nil {
		t.Errorf("an empty queue gave %+v, %v", d, err)
	}
}

// An invalid batch item does not affect the other items.
func TestBatchItems(t *testing.T) {
	t.Parallel()
	c, ctx := newClient(t), t.Context()
	queue := newQueue(t, c, client.Settings{})
	hash := "00112233445566778899aabbccddeeff"
	results, err := c.SendBatch(ctx, queue, []client.Message{
		{Payload: []byte("x"), Handle: true}, {Key: "\x01"}, {KeyHash: hash, Delay: time.Hour}, {KeyHash: hash},
	})
	if !errors.Is(err, client.Refused) || results[1].Err == nil || results[0].Handle == "" || !results[3].Duplicate || results[3].ID != results[2].ID {
		t.Errorf("sent %+v, %v", results, err)
	}
	deliveries, err := c.ReceiveBatch(ctx, queue, 10, time.Second)
	if err != nil || len(deliveries) != 1 || string(deliveries[0].Payload) != "x" || deliveries[0].LeaseExpiresAt.IsZero() {
		t.Fatalf("received %+v, %v", deliveries, err)
	}
	errs, err := c.SettleBatch(ctx, []client.Settle{
		{Lease: "nonsense", Op: client.OpAck}, {Lease: deliveries[0].Lease, Op: client.OpRenew}, {Lease: deliveries[0].Lease, Op: client.OpRelease, Delay: time.Hour},
	})
	if !errors.Is(err, client.InvalidToken) || !errors.Is(errs[0], client.InvalidToken) || slices.ContainsFunc(errs[1:], func(err error) bool { return err != nil }) {
		t.Errorf("settled with %v, %v", errs, err)
	}
	if results, err := c.SendBatch(ctx, "nowhere", []client.Message{{}, {}}); !errors.Is(err, client.QueueNotFound) || results[1].Err == nil {
		t.Errorf("sent to no queue: %+v, %v", results, err)
	}
	if results, err := c.SendBatch(ctx, queue, nil); err != nil || len(results) != 0 {
		t.Errorf("sent nothing: %+v, %v", results, err)
	}
}

// The sender's trace context is delivered with the message.
func TestTraceparents(t *testing.T) {
	t.Parallel()
	c, ctx := newClient(t), t.Context()
	queue := newQueue(t, c, client.Settings{})
	trace := func(n int) string { return fmt.Sprintf("00-4bf92f3577b34da6a3ce929d0e0e4736-%016x-01", n) }
	sent, err := c.Send(ctx, queue, client.Message{Payload: []byte("one"), Traceparent: trace(1), Handle: true})
	if err != nil {
		t.Fatal(err)
	}
	if m, err := c.Inspect(ctx, sent.Handle); err != nil || m.Traceparent != trace(1) || string(m.Payload) != "one" {
		t.Errorf("inspected %+v, %v", m, err)
	}
	d, err := c.Receive(ctx, queue, time.Minute)
	if err != nil || d.Traceparent != trace(1) || string(d.Payload) != "one" {
		t.Fatalf("received %+v, %v", d, err)
	}
	if _, err := c.AckAndSend(ctx, d.Lease, queue, client.Message{Traceparent: trace(2)}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.SendBatch(ctx, queue, []client.Message{{Payload: []byte("three"), Traceparent: trace(3)}, {Payload: []byte("four")}}); err != nil {
		t.Fatal(err)
	}
	got := ""
	all, err := c.ReceiveBatch(ctx, queue, 10, time.Minute)
	for _, d := range all {
		got += fmt.Sprintf("%s %s\n", d.Payload, d.Traceparent)
	}
	if want := " " + trace(2) + "\nthree " + trace(3) + "\nfour \n"; got != want || err != nil {
		t.Errorf("received\n%s, %v, want\n%s", got, err, want)
	}
}
