package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/proxy"
)

// testKafkaPositions disrupts Kafka topics and the cluster, for example by recreating or truncating a
// topic, while the channels (pipelines) that read those topics have a backlog. Every record that Kafka
// still holds must be delivered.
func testKafkaPositions(t *testing.T) {
	network := newPeerNetwork(t)
	r := newKafkaRig(t, 1, network.start)

	b := r.newBacklog("recreated", 1)
	b.produce("old", 200)
	b.awaitBegun()
	if _, err := r.admin.DeleteTopic(t.Context(), b.topic); err != nil {
		t.Fatal(err)
	}
	r.kafka.PurgeTopicsFromClient(b.topic)
	r.create(b.topic, 1)
	// Wait until the broker reports the new, empty topic. Until then, it may still write records to the
	// deleted topic.
	await.UntilState(t, "an empty topic", func() (bool, error) {
		ends, err := r.admin.ListEndOffsets(t.Context(), b.topic)
		end, listed := ends.Lookup(b.topic, 0)
		return listed && end.Err == nil && end.Offset == 0, err
	})
	b.check(b.produce("new", 250), true)

	b = r.newBacklog("truncated", 1)
	kept := b.produce("kept", 20)
	segment := r.brokers[0].Segment(b.topic, 0)
	flushed, err := os.Stat(segment)
	if err != nil {
		t.Fatal(err)
	}
	b.produce("lost", 200)
	b.awaitStored(40)
	r.brokers[0].Kill()
	if err := os.Truncate(segment, flushed.Size()); err != nil {
		t.Fatal(err)
	}
	if err := r.brokers[0].Restart(); err != nil {
		t.Fatal(err)
	}
	b.check(append(kept, b.produce("new", 250)...), true)

	b = r.newBacklog("isolated", 3)
	b.awaitMembers(3)
	all := b.produce("record", 450)
	b.awaitBegun()
	network.isolate(r.nodes[2], proxy.Condition{ResetChance: 1})
	b.check(all, false)
	network.Clear()
	b.awaitMembers(3)

	b = r.newBacklog("restored", 1)
	all = b.produce("before", 200)
	b.awaitBegun()
	backup := filepath.Join(t.TempDir(), "backup")
	if ran := runCLI(t, nil, "backup", backup, "--api", "http://"+r.nodes[0].http, "--key", "any"); ran.code != 0 {
		t.Fatalf("backup: %+v", ran)
	}
	all = append(all, b.produce("after", 50)...)
	b.awaitStored(int64(len(all)))
	r.restore(t, backup)
	b.check(all, false)
}

// restore replaces the cluster with one node that starts from a backup.
func (r *kafkaRig) restore(t *testing.T, backup string) {
	t.Helper()
	for _, m := range r.nodes {
		m.proc.Kill()
	}
	m := newMember(t, "r1")
	if ran := runCLI(t, nil, "restore", backup, "--node-id", m.id, "--data", m.data); ran.code != 0 {
		t.Fatalf("restore: %+v", ran)
	}
	m.start()
	m.awaitReady()
	var err error
	if r.queues, err = api.New(api.Config{Nodes: []string{"http://" + m.http}, Key: "any"}); err != nil {
		t.Fatal(err)
	}
}

// backlog is a Kafka topic that two rate-limited channels read. One channel stores each record exactly
// once. The other channel passes each record through two steps. Each channel has its own queue and
// consumer group, both named after the channel.
type backlog struct {
	*kafkaRig
	topic, once, steps string
	partitions         int32
}

func (r *kafkaRig) newBacklog(topic string, partitions int32) *backlog {
	r.Helper()
	b := &backlog{kafkaRig: r, topic: topic, once: topic + "-once", steps: topic + "-steps", partitions: partitions}
	r.create(topic, partitions)
	r.nodes[0].put("/v1/spools/default/queues/"+topic, `{}`)
	for name, before := range map[string]string{b.once: "", b.steps: fmt.Sprintf(`{"enqueue": {"queue": %q}},`, topic)} {
		r.nodes[0].put("/v1/spools/default/queues/"+name, `{"leaseTimeoutSeconds": 3600}`)
		r.nodes[0].put("/v1/channels/"+name, fmt.Sprintf(`{"rate_limit": {"per_second": 20, "burst": 10},
			"steps": [%s {"enqueue": {"queue": %q}}], "ingress": {"kafka": {"topic": %q, "group": %q, %s}}}`, before, name, topic, name, r.plain()))
	}
	return b
}

// produce writes count records. It uses a new client, because an existing client could still have producer
// state from before the topic was truncated.
func (b *backlog) produce(prefix string, count int) (values []string) {
	b.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.brokers[0].Plain), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	if err != nil {
		b.Fatal(err)
	}
	defer client.Close()
	records := make([]*kgo.Record, count)
	for n := range records {
		values = append(values, fmt.Sprint(prefix, "-", n))
		records[n] = &kgo.Record{Topic: b.topic, Partition: int32(n) % b.partitions, Value: []byte(values[n])}
	}
	if err := client.ProduceSync(b.Context(), records...).FirstErr(); err != nil {
		b.Fatal(err)
	}
	return values
}

func (b *backlog) awaitBegun() { b.Helper(); b.awaitStored(1) }

func (b *backlog) awaitStored(least int64) {
	b.Helper()
	b.kafkaRig.awaitStored(b.once, least)
	b.kafkaRig.awaitStored(b.steps, least)
}

// awaitMembers waits until want nodes have partitions in each of the two groups.
func (b *backlog) awaitMembers(want int) {
	b.Helper()
	await.UntilState(b, fmt.Sprint(want, " members in each group"), func() (bool, any) {
		groups, _ := b.admin.DescribeGroups(b.Context(), b.once, b.steps)
		reading := 0
		for _, group := range groups {
			for _, m := range group.Members {
				if assigned, ok := m.Assigned.AsConsumer(); ok && len(assigned.Topics) > 0 {
					reading++
				}
			}
		}
		return reading == 2*want, reading
	})
}

// check waits until both queues have received every value in want. A repeated value fails the test, with
// one exception: if healthy is false, the queue of the two-step channel may contain repeats.
func (b *backlog) check(want []string, healthy bool) {
	b.Helper()
	for _, queue := range []string{b.once, b.steps} {
		got, repeats := map[string]int{}, 0
		await.UntilState(b, "every record in "+queue, func() (bool, string) {
			messages, err := b.queues.ReceiveBatch(b.Context(), queue, 1000, 0)
			for _, m := range messages {
				if got[string(m.Payload)]++; got[string(m.Payload)] > 1 {
					repeats++
				}
			}
			for _, value := range want {
				if got[value] == 0 {
					status, _ := b.nodes[0].call(http.MethodGet, "/v1/channels/"+queue+"/status", "")
					return false, fmt.Sprintf("%s is missing (%v); %v", value, err, status)
				}
			}
			return true, ""
		})
		b.Logf("%s: all %d records that Kafka holds arrived, with %d others and %d repeats", queue, len(want), len(got)-len(want), repeats)
		if repeats > 0 && (healthy || queue == b.once) {
			b.Errorf("%s has %d repeats", queue, repeats)
		}
	}
}
