package main

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// BenchmarkSchedules measures three nodes whose schedules are all due in the same second. The leader is killed
// once the first ticks are stored, and every schedule must tick once. Run it with -benchtime 1x.
func BenchmarkSchedules(b *testing.B) {
	needsProcesses(b)
	for _, count := range []int{1_000, 10_000, 100_000} {
		b.Run(strconv.Itoa(count), func(b *testing.B) {
			nodes := newCluster(b)
			for _, queue := range []string{"ticks", "beside"} {
				nodes[0].put("/v1/spools/default/queues/"+queue, "{}")
			}
			c := clientOf(b, nodes...)
			due := declareDueTogether(b, c, count)
			b.ReportMetric(milliseconds(medianChange(b, c, due)), "ms/change")

			first := leader(b, nodes)
			others := slices.DeleteFunc(slices.Clone(nodes), func(m *member) bool { return m == first })
			b.ReportMetric(megabytes(b, first, "process_resident_memory_bytes"), "MB/leader")
			b.ReportMetric(megabytes(b, others[0], "process_resident_memory_bytes"), "MB/follower")
			b.ReportMetric(restartOf(b, others[0], count).Seconds(), "s/restart")
			if time.Now().After(due) {
				b.Fatal("the ticks were due before the preparations had ended, so run this on an idle machine")
			}

			time.Sleep(time.Until(due))
			survivors := clientOf(b, others...)
			stopSending := sendBeside(b, survivors)
			await.Until(b, "the first ticks", func() bool { return storedTicks(b, survivors) > 0 })
			first.proc.Kill()
			await.Until(b, "all ticks", func() bool { return storedTicks(b, survivors) >= count })
			b.ReportMetric(time.Since(due).Seconds(), "s/all-ticks")
			latencies := stopSending()
			b.ReportMetric(milliseconds(latencies[len(latencies)/2]), "ms/median-send")
			b.ReportMetric(milliseconds(latencies[len(latencies)*9/10]), "ms/p90-send")
			b.ReportMetric(milliseconds(latencies[len(latencies)-1]), "ms/slowest-send")
			b.ReportMetric(0, "ns/op")
			wantEachTickOnce(b, survivors, count)
		})
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

func customerSchedule(n int, due time.Time) (name string, s api.ScheduleSettings) {
	name = fmt.Sprint("customer-", n)
	due = due.UTC()
	return name, api.ScheduleSettings{
		Cron: fmt.Sprintf("%d %d * * *", due.Minute(), due.Hour()), Queue: "ticks", Tenant: name, Payload: []byte(`{"plan":"monthly"}`),
	}
}

// declareDueTogether creates the schedules, and returns the whole minute at which they tick. A sample tells how far ahead
// that must be.
func declareDueTogether(b *testing.B, c *api.Client, count int) time.Time {
	const sample, margin = 1_000, 15 * time.Second
	begun := time.Now()
	declare(b, c, sample, begun.Add(-time.Hour))
	expected := time.Since(begun) * time.Duration(count/sample)
	due := time.Now().Add(expected*3/2 + margin + time.Minute).Truncate(time.Minute)
	begun = time.Now()
	declare(b, c, count, due)
	b.ReportMetric(float64(count)/time.Since(begun).Seconds(), "declared/s")
	return due
}

func declare(b *testing.B, c *api.Client, count int, due time.Time) {
	var taken atomic.Int64
	var declaring sync.WaitGroup
	for range 64 {
		declaring.Go(func() {
			for n := int(taken.Add(1)); n <= count && !b.Failed(); n = int(taken.Add(1)) {
				name, s := customerSchedule(n, due)
				if _, err := c.PutSchedule(b.Context(), name, s); err != nil {
					b.Error(err)
				}
			}
		})
	}
	declaring.Wait()
	if b.Failed() {
		b.FailNow()
	}
}

func medianChange(b *testing.B, c *api.Client, due time.Time) time.Duration {
	var times []time.Duration
	for n := range 101 {
		name, s := customerSchedule(n+1, due)
		s.Payload = []byte(`{"plan":"yearly"}`)
		begun := time.Now()
		if _, err := c.PutSchedule(b.Context(), name, s); err != nil {
			b.Fatal(err)
		}
		times = append(times, time.Since(begun))
	}
	slices.Sort(times)
	return times[len(times)/2]
}

func megabytes(b *testing.B, m *member, metric string) float64 {
	a, err := m.call(http.MethodGet, "/metrics", "")
	found := regexp.MustCompile(`(?m)^` + metric + ` (\S+)$`).FindStringSubmatch(a.body)
	if found == nil {
		b.Fatalf("%s does not report %s: %v", m.id, metric, err)
	}
	bytes, _ := strconv.ParseFloat(found[1], 64)
	return bytes / 1e6
}

// restartOf kills a node, and returns how long it takes until the node is ready and serves a schedule.
func restartOf(b *testing.B, m *member, count int) time.Duration {
	m.proc.Kill()
	begun := time.Now()
	m.start()
	m.awaitReady()
	name, _ := customerSchedule(count, begun)
	if _, err := clientOf(b, m).Schedule(b.Context(), name); err != nil {
		b.Fatal(err)
	}
	return time.Since(begun)
}

// sendBeside starts a send every 20 ms. The returned function stops that, and returns the sorted latencies.
func sendBeside(b *testing.B, c *api.Client) (stop func() []time.Duration) {
	ctx, cancel := context.WithCancel(b.Context())
	var mu sync.Mutex
	var latencies []time.Duration
	var sending sync.WaitGroup
	send := func() {
		begun := time.Now()
		if _, err := c.Send(b.Context(), "beside", api.Message{Payload: []byte("x")}); err != nil {
			b.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		latencies = append(latencies, time.Since(begun))
	}
	sending.Go(func() {
		for more := true; more; more = sleep.For(ctx, 20*time.Millisecond) {
			sending.Go(send)
		}
	})
	return func() []time.Duration {
		cancel()
		sending.Wait()
		slices.Sort(latencies)
		return latencies
	}
}

// storedTicks returns 0 while the cluster cannot tell.
func storedTicks(b *testing.B, c *api.Client) int {
	q, _ := c.QueueCounts(b.Context(), "ticks")
	return int(q.Stats.Total)
}

func wantEachTickOnce(b *testing.B, c *api.Client, count int) {
	seen := map[string]bool{}
	for more := true; more; {
		batch, err := c.ReceiveBatch(b.Context(), "ticks", 1000, 0)
		if err != nil {
			b.Fatal(err)
		}
		for _, d := range batch {
			name := d.Attributes["spoolraft.schedule"]
			if seen[name] {
				b.Fatalf("%s ticked twice", name)
			}
			seen[name] = true
		}
		more = len(batch) > 0
	}
	if len(seen) != count {
		b.Fatalf("%d of %d schedules ticked", len(seen), count)
	}
}
