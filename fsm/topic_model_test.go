package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

// topicNames are the topics that the generators use. The first topic has the same name as a queue.
var topicNames = []string{"a", "t"}

func topicName(t *rapid.T) string {
	if seldom(t, "odd topic", 40) {
		return oneOf(t, "odd", "no spaces", "missing", strings.Repeat("t", fsm.MaxTopicNameBytes))
	}
	return oneOf(t, "topic", "a", "a", "a", "a", "t")
}

func topicQueries() []fsm.Query {
	queries := []fsm.Query{{Kind: fsm.QueryTopic, Spool: "other", Topic: "a"}}
	for _, name := range topicNames {
		queries = append(queries, fsm.Query{Kind: fsm.QueryTopic, Spool: fsm.DefaultSpool, Topic: name})
	}
	return queries
}

func topicListings() []fsm.Query {
	return []fsm.Query{
		{Kind: fsm.QueryTopics, Spool: fsm.DefaultSpool, Limit: 1},
		{Kind: fsm.QueryTopics, Spool: fsm.DefaultSpool, Limit: 1000, After: "a"},
		{Kind: fsm.QueryTopics, Spool: fsm.DefaultSpool, Limit: 1, Match: "^t$"},
		{Kind: fsm.QueryTopics, Spool: fsm.DefaultSpool, Limit: 1, Queue: "b"},
	}
}

// topicCommand draws a command for a test of topics. The command may manage a topic, change the state that
// a publish depends on, or be any other command. Most sends are turned into publishes.
func (a *author) topicCommand(t *rapid.T) fsm.Command {
	c := fsm.Command{Spool: fsm.DefaultSpool}
	switch oneOf(t, "kind", "send", "any", "manage", "any", "send", "step", "any", "manage", "channel", "queue", "quotas", "repeat") {
	case "manage":
		return a.manageTopic(t, c)
	case "queue":
		c.Op, c.Queue = oneOf(t, "op", fsm.OpDeleteQueue, fsm.OpCreateQueue, fsm.OpCreateQueue, fsm.OpPurge), oneOf(t, "queue", "c:1", "c:1", "b")
		c.Drain = c.Op == fsm.OpDeleteQueue && oneOf(t, "drain", true, true, false)
	case "quotas":
		if c.Op = fsm.OpSetQuotas; oneOf(t, "limited", true, false) {
			c.Quotas = a.quotas(t)
		}
	case "send":
		c = aSend(t, c)
		c.Keyed, c.Key, c.Attempt = true, oneOf(t, "key", keys...), oneOf[uint8](t, "attempt", 0, 0, 0, 1, 2)
	case "step":
		if c.Queue = "a"; a.sum().Pending == 0 {
			c.Op = fsm.OpReceive
			break
		}
		c = aSend(t, c)
		c.Op, c.Token, c.Repeatable = fsm.OpAckAndSend, a.living(t, fsm.OpAck, true), true
	case "channel":
		c.Op = a.channelOp(t)
		c = a.channelCommand(t, c)
	case "repeat":
		if c = a.repeat(t); c.Topic != "" {
			c.Queue, c.Route = "", a.route(t, &c)
		}
		return c
	default:
		c = a.deliveryCommand(t)
	}
	return a.published(t, c)
}

// published usually turns a command that stores messages into a publish to a topic. Otherwise it returns
// the command unchanged.
func (a *author) published(t *rapid.T, c fsm.Command) fsm.Command {
	sends := []fsm.Op{fsm.OpSend, fsm.OpSendInOrder, fsm.OpAckAndSend, fsm.OpClaimAndSend, fsm.OpMarkAndSend}
	if !slices.Contains(sends, c.Op) || c.Topic != "" || seldom(t, "to a queue", 6) {
		return c
	}
	if c.Topic = topicName(t); !seldom(t, "queue and topic", 40) {
		c.Queue = ""
	}
	if c.Op != fsm.OpSendInOrder {
		c.Route = a.route(t, &c)
	}
	for i := range c.Sends() {
		item := &c.Sends()[i]
		item.Queue, item.Topic, item.Route = c.Queue, c.Topic, a.route(t, &c)
	}
	return c
}

