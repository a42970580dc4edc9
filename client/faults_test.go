package client_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

// faultySends injects every kind of fault into a queue's sends, both before and after the
// commit.
func faultySends(t *testing.T, c *client.Client, queue, operation string) {
	t.Helper()
	for _, rule := range []client.FaultRule{
		{Fault: "drop", Probability: 0.1},
		{Fault: "reset", Probability: 0.05},
		{Fault: "500", Probability: 0.05},
		{Fault: "500", When: "before", Probability: 0.05},
		{Fault: "502", Probability: 0.05},
		{Fault: "504", When: "before", Probability: 0.05},
		{Fault: "503", Probability: 0.1, Count: 2}, // Each 503 makes the client pause for a second.
	} {
		rule.Queue, rule.Operation = queue, operation
		fault(t, c, rule)
	}
}

// Each message is stored once, regardless of the faults.
func TestProducer(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	queue := newQueue(t, c, client.Settings{})
	faultySends(t, c, queue, "send")
	const senders, each = 50, 4
	var all sync.WaitGroup
	for s := range senders {
		all.Go(func() {
			for n := range each {
				key := fmt.Sprintf("order-%d-%d", s, n)
				if _, err := c.Send(t.Context(), queue, client.Message{Key: key, Payload: []byte(key)}); err != nil {
					t.Errorf("%s: %v", key, err)
				}
			}
		})
	}
	all.Wait()
	wantOnce(t, c, queue, senders*each)
}

// TestBatchProducer repeats TestProducer with batches, some of which contain a message that was
// sent before.
func TestBatchProducer(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	queue := newQueue(t, c, client.Settings{})
	faultySends(t, c, queue, "send_batch")
	const count = 2500
	messages := make([]client.Message, count)
	for i := range messages {
		key := fmt.Sprintf("order-%d", i)
		messages[i] = client.Message{Key: key, Payload: []byte(key)}
	}
	for _, some := range [][]client.Message{messages[:1], messages[:10], messages[5:60], messages} {
		if _, err := c.SendBatch(t.Context(), queue, some); err != nil {
			t.Fatal(err)
		}
	}
	wantOnce(t, c, queue, count)
}

// wantOnce receives and settles all messages of the queue. It checks that there are count distinct
// payloads, and that each occurs exactly once.
func wantOnce(t *testing.T, c *client.Client, queue string, count int) {
	t.Helper()
	times := map[string]int{}
	for {
		deliveries, err := c.ReceiveBatch(t.Context(), queue, 1000, 0)
		if err != nil {
			t.Fatal(err)
		}
		if len(deliveries) == 0 {
			break
		}
		settles := make([]client.Settle, len(deliveries))
		for i, d := range deliveries {
			times[string(d.Payload)]++
			settles[i] = client.Settle{Lease: d.Lease, Op: client.OpAck}
		}
		if _, err := c.SettleBatch(t.Context(), settles); err != nil {
			t.Fatal(err)
		}
	}
	if len(times) != count {
		t.Errorf("%d different messages are stored, want %d", len(times), count)
	}
	for payload, n := range times {
		if n != 1 {
			t.Errorf("%s is stored %d times", payload, n)
		}
	}
}

// If the response to a send without a key is lost, the client sends it again, and it is stored once.
func TestSendWithoutKeyIsStoredOnce(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	queue := newQueue(t, c, client.Settings{})
	fault(t, c, client.FaultRule{Fault: "drop", Queue: queue, Operation: "send", Count: 1})
	if sent, err := c.Send(t.Context(), queue, client.Message{Payload: []byte("x")}); err != nil || sent.Attempts != 2 || sent.Duplicate {
		t.Errorf("the lost answer became %+v and %v", sent, err)
	}
	wantOnce(t, c, queue, 1)
}

// Under faults, the consumer handles every message and leaves none in the queue.
func TestFaultyConsumer(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	queue := newQueue(t, c, client.Settings{LeaseTimeoutSeconds: new(1), MaxRetries: new(1000)})
	const count = 100
	for i := range count {
		if _, err := c.Send(t.Context(), queue, client.Message{Payload: fmt.Append(nil, i)}); err != nil {
			t.Fatal(err)
		}
	}
	// A fault rule for acks cannot be limited to one queue, because an ack request names no queue. These rules
	// therefore also affect other tests, which tolerate the faults.
	for _, rule := range []client.FaultRule{
		{Fault: "drop", Operation: "receive", Queue: queue, Probability: 0.1},
		{Fault: "500", Operation: "receive", Queue: queue, Probability: 0.1},
		{Fault: "drop", Operation: "ack", Probability: 0.2},
		{Fault: "reset", Operation: "ack", Probability: 0.1},
		{Fault: "500", Operation: "ack", When: "before", Probability: 0.1},
	} {
		id := fault(t, c, rule)
		defer func() {
			if err := c.ClearFault(t.Context(), id); err != nil {
				t.Error(err)
			}
		}()
	}
	var mu sync.Mutex
	handled := map[string]bool{}
	consume(t, client.Consumer{Client: c, Queue: queue, Workers: 8, Handle: func(_ context.Context, d *client.Delivery) error {
		mu.Lock()
		defer mu.Unlock()
		handled[string(d.Payload)] = true
		return nil
	}}, func(s client.Stats) bool { return s.Total == 0 })
	if len(handled) != count {
		t.Errorf("%d of %d messages were handled", len(handled), count)
	}
}

// consume runs the consumer until the "done" callback returns true for the queue's statistics.
func consume(t *testing.T, consumer client.Consumer, done func(client.Stats) bool) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- consumer.Run(ctx) }()
	await(t, consumer.Client, consumer.Queue, done)
	stop()
	if err := <-ended; err != nil {
		t.Errorf("the consumer ended with %v", err)
	}
}

// await waits until the "done" callback returns true for the queue's statistics.
func await(t *testing.T, c *client.Client, queue string, done func(client.Stats) bool) {
	t.Helper()
	err := eventually(t.Context(), func() error {
		s, err := c.Stats(t.Context(), client.List{}, queue)
		if err != nil {
			t.Fatal(err)
		}
		if now := s.Queues.Items[0].Stats; !done(now) {
			return fmt.Errorf("the queue is still %+v", now)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A node stops permanently in the middle of the sends. Each message is still stored once.
func TestFailover(t *testing.T) {
	t.Parallel()
	nodes, err := startCluster(t.TempDir(), 3)
	if err != nil {
		t.Fatal(err)
	}
	defer nodes[1].stop()
	defer nodes[2].stop()
	c := newClient(t, func(c *client.Config) { c.Nodes = []string{nodes[0].URL, nodes[1].URL, nodes[2].URL} })
	queue := newQueue(t, c, client.Settings{})
	const count = 90
	for i := range count {
		if i == count/3 {
			go nodes[0].stop()
		}
		key := fmt.Sprint(i)
		if _, err := c.Send(t.Context(), queue, client.Message{Key: key, Payload: []byte(key)}); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
	wantOnce(t, c, queue, count)
}
