package httpapi

import (
	"iter"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file goes through the queues and subscriptions of the request's spool. It reads this node's own state, because a
// large spool would need many requests to the leader. A caller that decides anything from it calls [request.catchUp] first.

// readLocal returns an empty result if the node has no state.
func (c *request) readLocal(q fsm.Query) fsm.QueryResult {
	q.Spool = c.spool
	q.Limit = defaultLimit
	result, _ := c.s.broker.ReadStale(c.r.Context(), q)
	return result
}

// localQueues yields the named queues, or else all.
func (c *request) localQueues(names []string) iter.Seq[*fsm.QueueStats] {
	return func(yield func(*fsm.QueueStats) bool) {
		query := fsm.Query{Kind: fsm.QueryQueues, Names: names}
		for more := true; more; {
			page := c.readLocal(query)
			more = page.More
			for i := range page.Queues {
				if !yield(&page.Queues[i]) {
					return
				}
				query.After = page.Queues[i].Name
			}
		}
	}
}

// localSubscriptions yields subscriptions with the names of their topics. If a queue is named, it yields only those that
// have it as their own queue or as their dead-letter queue.
func (c *request) localSubscriptions(queue string) iter.Seq2[string, *fsm.SubscriptionInfo] {
	return func(yield func(string, *fsm.SubscriptionInfo) bool) {
		query := fsm.Query{Kind: fsm.QueryTopics, Queue: queue, MaxBytes: partBytes}
		for more := true; more; {
			page := c.readLocal(query)
			more = page.More
			for _, t := range page.Topics {
				if queue == "" {
					t.Subscriptions = subscriptionsIn(c.readLocal(fsm.Query{Kind: fsm.QueryTopic, Topic: t.Name}))
				}
				for i := range t.Subscriptions {
					if !yield(t.Name, &t.Subscriptions[i]) {
						return
					}
				}
				query.After = t.Name
			}
		}
	}
}

// subscriptionsIn returns none if the topic was not found.
func subscriptionsIn(result fsm.QueryResult) []fsm.SubscriptionInfo {
	if len(result.Topics) == 0 {
		return nil
	}
	return result.Topics[0].Subscriptions
}
