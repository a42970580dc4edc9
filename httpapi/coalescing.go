package httpapi

import (
	"fmt"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/explain"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
	"github.com/spoolraft/spoolraft/internal/warning"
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
func coalescingWarnings(q *fsm.QueueStats, sqs *sqsQueueJSON) (w warning.List) {
	s := &q.Settings
	if s.Coalesce == 0 {
		return w
	}
	if starving := q.Stats.Starving; starving.PostponedMs > 0 {
		w.Add(warning.Debounced, fmt.Sprintf("The debounced group %q%s does not get to run: new sends have postponed it by at least %d seconds. "+
			"It runs only once it has paused for its delay and a consumer is free. Shorten the delay, add consumers, or use a queue that throttles.",
			starving.Group, explain.OfTenant(starving.Tenant), starving.PostponedMs/1000))
	}
	if n := q.Stats.Totals.Ungrouped; n > 0 && !q.Stats.UngroupedLongAgo {
		w.Add(warning.Ungrouped, fmt.Sprintf("Messages without a group never coalesce, and the queue has had %d. "+
			"Give each send, publish, schedule and channel a group. SQS clients can set a group only if the queue's name ends in :fifo. "+
			"Do not subscribe the queue as unordered, because its copies then lose their groups. "+
			"This warning ends once the queue holds no such message and has delivered none for a day.", n))
	}
	if s.DedupWindowSeconds == 0 {
		w.Add(warning.NoDedupWindow, "The queue has no deduplication window, so a late retry of a send can replace a newer message. "+
			"Set dedupWindowSeconds, and give each request its own key.")
	}
	if s.UnlimitedRetries {
		w.Add(warning.UnlimitedRetries, "With unlimitedRetries, a message that always fails blocks the newer message of its group until it expires.")
	}
	if s.LeaseTimeoutSeconds == 0 {
		w.Add(warning.EndlessLeases, "Leases never expire, so a worker that dies blocks its group until the newer message has expired. Set leaseTimeoutSeconds.")
	}
	if sqs.dedupsByContent() {
		w.Add(warning.ContentBasedDedup, "With ContentBasedDeduplication, a request that equals an earlier one in the window is dropped, even if the earlier one has run. "+
			"Give each request its own MessageDeduplicationId.")
	}
	return w
}

// deadLetterWarnings warns if a queue's dead-letter queue coalesces, as far as this node knows.
func (c *request) deadLetterWarnings(s *fsm.Settings) (w warning.List) {
	if c.coalesces(s.DeadLetterQueue) {
		w.Add(warning.DeadLettersCoalesce, "The dead-letter queue coalesces, so a dead letter replaces the earlier one of its group, even one from another queue. "+
			"To keep every dead letter, use a queue without coalesce.")
	}
	return w
}
