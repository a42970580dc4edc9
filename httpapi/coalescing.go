package httpapi

import (
	"fmt"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/explain"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
	"github.com/spoolraft/spoolraft/internal/statustext"
)

var (
	errCoalescingNeedsTarget = input.Errorf("The setting coalesce requires a deadLetterQueue, because a failed message would otherwise block its group")
	errCoalescingFixed       = input.Errorf("The setting coalesce cannot change after a queue is created; create another queue with it, and move the messages there")
)

func parseCoalescing(value string, to *fsm.Coalescing) error {
	name, _ := jsonscan.Text(value)
	var ok bool
	if *to, ok = fsm.ParseCoalescing(name); !ok && value != "null" {
		return input.Errorf(`The setting coalesce must be "throttle", "debounce" or null`)
	}
	return nil
}

func (c *request) warnIfUngrouped(r *fsm.Result) {
	if r.Ungrouped {
		c.warn("The message was stored, but it cannot coalesce because it has no group. Name its job with a group, not with a deduplication key or a tenant.")
	}
}

// coalescingWarnings says why a queue may not coalesce as its owner expects.
func coalescingWarnings(q *fsm.QueueStats, sqs *sqsQueueJSON) (warnings []string) {
	s := &q.Settings
	if s.Coalesce == 0 {
		return nil
	}
	if starving := q.Stats.Starving; starving.PostponedMs > 0 {
		warnings = append(warnings, fmt.Sprintf(statustext.DebouncedGroup+" %q%s does not get to run: new sends have postponed it by at least %d seconds. "+
			"It runs only once it has paused for its delay and a consumer is free. Shorten the delay, add consumers, or use a queue that throttles.",
			starving.Group, explain.OfTenant(starving.Tenant), starving.PostponedMs/1000))
	}
	if n := q.Stats.Totals.Ungrouped; n > 0 && !q.Stats.UngroupedLongAgo {
		warnings = append(warnings, fmt.Sprintf("Messages without a group never coalesce, and the queue has had %d. "+
			"Give each send, publish, schedule and channel a group. SQS clients can set a group only if the queue's name ends in :fifo. "+
			"Do not subscribe the queue as unordered, because its copies then lose their groups. "+
			"This warning ends once the queue holds no such message and has delivered none for a day.", n))
	}
	if s.DedupWindowSeconds == 0 {
		warnings = append(warnings, "The queue has no deduplication window, so a late retry of a send can replace a newer message. "+
			"Set dedupWindowSeconds, and give each request its own key.")
	}
	if s.UnlimitedRetries {
		warnings = append(warnings, "With unlimitedRetries, a message that always fails blocks the newer message of its group until it expires.")
	}
	if s.LeaseTimeoutSeconds == 0 {
		warnings = append(warnings, "Leases never expire, so a worker that dies blocks its group until the newer message has expired. Set leaseTimeoutSeconds.")
	}
	if sqs.Attributes["ContentBasedDeduplication"] == "true" {
		warnings = append(warnings, "With ContentBasedDeduplication, a request that equals an earlier one in the window is dropped, even if the earlier one has run. "+
			"Give each request its own MessageDeduplicationId.")
	}
	return warnings
}

// deadLettersCoalesce reports whether a queue's dead-letter queue coalesces, as far as this node knows.
func (c *request) deadLettersCoalesce(s *fsm.Settings) bool {
	if s.DeadLetterQueue == "" {
		return false
	}
	a, _ := c.s.broker.ReadStale(c.r.Context(), fsm.Query{Kind: fsm.QueryQueue, Spool: c.spool, Queue: s.DeadLetterQueue})
	return len(a.Queues) > 0 && a.Queues[0].Settings.Coalesce != 0
}
