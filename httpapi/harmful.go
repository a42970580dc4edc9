package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/explain"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
	"github.com/spoolraft/spoolraft/internal/filter"
	"github.com/spoolraft/spoolraft/internal/loss"
)

// A harmful setting is one that can only lose messages. This file refuses a request that introduces one, and finds
// those that are stored. A request that repeats a stored one succeeds, because programs declare their queues at every start.

// checkDeadLetterQueue refuses a dead-letter queue that coalesces.
func (c *request) checkDeadLetterQueue(name string) *problem {
	if name == "" {
		return nil
	}
	result, p := c.read(fsm.Query{Kind: fsm.QueryQueue, Queue: name})
	switch {
	case p != nil && p.status != http.StatusNotFound: // The command itself reports a missing queue.
		return p
	case p == nil && result.Queues[0].Settings.Coalesce != 0:
		return badRequest("The queue %s %s", name, loss.CoalescedDeadLetters)
	}
	return nil
}

// checkQueueSettings refuses the harmful settings that a patch would give the request's queue.
func (c *request) checkQueueSettings(patch *fsm.Patch) *problem {
	p := c.checkDeadLetterQueue(patch.To.DeadLetterQueue)
	if p == nil && patch.To.Coalesce != 0 {
		p = c.checkGetsNoDeadLetters()
	}
	if p == nil || p.status != http.StatusBadRequest {
		return p
	}
	stored, failure := c.read(fsm.Query{Kind: fsm.QueryQueue, Queue: c.queue})
	if failure != nil {
		return p
	}
	have := stored.Queues[0].Settings
	want := patch.AppliedTo(have)
	if want.DeadLetterQueue == have.DeadLetterQueue && want.Coalesce == have.Coalesce {
		return nil
	}
	return p
}

// checkGetsNoDeadLetters refuses to let the request's queue coalesce if a queue or a topic sends it dead letters.
func (c *request) checkGetsNoDeadLetters() *problem {
	if p := c.catchUp(); p != nil {
		return p
	}
	const refusal = "The queue %s would get the dead letters of the %s %s, so it must not coalesce"
	for q := range c.localQueues(nil) {
		if q.Settings.DeadLetterQueue == c.queue {
			return badRequest(refusal, c.queue, "queue", q.Name)
		}
	}
	for topic, s := range c.localSubscriptions(c.queue) {
		if s.DeadLetterQueue == c.queue {
			return badRequest(refusal, c.queue, "topic", topic)
		}
	}
	return nil
}

// checkSubscription refuses the harmful settings that a subscription does not have already.
func (c *request) checkSubscription(queue string, have, want fsm.Subscription) *problem {
	if mistakes := NewMistakes(have, want); len(mistakes) > 0 {
		return badRequest("The filter for the queue %s has a part that can never match. %s", queue, strings.TrimSuffix(mistakes[0], "."))
	}
	if want.DeadLetterQueue == have.DeadLetterQueue {
		return nil
	}
	return c.checkDeadLetterQueue(want.DeadLetterQueue)
}

// checkFirstSubscribers checks the subscriptions of a new topic. A topic that exists keeps its own, so it needs no check.
func (c *request) checkFirstSubscribers(all fsm.Subscribers) *problem {
	if _, p := c.read(fsm.Query{Kind: fsm.QueryTopic, Topic: c.topic}); p == nil || p.status != http.StatusNotFound {
		return p
	}
	for _, s := range all {
		if p := c.checkSubscription(s.Queue, fsm.Subscription{}, s.Subscription); p != nil {
			return p
		}
	}
	return nil
}

// NewMistakes returns the mistakes that a change brings into a subscription's filter.
func NewMistakes(have, want fsm.Subscription) []string {
	known := mistakesOf(have)
	return slices.DeleteFunc(mistakesOf(want), func(mistake string) bool { return slices.Contains(known, mistake) })
}

func mistakesOf(s fsm.Subscription) []string {
	f, err := filter.Parse(s.Filter, filter.ScopeOf(s.FilterOnPayload))
	if err != nil {
		return nil
	}
	return f.Mistakes()
}

// harm is a harmful setting that is stored.
type harm struct {
	queue string // the queue whose messages it loses
	explain.Explanation
}

// storedHarms returns the harmful settings of the named queues, or else of all. They are sorted by cause, and have each
// cause once for a queue.
func (c *request) storedHarms(names []string) (harms []harm) {
	for q := range c.localQueues(names) {
		if target := q.Settings.DeadLetterQueue; c.coalesces(target) {
			harms = append(harms, harm{q.Name, explain.CoalescedDeadLetters("this queue", target)})
		}
		if q.Settings.Coalesce != 0 && c.dedupsByContent(q.Name) {
			harms = append(harms, harm{q.Name, explain.ContentBasedDedup})
		}
	}
	only := ""
	if len(names) == 1 {
		only = names[0]
	}
	for topic, s := range c.localSubscriptions(only) {
		if len(names) > 0 && !slices.Contains(names, s.Queue) {
			continue
		}
		if c.coalesces(s.DeadLetterQueue) {
			harms = append(harms, harm{s.Queue, explain.CoalescedDeadLetters("the subscription to "+topic, s.DeadLetterQueue)})
		}
		if mistakes := mistakesOf(s.Subscription); len(mistakes) > 0 {
			harms = append(harms, harm{s.Queue, explain.FilterMistake(topic, mistakes[0])})
		}
	}
	slices.SortStableFunc(harms, func(a, b harm) int { return cmp.Or(cmp.Compare(a.Cause, b.Cause), cmp.Compare(a.queue, b.queue)) })
	return slices.CompactFunc(harms, func(a, b harm) bool { return a.Cause == b.Cause && a.queue == b.queue })
}

// checkScheduleIsReadable refuses a payload that a filter of the schedule's topic would drop at every tick.
func (c *request) checkScheduleIsReadable(d *schedule.Definition) *problem {
	if d.Topic == "" {
		return nil
	}
	if p := c.catchUp(); p != nil {
		return p
	}
	for _, s := range subscriptionsIn(c.readLocal(fsm.Query{Kind: fsm.QueryTopic, Topic: d.Topic})) {
		if d.IsUnreadableFor(s.Subscription) {
			return problemUnreadablePayload(s.Queue, "The schedule was not stored")
		}
	}
	return nil
}

func (c *request) coalesces(queue string) bool {
	return queue != "" && c.s.broker.QueueSettings(c.spool, queue).Coalesce != 0
}

func (c *request) dedupsByContent(queue string) bool {
	a := c.readLocal(fsm.Query{Kind: fsm.QueryQueue, Queue: queue})
	return len(a.Queues) > 0 && sqsQueueOf(a.Queues[0].Metadata).dedupsByContent()
}
