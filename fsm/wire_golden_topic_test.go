package fsm_test

import "github.com/spoolraft/spoolraft/fsm"

// topicCommands returns commands that need log version 28. They take effect if they are applied after
// expiryCommands.
func topicCommands() []namedCommand {
	of := func(op fsm.Op, c fsm.Command) fsm.Command {
		c.Op, c.Spool, c.Topic = op, fsm.DefaultSpool, "events"
		return c
	}
	filters := fsm.FilterVersion{Topic: goldenTopicNumber, Revision: 2}
	routed := of(fsm.OpSend, fsm.Command{Payload: "p", Keyed: true, Key: aKey(), Envelope: fullEnvelope, Route: &fsm.Route{
		Filters: filters, Excluded: []uint64{2, 300}, Delays: []fsm.QueueDelay{{Queue: "wide", Seconds: 900}},
	}})
	return []namedCommand{
		{"create a topic", of(fsm.OpCreateTopic, fsm.Command{Metadata: &fsm.Metadata{Text: "{}"}})},
		{"update a topic", of(fsm.OpUpdateTopic, fsm.Command{TopicPatch: &fsm.TopicPatch{DedupWindowSeconds: new(uint32(604_800)), RequireMatch: new(true)}})},
		{"subscribe", of(fsm.OpSubscribe, fsm.Command{Queue: "wide", Version: fsm.IfAbsent, Subscription: &fsm.Subscription{SNSEnvelope: true}})},
		{"publish", of(fsm.OpSend, fsm.Command{Payload: "p"})},
		{"subscribe with a filter", of(fsm.OpSubscribe, fsm.Command{
			Queue: "expiring", Subscription: &fsm.Subscription{Filter: `{"a":[1]}`, FilterOnPayload: true}, Metadata: &fsm.Metadata{Text: "{}"},
		})},
		{"publish with a route", routed},
		{"publish in order", fsm.SendInOrder([]fsm.Command{of(fsm.OpSend, fsm.Command{Payload: "p", Route: &fsm.Route{Filters: filters}})})},
		{"unsubscribe", of(fsm.OpUnsubscribe, fsm.Command{Queue: "expiring", Version: 2})},
		{"delete a topic", of(fsm.OpDeleteTopic, fsm.Command{})},
	}
}

// subscriptionCommands returns commands that need log version 29.
func subscriptionCommands() []namedCommand {
	s := fsm.Subscription{SNSEnvelope: true, DeadLetterQueue: "wide", Unordered: true}
	return []namedCommand{
		{"adopt the options of subscriptions", fsm.AdoptRules(fsm.SubscriptionOptions, false)},
		{"create a topic with subscribers", fsm.Command{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: "declared", Subscribers: &fsm.Subscribers{{Queue: "gone", Subscription: s}, {Queue: "wide"}}}},
		{"subscribe a missing queue", fsm.Command{Op: fsm.OpSubscribe, Spool: fsm.DefaultSpool, Topic: "declared", Queue: "unborn", Subscription: &s, AnyQueue: true}},
	}
}

// goldenTopicNumber is the number that the topic gets in TestGoldenState.
const goldenTopicNumber = 6

func topicResults() []namedResult {
	publication := &fsm.Publication{
		Topic: "events", ID: fsm.MessageID{Queue: 5, Message: 300}, SNSEnvelope: true, AtMs: 1_700_000_000_123, StableID: fsm.StableID{Queue: 1 << 58, Message: 3},
	}
	return []namedResult{
		{"created a topic", fsm.Result{Topic: &fsm.TopicInfo{
			Name: "events", UID: "0123456789abcdef0123456789abcdef", Number: 300, CreatedAtMs: 1_700_000_000_123,
			Settings: fsm.TopicSettings{DedupWindowSeconds: 300, RequireMatch: true},
		}}},
		{"published", fsm.Result{ID: fsm.MessageID{Queue: 5, Message: 300}, Targets: []uint64{300, 1}}},
		{"received a copy", fsm.Result{ID: fsm.MessageID{Queue: 7, Message: 1}, Moves: 1, Publication: publication}},
		{"received many, one of them a copy", fsm.Result{AtMs: 1, Deliveries: []fsm.Delivery{
			{Moves: 1, StableID: fsm.StableID{Queue: 1}}, {Moves: 1, StableID: fsm.StableID{Queue: 2}, Publication: publication},
		}}},
		{"received an ungrouped copy", fsm.Result{ID: fsm.MessageID{Queue: 7, Message: 1}, Moves: 1, Publication: &fsm.Publication{
			Topic: "events", SNSEnvelope: true, Ungrouped: true, Subscription: 300,
		}}},
	}
}
