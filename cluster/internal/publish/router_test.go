package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/filter"
)

// rig is a test fixture with a [Router] on a simulated follower. The follower applies the leader's
// commands only when the test calls catchUp.
type rig struct {
	*Router
	t                testing.TB
	leader, follower *fsm.Machine
	log              []fsm.Command
	proposals        int
	beforePropose    func()
	fail             error // if set, the error returned for every proposed command, although the command is applied
}

func newRig(t testing.TB, queues ...string) *rig {
	r := &rig{t: t, leader: fsm.New(), follower: fsm.New(), beforePropose: func() {}}
	reader := func(m *fsm.Machine) Reader {
		return func(_ context.Context, q fsm.Query) (fsm.QueryResult, error) { return m.Read(0, q), nil }
	}
	r.Router = New(Config{Read: reader(r.leader), ReadStale: reader(r.follower), Propose: r.propose, LocalVersion: func(spool, topic string) fsm.FilterVersion {
		version, _ := r.follower.Fanout(spool, topic)
		return version
	}})
	r.must(fsm.Command{Op: fsm.OpInit, ClusterID: "cluster"})
	r.must(fsm.AdoptRules(fsm.LastVersion, true))
	r.must(fsm.Command{Op: fsm.OpCreateTopic, Topic: "events"})
	for _, queue := range queues {
		r.must(fsm.Command{Op: fsm.OpCreateQueue, Queue: queue})
		r.subscribe(queue, "")
	}
	r.catchUp()
	return r
}

func (r *rig) apply(c fsm.Command) fsm.Result {
	r.log = append(r.log, c)
	return r.leader.Apply(uint64(len(r.log)), fsm.Batch{Commands: []fsm.Command{c}})[0]
}

func (r *rig) must(c fsm.Command) fsm.Result {
	r.t.Helper()
	c.Spool = fsm.DefaultSpool
	result := r.apply(c)
	if result.Code != fsm.CodeOK {
		r.t.Fatalf("command %d: code %d", c.Op, result.Code)
	}
	return result
}

func (r *rig) catchUp() {
	r.follower.Apply(uint64(len(r.log)), fsm.Batch{Commands: r.log[r.follower.AppliedIndex():]})
}

func (r *rig) propose(_ context.Context, cs []fsm.Command) (outs []fsm.Outcome) {
	r.proposals++
	r.beforePropose()
	for _, c := range cs {
		outs = append(outs, fsm.Outcome{Result: r.apply(c), Err: r.fail})
	}
	return outs
}

func (r *rig) subscribe(queue, policy string) {
	r.t.Helper()
	r.must(fsm.Command{Op: fsm.OpSubscribe, Topic: "events", Queue: queue, Subscription: &fsm.Subscription{Filter: policy, FilterOnPayload: true}})
}

// holds receives all messages of a queue, and fails the test unless their payloads equal want.
func (r *rig) holds(queue string, want ...string) {
	r.t.Helper()
	var got []string
	for _, d := range r.apply(fsm.Command{Op: fsm.OpReceiveMany, Spool: fsm.DefaultSpool, Queue: queue, Count: 100, MaxBytes: 1 << 20}).Deliveries {
		got = append(got, d.Payload)
	}
	if !reflect.DeepEqual(got, want) {
		r.t.Errorf("%s holds %q, want %q", queue, got, want)
	}
}

func publish(payload string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: "events", Payload: payload}
}

func (r *rig) publishes(proposals int, cs ...fsm.Command) {
	r.t.Helper()
	r.proposals = 0
	for i, out := range r.Do(r.t.Context(), cs) {
		if out.Err != nil || out.Result.Code != fsm.CodeOK {
			r.t.Fatalf("command %d: code %d, %v", i, out.Result.Code, out.Err)
		}
	}
	if r.proposals != proposals {
		r.t.Errorf("%d proposals, want %d", r.proposals, proposals)
	}
}

const one, two = `{"n":1}`, `{"n":2}`

func TestALaggingFollowerRoutesByTheCurrentFilters(t *testing.T) {
	r := newRig(t, "all", "some")
	for _, step := range []struct {
		filter string
		want   []string
	}{{`{"n":[1]}`, []string{one, one}}, {`{"n":[2]}`, []string{two, two}}, {"", []string{one, two, one, two}}} {
		r.subscribe("some", step.filter)
		items := []fsm.Command{publish(one), publish(two)}
		r.publishes(2, publish(one), publish(two), fsm.SendInOrder(items))
		r.holds("all", one, two, one, two)
		r.holds("some", step.want...)
		if items[0].Route != nil {
			t.Error("the caller's command was modified")
		}
		r.catchUp()
		r.publishes(1, publish(`{}`))
		r.holds("all", `{}`)
	}
}

