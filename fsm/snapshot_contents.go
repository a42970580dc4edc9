package fsm

import "iter"

// Contents yields the queue's messages in the order of their numbers, each as the answer to a [QueryInspect]
// whose payload is left to [QueryResult.Load]. Unlike that query, it applies no expiry and works in a suspended
// spool. nowMs only tells delayed messages from visible ones.
func (s SavedQueue) Contents(nowMs int64) iter.Seq[QueryResult] {
	return func(yield func(QueryResult) bool) {
		s.q.messages.ascend(0, func(number uint64, x message) bool {
			a := QueryResult{Messages: []MessageInfo{s.q.describe(number, x, nowMs)}, StableID: s.q.stableID(number, &x)}
			a.Trace, a.Envelope, a.Payload, a.placed = s.shared.read(s.q, number, x.payload)
			return yield(a)
		})
	}
}
