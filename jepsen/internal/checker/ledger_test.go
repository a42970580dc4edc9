package checker

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
)

// safeStory is a correct history of a workload whose clients repeat each request until its outcome is
// known. Each test alters this history. One batch sends the messages g.1 and g.2 to the group g. The
// message g.1 is nacked, fails and is dead-lettered. The message g.2 is acked after a lost response.
type safeStory struct {
	*story
	send1, send2, first, replay, nack, spent, second, fail, next, ack, dead, deadAck, totals *history.Op
}

func newSafeStory(base *story) *safeStory {
	s := &safeStory{story: base}
	s.h.Header.Workload = workload.Delivery
	for _, created := range s.h.Ops {
		created.Settings.RetryBackoff = &history.Backoff{InitialSeconds: 2, MaxSeconds: 60}
	}
	s.send1, s.send2 = s.send(10, 20, "1", "g.1", 201, "1-1"), s.send(10, 20, "2", "g.2", 201, "1-2")
	s.send1.Batch, s.send1.Group, s.send2.Batch, s.send2.Group = 1, "g", 1, "g"
	s.first = s.grant(100, "q", history.Delivery{ID: "1-1", Payload: "g.1"})
	s.replay = s.add(*s.first, 200, 210)
	s.replay.Deliveries = slices.Clone(s.first.Deliveries)
	s.nack = s.end(300, s.first, history.Nack, 204)
	s.nack.Reason = "busy"
	s.spent = s.keyed(400, s.first.Key, 409)
	s.second = s.grant(6_000, "q", history.Delivery{ID: "1-1", Payload: "g.1", Retries: 1, Reason: "busy"})
	s.fail = s.end(6_100, s.second, history.Fail, 204)
	s.fail.Reason = "declined"
	s.next = s.grant(6_200, "q", history.Delivery{ID: "1-2", Payload: "g.2"})
	s.end(6_300, s.next, history.Ack, 0)
	s.ack = s.end(6_400, s.next, history.Ack, 204)
	s.dead = s.grant(6_500, "target", history.Delivery{ID: "2-1", Payload: "g.1", MovedFrom: &history.Origin{Queue: "q", ID: "1-1", Reason: "declined"}})
	s.deadAck = s.end(6_600, s.dead, history.Ack, 204)
	s.totals = s.stats(30_000, 30_010, 1, 1)
	s.totals.Stats.NackedTotal = 1
	return s
}

// keyed adds a receive that returns no message to the test history. The receive carries the given receive
// key, which makes it safe to retry.
func (s *safeStory) keyed(at int64, key string, status int) *history.Op {
	o := s.add(history.Op{Kind: history.KeyedRecv, Queue: "q", Key: key, LeaseSeconds: 5, PerGroup: 1, Status: status}, at, at+10)
	if status == 409 {
		o.ErrorKind = "receive_key_spent"
	}
	return o
}

// grant is like keyed, but the receive returns the delivery d as a message of the group "g".
func (s *safeStory) grant(at int64, queue string, d history.Delivery) *history.Op {
	o := s.keyed(at, fmt.Sprint("key", at), 200)
	d.Group, d.Lease, d.CreatedAt = "g", fmt.Sprint("lease", at), began
	o.Queue, o.Deliveries = queue, []history.Delivery{d}
	grantAt(o, at)
	return o
}

func grantAt(o *history.Op, at int64) {
	o.Start, o.End, o.Deliveries[0].LeaseExpiresAt = ms(at), ms(at+10), began.Add(time.Duration(ms(at+5_000)))
}

func (s *safeStory) end(at int64, recv *history.Op, kind history.Kind, status int) *history.Op {
	o := s.settle(at, at+10, recv, kind, status)
	o.Settles = recv.Deliveries[0].Lease
	return o
}

func (s *safeStory) without(ops ...*history.Op) {
	s.h.Ops = slices.DeleteFunc(s.h.Ops, func(o *history.Op) bool { return slices.Contains(ops, o) })
}

