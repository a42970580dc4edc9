package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"math"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/kafkatest"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// waitTimeout bounds every wait. No wait is expected to take this long.
const waitTimeout = 2 * time.Minute

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "8") // the tests spend most of their time waiting
	kafkatest.Main(m)
}

// world is a test's topic and its dead-letter topic.
type world struct {
	*testing.T
	topic       string
	config      *channel.KafkaIngress
	memory      *memory     // shared by the test's consumers
	concurrency int         // the limit on concurrent deliveries; 0 for none
	client      *kgo.Client // the client that the test itself uses
	admin       *kadm.Client
	marks       *queue // stores the read positions of the consumers that [world.consume] starts
}

// newWorld creates a topic on a real Kafka broker. Before the tier "all", or if this machine cannot run
// Kafka, it uses an in-process fake.
func newWorld(t *testing.T, partitions int32) *world {
	t.Parallel()
	if !testtier.Runs(testtier.All) || kafkatest.Missing() != nil {
		return newTopic(t, partitions, newFake(t).ListenAddrs())
	}
	w := newTopic(t, partitions, []string{kafkatest.Shared(t).Plain})
	w.committed(0) // This waits for the group's coordinator, which a new broker lacks.
	return w
}

func newTopic(t *testing.T, partitions int32, brokers []string) *world {
	t.Helper()
	w := &world{T: t, memory: newMemory(noBudget{})}
	w.topic = fmt.Sprintf("spoolraft-%d", time.Now().UnixNano())
	w.config = &channel.KafkaIngress{Brokers: brokers, Topics: []string{w.topic}, Group: w.topic, Attempts: 3}
	w.config.Fallback = channel.KeyAlone // Tests tell their deliveries apart by the keys.
	var err error
	w.client, err = kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(2<<20),
		kgo.UnknownTopicRetries(-1)) // a broker may learn late about a new topic
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.client.Close)
	w.admin = kadm.NewClient(w.client)
	w.create(w.topic, partitions, nil)
	return w
}

func newFake(t *testing.T, options ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	start := func() (*kfake.Cluster, error) {
		return kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, options...)...)
	}
	fake, err := start()
	for end := time.Now().Add(waitTimeout); errors.Is(err, syscall.EADDRINUSE) && time.Now().Before(end); fake, err = start() {
		time.Sleep(10 * time.Millisecond) // another test briefly holds the port to check whether it is free
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	return fake
}

// create creates a topic. The settings are alternating names and values.
func (w *world) create(topic string, partitions int32, settings []string) {
	w.Helper()
	all := map[string]*string{}
	for n := 0; n < len(settings); n += 2 {
		all[settings[n]] = &settings[n+1]
	}
	if _, err := w.admin.CreateTopic(w.Context(), partitions, -1, all, topic); err != nil {
		w.Fatal(err)
	}
}

// produce appends records with these keys to a partition.
func (w *world) produce(partition int32, keys ...string) {
	w.Helper()
	for _, key := range keys {
		r := &kgo.Record{Topic: w.topic, Partition: partition, Key: []byte(key), Value: []byte("value of " + key)}
		r.Headers = []kgo.RecordHeader{{Key: "trace", Value: []byte("t-" + key)}}
		err := w.client.ProduceSync(w.Context(), r).FirstErr()
		for errors.Is(err, kerr.UnknownTopicID) { // the client still has the metadata of the topic before it was recreated
			w.client.PurgeTopicsFromClient(w.topic)
			err = w.client.ProduceSync(w.Context(), r).FirstErr()
		}
		if err != nil {
			w.Fatal(err)
		}
	}
}

// deliver is the function that stands in for a channel in tests.
type deliver = func(ctx context.Context, d *channel.Delivery) ([]byte, error)

// consume starts a node's consumer. Each of the consumer's backoffs is shortened to a millisecond.
func (w *world) consume(d deliver) (*ingress, *clock) {
	w.Helper()
	c := &clock{}
	if w.marks == nil {
		w.marks = newQueue(w)
	}
	in := w.marks.intake()
	in.HTTP, in.HTTPWith, in.KeyHeader, in.Concurrency, in.Deliver = http.DefaultClient, httpWith, "Idempotency-Key", w.concurrency, d
	i, err := start(w.config, in, w.memory, c.timers())
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { i.Stop(over()) })
	return i, c
}

func httpWith(config *tls.Config) *http.Client {
	return &http.Client{Transport: &http.Transport{TLSClientConfig: config}}
}

