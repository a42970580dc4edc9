package fsm_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// newTopicRig starts a machine with the topic "events". It creates the given queues and subscribes them to
// the topic.
func newTopicRig(t *testing.T, queues ...string) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.Topics, false))
	r.ok(fsm.Command{Op: fsm.OpCreateTopic, Topic: "events"})
	for _, queue := range queues {
		r.create(queue, nil)
		r.ok(subscribe(queue))
	}
	return r
}

func subscribe(queue string) fsm.Command {
	return fsm.Command{Op: fsm.OpSubscribe, Topic: "events", Queue: queue, Subscription: &fsm.Subscription{}}
}

func publish(payload string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: "events", Payload: payload}
}

func keyedPublish(key string) fsm.Command {
	c := publish(key)
	c.Keyed, c.Key = true, fsm.FingerprintOf(key)
	return c
}

func TestTheLimitsOfTopics(t *testing.T) {
	r := newTopicRig(t)
	for i := range fsm.MaxSubscriptions {
		r.create(strconv.Itoa(i), nil)
		r.ok(subscribe(strconv.Itoa(i)))
	}
	r.create("extra", nil)
	r.want(fsm.CodeSubscriptionLimit, subscribe("extra"))
	if replaced := r.ok(subscribe("0")); replaced.Created() {
		t.Error("a subscription that existed is reported as new")
	}

	largest := strings.Repeat("x", fsm.MaxCopiesBytes/fsm.MaxSubscriptions)
	r.want(fsm.CodeCopiesTooLarge, publish(largest+"x"))
	if got := r.ok(publish(largest)); len(got.Targets) != fsm.MaxSubscriptions || r.stats("99").Total != 1 {
		t.Errorf("%d copies were stored", len(got.Targets))
	}

	for i := 1; i < fsm.MaxTopics; i++ {
		r.ok(fsm.Command{Op: fsm.OpCreateTopic, Topic: strconv.Itoa(i)})
	}
	r.want(fsm.CodeTopicLimit, fsm.Command{Op: fsm.OpCreateTopic, Topic: "extra"})
	r.ok(fsm.Command{Op: fsm.OpDeleteTopic, Topic: "1"})
	r.ok(fsm.Command{Op: fsm.OpCreateTopic, Topic: "extra"})
}

// A node repairs a damaged payload from the log entry that carried it. Each queue's copy of a published
// message must therefore store exactly the same bytes as that entry.
func TestACopyHasTheTextOfItsLogEntry(t *testing.T) {
	r := newTopicRig(t, "a", "b")
	c := publish("two lamps")
	c.Trace, c.Envelope = aTrace(1), fullEnvelope
	r.ok(c)
	var stored []string
	for q := range r.m.Image().Queues() {
		for x := range q.Messages() {
			stored = append(stored, x.Payload)
		}
	}
	logged := slices.Collect((&fsm.Batch{Commands: []fsm.Command{c}}).Texts())
	if !slices.Equal(stored, slices.Repeat(logged, 2)) {
		t.Errorf("the queues hold %q, but the log has %q", stored, logged)
	}
}

func TestARestoredTopicKeepsItsKeysAndReusesNoID(t *testing.T) {
	r := newTopicRig(t, "a")
	r.create("b", nil)
	first := r.ok(keyedPublish("first"))
	uid := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryTopic, Spool: fsm.DefaultSpool, Topic: "events"}).Topics[0].UID
	r.m.Succeed("successor", fsm.Secret{8})

	if again := r.want(fsm.CodeDuplicate, keyedPublish("first")); again.ID != first.ID {
		t.Errorf("the key has the id %v, want %v", again.ID, first.ID)
	}
	if publish, subscription := r.ok(keyedPublish("second")).ID, r.ok(subscribe("b")).ID; publish.Message < 1e9 || subscription.Message < 1e9 {
		t.Errorf("the new cluster issues the ids %v and %v", publish, subscription)
	}
	r.want(fsm.CodeTopicReplaced, fsm.Command{Op: fsm.OpDeleteTopic, Topic: "events", UID: uid})
	image := r.m.Image()
	b := fsm.NewBuilder(image.Header())
	fill(t, b, image)
	if _, err := b.Finish(); err != nil {
		t.Error(err)
	}
}

