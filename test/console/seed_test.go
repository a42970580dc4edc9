//go:build browser

package console

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

const queueCount = 10_000

// seed creates the sample data of a shop: queues with messages in every state, many empty queues, spools
// with quotas, and channels, one of which the node cannot run.
func seed(t *testing.T, c, team *client.Client) {
	t.Helper()
	queue := func(c *client.Client, name string, s client.Settings, messages int) {
		t.Helper()
		_, err := c.CreateQueue(t.Context(), name, s)
		must(t, err)
		for first := 0; first < messages; first += 1000 {
			var batch []client.Message
			for i := first; i < min(first+1000, messages); i++ {
				batch = append(batch, client.Message{Payload: fmt.Appendf(nil, `{"order": %d, "items": ["two lamps"]}`, 1000+i)})
			}
			_, err := c.SendBatch(t.Context(), name, batch)
			must(t, err)
		}
	}
	queue(c, "orders", client.Settings{DedupWindowSeconds: new(3600), MaxRetries: new(0), LeaseTimeoutSeconds: new(0)}, 60)
	deliveries, err := c.ReceiveBatch(t.Context(), "orders", 12, 0)
	must(t, err)
	for _, d := range deliveries[:10] { // The queue allows no retries, so a nack fails the message.
		must(t, c.Nack(t.Context(), d.Lease))
	}
	for range 3 {
		_, err := c.Send(t.Context(), "orders", client.Message{Payload: []byte("later"), Delay: time.Hour})
		must(t, err)
	}
	queue(c, "emails", client.Settings{DedupWindowSeconds: new(3600)}, 0)
	queue(c, "exports", client.Settings{}, 25_000)
	queue(c, "webhooks:"+strings.Repeat("a-partner-with-a-long-name:", 4), client.Settings{}, 7)

	for name, config := range map[string]string{
		"payments": `{"steps": [{"enqueue": {"queue": "orders"}}]}`,
		"refunds":  `{"deduplication": {"header": "Refund", "connector": "store"}, "steps": [{"enqueue": {"queue": "orders"}}]}`, // there is no such connector
	} {
		_, err := c.PutChannel(t.Context(), name, json.RawMessage(config))
		must(t, err)
	}
	for name, settings := range map[string]client.SpoolSettings{
		"archive": {Suspended: new(true)},
		"team-a":  {MaxMessages: new(int64(1000)), MaxDataBytes: new(int64(1 << 30)), MaxQueues: new(int64(50))},
	} {
		_, err := c.CreateSpool(t.Context(), name, settings)
		must(t, err)
	}
	queue(team, "thumbnails", client.Settings{}, 960)

	numbers := make(chan int)
	var makers sync.WaitGroup
	for range 64 {
		makers.Go(func() {
			for i := range numbers {
				if _, err := c.CreateQueue(t.Context(), fmt.Sprintf("tenant-%05d", i), client.Settings{}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for i := range queueCount {
		numbers <- i
	}
	close(numbers)
	makers.Wait()
}

// traffic continuously sends and consumes emails. It sends each one twice with the same key.
func traffic(ctx context.Context, c *client.Client) {
	const queue = "emails"
	go func() {
		for i := 0; ctx.Err() == nil; i++ {
			message := client.Message{Payload: []byte("welcome"), Key: fmt.Sprint("customer-", i)}
			_, _ = c.Send(ctx, queue, message)
			_, _ = c.Send(ctx, queue, message)
			time.Sleep(rand.N(40 * time.Millisecond))
		}
	}()
	_ = (&client.Consumer{Client: c, Queue: queue, Handle: func(context.Context, *client.Delivery) error { return nil }}).Run(ctx)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
