package httpapi

import (
	"fmt"

	"github.com/spoolraft/spoolraft/fsm"
)

var (
	problemTopicDedupDisabled = &problem{status: 400, kind: "dedup_disabled",
		message: "Deduplication is disabled for this topic, so the message was not published. Set dedupWindowSeconds on the topic, or publish without a deduplication key or Idempotency-Key."}
	problemSubscriptionNotFound = &problem{status: 404, kind: "subscription_not_found",
		message: "The queue is not subscribed to this topic, so nothing was changed. Get the topic to see its subscriptions."}
	problemTopicExists = &problem{status: 409, kind: "topic_exists",
		message: "The topic already exists with other settings, which were not changed. Use PATCH to change them."}
	problemNoSubscription = &problem{status: 409, kind: "no_subscription",
		message: "No queue would get the message, because the topic has no subscription whose queue is active, or it has requireMatch and none of those matches. Nothing was changed. Subscribe or recreate a queue, or check the filters, and then retry."}
)

// problemOfTopic returns the response to a rejected request for a topic. It returns nil if the request
// succeeded, or if the rejection is not specific to topics.
func problemOfTopic(r *fsm.Result, topic string) *problem {
	switch r.Code {
	case fsm.CodeTopicNotFound:
		return problemTopicNotFound(topic)
	case fsm.CodeSubscriptionNotFound:
		return problemSubscriptionNotFound
	case fsm.CodeTopicExists:
		return problemTopicExists
	case fsm.CodeNoSubscription:
		return problemNoSubscription
	case fsm.CodeDedupDisabled:
		return problemTopicDedupDisabled
	case fsm.CodeUnreadablePayload:
		return problemUnreadablePayload(r.Queue.Name, "Nothing was published, and no deduplication key was used up")
	case fsm.CodeTopicReplaced:
		return &problem{status: 412, kind: "topic_replaced", details: map[string]any{"uid": r.Topic.UID},
			message: "The topic that the uid refers to was deleted, and a new topic now has its name. Nothing was changed."}
	case fsm.CodeTopicLimit:
		return &problem{status: 403, kind: "topic_limit", details: map[string]any{"max": r.Max},
			message: fmt.Sprintf("The cluster has reached its limit of %d topics, so the topic was not created. Delete one that is no longer needed.", r.Max)}
	case fsm.CodeSubscriptionLimit:
		return &problem{status: 403, kind: "subscription_limit", details: map[string]any{"max": r.Max},
			message: fmt.Sprintf("The topic has reached its limit of %d subscriptions, so the queue was not subscribed. Remove one that is no longer needed.", r.Max)}
	case fsm.CodeCopiesTooLarge:
		return &problem{status: 413, kind: "payload_too_large", details: map[string]any{"limit": "copies", "max": r.Max},
			message: fmt.Sprintf("The copies of the message together are larger than the limit of %d bytes. Nothing was changed. Reduce its size or the number of matching subscriptions.", r.Max)}
	case fsm.CodeSpoolFull:
		if r.FullNode() == nil {
			return problemPublishOverQuota(r.Quota, r.Max)
		}
	}
	return nil
}

func problemTopicNotFound(topic string) *problem {
	return &problem{status: 404, kind: "topic_not_found", details: map[string]any{"topic": topic},
		message: "The topic " + topic + " does not exist in this spool, so nothing was changed. Create it first, or check its name."}
}

// problemPublishOverQuota is like [problemSpoolFull], but adds advice, because a publisher may not know
// which queue fills the spool.
func problemPublishOverQuota(quota fsm.QuotaKind, limit uint64) *problem {
	p := problemSpoolFull(quota, limit)
	advice := "Look for a subscriber with a backlog, and consume its messages, shorten its retention or raise the quota"
	if quota == fsm.QuotaDedupKeys {
		advice = "Wait for some keys to expire or raise the quota"
	}
	p.message = fmt.Sprintf("The publish would exceed the spool's quota of %d %s, so no copy was stored. %s, and then retry.", limit, quotaName(quota), advice)
	return p
}

// problemUnreadablePayload takes the outcome as a sentence without its full stop.
func problemUnreadablePayload(queue, outcome string) *problem {
	return &problem{status: 400, kind: "unreadable_payload", details: map[string]any{"queue": queue},
		message: "The filter for the queue " + queue + " examines the payload, which is not a valid JSON object. " + outcome + ". " +
			"Look for NaN, a trailing comma, a byte order mark or JSON that was encoded twice, and correct the payload."}
}
