package operations

import (
	"crypto/rand"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// BenchmarkPriorities fills a queue of a three-node cluster and drains it, in batches of 100 from eight clients.
// The messages have 256 random bytes, and the nodes have room for less than a quarter of them in memory.
func BenchmarkPriorities(b *testing.B) {
	const messages, batch = 200_000, 100
	for _, mix := range []struct {
		name     string
		priority func(i int) int
	}{
		{"none", func(int) int { return 0 }},
		{"one urgent in 100", func(i int) int { return i / (batch - 1) }},
		{"ten levels", func(i int) int { return i % 10 }},
	} {
		b.Run(mix.name, func(b *testing.B) {
			ctx := b.Context()
			c, err := client.New(client.Config{Nodes: parts.URLs(parts.StartCluster(b, 3, "--memory", "128MiB")), Key: "dev"})
			if err == nil {
				_, err = c.CreateQueue(ctx, "q", client.Settings{})
			}
			if err != nil {
				b.Fatal(err)
			}
			send := func() error {
				all := make([]client.Message, batch)
				for i := range all {
					all[i] = client.Message{Payload: make([]byte, 256), Priority: mix.priority(i)}
					rand.Read(all[i].Payload)
				}
				_, err := c.SendBatch(ctx, "q", all)
				return err
			}
			consume := func() error {
				deliveries, err := c.ReceiveBatch(ctx, "q", batch, 0)
				if err != nil {
					return err
				}
				if len(deliveries) != batch {
					b.Errorf("received %d messages, want %d", len(deliveries), batch)
				}
				acks := make([]client.Settle, len(deliveries))
				for i, d := range deliveries {
					acks[i] = client.Settle{Lease: d.Lease, Op: client.OpAck}
				}
				_, err = c.SettleBatch(ctx, acks)
				return err
			}
			for b.Loop() {
				b.ReportMetric(messages/secondsFor(b, messages/batch, send), "sent/s")
				b.ReportMetric(messages/secondsFor(b, messages/batch, consume), "drained/s")
			}
		})
	}
}

// secondsFor returns how long eight goroutines take to make a number of requests between them.
func secondsFor(b *testing.B, requests int64, request func() error) float64 {
	var clients sync.WaitGroup
	var started atomic.Int64
	begun := time.Now()
	for range 8 {
		clients.Go(func() {
			for started.Add(1) <= requests && !b.Failed() {
				if err := request(); err != nil {
					b.Error(err)
				}
			}
		})
	}
	clients.Wait()
	return time.Since(begun).Seconds()
}