// route draws the result of evaluating the topic's filters for the command. It sometimes returns a route
// for an earlier version of the filters. The machine must reject such a route.
func (a *author) route(t *rapid.T, c *fsm.Command) *fsm.Route {
	route := new(fsm.Route)
	for _, topic := range a.preview.Read(fsm.Query{Kind: fsm.QueryTopic, Spool: c.Spool, Topic: c.Topic}).Topics {
		for _, s := range topic.Subscriptions {
			if s.Filter == "" {
				continue
			}
			if route.Filters = (fsm.FilterVersion{Topic: topic.Number, Revision: topic.FilterRevision}); oneOf(t, "excluded", true, false) {
				route.Excluded = append(route.Excluded, s.Number)
			}
		}
	}
	slices.Sort(route.Excluded)
	if a.routes = append(a.routes, *route); seldom(t, "earlier route", 8) {
		*route = oneOf(t, "route", a.routes...)
	}
	if seldom(t, "delays", 5) {
		route.Delays = []fsm.QueueDelay{{Queue: oneOf(t, "delayed", "a", "b", "b", "missing"), Seconds: delay(t)}, {Queue: "z", Seconds: 1}}
	}
	if seldom(t, "odd route", 60) {
		route.Excluded = oneOf(t, "odd", []uint64{2, 1}, []uint64{1, 1}, []uint64{1_000})
	}
	return route
}

func (a *author) manageTopic(t *rapid.T, c fsm.Command) fsm.Command {
	c.Topic = topicName(t)
	c.Op = oneOf(t, "op", fsm.OpSubscribe, fsm.OpSubscribe, fsm.OpUnsubscribe, fsm.OpSubscribe, fsm.OpUpdateTopic, fsm.OpCreateTopic, fsm.OpSubscribe, fsm.OpDeleteTopic)
	if seldom(t, "other spool", 12) {
		c.Spool = "other"
	}
	found := a.preview.Read(fsm.Query{Kind: fsm.QueryTopic, Spool: c.Spool, Topic: c.Topic}).Topics
	switch {
	case len(found) == 0 && !seldom(t, "no topic", 4):
		c.Op = fsm.OpCreateTopic
	case c.Op == fsm.OpCreateTopic:
	case len(found) > 0 && oneOf(t, "this topic", true, false):
		c.UID = found[0].UID
	default:
		c.UID = a.uid(t)
	}
	if c.Op != fsm.OpDeleteTopic && c.Op != fsm.OpUnsubscribe && seldom(t, "metadata", 4) {
		c.Metadata = someMetadata(t)
	}
	switch c.Op {
	case fsm.OpCreateTopic, fsm.OpUpdateTopic:
		c.TopicPatch = &fsm.TopicPatch{
			DedupWindowSeconds: oneOf(t, "window", nil, new(uint32(3)), new(uint32(10)), new(uint32(0)), new(uint32(600)), new(uint32(604_801))),
			RequireMatch:       oneOf(t, "require match", nil, new(true), new(false)),
		}
		if c.Op == fsm.OpCreateTopic && seldom(t, "subscribers", 3) {
			c.Subscribers = &fsm.Subscribers{{Queue: "b", Subscription: aSubscription(t)}, {Queue: oneOf(t, "second", "c:1", "missing", "b"), Subscription: aSubscription(t)}}
		}
	case fsm.OpSubscribe:
		c.Subscription, c.AnyQueue = new(aSubscription(t)), seldom(t, "any queue", 5)
		if seldom(t, "odd filter", 30) {
			c.Subscription.Filter = oneOf(t, "odd", strings.Repeat("f", fsm.MaxFilterBytes), strings.Repeat("f", fsm.MaxFilterBytes+1), "\xff")
		}
		fallthrough
	case fsm.OpUnsubscribe:
		c.Queue, c.Version = oneOf(t, "queue", "b", "a", "c:1", "b", "c:1", "missing", ""), oneOf[uint64](t, "revision", 0, 0, 0, 0, fsm.IfAbsent, 1, 2, 3)
	}
	return c
}