func (s *safeStory) pause(at int64, paused bool, status int) {
	s.add(history.Op{Kind: history.QueueUpdate, Queue: "q", Status: status, Settings: &history.Settings{Paused: &paused}}, at, at+10)
}

// failUnseen makes g.1 fail in a lease that no client saw, and arrive as a dead letter with the given reason.
func (s *safeStory) failUnseen(reason string) {
	s.fail.Kind, s.totals.Stats.NackedTotal = history.Nack, 2
	s.keyed(6_150, "lost", 0)
	s.dead.Deliveries[0].MovedFrom.Reason = reason
}

// giveTenant gives every message a tenant.
func (s *safeStory) giveTenant(name string) {
	s.send1.Tenant = name
	s.send2.Tenant = name
	for _, o := range s.h.Ops {
		for i := range o.Deliveries {
			o.Deliveries[i].Tenant = name
		}
	}
}

// together changes the history so that one receive returns both messages of the group g, g.1 and g.2.
// perGroup is that receive's limit on the messages from one group.
func (s *safeStory) together(perGroup int) {
	s.second.PerGroup, s.second.Deliveries = perGroup, append(s.second.Deliveries, s.next.Deliveries...)
	s.without(s.next)
}

func safeCase(name string, alter func(*safeStory), want ...string) storyCase {
	return storyCase{name, func(s *story) { alter(newSafeStory(s)) }, want}
}

func TestAccountingRules(t *testing.T) {
	checkStories(t, []storyCase{
		safeCase("correct", func(*safeStory) {}),
		safeCase("dead letter vanishes", func(s *safeStory) { s.without(s.dead, s.deadAck) }, "accounting/lost"),
		safeCase("dead letter is copied", func(s *safeStory) {
			d := s.dead.Deliveries[0]
			d.ID = "2-2"
			s.end(7_100, s.grant(7_000, "target", d), history.Ack, 204)
		}, "dead-letters/moved-twice", "accounting/removed-twice"),
		safeCase("send is stored twice", func(s *safeStory) { s.send(30, 40, "1", "g.1", 201, "1-3") }, "accounting/appended-twice"),
		safeCase("nack counts twice", func(s *safeStory) { s.totals.Stats.NackedTotal++ }, "accounting/wrong-count"),
		safeCase("move drops the tenant", func(s *safeStory) { s.giveTenant("acme"); s.dead.Deliveries[0].Tenant = "" }, "envelopes/changed"),
		safeCase("move drops the group", func(s *safeStory) { s.dead.Deliveries[0].Group = "" }, "envelopes/changed"),
		safeCase("move drops the reason", func(s *safeStory) { s.dead.Deliveries[0].MovedFrom.Reason = "" }, "dead-letters/wrong-reason"),
		safeCase("moved with retries left", func(s *safeStory) { s.fail.Kind, s.totals.Stats.NackedTotal = history.Nack, 2 }, "dead-letters/not-failed"),
		safeCase("an unseen last lease expires", func(s *safeStory) { s.failUnseen("lease expired; an earlier attempt failed with: declined") }),
		safeCase("its expiry is not the reason", func(s *safeStory) { s.failUnseen("declined") }, "dead-letters/wrong-reason"),
		safeCase("long poll sleeps", func(s *safeStory) { s.keyed(9_000, "k", 204).Expect = history.ExpectDelivery }, "progress/not-woken"),
		safeCase("grant while paused", func(s *safeStory) { s.pause(50, true, 200); s.pause(150, false, 200) }, "progress/granted-while-paused"),
		safeCase("replay while paused", func(s *safeStory) { s.pause(150, true, 200); s.pause(250, false, 200) }),
		safeCase("late resume", func(s *safeStory) { s.pause(20, false, 0); s.pause(50, true, 200); s.pause(150, false, 200) }),
	})
}

