package cluster

import (
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestTopicMetrics(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		mustDo(t, n, fsm.Command{Op: fsm.OpUpdateSpool, QuotaFields: fsm.FieldMaxMessages | fsm.FieldMaxDedupKeys, Quotas: fsm.Quotas{MaxMessages: 20, MaxDedupKeys: 10}})
		mustDo(t, n, fsm.Command{Op: fsm.OpCreateTopic, Topic: "t"})
		for queue, filter := range map[string]string{"slow": "", "gone": "", "picky": `{"type":["paid"]}`} {
			makeQueue(t, n, queue)
			mustDo(t, n, fsm.Command{Op: fsm.OpSubscribe, Topic: "t", Queue: queue, Subscription: &fsm.Subscription{Filter: filter}})
		}
		mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "gone"})
		makeQueue(t, n, "unsubscribed")
		for i := range 5 {
			mustDo(t, n, fsm.Command{Op: fsm.OpSend, Topic: "t", Keyed: true, Key: fsm.Fingerprint{byte(i)}})
			mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "unsubscribed"})
		}
		mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "picky"})
		got := gathered(t, n)
		for id, want := range map[string]float64{
			"topic_published_total default t": 5, "topic_unrouted_total default t": 0, "topic_dedup_keys default t": 5,
			"subscription_copied_total slow default t": 5, "subscription_filtered_total picky default t": 5, "subscription_skipped_total gone default t": 5,
			"subscriber_used_ratio messages slow default": 0.25, "spool_used_ratio dedup_keys default": 0.5, "subscriptions_omitted": 0,
		} {
			if v, ok := got[id]; !ok || v != want {
				t.Errorf("%s is %v (reported: %v), want %v", id, v, ok, want)
			}
		}
		for _, id := range []string{"subscriber_used_ratio messages picky default", "subscriber_used_ratio messages unsubscribed default", "queue_paused t default"} {
			if _, ok := got[id]; ok {
				t.Errorf("%s is reported", id)
			}
		}
	})
}

// The metrics list a subscription that has missed published messages first, even if its topic is the last
// one.
func TestSkippingSubscriptionsAreReportedFirst(t *testing.T) {
	t.Parallel()
	subscription := func(queue string, state fsm.SubscriptionState, skipped uint64) fsm.SubscriptionInfo {
		return fsm.SubscriptionInfo{SubscriptionRecord: fsm.SubscriptionRecord{Queue: queue, Skipped: skipped}, State: state}
	}
	topics := []*topicSample{{}, {}}
	topics[0].Subscriptions = []fsm.SubscriptionInfo{subscription("healthy", fsm.SubscriptionActive, 0), subscription("repaired", fsm.SubscriptionActive, 9)}
	topics[1].Subscriptions = []fsm.SubscriptionInfo{subscription("missing", fsm.SubscriptionQueueMissing, 1)}
	var got []string
	for _, s := range subscriptionsByUrgency(topics) {
		got = append(got, s.Queue)
	}
	if want := []string{"missing", "repaired", "healthy"}; !slices.Equal(got, want) {
		t.Errorf("the order is %v, want %v", got, want)
	}
}
