package kafka

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/kafkatest"
)

// queue is a fake spoolraft cluster that stores the records of a topic. Its nodes are consumers
// in this process.
type queue struct {
	*world
	mu    sync.Mutex
	m     *fsm.Machine
	flaky atomic.Bool             // see [queue.losesResponse]
	calls map[fsm.Fingerprint]int // the calls of DoAll for each source while the queue was flaky

	steps    bool          // if set, the consumer delivers records one by one, as it does to a channel that is not exactly-once
	noRetry  bool          // if set, the wait before a record's next delivery never ends
	cluster  string        // the cluster's ID
	commands []fsm.Command // every command that was applied
	capacity int           // the number of messages after which deliveries block
	unblock  chan struct{} // nil if deliveries never block
}

func newQueue(w *world) *queue {
	w.Helper()
	q := &queue{world: w, m: fsm.New(), calls: map[fsm.Fingerprint]int{}, cluster: "c"}
	for _, c := range []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"},
		fsm.AdoptRules(fsm.LastVersion, false),
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"},
		{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in"},
	} {
		q.do(c)
	}
	return q
}

func (q *queue) do(c fsm.Command) fsm.Result {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.commands = append(q.commands, c)
	return q.m.Apply(q.m.AppliedIndex()+1, fsm.Batch{NowMs: time.Now().UnixMilli(), Commands: []fsm.Command{c}})[0]
}

func (q *queue) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	o := q.DoAll(ctx, []fsm.Command{*c})[0]
	return o.Result, o.Err
}

// losesResponse reports whether a call loses its response. In a flaky queue, every fifth call for a source
// does. Each source has its own count, so that one reader cannot take all the losses from another.
func (q *queue) losesResponse(source fsm.Fingerprint) bool {
	if !q.flaky.Load() {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.calls[source]++
	return q.calls[source]%5 == 0
}

// DoAll applies the commands. If the response is lost, it applies only about half of them, and reports
// every outcome as unknown.
func (q *queue) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	outcomes := make([]fsm.Outcome, len(cs))
	lost := len(cs) > 0 && q.losesResponse(cs[0].Source)
	for n, c := range cs {
		if c.Op != fsm.OpMoveMark {
			q.awaitCapacity(ctx)
		}
		switch {
		case ctx.Err() != nil, lost && n > len(cs)/2:
			outcomes[n].Err = fsm.ErrUnknown
		default:
			outcomes[n].Result = q.do(c)
			if lost {
				outcomes[n].Err = fsm.ErrUnknown
			}
		}
	}
	return outcomes
}

// intake connects a Kafka ingress to a channel that enqueues to q.
func (q *queue) intake() channel.Intake {
	q.Helper()
	config, err := channel.Parse([]byte(`{"forward_headers": ["Trace"], "steps": [{"enqueue": {"queue": "q"}}]}`))
	if err != nil {
		q.Fatal(err)
	}
	ch := channel.New("in", config, nil, &channel.Env{Now: time.Now, Append: channel.Append(q), DoAll: q.DoAll})
	return channel.Intake{
		Channel: "in", Logger: slog.New(slog.DiscardHandler), Deliver: ch.Deliver, Mark: ch.Read,
		ClusterID:  func() string { return q.cluster },
		Quorum:     func(context.Context) error { return nil },
		Unconsumed: func(context.Context) (int64, error) { return 0, nil },
	}
}

// consume starts a Kafka ingress with a channel that enqueues to q. In these tests, that stands for one
// node.
func (q *queue) consume(changes ...func(*channel.Intake)) *ingress {
	q.Helper()
	in := q.intake()
	if !q.steps {
		in.Read = in.Mark
		in.DeliverAll = func(ctx context.Context, r *channel.Reading, ds []*channel.Delivery) []error {
			return r.Deliver(ctx, ds)
		}
	}
	for _, change := range changes {
		change(&in)
	}
	copied := *q.config // copy the configuration, because tests change it before they start the next node
	waits := new(clock).timers()
	if q.noRetry {
		waits.delivery = func(time.Duration) <-chan time.Time { return nil }
	}
	i, err := start(&copied, in, q.memory, waits)
	if err != nil {
		q.Fatal(err)
	}
	q.Cleanup(func() { i.Stop(over()) })
	return i
}

// kill ends a node before it can commit its progress.
func (q *queue) kill(i *ingress) {
	q.Helper()
	q.forget(i)
	i.session.Load().kill()
	i.Stop(over())
}

// stored returns the payloads of the queue's messages in order, without the prefix "value of ".
func (q *queue) stored() (all []string) {
	q.mu.Lock()
	image := q.m.Image()
	q.mu.Unlock()
	for saved := range image.Queues() {
		for m := range saved.Messages() {
			all = append(all, strings.TrimPrefix(m.Payload, "value of "))
		}
	}
	return all
}

func (q *queue) awaitStored(want string) {
	q.Helper()
	await.UntilState(q, want+" in the queue", func() (bool, string) {
		return len(q.stored()) >= len(strings.Fields(want)), fmt.Sprint(q.stored())
	})
	if got := strings.Join(q.stored(), " "); got != want {
		q.Fatalf("the queue holds %s, want %s", got, want)
	}
}

