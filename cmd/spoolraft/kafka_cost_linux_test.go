package main

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// BenchmarkIngestCost compares the CPU time that three nodes need for keyed Kafka records with that for the
// same messages in keyed batch sends. Each has a new cluster.
func BenchmarkIngestCost(b *testing.B) {
	needsProcesses(b)
	const records, streams, batchSize = 480_000, 12, 1_000
	random := rand.New(rand.NewPCG(1, 2))
	messages, produced := make([]api.Message, records), make([]*kgo.Record, records)
	for n := range messages {
		key, payload := fmt.Sprint("event-", n), fmt.Appendf(nil, `{"order": "%016x", "note": "%0199d"}`, random.Uint64(), n)
		messages[n] = api.Message{Key: key, Payload: payload}
		produced[n] = &kgo.Record{Topic: "events", Partition: int32(n % streams), Key: []byte(key), Value: payload}
	}
	r := newKafkaRig(b, 1, startAll)
	r.create("events", streams)
	if err := r.kafka.ProduceSync(b.Context(), produced...).FirstErr(); err != nil {
		b.Fatal(err)
	}
	r.read("events", r.plain())
	r.awaitStored("events", 1) // A new broker takes seconds to form the group.
	var early int64
	ingest := cpuOf(b, r.nodes, func() {
		early, _ = r.stored("events")
		await.Until(b, "all records", func() bool {
			time.Sleep(200 * time.Millisecond) // Frequent requests would add to the nodes' CPU time.
			n, _ := r.stored("events")
			return n == records
		})
	})
	r.brokers[0].Kill()
	for _, m := range r.nodes {
		m.proc.Kill()
	}

	nodes := newCluster(b)
	nodes[0].put("/v1/spools/default/queues/events", `{"dedupWindowSeconds": 3600}`)
	sends := cpuOf(b, nodes, func() {
		var senders sync.WaitGroup
		for stream := range streams {
			senders.Go(func() {
				c, err := api.New(api.Config{Nodes: []string{"http://" + nodes[stream%len(nodes)].http}, Key: "any"})
				for n := stream * batchSize; n < records && err == nil; n += streams * batchSize {
					_, err = c.SendBatch(b.Context(), "events", messages[n:n+batchSize])
				}
				if err != nil {
					b.Error(err)
				}
			})
		}
		senders.Wait()
	})
	ingestRate, sendRate := float64(records-early)/ingest.Seconds(), records/sends.Seconds()
	b.ReportMetric(ingestRate, "records/cpu-s")
	b.ReportMetric(sendRate, "sends/cpu-s")
	b.ReportMetric(ingestRate/sendRate, "ratio")
}

// cpuOf returns the CPU time that the nodes use together during work.
func cpuOf(b *testing.B, nodes []*member, work func()) time.Duration {
	used := func() (total time.Duration) {
		for _, m := range nodes {
			const schedulerClock = 2 // The clock's ID is computed as in clock_getcpuclockid(3).
			var cpu unix.Timespec
			if err := unix.ClockGettime(int32(^m.proc.cmd.Process.Pid<<3|schedulerClock), &cpu); err != nil {
				b.Fatal(err)
			}
			total += time.Duration(cpu.Nano())
		}
		return total
	}
	before := used()
	work()
	return used() - before
}
