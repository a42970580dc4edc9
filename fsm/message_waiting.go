package fsm

// waitingIndex orders visible and delayed messages by the time at which they are due.
type waitingIndex struct {
	// keptFromDue has the messages whose retention starts at that time, as a reminder's does. It also gives the
	// order in which they expire, so they need no second index.
	keptFromDue timeline
	others      timeline
}

func newWaitingIndex(epoch uint64) waitingIndex {
	return waitingIndex{newTimeline(epoch), newTimeline(epoch)}
}

func (w *waitingIndex) fork(epoch uint64) waitingIndex {
	return waitingIndex{w.keptFromDue.fork(epoch), w.others.fork(epoch)}
}

func (x *message) isKeptFromDue() bool { return x.firstVisible() == x.dueMs }

// partFor returns the timeline that lists x.
func (w *waitingIndex) partFor(x *message) *timeline {
	if x.isKeptFromDue() && !x.isUntouched() {
		return &w.keptFromDue
	}
	return &w.others
}

func (w *waitingIndex) len() int { return w.keptFromDue.Len() + w.others.Len() }

func (w *waitingIndex) bytes() int { return w.keptFromDue.Bytes() + w.others.Bytes() }

func (w *waitingIndex) dueBy(nowMs int64) int {
	return w.keptFromDue.dueBy(nowMs) + w.others.dueBy(nowMs)
}

func (w *waitingIndex) first() (timed, bool) {
	first, ok := w.keptFromDue.Min()
	if other, some := w.others.Min(); some && (!ok || lessTimed(other, first)) {
		return other, true
	}
	return first, ok
}