func TestAFilterSeesTheTenant(t *testing.T) {
	r := newRig(t, "some")
	r.publishes(1, fsm.Command{Op: fsm.OpSubscribe, Spool: fsm.DefaultSpool, Topic: "events", Queue: "some", Subscription: &fsm.Subscription{Filter: `{"$tenant":["acme"]}`}})
	r.catchUp()
	for _, tenant := range []string{"", "acme", "other"} {
		c := publish(tenant)
		c.Envelope, _ = fsm.Envelope{}.WithTenant(tenant)
		r.publishes(1, c)
	}
	r.holds("some", "acme")
}

func TestARecreatedTopicDoesNotInheritFilters(t *testing.T) {
	r := newRig(t, "some")
	r.subscribe("some", `{"n":[1]}`)
	r.catchUp()
	r.publishes(1, publish(two))
	r.must(fsm.Command{Op: fsm.OpDeleteTopic, Topic: "events"})
	r.must(fsm.Command{Op: fsm.OpCreateTopic, Topic: "events"})
	r.subscribe("some", "")
	r.subscribe("some", `{"n":[2]}`) // The new subscription now has the same number and revision as the one in the deleted topic.
	r.publishes(2, publish(one), publish(two))
	r.holds("some", two)
}

func TestAnUnknownOutcomeIsNotRepeated(t *testing.T) {
	for _, stale := range []bool{false, true} {
		r := newRig(t, "all")
		if r.fail = fsm.ErrUnknown; stale {
			r.subscribe("all", `{"n":[1]}`)
		}
		if out := r.Do(t.Context(), []fsm.Command{publish(one)})[0]; !errors.Is(out.Err, fsm.ErrUnknown) || r.proposals != 1 {
			t.Errorf("stale %v: %v after %d proposals", stale, out.Err, r.proposals)
		}
	}
}

// The topic has a filter only while the second of three publishes is applied.
func TestAStalePublishIsNotRepeatedBehindALaterOne(t *testing.T) {
	for name, c := range map[string]struct {
		third, second error
		want          []string
	}{
		"the third is stored":     {nil, fsm.ErrNotApplied, []string{"1", "3"}},
		"the third may be stored": {fsm.ErrUnknown, fsm.ErrNotApplied, []string{"1", "3"}},
		"the third is refused":    {fsm.ErrNoLeader, nil, []string{"1", "2"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, "all", "some")
			r.cfg.Propose = func(_ context.Context, cs []fsm.Command) []fsm.Outcome {
				r.cfg.Propose = r.propose
				outs := []fsm.Outcome{{Result: r.apply(cs[0])}, {}, {Err: c.third}}
				r.subscribe("some", `{"n":[1]}`)
				outs[1].Result = r.apply(cs[1])
				r.subscribe("some", "")
				if c.third != fsm.ErrNoLeader {
					outs[2].Result = r.apply(cs[2])
				}
				return outs
			}
			if outs := r.Do(t.Context(), []fsm.Command{publish("1"), publish("2"), publish("3")}); !errors.Is(outs[1].Err, c.second) {
				t.Errorf("the second publish ends with %v, want %v", outs[1].Err, c.second)
			}
			r.holds("all", c.want...)
		})
	}
}

func TestFiltersThatKeepChangingEndWithoutEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "all", "some")
		r.beforePropose = func() {
			time.Sleep(time.Second) // The clock is simulated.
			r.subscribe("some", fmt.Sprintf(`{"n":[%d]}`, r.proposals))
		}
		if out := r.Do(t.Context(), []fsm.Command{publish(one)})[0]; !errors.Is(out.Err, fsm.ErrNotApplied) {
			t.Errorf("the outcome is %+v", out)
		}
		r.holds("all")
	})
}