// A cluster that is out of memory rejects the commands for which Grows reports true. Grows must therefore
// report false for a repeated publish, and for the commands with which consumers and operators free
// memory.
func TestWhatGrowsATopic(t *testing.T) {
	r := newTopicRig(t, "a")
	r.create("b", nil)
	r.ok(keyedPublish("known"))
	step := withLease(fsm.OpAckAndSend, r.ok(recv("a")))
	step.Topic, step.Payload = "events", "x"
	filtered := subscribe("a")
	filtered.Subscription.Filter = "{}"
	check := func(what string, c fsm.Command, want bool) {
		t.Helper()
		c.Spool = fsm.DefaultSpool
		if got := (c.Adds() || c.Op == fsm.OpAckAndSend) && r.m.Grows(r.nowMs, &c); got != want {
			t.Errorf("%s grows the state: %v, want %v", what, got, want)
		}
	}
	check("a publish", publish("new"), true)
	check("a publish with a new key", keyedPublish("new"), true)
	check("a repeated publish", keyedPublish("known"), false)
	check("a new topic", fsm.Command{Op: fsm.OpCreateTopic, Topic: "new"}, true)
	check("an existing topic", fsm.Command{Op: fsm.OpCreateTopic, Topic: "events"}, false)
	check("a new subscription", subscribe("b"), true)
	check("an existing subscription", subscribe("a"), false)
	check("a longer filter", filtered, true)
	check("unsubscribing", fsm.Command{Op: fsm.OpUnsubscribe, Topic: "events", Queue: "a"}, false)
	check("an ack-and-send with one copy", step, false)
	r.ok(subscribe("b"))
	check("an ack-and-send with two copies", step, true)
}

// BenchmarkPublish applies keyed publishes of 256 bytes. With 0 subscribers it sends to a queue
// instead, for comparison.
func BenchmarkPublish(b *testing.B) {
	for _, subscribers := range []int{0, 1, 10} {
		b.Run(strconv.Itoa(subscribers), func(b *testing.B) {
			m := fsm.New()
			apply := func(cs ...fsm.Command) {
				for _, r := range m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: startMs, Commands: cs}) {
					if r.Code != fsm.CodeOK {
						b.Fatalf("code %d", r.Code)
					}
				}
			}
			apply(fsm.Command{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.Topics, false), fsm.Command{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: "events"})
			for i := range max(subscribers, 1) {
				s := subscribe(strconv.Itoa(i))
				s.Spool = fsm.DefaultSpool
				apply(fsm.Command{Op: fsm.OpCreateQueue, Spool: s.Spool, Queue: s.Queue, Patch: fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 300}}}, s)
			}
			c := publish(strings.Repeat("x", 256))
			if c.Keyed = true; subscribers == 0 {
				c.Topic, c.Queue = "", "0"
			}
			for i := 0; b.Loop(); i++ {
				c.Key = fsm.FingerprintOf(strconv.Itoa(i))
				apply(c)
			}
		})
	}
}

func TestAFullTopicEvictsSubscriptionsOfDeletedQueues(t *testing.T) {
	r := newTopicRig(t, "saved", "recreated", "long-gone")
	for i := range fsm.MaxSubscriptions + 1 {
		if r.create(strconv.Itoa(i), nil); i > 3 {
			r.ok(subscribe(strconv.Itoa(i)))
		}
	}
	for _, queue := range []string{"saved", "long-gone", "recreated"} {
		r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: queue})
		r.ok(publish("p"))
	}
	r.want(fsm.CodeSubscriptionLimit, subscribe("0"))
	r.ok(fsm.AdoptRules(fsm.SubscriptionOptions, false))
	saved, unborn := subscribe("saved"), subscribe("unborn")
	saved.Subscription.DeadLetterQueue, unborn.AnyQueue = "0", true
	r.ok(saved)
	r.want(fsm.CodeSubscriptionLimit, unborn)
	for i, evicted := range []string{"long-gone", "recreated", "saved"} {
		r.ok(subscribe(strconv.Itoa(i)))
		r.want(fsm.CodeSubscriptionNotFound, fsm.Command{Op: fsm.OpUnsubscribe, Topic: "events", Queue: evicted})
	}
	r.want(fsm.CodeSubscriptionLimit, subscribe("3"))
	r.restore()
	if got := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryTopic, Spool: fsm.DefaultSpool, Topic: "events"}).Topics[0]; got.Evicted != 3 || got.Inactive != 0 {
		t.Errorf("%d subscriptions were evicted, and %d are inactive", got.Evicted, got.Inactive)
	}
}
