package fsm

// runNow ends the delay of the waiting message x, if it has one. Only its due time changes. Its count of moves
// stays, so its handles stay valid and a coalescing queue can still replace it. Its retention stays too, because
// it may still have to wait behind a distant message of its group.
func (q *queue) runNow(number uint64, x message, nowMs int64) {
	if x.dueMs <= nowMs {
		return
	}
	after := x
	after.dueMs, after.backoffMs = nowMs, uint32(max(int64(x.backoffMs)-(x.dueMs-nowMs), 0))
	q.change(number, x, after)
}

// inBackoff reports whether the waiting message x was delayed by a failed attempt, and not because someone
// wanted it later.
func (x *message) inBackoff() bool { return x.backoffMs > 0 }

// endsDelays reports whether the job runs delayed messages now.
func (j *Job) endsDelays() bool { return j.Action == ActionRecover && j.State == StateDelayed }

// runOrSkip handles one message of a job that ends delays.
func (q *queue) runOrSkip(j *Job, number uint64, x message, nowMs int64) {
	if !j.IncludeLater && !x.inBackoff() {
		j.Skipped++
		return
	}
	q.runNow(number, x, nowMs)
	j.Done++
}
