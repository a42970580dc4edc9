package monitoring

import (
	"fmt"
	"strings"

	"github.com/spoolraft/spoolraft/client"
)

var scheduleAndBackupMishaps = []mishap{
	{"missed-ticks", "SpoolraftScheduleBlocked", `spool="missed-ticks", schedule="", outcome="dropped"`, func(s scene) {
		_, err := s.client.PutSchedule(s.t.Context(), s.name, client.ScheduleSettings{EverySeconds: 60, Queue: "orders"})
		must(s.t, err)
		s.node.Kill() // This resets the node's counters, so this mishap comes first.
		setClock(s.t, s.node, "600000")
		s.node.Start(s.t)
		s.node.AwaitReady(s.t)
	}},
	{"unrouted-ticks", "SpoolraftPublishesUnrouted", `spool="unrouted-ticks", topic="events"`, func(s scene) {
		createPickyTopic(s.t, s.client, "events", "orders")
		_, err := s.client.PutSchedule(s.t.Context(), s.name, client.ScheduleSettings{EverySeconds: 1, Topic: "events"})
		must(s.t, err)
	}},
	{"no-backup", "SpoolraftBackupOld", "", func(scene) {}},
}

func rejection(name, operation, outcome string, begin func(scene)) mishap {
	return mishap{name, "SpoolraftRequestsRejected", fmt.Sprintf("operation=%q, outcome=%q", operation, outcome), begin}
}

var requestMishaps = []mishap{
	rejection("missing-spool", "send", "spool_not_found", func(s scene) { s.keepPosting("/v1/spools/gone/queues/orders/send", "") }),
	rejection("missing-queue", "send", "queue_not_found", func(s scene) { s.keepPosting(s.inSpool("/queues/gone/send"), "") }),
	rejection("draining-queue", "send", "queue_deleting", func(s scene) {
		s.send()
		q, err := s.client.Queue(s.t.Context(), "orders")
		must(s.t, err)
		must(s.t, s.client.DrainQueue(s.t.Context(), q.Name, q.UID))
		s.keepPosting(s.inSpool("/queues/orders/send"), "")
	}),
	rejection("suspended-sends", "send", "account_suspended", func(s scene) {
		s.updateSpool(client.SpoolSettings{Suspended: new(true)})
		s.keepPosting(s.inSpool("/queues/orders/send"), "")
	}),
	rejection("large-message", "send", "payload_too_large", func(s scene) {
		s.keepPosting(s.inSpool("/queues/orders/send"), strings.Repeat("a", 1<<20+1))
	}),
	rejection("invalid-message", "send", "bad_request", func(s scene) {
		s.keepPosting(s.inSpool("/queues/orders/send"), "", "Spooler-Attributes: not JSON")
	}),
	rejection("rejected-item", "send_batch", "dedup_disabled", func(s scene) {
		s.keepPosting(s.inSpool("/queues/orders/send-batch"), `{"items": [{"payload": "a lamp"}, {"payload": "a desk", "dedupString": "order-1"}]}`)
	}),
	rejection("producer-key", "send", "unauthenticated", func(s scene) { s.keepPosting(s.inSpool("/queues/orders/send"), "", noKey) }),
	rejection("consumer-key", "receive", "unauthenticated", func(s scene) { s.keepPosting(s.inSpool("/queues/orders/recv"), "", noKey) }),
	rejection("missing-topic", "publish", "topic_not_found", func(s scene) { s.keepPosting(s.inSpool("/topics/gone/publish"), "") }),
	rejection("no-subscription", "publish", "no_subscription", func(s scene) {
		_, err := s.client.CreateTopic(s.t.Context(), "events", client.TopicSettings{})
		must(s.t, err)
		s.keepPosting(s.inSpool("/topics/events/publish"), "")
	}),
	rejection("missing-channel", "deliver", "channel_not_found", func(s scene) { s.keepPosting(s.deliveries(), "") }),
	rejection("missing-webhook", "deliver", "channel_quarantined", func(s scene) {
		s.keepPosting(s.deliveries(), "", noKey, "X-Hub-Signature-256: sha256=00")
	}),
}

var onePerHour = client.RateLimit{IntervalMicros: 3_600_000_000, Burst: 1}

// backlog returns a mishap in which a consumer keeps asking for two messages, but does not get both.
func backlog(name string, obstruct func(scene)) mishap {
	return mishap{name, "SpoolraftBacklogOld", fmt.Sprintf("spool=%q", name), func(s scene) {
		s.send()
		s.send()
		obstruct(s)
		s.keepPosting(s.inSpool("/queues/orders/recv"), "")
	}}
}

var backlogMishaps = []mishap{
	backlog("paused-queue", func(s scene) { s.updateQueue(client.Settings{Paused: new(true)}) }),
	backlog("suspended-backlog", func(s scene) { s.updateSpool(client.SpoolSettings{Suspended: new(true)}) }),
	backlog("receive-rate", func(s scene) { s.updateQueue(client.Settings{RecvRateLimit: &onePerHour}) }),
	backlog("tenant-limit", func(s scene) { s.updateQueue(client.Settings{TenantConcurrency: new(1)}) }),
}

// Each of these channels also accepts deliveries.
var channelMishaps = []mishap{
	{"large-body", "SpoolraftChannelRejecting", `channel="large-body", kind="payload_too_large"`, func(s scene) {
		s.putChannel(`"max_body_bytes": 10`)
		s.keepPosting(s.deliveries(), "short")
		s.post(s.deliveries(), "too long for the channel")
	}},
	{"limited-channel", "SpoolraftChannelRejecting", `channel="limited-channel", kind="rate_limited"`, func(s scene) {
		s.putChannel(`"rate_limit": {"per_second": 1, "burst": 1}`)
		for range 3 {
			s.keepPosting(s.deliveries(), "")
		}
	}},
	{"some-deliveries", "SpoolraftChannelRejecting", `channel="some-deliveries", kind="invalid_dedup_key"`, func(s scene) {
		s.putChannel(`"deduplication": {"header": "Event", "required": true}`)
		s.keepPosting(s.deliveries(), "", "Event: 1")
		s.keepPosting(s.deliveries(), "")
	}},
}