// Each Kafka record must be stored exactly once and in its partition's order, even without deduplication
// keys. Nodes and the broker die during the test, and responses from the cluster are lost.
func TestEachRecordIsStoredOnceAndInItsOrder(t *testing.T) {
	t.Parallel()
	b := kafkatest.Start(t)
	q := newQueue(newTopic(t, 4, []string{b.Plain}))
	q.flaky.Store(true)
	produced := make([][]string, 4)
	more := func(what string, done func() bool) {
		t.Helper()
		await.Until(q, what, func() bool {
			for p := range produced {
				key := fmt.Sprintf("%d/%d", p, len(produced[p]))
				q.produce(int32(p), key)
				produced[p] = append(produced[p], key)
			}
			return done()
		})
	}
	progress := func() func() bool {
		before := len(q.stored())
		return func() bool { return len(q.stored()) > before+40 }
	}
	nodes := []*ingress{q.consume(), q.consume()}
	more("two members", func() bool { return q.members() == 2 })
	for round := range 2 {
		more("records", progress())
		q.kill(nodes[round%2])
		nodes[round%2] = q.consume()
		more("records", progress())
		b.Kill()
		if err := b.Restart(); err != nil {
			t.Fatal(err)
		}
	}
	more("two members", func() bool { return q.members() == 2 })
	q.awaitAllCommitted()
	stored := make([][]string, 4)
	for _, key := range q.stored() {
		p := key[0] - '0'
		stored[p] = append(stored[p], key)
	}
	for p := range produced {
		if !slices.Equal(stored[p], produced[p]) {
			t.Errorf("partition %d has %d records, and the queue %d of it: %v", p, len(produced[p]), len(stored[p]), stored[p])
		}
	}
}

// commit resets the group as an operator does with kafka-consumer-groups.sh --reset-offsets.
func (q *queue) commit(offset int64) {
	q.Helper()
	to := kadm.Offsets{}
	to.AddOffset(q.topic, 0, offset, -1)
	await.Until(q, "a reset of the group", func() bool { return q.admin.CommitAllOffsets(q.Context(), q.config.Group, to) == nil })
}

func TestAGroupResetRereadsRecordsOnce(t *testing.T) {
	q := newQueue(newWorld(t, 1))
	q.produce(0, "a", "b", "c", "d")
	first := q.consume()
	q.awaitCommitted(0, 4)
	first.Stop(t.Context())
	q.commit(2)
	second := q.consume()
	q.awaitStored("a b c d c d")
	q.kill(second)
	q.consume()
	q.produce(0, "e")
	q.awaitStored("a b c d c d e")
}

func TestAnExpiredGroupContinuesAtItsMark(t *testing.T) {
	for start, newest := range map[string]bool{"oldest": false, "newest": true} {
		t.Run(start, func(t *testing.T) {
			q := newQueue(newWorld(t, 1))
			q.produce(0, "a", "b")
			first := q.consume()
			q.awaitCommitted(0, 2)
			first.Stop(t.Context())
			await.Until(q, "a deleted group", func() bool {
				_, err := q.admin.DeleteGroup(t.Context(), q.config.Group)
				return err == nil
			})
			q.produce(0, "c")
			q.config.Newest = newest
			second := q.consume()
			await.Until(q, "a member", func() bool { return second.session.Load() != nil })
			q.produce(0, "d")
			q.awaitStored("a b c d")
		})
	}
}

func TestARecreatedTopicIsStoredFromItsBeginning(t *testing.T) {
	q := newQueue(newWorld(t, 1))
	q.produce(0, "a", "b")
	q.consume()
	q.awaitCommitted(0, 2)
	q.recreate()
	q.produce(0, "c")
	q.awaitStored("a b c")
}

// A node that has lost its partition without noticing must not store any more of its records, because
// another node now reads them.
func TestANodeThatLostItsPartitionUnnoticedStoresNothing(t *testing.T) {
	q := newQueue(newWorld(t, 1))
	q.produce(0, "a", "b")
	first := q.consume()
	q.awaitStored("a b")
	s := first.session.Load()
	s.mu.Lock()
	late := s.partitions[place{q.topic, 0}].mark.offset
	s.mu.Unlock()
	q.kill(first)
	q.consume()
	q.produce(0, "c")
	q.awaitStored("a b c")
	errs := late.Deliver(t.Context(), []*channel.Delivery{{Body: []byte("late"), Record: &channel.Record{Offset: 3}}})
	if len(errs) != 1 || errs[0] != channel.ErrReplaced {
		t.Errorf("its record ends with %v", errs)
	}
	q.awaitStored("a b c")
}

// With the Envelope option, a message holds the record's key, headers and value.
func TestAWholeRecordGoesIntoTheQueue(t *testing.T) {
	for _, steps := range []bool{false, true} {
		t.Run(fmt.Sprint("steps=", steps), func(t *testing.T) {
			q := newQueue(newWorld(t, 1))
			q.steps = steps
			q.config.Envelope = true
			q.produce(0, "order-7")
			q.consume()
			await.Until(q, "a message", func() bool { return len(q.stored()) > 0 })
			if got := q.stored()[0]; !strings.HasSuffix(got, `"key":"order-7","headers":[{"name":"trace","value":"t-order-7"}],"value":"value of order-7"}`) {
				t.Error(got)
			}
		})
	}
}