func over() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// committed returns the next offset that the group would read, or 0 if it has never committed.
func (w *world) committed(partition int32) int64 {
	w.Helper()
	var offsets kadm.OffsetResponses
	await.Until(w, "the group's offsets", func() bool {
		var err error
		offsets, err = w.admin.FetchOffsets(context.Background(), w.config.Group)
		return err == nil || errors.Is(err, kerr.GroupIDNotFound)
	})
	at, _ := offsets.Lookup(w.topic, partition)
	return max(0, at.At)
}

// uncommitted makes the Kafka consumer i commit its read positions now. It fails the test if the
// partition's committed offset is then beyond the given offset, whose record has not been fully processed.
func (w *world) uncommitted(i *ingress, partition int32, offset int64) {
	w.Helper()
	if err := i.session.Load().commit(context.Background(), everyPartition); err != nil {
		w.Error(err)
	}
	if at := w.committed(partition); at > offset {
		w.Errorf("partition %d is committed up to %d, while the record at %d has no outcome", partition, at, offset)
	}
}

func (w *world) awaitCommitted(partition int32, want int64) {
	w.Helper()
	await.Until(w, fmt.Sprintf("a commit of %d", want), func() bool { return w.committed(partition) == want })
}

func (w *world) awaitAllCommitted() {
	w.Helper()
	var ends kadm.ListedOffsets
	await.UntilState(w, "the end offsets", func() (bool, error) {
		var err error
		ends, err = w.admin.ListEndOffsets(w.Context(), w.topic)
		err = errors.Join(err, ends.Error())
		return err == nil, err
	})
	ends.Each(func(end kadm.ListedOffset) { w.awaitCommitted(end.Partition, end.Offset) })
}

// members returns the number of members that have partitions, or 0 during a rebalance.
func (w *world) members() (n int) {
	w.Helper()
	groups, err := w.admin.DescribeGroups(context.Background(), w.config.Group)
	if err != nil || groups[w.config.Group].State != "Stable" {
		return 0
	}
	for _, m := range groups[w.config.Group].Members {
		if c, ok := m.Assigned.AsConsumer(); ok && len(c.Topics) > 0 {
			n++
		}
	}
	return n
}

// deadLetters waits for n dead letters and returns them.
func (w *world) deadLetters(n int) []*kgo.Record {
	w.Helper()
	letters := w.lettersUntil(func(all []*kgo.Record) bool { return len(all) >= n })
	if len(letters) != n {
		w.Fatalf("%d dead letters, want %d", len(letters), n)
	}
	return letters
}

func (w *world) lettersUntil(enough func(letters []*kgo.Record) bool) (letters []*kgo.Record) {
	w.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(w.config.Brokers...), kgo.ConsumeTopics(w.config.DeadLetterOf(w.topic)))
	if err != nil {
		w.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(w.Context(), waitTimeout)
	defer cancel()
	for !enough(letters) && ctx.Err() == nil {
		letters = append(letters, client.PollFetches(ctx).Records()...)
	}
	return letters
}

// forget removes a consumer from the group, as Kafka does some time after its
// node died.
func (w *world) forget(i *ingress) {
	w.Helper()
	member := kmsg.NewLeaveGroupRequestMember()
	member.MemberID, _ = i.session.Load().member.GroupMetadata()
	q := kmsg.NewPtrLeaveGroupRequest()
	q.Group, q.Members = w.config.Group, []kmsg.LeaveGroupRequestMember{member}
	if _, err := q.RequestWith(w.Context(), w.client); err != nil {
		w.Fatal(err)
	}
}

// clock shortens all backoffs, and records those between deliveries. It ignores the others, because their
// number depends on the broker, which is unavailable for a while after it starts or creates a topic.
type clock struct {
	mu     sync.Mutex
	waits  []time.Duration
	during func(n int)
}

func (c *clock) timers() timers { return timers{delivery: c.after, outage: soon} }

func soon(time.Duration) <-chan time.Time { return time.After(time.Millisecond) }

// onWait calls during in each later wait, with the wait's number, counting from 1.
func (c *clock) onWait(during func(n int)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.during = during
}

func (c *clock) after(d time.Duration) <-chan time.Time {
	c.mu.Lock()
	c.waits = append(c.waits, d)
	n, during := len(c.waits), c.during
	c.mu.Unlock()
	if during != nil {
		during(n)
	}
	return soon(d)
}

func (c *clock) waited() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Trim(fmt.Sprint(c.waits), "[]")
}

// log records events in order.
type log struct {
	mu    sync.Mutex
	lines []string
}

func (l *log) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, " ")
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// noBudget is the [Budget] of a process without a memory limit.
type noBudget struct{}

func (noBudget) Share(_, most int64) int64 { return most }
func (noBudget) Headroom() int64           { return math.MaxInt64 }
func (noBudget) Critical() bool            { return false }