func TestAFilterThatDoesNotParseIsNeverGuessed(t *testing.T) {
	const unknown = `{"n":[{"from-a-later-version":1}]}`
	r := newRig(t, "some")
	subscribe := fsm.Command{Op: fsm.OpSubscribe, Spool: fsm.DefaultSpool, Topic: "events", Queue: "some", Subscription: &fsm.Subscription{Filter: unknown}}
	if out := r.Do(t.Context(), []fsm.Command{subscribe})[0]; out.Result.Code != fsm.CodeInvalidCommand || r.proposals != 0 {
		t.Errorf("the subscription has the outcome %+v", out)
	}
	r.subscribe("some", unknown)
	if out := r.Do(t.Context(), []fsm.Command{publish(one)})[0]; !errors.Is(out.Err, fsm.ErrNotApplied) {
		t.Errorf("the publish has the outcome %+v", out)
	}
	r.holds("some")
}

func TestAttributeTypesAndDelaysReachTheRoute(t *testing.T) {
	r := newRig(t, "late", "some")
	r.must(fsm.Command{Op: fsm.OpSubscribe, Topic: "events", Queue: "some", Subscription: &fsm.Subscription{Filter: `{"tags":["red"]}`}})
	envelope, err := fsm.NewEnvelope("", map[string]string{"tags": `["red","blue"]`})
	if err != nil {
		t.Fatal(err)
	}
	plain, typed := publish("text"), publish("array")
	plain.Envelope, typed.Envelope = envelope, envelope.WithProtocolData("a\x11tags String.Array")
	typed.Route = &fsm.Route{Delays: []fsm.QueueDelay{{Queue: "late", Seconds: 5}}}
	r.publishes(2, plain, typed)
	r.holds("some", "array")
	r.holds("late", "text")
}

func BenchmarkRouteWith100AttributeFilters(b *testing.B) {
	topic := &fsm.TopicStats{FilterRevision: 1}
	for i := range fsm.MaxSubscriptions {
		s := fsm.SubscriptionInfo{}
		s.Number, s.Filter = uint64(i+1), `{"type":["paid"],"shop":["`+strconv.Itoa(i)+`"],"amount":[{"numeric":[">=",100]}]}`
		topic.Subscriptions = append(topic.Subscriptions, s)
	}
	f, err := compile(topic)
	envelope, errEnvelope := fsm.NewEnvelope("", map[string]string{"type": "paid", "shop": "7", "amount": "250"})
	if err := errors.Join(err, errEnvelope); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		f.route(&fsm.Command{Op: fsm.OpSend, Envelope: envelope}, true)
	}
}

func (r *rig) strictly(cs ...fsm.Command) []fsm.Outcome {
	return r.Do(filter.Strictly(r.t.Context()), cs)
}

func TestAnUnreadablePublishIsRefusedAndKeepsItsKeyFree(t *testing.T) {
	r := newRig(t, "all", "ones")
	r.subscribe("ones", `{"n":[1]}`) // The follower does not know this filter yet.
	broken, corrected := publish(`{"n":1,"m":NaN}`), publish(one)
	broken.Keyed, corrected.Keyed = true, true
	if out := r.strictly(broken)[0]; out.Result.Code != fsm.CodeUnreadablePayload || out.Result.Queue.Name != "ones" {
		t.Errorf("%+v", out)
	}
	r.publishes(2, corrected)
	r.publishes(2, publish("text from SNS"))
	r.holds("ones", one)
	r.holds("all", one, "text from SNS")
}

func TestAFilterThatIsGoneRefusesNothing(t *testing.T) {
	r := newRig(t, "q")
	r.subscribe("q", `{"n":[1]}`)
	r.catchUp()
	r.subscribe("q", "")
	r.strictly(publish(one), publish("text"))
	r.holds("q", one, "text")
}

func TestAnOrderedBatchEndsAtAnUnreadableSend(t *testing.T) {
	for stored := range 3 {
		r := newRig(t, "q")
		r.subscribe("q", `{"n":[1]}`)
		r.catchUp()
		sends := []fsm.Command{publish(one), publish(one), publish(one), publish(one)}
		sends[stored].Payload = "text"
		out := r.strictly(fsm.SendInOrder(sends))[0]
		for i := range sends {
			want := []fsm.Code{fsm.CodeOK, fsm.CodeUnreadablePayload, fsm.CodePredecessorFailed}[1+cmp.Compare(i, stored)]
			if got := out.Item(i); got.Err != nil || got.Result.Code != want {
				t.Errorf("send %d with text at %d: %+v, want code %d", i, stored, got, want)
			}
		}
		r.holds("q", slices.Collect(slices.Values(slices.Repeat([]string{one}, stored)))...)
	}
}