func aSubscription(t *rapid.T) fsm.Subscription {
	s := fsm.Subscription{
		Filter: oneOf(t, "filter", "", "one", "", "another"), FilterOnPayload: seldom(t, "on payload", 3), SNSEnvelope: oneOf(t, "envelope", false, true),
	}
	if seldom(t, "options", 3) {
		s.DeadLetterQueue, s.Unordered = oneOf(t, "dead letters", "a", "b", "", "missing", "no spaces"), oneOf(t, "unordered", true, false)
	}
	return s
}

// learnTopicUIDs passes the UIDs of new topics to the model, as [trial.learnUIDs] does for queues.
func (r *trial) learnTopicUIDs(t *rapid.T, cs []fsm.Command, got, want []fsm.Result) {
	for i, c := range cs {
		if got[i].Topic == nil || want[i].Topic == nil {
			continue
		}
		uid := got[i].Topic.UID
		if want[i].Topic.UID == "" {
			want[i].Topic.UID = uid
		}
		if c.Op == fsm.OpCreateTopic && got[i].Code == fsm.CodeOK {
			if uid == "" || slices.Contains(r.author.uids, uid) {
				t.Fatalf("uid %q of a new topic, after %q", uid, r.author.uids)
			}
			r.author.uids = append(r.author.uids, uid)
			r.model.LearnTopicUID(got[i].Topic.Number, uid)
		}
	}
}

// topicSetup subscribes three queues to the topic "a". The queue "a" must exist.
func topicSetup(t *rapid.T) []fsm.Command {
	setup := slices.Concat([]fsm.Command{fsm.AdoptRules(oneOf(t, "rules", fsm.SharedPayloads, fsm.Topics), false)}, deliverySetup(t), []fsm.Command{
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "c:1", Patch: fsm.Patch{Set: fsm.FieldRetention, To: fsm.Settings{RetentionSeconds: 60}}},
		{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: "a", TopicPatch: &fsm.TopicPatch{
			DedupWindowSeconds: new(oneOf[uint32](t, "window", 10, 600)), RequireMatch: new(oneOf(t, "require match", false, true)),
		}},
	})
	filter := oneOf(t, "filter", "", "one")
	for _, queue := range queueNames {
		setup = append(setup, fsm.Command{Op: fsm.OpSubscribe, Spool: fsm.DefaultSpool, Topic: "a", Queue: queue, Subscription: &fsm.Subscription{Filter: filter}})
	}
	if seldom(t, "dead letters", 3) {
		setup = append(setup, fsm.Command{Op: fsm.OpSubscribe, Spool: fsm.DefaultSpool, Topic: "a", Queue: "missing", AnyQueue: true,
			Subscription: &fsm.Subscription{DeadLetterQueue: "a", Unordered: oneOf(t, "unordered", true, false)}})
	}
	return setup
}

// TestTopicsAreLikeTheModel uses every command that can publish, while subscriptions, filters, queues and
// quotas change. Some runs first try topic commands before the cluster has upgraded to log version
// [fsm.Topics], which added topics.
func TestTopicsAreLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newTrial(t)
		r.author.topics = true
		if seldom(t, "before adoption", 4) {
			r.apply(t, fsm.Batch{Commands: []fsm.Command{fsm.AdoptRules(fsm.DeliveryOptions, false)}})
			r.batch(t)
		}
		r.apply(t, fsm.Batch{Commands: topicSetup(t)})
		for range 2 {
			for range rapid.IntRange(3, 10).Draw(t, "batches") {
				r.batch(t)
			}
			r.restart(t)
			r.image(t)
			r.check(t)
			r.apply(t, fsm.Batch{Commands: []fsm.Command{fsm.AdoptRules(fsm.SharedPayloads, false)}})
		}
		r.end(t)
	})
}
