package fsm

// moveTo moves a message to another queue, without copying its payload. Message numbers must follow
// creation order, so the message gets a new number and the creation time nowMs in the target queue. It
// keeps its remaining delay and its priority.
func (q *queue) moveTo(to *queue, number uint64, x message, nowMs int64, deadLetter bool) {
	text, placed := q.shared.get(q, number, x.payload)
	birth, stableID := q.birth(number, &x), q.stableID(number, &x)
	origin, tenant := q.originAfterMove(number, &x, deadLetter), q.tenants.name(x.tenant)
	if c, ok := q.copyOf(number); ok {
		to.addCopy(to.nextMessage, c)
	}
	move := departure{how: EndedMoved, atMs: nowMs, to: MessageID{to.number, to.nextMessage}}
	if deadLetter {
		move.how = EndedDeadLettered
	}
	q.remove(number, x, move)
	q.totals.Discarded++
	visibleMs := nowMs
	if x.state == StateVisible {
		visibleMs = max(nowMs, x.dueMs)
	}
	to.forgetExpiredTenants(nowMs)
	moved := message{payload: x.payload, group: x.group, createdAtMs: nowMs, firstVisibleMs: visibleMs, dueMs: visibleMs, state: StateVisible, priority: x.priority}
	newer, outdated := to.newerThan(x.group, birth, nowMs)
	if outdated {
		to.insert(to.nextMessage, moved, tenant, text, placed, origin)
	} else {
		to.insertLatest(to.nextMessage, moved, "", tenant, text, placed, origin, nowMs)
	}
	if q.rules >= PayloadIdentity && birth != impliedBirth(MessageID{to.number, to.nextMessage}, nowMs, origin) {
		to.addBirth(to.nextMessage, birth)
	}
	to.keepID(to.nextMessage, stableID)
	if outdated {
		stored, _ := to.messages.get(to.nextMessage)
		to.remove(to.nextMessage, stored, to.countReplaced(newer, nowMs))
	}
	to.nextMessage++
	to.totals.Added++
}

// moveOrSkip handles one message of a move. It reports false if the message must wait for the next OpWork.
// That happens if the job's rate limit is reached, or if the command has used up *work, its budget for
// removing expired messages from the front of ordered groups.
func (m *Machine) moveOrSkip(sp *spool, q *queue, j *Job, number uint64, x message, work *int) bool {
	head := number
	if x.group != nil {
		var ok bool
		head, ok = q.liveHead(x.group, m.nowMs, work)
		if !ok {
			return false
		}
	}
	name := j.To
	origin := q.origin(number)
	if j.ToOrigin && origin != nil {
		name = origin.Queue
	}
	hasTarget, isLeased := name != q.name && m.acceptsMoves(sp.name, name), x.state == StatePending
	if head != number || isLeased || !hasTarget {
		j.Skipped++
		if hasTarget {
			j.countBlocked(m.rules, isLeased, head)
		}
		return true
	}
	if j.PerSecond > 0 {
		if j.Credit < messageCredit {
			return false
		}
		j.Credit -= messageCredit
	}
	to, _ := m.find(sp, name)
	if origin != nil && origin.DeadLettered {
		m.noteRedrive(sp, origin, q.summary(number, &x), MessageID{to.number, to.nextMessage})
	}
	q.moveTo(to, number, x, m.nowMs, false)
	m.done(sp, to)
	j.Done++
	return true
}

// countBlocked records why a message stays although its target is available. head is the first message of its group.
func (j *Job) countBlocked(rules Version, isLeased bool, head uint64) {
	if rules >= FirstOrigins {
		j.Blocked++
	}
	switch {
	case rules < ReasonJobs:
	case isLeased:
		j.Leased++
	case j.Blocker == 0:
		j.Blocker = head
	}
}

func (m *Machine) acceptsMoves(spool, name string) bool {
	to, ok := m.peek(spool, name, m.nowMs)
	return ok && to.state == QueueActive
}