func TestRepeatRules(t *testing.T) {
	checkStories(t, []storyCase{
		safeCase("key grants again", func(s *safeStory) { s.second.Key = s.first.Key }, "receive-keys/granted-twice"),
		safeCase("another key gets the lease", func(s *safeStory) { s.replay.Key = "other" }, "exclusive/disclosed-twice"),
		safeCase("replay renews", func(s *safeStory) { grantAt(s.replay, 200) }, "receive-keys/replay-changed"),
		safeCase("replay after the nack", func(s *safeStory) { s.add(*s.first, 500, 510) }, "receive-keys/replayed-ended"),
		safeCase("spent while live", func(s *safeStory) { s.keyed(250, s.first.Key, 409) }, "receive-keys/live-lease-omitted"),
		safeCase("key is forgotten", func(s *safeStory) { s.keyed(500, s.first.Key, 204) }, "receive-keys/key-forgotten"),
		safeCase("released on disconnect", func(s *safeStory) { s.keyed(500, "k", 0); s.keyed(600, "k", 409) }, "receive-keys/spent-early"),
		safeCase("repeated ack gets 410", func(s *safeStory) { s.end(6_450, s.next, history.Ack, 410) }, "receipts/denied"),
		safeCase("nack after ack gets 410", func(s *safeStory) { s.end(6_450, s.next, history.Nack, 410) }),
		safeCase("nack after ack succeeds", func(s *safeStory) { s.end(6_450, s.next, history.Nack, 204) }, "receipts/settled-twice"),
	})
}

func TestRetryRules(t *testing.T) {
	checkStories(t, []storyCase{
		safeCase("shortest backoff", func(s *safeStory) { grantAt(s.second, 1_300) }),
		safeCase("no backoff", func(s *safeStory) { grantAt(s.second, 500) }, "retries/too-early"),
		safeCase("no delay", func(s *safeStory) { s.send1.DelaySeconds = 1 }, "retries/too-early"),
		safeCase("two live leases", func(s *safeStory) { grantAt(s.second, 250) }, "exclusive/leased-twice", "retries/too-early"),
		safeCase("extra retry", func(s *safeStory) { s.second.Deliveries[0].Retries++ }, "retries/wrong-count"),
		safeCase("unseen lease expired", func(s *safeStory) {
			s.keyed(500, "k", 0)
			s.keyed(5_900, "k", 409)
			s.second.Deliveries[0].Retries++
		}),
		safeCase("reason is lost", func(s *safeStory) { s.second.Deliveries[0].Reason = "" }, "retries/wrong-reason"),
	})
}

func TestGroupRules(t *testing.T) {
	pipeline := func(s *safeStory) { s.h.Header.Workload = workload.OrderedPipeline }
	checkStories(t, []storyCase{
		safeCase("overtaken during backoff", func(s *safeStory) { grantAt(s.next, 2_000) }, "groups/overtaken"),
		safeCase("another tenant's group of the same name", func(s *safeStory) {
			grantAt(s.next, 2_000)
			s.send2.Tenant = "acme"
			s.next.Deliveries[0].Tenant = "acme"
		}),
		safeCase("overtaken within a tenant", func(s *safeStory) { grantAt(s.next, 2_000); s.giveTenant("acme") }, "groups/overtaken"),
		safeCase("granted together", func(s *safeStory) { s.together(2) }),
		safeCase("beyond perGroup", func(s *safeStory) { s.together(1) }, "groups/too-many"),
		safeCase("reversed in the response", func(s *safeStory) { s.together(2); slices.Reverse(s.second.Deliveries) }, "groups/overtaken"),
		safeCase("gap in a batch", func(s *safeStory) { s.send1.Status, s.send1.Outcome = 503, history.Refused }, "prefixes/gap", "accounting/refused-but-there"),
		safeCase("pipeline repeats a message", pipeline, "pipeline/out-of-order", "pipeline/lease-timed-out"),
		safeCase("pipeline retries", pipeline, "pipeline/lease-timed-out", "pipeline/out-of-order"),
	})
}
