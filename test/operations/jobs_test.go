package operations

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// BenchmarkJobs runs three bulk jobs on a million messages of 100 bytes, in a three-node cluster. The jobs
// make failed messages visible again, move them to another queue and discard them. The benchmark reports
// the latency of concurrent sends to an unrelated queue.
func BenchmarkJobs(b *testing.B) {
	const messages, batch = 1_000_000, 1_000
	must := func(_ any, err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	ctx := b.Context()
	c, err := client.New(client.Config{Nodes: parts.URLs(parts.StartCluster(b, 3)), Key: "dev"})
	must(c, err)
	for _, queue := range []string{"orders", "parked", "others"} {
		must(c.CreateQueue(ctx, queue, client.Settings{MaxRetries: new(0), LeaseTimeoutSeconds: new(1), DedupWindowSeconds: new(3600)}))
	}
	until := func(queue string, done func(client.Stats) bool) {
		for range time.Tick(100 * time.Millisecond) {
			q, err := c.QueueCounts(ctx, queue)
			if must(q, err); done(q.Stats.Stats) {
				return
			}
		}
	}
	failAll := func() { // The messages fail because their leases expire.
		for range messages / batch {
			must(c.ReceiveBatch(ctx, "orders", batch, 0))
		}
		until("orders", func(s client.Stats) bool { return s.Failed == messages })
	}
	run := func(queue string, job client.Job, done func(client.Stats) bool) {
		job.ID = fmt.Sprint(time.Now().UnixNano())
		besideSends(b, c, string(job.Action), func() {
			must(c.OpenJob(ctx, queue, job))
			until(queue, done)
		})
	}
	empty := func(s client.Stats) bool { return s.Total == 0 }
	for b.Loop() {
		for range messages / batch {
			must(c.SendBatch(ctx, "orders", slices.Repeat([]client.Message{{Payload: make([]byte, 100)}}, batch)))
		}
		failAll()
		besideSends(b, c, "idle", func() { time.Sleep(10 * time.Second) })
		run("orders", client.Job{Action: client.RecoverAll}, func(s client.Stats) bool { return s.Visible == messages })
		failAll()
		run("orders", client.Job{Action: client.MoveAll, To: "parked"}, empty)
		until("parked", func(s client.Stats) bool { return s.Total == messages })
		run("parked", client.Job{Action: client.DiscardAll}, empty)
	}
}

// besideSends runs work while it starts 200 sends per second, each with a deduplication key. It reports
// the duration of work and the p99 latency of the sends.
func besideSends(b *testing.B, c *client.Client, name string, work func()) {
	var (
		senders sync.WaitGroup
		mu      sync.Mutex
		took    []time.Duration
	)
	begun, done := time.Now(), make(chan struct{})
	senders.Go(func() {
		for n := time.Duration(0); ; n++ {
			due := begun.Add(n * 5 * time.Millisecond)
			select {
			case <-done:
				return
			case <-time.After(time.Until(due)):
			}
			senders.Go(func() {
				if _, err := c.Send(b.Context(), "others", client.Message{Key: fmt.Sprint(due.UnixNano())}); err != nil {
					b.Error(err)
				}
				mu.Lock()
				defer mu.Unlock()
				took = append(took, time.Since(due))
			})
		}
	})
	work()
	b.ReportMetric(time.Since(begun).Seconds(), name+"-s")
	close(done)
	senders.Wait()
	slices.Sort(took)
	b.ReportMetric(1000*took[len(took)*99/100].Seconds(), name+"-p99-ms")
}
