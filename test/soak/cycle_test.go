//go:build docker

package soak

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/test/support/await"
)

const (
	benchShare = 0.7 // the fraction of the rate that "spoolraft bench" sends
	minCarried = 0.9 // the fraction of a stream's operations that must succeed, or else the test proves nothing
)

// cycle is one round of the load. It has its own connections.
type cycle struct {
	*cluster
	number      int
	connections *http.Transport
	api         *client.Client
	direct      *client.Client // knows the nodes' own addresses
	credentials client.SQSCredentials
	began       time.Time
	lasted      time.Duration // how long the load ran
	workers     *deployment
	excused     []period // when requests may fail or be late
	frozen      period
	ledger      ledger
	ticks       sync.Map // the Unix times of the schedule's ticks that arrived
}

func runCycle(c *cluster, r *recorder, number int, rate float64) {
	t := c.t
	running, end := context.WithCancel(t.Context())
	defer end()
	y := &cycle{cluster: c, number: number, connections: c.transportUntil(running), ledger: ledger{fates: map[delivery]*fate{}}}
	var err error
	y.api, err = c.client(y.connections)
	must(t, err)
	y.direct, err = c.directClient(y.connections)
	must(t, err)
	y.credentials, err = y.api.SQSCredentials(t.Context())
	must(t, err)
	_, err = y.api.PutSchedule(t.Context(), "tick", client.ScheduleSettings{EverySeconds: 1, Queue: "ticks", Missed: "all"})
	must(t, err)
	defer c.checkAlerts(r.began)
	before := y.stats()
	y.workers, y.began = y.deployWorkers(), time.Now()

	var producers, consumers sync.WaitGroup
	t.Cleanup(producers.Wait)
	consuming, stop := context.WithCancel(t.Context())
	defer consumers.Wait()
	defer stop()
	consume := func(queue string, handle func(*client.Delivery) error) {
		consumers.Go(func() { y.consume(consuming, queue, handle) })
	}
	for _, queue := range []string{"copy-a", "copy-b", "coalesced", "dead", "webhooks", directQueue} {
		consume(queue, y.enter(queue))
	}
	consume("poison", func(*client.Delivery) error { return client.Permanent(errors.New("poison")) })
	consume("records", y.enterRecord)
	consume("ticks", y.enterTick)
	for range 4 {
		consumers.Go(func() { y.consumeSQS(consuming) })
	}

	// The producers start one by one. On a busy machine, the TLS handshakes of all would hold up the balancer for
	// seconds, because each delayed send makes the next one open a further connection.
	startProducer := func(run func()) {
		sleep.For(t.Context(), *cycleTime/300)
		producers.Go(run)
	}
	var results sync.Map // a benchResult for each queue
	for queue := range benchFlags {
		startProducer(func() { results.Store(queue, y.runBench(r, queue, rate*benchShare/float64(len(benchFlags)))) })
	}
	load, endLoad := context.WithCancel(t.Context())
	defer endLoad()
	var failures sync.Map // those of each stream
	for _, s := range y.streams(rate * (1 - benchShare)) {
		startProducer(func() { failures.Store(s.name, y.produce(load, s)) })
	}
	startProducer(func() {
		failures.Store("backlog", y.produce(load, y.fill()))
		y.checkBacklogOnDisk(r)
		consume("backlog", y.enter("backlog"))
	})
	y.operate()
	endLoad()
	y.lasted = time.Since(y.began)
	producers.Wait()
	for name, list := range failures.Range {
		y.checkFailures(name.(string), list.([]failure))
	}

	must(t, y.api.DeleteSchedule(t.Context(), "tick"))
	for queue := range benchFlags {
		consume(queue, func(*client.Delivery) error { return nil }) // A failed operation can leave its message.
	}
	y.deleteVisited()
	y.awaitDeliveries("records", time.Now(), time.Now().Add(patience))
	after := y.awaitEmpty()
	y.retire(y.workers)
	y.checkLateness()
	y.checkRepeats()
	c.checkAlive()
	stored := map[string]int64{}
	notReplaced := func(s client.Stats) int64 { return s.AddedTotal - s.ReplacedTotal }
	for queue, s := range after {
		stored[queue] = notReplaced(s) - notReplaced(before[queue])
	}
	for queue, result := range results.Range {
		y.checkBench(queue.(string), result.(benchResult), stored[queue.(string)])
	}
	y.checkAccounts(after, stored)
}

