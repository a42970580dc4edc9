package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/kafkatest"
)

var soak = flag.Duration("soak", 0, "for how long TestKafka has nodes and three brokers fail, rather than one broker twice")

// kafkaRig is a three-node cluster that reads Kafka topics into queues of the same names.
type kafkaRig struct {
	testing.TB
	brokers []*kafkatest.Broker
	nodes   []*member
	kafka   *kgo.Client
	admin   *kadm.Client
	queues  *api.Client
}

func newKafkaRig(t testing.TB, brokers int, start func(testing.TB, []*member, ...string)) *kafkaRig {
	t.Helper()
	r := &kafkaRig{TB: t, brokers: kafkatest.StartCluster(t, brokers), nodes: newMembers(t)}
	var err error
	r.kafka, err = kgo.NewClient(kgo.SeedBrokers(r.addresses(func(b *kafkatest.Broker) string { return b.Plain })...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.kafka.Close)
	r.admin = kadm.NewClient(r.kafka)
	urls := make([]string, len(r.nodes))
	for n, m := range r.nodes {
		m.env = []string{"SPOOLRAFT_SECRET_CA=" + r.brokers[0].CA.Certificate, "SPOOLRAFT_SECRET_KAFKA=" + kafkatest.Password}
		urls[n] = "http://" + m.http
	}
	start(t, r.nodes)
	if r.queues, err = api.New(api.Config{Nodes: urls, Key: "any"}); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *kafkaRig) addresses(of func(*kafkatest.Broker) string) []string {
	all := make([]string, len(r.brokers))
	for n, b := range r.brokers {
		all[n] = of(b)
	}
	return all
}

func (r *kafkaRig) create(topic string, partitions int32) {
	r.Helper()
	if _, err := r.admin.CreateTopic(r.Context(), partitions, -1, nil, topic); err != nil {
		r.Fatal(err)
	}
}

// plain returns the JSON fields that configure a channel to read from the Kafka brokers over plaintext
// connections.
func (r *kafkaRig) plain() string {
	return r.list(func(b *kafkatest.Broker) string { return b.Plain })
}

func (r *kafkaRig) secured() string {
	return r.list(func(b *kafkatest.Broker) string { return b.SASL }) + fmt.Sprintf(`, "tls": {"ca": "${SPOOLRAFT_SECRET_CA}"},
		"sasl": {"mechanism": "SCRAM-SHA-512", "username": %q, "password": "${SPOOLRAFT_SECRET_KAFKA}"}`, kafkatest.User)
}

func (r *kafkaRig) list(of func(*kafkatest.Broker) string) string {
	return `"brokers": ["` + strings.Join(r.addresses(of), `", "`) + `"]`
}

// read creates a channel that reads the topic into a queue of the same name. The "reach" argument holds
// the connection settings, from [kafkaRig.plain] or [kafkaRig.secured].
func (r *kafkaRig) read(topic, reach string) {
	r.Helper()
	r.nodes[0].put("/v1/spools/default/queues/"+topic, `{"maxRetries": 0, "leaseTimeoutSeconds": 0}`)
	r.readInto(fmt.Sprintf(`{"enqueue": {"queue": %q}}`, topic), topic, reach)
}

// readInto creates a channel that consumes a Kafka topic and processes each record with a single pipeline
// step, given as JSON. The parameter reach holds further JSON members for the channel's Kafka settings.
func (r *kafkaRig) readInto(step, topic, reach string) {
	r.Helper()
	r.nodes[0].put("/v1/channels/"+topic, fmt.Sprintf(`{
		"deduplication": {"header": "Idempotency-Key", "window_secs": 3600},
		"steps": [%s],
		"ingress": {"kafka": {"topic": %q, "group": %q, %s}}}`, step, topic, topic, reach))
}

// stored returns the number of messages in a queue.
func (r *kafkaRig) stored(queue string) (int64, error) {
	s, err := r.queues.Stats(r.Context(), api.List{}, queue)
	if err != nil || len(s.Queues.Items) == 0 {
		return 0, err
	}
	return s.Queues.Items[0].Stats.Total, nil
}

func (r *kafkaRig) awaitStored(queue string, least int64) {
	r.Helper()
	await.UntilState(r, fmt.Sprintf("%d messages in %s", least, queue), func() (bool, string) {
		n, err := r.stored(queue)
		return n >= least, fmt.Sprintf("%d messages, %v", n, err)
	})
}

// events produces numbered events as the records of a topic.
type events struct {
	*kafkaRig
	topic  string
	repeat int          // About 1/repeat of the records duplicate an earlier event. If repeat is 0, records are never duplicated and have no Idempotency-Key header.
	next   []int        // the next sequence number in each partition
	n      atomic.Int64 // the number of distinct events in Kafka
}

func (r *kafkaRig) newEvents(topic string, partitions int32, repeat int) *events {
	r.Helper()
	r.create(topic, partitions)
	r.read(topic, r.secured())
	return &events{kafkaRig: r, topic: topic, repeat: repeat, next: make([]int, partitions)}
}

// newPublishedEvents is like newEvents, but the channel publishes each record to a spoolraft topic with
// two subscribed queues. The first queue is named after the Kafka topic and gets every record. The second
// queue has a filter that matches nothing.
func (r *kafkaRig) newPublishedEvents(topic string) *events {
	r.Helper()
	const spool = "/v1/spools/default"
	r.create(topic, 2)
	r.nodes[0].put(spool+"/topics/"+topic, "")
	for queue, subscription := range map[string]string{topic: "", "idle": `{"filter": {"type": ["none"]}}`} {
		r.nodes[0].put(spool+"/queues/"+queue, `{"maxRetries": 0, "leaseTimeoutSeconds": 0}`)
		r.nodes[0].put(spool+"/topics/"+topic+"/subscriptions/"+queue, subscription)
	}
	r.readInto(fmt.Sprintf(`{"publish": {"topic": %q}}`, topic), topic, r.secured())
	return &events{kafkaRig: r, topic: topic, repeat: 5, next: make([]int, 2)}
}

// produce keeps appending records to all partitions until stop is closed. It pauses while the nodes are far
// behind, because on a slow machine they would otherwise never catch up.
func (e *events) produce(stop <-chan struct{}) {
	const maxBacklog = 1_000
	var stored int64
	for tick := time.NewTicker(50 * time.Millisecond); ; {
		select {
		case <-tick.C:
		case <-stop:
			return
		case <-e.Context().Done():
			return
		}
		if e.n.Load()-stored > maxBacklog {
			stored, _ = e.stored(e.topic) // After an error, the next tick asks again.
			continue
		}
		var all []*kgo.Record
		told := e.n.Load()
		for range 5 {
			for p := range e.next {
				event := told
				if e.repeat > 0 && told > 0 && rand.IntN(e.repeat) == 0 {
					event = rand.Int64N(told)
				} else {
					told++
				}
				record := &kgo.Record{Topic: e.topic, Partition: int32(p), Value: fmt.Appendf(nil, "%d %d %d", p, e.next[p], event)}
				if e.repeat > 0 {
					record.Headers = []kgo.RecordHeader{{Key: "Idempotency-Key", Value: fmt.Append(nil, event)}}
				}
				all = append(all, record)
				e.next[p]++
			}
		}
		switch err := e.kafka.ProduceSync(e.Context(), all...).FirstErr(); {
		case e.Context().Err() != nil:
			return
		case err != nil:
			e.Error(err)
			return
		}
		e.n.Store(told)
	}
}

// check waits until the topic is consumed, and expects each event once, in partition order.
func (e *events) check() {
	e.Helper()
	await.UntilState(e, "each partition of "+e.topic+" read to its end", func() (bool, string) {
		lags, err := e.admin.Lag(e.Context(), e.topic)
		if err != nil || len(lags[e.topic].Lag[e.topic]) != len(e.next) {
			return false, fmt.Sprint(lags, err)
		}
		done := true
		for _, l := range lags[e.topic].Lag[e.topic] {
			done = done && l.Lag == 0 && l.Member != nil
		}
		return done, fmt.Sprint(lags[e.topic].Lag)
	})
	topics, err := e.admin.ListTopics(e.Context())
	if err != nil || topics.Has(e.topic+".dead-letter") {
		e.Errorf("%s has dead letters (%v)", e.topic, err)
	}
	told, last := make([]int, e.n.Load()), make([]int, len(e.next))
	received := 0
	for {
		messages, err := e.queues.ReceiveBatch(e.Context(), e.topic, 1000, 0)
		if err != nil {
			e.Fatal(err)
		}
		if len(messages) == 0 {
			break
		}
		for _, m := range messages {
			var p, n, event int
			if _, err := fmt.Fscan(strings.NewReader(string(m.Payload)), &p, &n, &event); err != nil {
				e.Fatal(err)
			}
			if n+1 <= last[p] {
				e.Errorf("%s: the record %d of the partition %d comes behind %d", e.topic, n, p, last[p]-1)
			}
			last[p] = n + 1
			told[event]++
			received++
		}
	}
	lost, twice := 0, 0
	for _, times := range told {
		switch {
		case times == 0:
			lost++
		case times > 1:
			twice++
		}
	}
	e.Logf("%s: %d records of %d events, %d messages", e.topic, len(e.next)*e.next[0], len(told), received)
	if lost+twice > 0 {
		e.Errorf("%s: %d events are lost, and %d are there more than once", e.topic, lost, twice)
	}
}

// fail takes down one spoolraft node and one Kafka broker. It restarts the broker, waits until the other
// nodes have stored further Kafka records, and then brings the node back. If there are several brokers,
// fail also waits for further records before it restarts the broker. The number n selects the node, the
// broker and how they fail.
func (r *kafkaRig) fail(n int, topics []*events) {
	r.Helper()
	broker, node := r.brokers[n%len(r.brokers)], r.nodes[n%len(r.nodes)]
	paused := n%2 == 1
	if paused {
		broker.Kill()
		node.proc.Signal(r, syscall.SIGSTOP)
	} else {
		broker.Stop()
		node.proc.Kill()
	}
	awaitProgress := func() {
		goals := map[string]int64{}
		for _, e := range topics {
			goals[e.topic] = e.n.Load() + 1_000
		}
		for topic, goal := range goals {
			r.awaitStored(topic, goal)
		}
	}
	if len(r.brokers) > 1 {
		awaitProgress()
	}
	if err := broker.Restart(); err != nil {
		r.Fatal(err)
	}
	awaitProgress()
	if paused {
		node.proc.Signal(r, syscall.SIGCONT)
	} else {
		node.start()
	}
	node.awaitReady()
}

func TestKafka(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	if *soak > 0 { // Only soak runs include this subtest, because package channel/kafka has quick tests of the same faults.
		t.Run("positions", testKafkaPositions)
	}
	t.Run("failures", testKafkaFailures)
}

// testKafkaFailures checks that each event becomes one message, with and without keys, while
// nodes and brokers are stopped, paused and killed in turn.
func testKafkaFailures(t *testing.T) {
	brokers := 1
	if *soak > 0 {
		brokers = 3
	}
	r := newKafkaRig(t, brokers, startAll)
	topics := []*events{r.newEvents("keyed", 8, 5), r.newEvents("unkeyed", 8, 0), r.newPublishedEvents("published")}
	stop := make(chan struct{})
	var producing sync.WaitGroup
	t.Cleanup(producing.Wait) // Wait for the producers even if the test fails.
	for _, e := range topics {
		producing.Go(func() { e.produce(stop) })
	}
	begin, failures := time.Now(), 0
	for ; failures < 2 || time.Since(begin) < *soak; failures++ {
		r.fail(failures, topics)
	}
	t.Logf("%d times a node and a broker were away, in %v", failures, time.Since(begin).Round(time.Second))
	close(stop)
	producing.Wait()
	for _, e := range topics {
		e.awaitStored(e.topic, e.n.Load())
		e.check()
	}
	if n, err := r.stored("idle"); n != 0 || err != nil {
		t.Errorf("the subscriber whose filter matches nothing has %d messages, %v", n, err)
	}
}

// BenchmarkKafka measures how fast three nodes move a topic's backlog into a queue.
func BenchmarkKafka(b *testing.B) {
	needsProcesses(b)
	rig := newKafkaRig(b, 1, startAll)
	for _, key := range []string{"with", "without"} {
		for _, partitions := range []int32{1, 8, 32} {
			b.Run(fmt.Sprintf("keys=%s/partitions=%d", key, partitions), func(b *testing.B) {
				r := *rig
				r.TB = b
				topic := fmt.Sprintf("%s-%d-%d", key, partitions, b.N)
				r.create(topic, partitions)
				value := make([]byte, 200)
				for n := 0; n < b.N; {
					var some []*kgo.Record
					for ; n < b.N && len(some) < 10_000; n++ {
						record := &kgo.Record{Topic: topic, Partition: int32(n) % partitions, Value: value}
						if key == "with" {
							record.Key = fmt.Append(nil, n)
						}
						some = append(some, record)
					}
					if err := r.kafka.ProduceSync(b.Context(), some...).FirstErr(); err != nil {
						b.Fatal(err)
					}
				}
				r.read(topic, r.plain())
				r.awaitStored(topic, 1)
				before, _ := r.stored(topic)
				b.ResetTimer()
				for part := range int64(10) {
					r.awaitStored(topic, int64(b.N)*(part+1)/10)
				}
				b.StopTimer()
				b.ReportMetric(float64(int64(b.N)-before)/b.Elapsed().Seconds(), "records/s")
				if err := errors.Join(r.queues.DeleteChannel(b.Context(), topic), r.queues.DeleteQueue(b.Context(), topic, "")); err != nil {
					b.Fatal(err)
				}
			})
		}
	}
}
