package cluster

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/fsm"
)

var (
	descPublished            = desc("spoolraft_topic_published_total", "Publishes since a topic was created, without duplicates.", "spool", "topic")
	descUnrouted             = desc("spoolraft_topic_unrouted_total", "Publishes that stored no copy since a topic was created.", "spool", "topic")
	descTopicKeys            = desc("spoolraft_topic_dedup_keys", "Deduplication keys that a topic remembers.", "spool", "topic")
	descCopied               = desc("spoolraft_subscription_copied_total", "Publishes that were copied to a subscription's queue.", "spool", "topic", "queue")
	descFiltered             = desc("spoolraft_subscription_filtered_total", "Publishes that did not match a subscription's filter.", "spool", "topic", "queue")
	descSkipped              = desc("spoolraft_subscription_skipped_total", "Publishes that a subscription missed because its queue was missing or draining.", "spool", "topic", "queue")
	descUndelivered          = desc("spoolraft_subscription_dead_lettered_total", "Copies that went to a subscription's dead-letter queue.", "spool", "topic", "queue")
	descEvicted              = desc("spoolraft_topic_evicted_total", "Subscriptions of deleted queues that a full topic removed for new ones.", "spool", "topic")
	descSubscriberUsed       = desc("spoolraft_subscriber_used_ratio", "The fraction of a spool's quota that a subscribed queue uses. It is absent below a tenth.", "spool", "queue", "cap")
	descSubscriberNode       = desc("spoolraft_subscriber_node_ratio", "The estimated fraction of this node's memory budget or disk that a subscribed queue uses. It is absent below a tenth.", "spool", "queue", "resource")
	descTopicsOmitted        = desc("spoolraft_topics_omitted", "Topics that have no metrics of their own.")
	descSubscriptionsOmitted = desc("spoolraft_subscriptions_omitted", "Subscriptions that have no metrics of their own.")

	topicDescs = []*prometheus.Desc{
		descPublished, descUnrouted, descTopicKeys, descCopied, descFiltered, descSkipped, descSubscriberUsed, descSubscriberNode,
		descUndelivered, descEvicted, descTopicsOmitted, descSubscriptionsOmitted,
	}
)

// maxTopicsReported is the maximum number of topics that have their own metric series. The same limit
// applies separately to subscriptions.
const maxTopicsReported = 1000

// topicSample holds a topic's statistics at the moment of a metrics scrape.
type topicSample struct {
	spool string
	fsm.TopicStats
}

// subscriptionSample is a subscription of a sampled topic.
type subscriptionSample struct {
	topic *topicSample
	*fsm.SubscriptionInfo
}

func sampleTopics(image *fsm.Image, nowMs int64) (topics []*topicSample) {
	for t := range image.Topics() {
		topics = append(topics, &topicSample{spool: t.Spool(), TopicStats: t.Stats(nowMs)})
	}
	return topics
}

// reportTopics emits the metrics of topics and their subscriptions. The parameter limit caps the number of
// topics, and separately the number of subscriptions.
func reportTopics(topics []*topicSample, limit int, ch series) {
	slices.SortFunc(topics, func(a, b *topicSample) int {
		return cmp.Or(cmp.Compare(b.Published, a.Published), cmp.Compare(a.Number, b.Number))
	})
	for _, t := range topics[:min(limit, len(topics))] {
		ch.counter(descPublished, t.Published, t.spool, t.Name)
		ch.counter(descUnrouted, t.Unrouted, t.spool, t.Name)
		ch.counter(descEvicted, t.Evicted, t.spool, t.Name)
		ch.gauge(descTopicKeys, float64(t.DedupKeys), t.spool, t.Name)
	}
	subscriptions := subscriptionsByUrgency(topics)
	for _, s := range subscriptions[:min(limit, len(subscriptions))] {
		ch.counter(descCopied, s.Copied, s.topic.spool, s.topic.Name, s.Queue)
		ch.counter(descFiltered, s.Filtered, s.topic.spool, s.topic.Name, s.Queue)
		ch.counter(descUndelivered, s.DeadLettered, s.topic.spool, s.topic.Name, s.Queue)
		ch.counter(descSkipped, s.Skipped, s.topic.spool, s.topic.Name, s.Queue)
	}
	ch.gauge(descTopicsOmitted, float64(max(0, len(topics)-limit)))
	ch.gauge(descSubscriptionsOmitted, float64(max(0, len(subscriptions)-limit)))
}

// subscriptionsByUrgency returns the subscriptions of all topics, in this order:
//
//   - Subscriptions that have skipped a publish and are still inactive, for example because their queue
//     was deleted.
//   - Subscriptions that have skipped a publish, but are active again.
//   - All others.
//
// Within each class, the order of the topics is kept. reportTopics drops the end of a list that is too
// long, so this order preserves the series that the alert on skipped publishes needs.
func subscriptionsByUrgency(topics []*topicSample) []subscriptionSample {
	var skipping, skipped, others []subscriptionSample
	for _, t := range topics {
		for i := range t.Subscriptions {
			switch s := (subscriptionSample{t, &t.Subscriptions[i]}); {
			case s.Skipped+s.DeadLettered == 0:
				others = append(others, s)
			case s.State == fsm.SubscriptionActive:
				skipped = append(skipped, s)
			default:
				skipping = append(skipping, s)
			}
		}
	}
	return slices.Concat(skipping, skipped, others)
}

// copyMemoryBytes is roughly how much memory one message in a subscribed queue needs once its payload is
// on disk.
const copyMemoryBytes = 120

// reportSubscribers reports each subscribed queue that uses at least a tenth of its spool's quota, or of
// the node's memory or disk. If a spool exceeds its quota, the threshold is a tenth of the spool's actual
// usage instead. At most ten queues of a spool can reach the threshold for one quota, which bounds the
// number of metric series. A queue counts its payloads as they were sent, so the estimate for the disk is
// limited to what the node stores after compression.
func reportSubscribers(topics []*topicSample, queues []*queueSample, spools map[string]*spoolSample, node mesh.Resources, stored fsm.PayloadSizes, ch series) {
	subscribed := make(map[[2]string]bool)
	for _, t := range topics {
		for i := range t.Subscriptions {
			subscribed[[2]string{t.spool, t.Subscriptions[i].Queue}] = true
		}
	}
	for _, q := range queues {
		if !subscribed[[2]string{q.spool, q.name}] {
			continue
		}
		report := func(d *prometheus.Desc, name string, usedByQueue, usedBySpool, limit uint64) {
			if limit > 0 && 10*usedByQueue >= max(limit, usedBySpool) {
				ch.gauge(d, float64(usedByQueue)/float64(limit), q.spool, q.name, name)
			}
		}
		s := spools[q.spool]
		report(descSubscriberUsed, "messages", q.stats.Total, s.stats.Total, s.Quotas.MaxMessages)
		report(descSubscriberUsed, "data_bytes", q.stats.DataBytes, s.stats.DataBytes, s.Quotas.MaxDataBytes)
		report(descSubscriberNode, fsm.OnMemory, q.stats.Total*copyMemoryBytes, 0, uint64(node.Memory))
		report(descSubscriberNode, fsm.OnDisk, min(q.stats.DataBytes, stored.InMemory+stored.Placed), 0, node.Disk)
	}
}
