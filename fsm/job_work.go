package fsm

import "slices"

// messageCredit is how much a rate-limited job takes from its token bucket, [Job.Credit], to move one
// message. The bucket counts thousandths of a message.
const messageCredit = 1000

// work handles the next few messages of a queue's current bulk [Job]. It sets ID.Queue in the result to
// the number of the target queue for a move, and of the job's own queue for other actions. ID.Queue is
// zero for a redrive, which returns each message to the queue that it failed in and so has no single
// target.
func (m *Machine) work(sp *spool, c *Command) Result {
	q, ok := m.find(sp, c.Queue)
	if !ok {
		return Result{Code: CodeQueueNotFound}
	}
	i := q.nextJob(m.nowMs)
	if i < 0 {
		return Result{Code: CodeEmpty}
	}
	j, result := q.jobs.all[i], Result{ID: MessageID{Queue: q.number}}
	if j.Action == ActionMove {
		result.ID.Queue = j.ToNumber
	}
	switch {
	case m.targetGone(sp, &j):
		j.end(JobTargetGone, m.nowMs)
		result = Result{}
	case !m.workPiece(sp, q, &j, int(c.Count)):
		j.end(JobDone, m.nowMs)
	}
	q.jobs.update(i, j)
	m.done(sp, q)
	return result
}

// nextJob returns the index of the job that the next OpWork advances, or -1. Purges go first, and take turns.
// Other jobs that can select the same message run in the order in which they were opened. The rest take turns.
func (q *queue) nextJob(nowMs int64) int {
	if len(q.jobs.purges) > 0 && q.rules >= PromptPurges {
		return q.jobs.nextPurge()
	}
	all, next := q.jobs.all, q.jobs.next()
	if next < 0 || q.rules < TenantOperations {
		return next
	}
	for i := next + 1; i < len(all); i++ {
		j := &all[i]
		overlaps := func(earlier Job) bool {
			return earlier.Status == JobRunning && (earlier.Tenant == j.Tenant || earlier.Tenant == "" || j.Tenant == "")
		}
		ready := j.Status == JobRunning && j.due(nowMs)
		waitedLonger := !all[next].due(nowMs) || j.CreditAtMs < all[next].CreditAtMs
		if ready && waitedLonger && !slices.ContainsFunc(all[:i], overlaps) {
			next = i
		}
	}
	return next
}

func (m *Machine) targetGone(sp *spool, j *Job) bool {
	if j.To == "" {
		return false
	}
	to, ok := m.findNumber(sp, j.ToNumber)
	return !ok || to.state == QueueDraining
}

// workPiece applies the job's action to at most n messages, and reports whether more messages may remain
// for the job.
func (m *Machine) workPiece(sp *spool, q *queue, j *Job, n int) (more bool) {
	if j.PerSecond > 0 || m.rules >= TenantOperations {
		j.Credit, j.CreditAtMs = j.creditAt(m.nowMs), m.nowMs
	}
	numbers, more := q.pick(j, n, m.nowMs)
	work := m.receiveLimit
	for _, number := range numbers {
		x, _, _ := q.live(number, m.nowMs)
		switch {
		case j.Action == ActionMove:
			if !m.moveOrSkip(sp, q, j, number, x, &work) {
				j.Through = number - 1
				return true
			}
		case j.endsDelays():
			q.runOrSkip(j, number, x, m.nowMs)
		case j.Action == ActionRecover:
			restart := m.rules >= RestartedRecoveries || j.RestartRetention
			q.recover(number, x, m.nowMs, restart)
			if restart {
				m.restartSuccessors(q, x.group, number, m.nowMs, j)
			}
			if j.Done++; q.restart.pending() {
				j.Through = number
				return true
			}
		default:
			q.discardFor(j, number, x, m.nowMs)
		}
	}
	if !more && q.keepsResults() && j.purgesFinished() {
		return q.purgeFinished(j, n)
	}
	return more
}

// creditAt returns the content of a rate-limited job's token bucket at nowMs, in thousandths of a message.
// The bucket starts empty and holds at most one second's worth of messages, so an outage is not followed
// by a burst.
func (j *Job) creditAt(nowMs int64) uint64 {
	elapsedMs := min(nowMs-max(j.CreditAtMs, j.OpenedAtMs), 1000)
	return min(j.Credit+uint64(elapsedMs)*uint64(j.PerSecond), messageCredit*uint64(j.PerSecond))
}

// due reports whether the job can move enough messages now to justify a log entry. A rate-limited job
// waits until it has credit for PerSecond/20 messages, and for at least one message.
func (j *Job) due(nowMs int64) bool {
	return j.PerSecond == 0 || j.creditAt(nowMs) >= messageCredit*uint64(max(1, j.PerSecond/20))
}

// NextTasks finds the next queue that has background work due at nowMs. It returns the commands that the
// leader should propose for that queue, and the queue's number. The commands are an [OpDeadLetter], an
// [OpWork] that advances a bulk job, or both. The caller sets each command's Count, the maximum number of
// messages to handle.
//
// The search starts after the queue numbered after, and wraps around. The caller passes the returned
// number to its next call, so that the queues take turns. NextTasks skips the queues of a spool (a
// namespace of queues) while that spool is suspended.
func (m *Machine) NextTasks(after uint64, nowMs int64) (tasks []Command, number uint64) {
	number = m.nextWorking(after, func(q *queue) bool {
		if q.hasDeadLetters() && m.acceptsMoves(q.spool, q.settings.DeadLetterQueue) {
			tasks = append(tasks, Command{Op: OpDeadLetter, Spool: q.spool, Queue: q.name})
		}
		if i := q.nextJob(max(nowMs, m.nowMs)); i >= 0 && q.jobs.all[i].due(max(nowMs, m.nowMs)) {
			tasks = append(tasks, Command{Op: OpWork, Spool: q.spool, Queue: q.name})
		}
		return len(tasks) > 0
	})
	return tasks, number
}

// nextWorking returns the number of the first queue that has background work and for which the callback returns
// true, or 0. The search starts after the given queue number and wraps around.
func (m *Machine) nextWorking(after uint64, wanted func(*queue) bool) (found uint64) {
	look := func(number uint64, _ struct{}) bool {
		if q, _ := m.queues.Get(number); m.SpoolState(q.spool) == CodeOK && wanted(q) {
			found = number
		}
		return found == 0
	}
	if m.working.Ascend(after+1, look); found == 0 {
		m.working.Scan(look)
	}
	return found
}
