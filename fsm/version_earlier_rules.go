package fsm

// EarlierID returns the id that SQS clients saw for a message before the cluster upgraded to log version
// [StableIDs]. A dead-lettered message kept the id that it had in its origin queue.
func EarlierID(id MessageID, o *Origin) StableID {
	if o != nil && o.DeadLettered {
		return StableID(o.ID)
	}
	return StableID(id)
}

// firstKeptFromCreation returns the lowest-numbered message whose retention starts at its creation. Every
// "untouched" message qualifies, because it was sent without a delay and has not changed since. Among the
// other messages, the search resumes at q.soonest, where the previous search stopped. A message that was
// skipped once can never qualify later, because the start of its retention never moves to an earlier time.
// One search can skip millions of messages, so only log versions before [BoundedWork] use it.
func (q *queue) firstKeptFromCreation() (number uint64, x message, ok bool) {
	number, x, ok = q.messages.minUntouched()
	q.messages.others.ascend(q.soonest, func(n uint64, y message) bool {
		if ok && n > number {
			return false
		}
		q.soonest = n
		if y.expiresLate() {
			return true
		}
		number, x, ok = n, y, true
		return false
	})
	return number, x, ok
}