func (y *cycle) runBench(r *recorder, queue string, rate float64) benchResult {
	args := []string{"--queues", queue, "--rate", fmt.Sprint(rate), "--duration", cycleTime.String(), "--warmup", "0s", "--clients", "8"}
	result, err := y.bench(append(args, benchFlags[queue]...)...)
	if err != nil && !y.aborted() {
		y.t.Error(err)
	}
	r.addLatencies(result)
	for _, l := range result.Latencies {
		y.t.Logf("cycle %d: %s: %s: p50 %.1f ms, p99 %.1f ms, slowest %.1f ms", y.number, queue, l.Name, l.P50Ms, l.P99Ms, l.MaxMs)
	}
	y.checkCarried(queue, result.Operations, rate*cycleTime.Seconds())
	return result
}

// aborted reports whether an earlier failure has stopped the test, which makes all operations fail.
func (y *cycle) aborted() bool { return y.t.Context().Err() != nil }

func (y *cycle) checkCarried(name string, succeeded int64, planned float64) {
	if isTimed() && float64(succeeded) < minCarried*planned && !y.aborted() {
		y.t.Errorf("cycle %d: %s: only %d of %.0f operations succeeded. If the machine is too slow, lower -rate.", y.number, name, succeeded, planned)
	}
}

func (y *cycle) checkBacklogOnDisk(r *recorder) {
	onDisk := r.peak(line{y.nodes[0].name, spilled}, y.began)
	if outgrowsMemory := *backlogMiB > memoryMiB; outgrowsMemory && onDisk < float64(*backlogMiB)/4 && !y.aborted() {
		y.t.Errorf("cycle %d: only %.0f MiB of the backlog were on disk", y.number, onDisk)
	}
}

func (y *cycle) stats() map[string]client.Stats {
	all, err := y.api.Stats(y.t.Context(), client.List{Limit: 1000})
	must(y.t, err)
	stats := map[string]client.Stats{}
	for _, q := range all.Queues.Items {
		stats[q.Name] = q.Stats
	}
	return stats
}

func (y *cycle) awaitEmpty() (stats map[string]client.Stats) {
	await.UntilState(y.t, "all queues are empty", func() (bool, map[string]int64) {
		stats = y.stats()
		left := map[string]int64{}
		for queue, s := range stats {
			if s.Total > 0 {
				left[queue] = s.Total
			}
		}
		return len(left) == 0, left
	})
	return stats
}

// checkBench compares the number of stored messages with that of the operations, each of which sends one.
func (y *cycle) checkBench(queue string, result benchResult, stored int64) {
	y.checkFailures("bench", result.failures())
	attempted := result.Operations
	for _, count := range result.Failures {
		attempted += count
	}
	y.t.Logf("cycle %d: %s: %d operations, %d missed, failures: %v", y.number, queue, result.Operations, result.Missed, result.Failures)
	if stored < result.Operations || stored > attempted {
		y.t.Errorf("cycle %d: %s stored %d messages, but %d of %d operations succeeded", y.number, queue, stored, result.Operations, attempted)
	}
}

func (y *cycle) checkAccounts(stats map[string]client.Stats, stored map[string]int64) {
	problems, delivered, repeats := y.ledger.audit(stored)
	for queue, s := range stats {
		if s.AddedTotal != s.AckedTotal+s.ReplacedTotal+s.DeadLetteredTotal {
			problems = append(problems, fmt.Sprintf("%s has messages that were not acknowledged, replaced or dead-lettered: %+v", queue, s))
		}
	}
	if stats["coalesced"].ReplacedTotal == 0 {
		problems = append(problems, "coalescing replaced no message")
	}
	if err := y.checkTicks(); err != nil {
		problems = append(problems, err.Error())
	}
	y.t.Logf("cycle %d: %d other messages delivered, with %d repeats", y.number, delivered, repeats)
	if len(problems) > 0 {
		y.t.Errorf("cycle %d has %d problems, such as %q", y.number, len(problems), problems[:min(len(problems), 10)])
	}
}
