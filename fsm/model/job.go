package model

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
)

// wellFormedJob reports whether the options of a bulk job are valid. Only failed and delayed messages can be
// recovered (made visible), a job cannot select the leased state, and a move needs a target queue that differs
// from its source.
func wellFormedJob(c *fsm.Command) bool {
	some := c.State == fsm.AnyState || c.State == fsm.StateDelayed || c.State == fsm.StateVisible || c.State == fsm.StateFailed
	if c.Action != fsm.ActionMove && (c.ToOrigin || c.PerSecond > 0) || c.Action != fsm.ActionRecover && c.RestartRetention {
		return false
	}
	if f := c.ByReason; f != (fsm.ReasonFilter{}) && (strings.TrimSpace(f.Text) == "" || len(f.Text) > 1024 || !utf8.ValidString(f.Text)) {
		return false
	}
	if c.Tenant != "" && !tenantName.MatchString(c.Tenant) {
		return false
	}
	if r := c.Range; r != (fsm.IDRange{}) && (r.Queue == 0 || r.First == 0 || r.Last < r.First) {
		return false
	}
	if c.Action == fsm.ActionRecover && c.State == fsm.StateDelayed {
		return c.To == "" && !c.RestartRetention
	}
	if c.IncludeLater {
		return false
	}
	switch c.Action {
	case fsm.ActionDiscard:
		return some && c.To == ""
	case fsm.ActionRecover:
		return c.State == fsm.StateFailed && c.To == ""
	case fsm.ActionMove:
		target := name.MatchString(c.To) && c.To != c.Queue
		if c.ToOrigin {
			target = c.To == ""
		}
		return some && target && c.PerSecond <= 1_000_000
	}
	return false
}

func (m *Model) point(q *queue) fsm.Point {
	return fsm.Point{Last: fsm.MessageID{Queue: q.number, Message: q.messagesMade}, AtMs: m.nowMs, Changes: q.changes}
}

func (q *queue) job(id string) *fsm.Job {
	for i := range q.jobs {
		if q.jobs[i].ID == id {
			return &q.jobs[i]
		}
	}
	return nil
}

func (m *Model) openJob(c *fsm.Command) fsm.Result {
	q, to := m.queueNamed(c.Queue), m.queueNamed(c.To)
	if q == nil {
		return refuse(fsm.CodeQueueNotFound)
	}
	if was := q.job(c.Name); was != nil {
		if was.To != c.To || was.Tenant != c.Tenant || was.Action != c.Action || was.State != c.State ||
			was.ToOrigin != c.ToOrigin || was.PerSecond != c.PerSecond || was.RestartRetention != c.RestartRetention || was.Range != c.Range ||
			was.IncludeLater != c.IncludeLater || was.ByReason != c.ByReason {
			return refuse(fsm.CodeJobExists)
		}
		return refuse(fsm.CodeDuplicate)
	}
	j := fsm.Job{
		ID: c.Name, Action: c.Action, State: c.State, To: c.To, Status: fsm.JobRunning, AsOf: m.point(q), OpenedAtMs: m.nowMs, Expected: c.Expected,
		Tenant: c.Tenant, Range: c.Range, ToOrigin: c.ToOrigin, PerSecond: c.PerSecond, RestartRetention: c.RestartRetention, IncludeLater: c.IncludeLater,
		ByReason: c.ByReason,
	}
	switch asked := c.AsOf; {
	case asked == fsm.Point{}:
	case asked.Last.Queue != q.number:
		info := m.info(q)
		return fsm.Result{Code: fsm.CodeQueueReplaced, Queue: &info}
	default:
		j.AsOf.Last.Message = min(j.AsOf.Last.Message, asked.Last.Message)
		// The client copied the requested AsOf from an earlier query, whose time may be ahead of log time. The job
		// normally uses the earlier of the two times. However, a message whose delay ends between log time and a
		// later query time was reported as visible, although it is still delayed in log time. From log version 27
		// on, a job on delayed messages always uses the query's time, so that it does not select such a message.
		if asked.AtMs < m.nowMs || m.rules >= 27 && j.State == fsm.StateDelayed {
			j.AsOf.AtMs = asked.AtMs
		}
		j.AsOf.Changes = min(j.AsOf.Changes, asked.Changes)
	}
	switch c.Range.Queue {
	case 0:
	case q.number:
		j.Through, j.AsOf.Last.Message = c.Range.First-1, min(j.AsOf.Last.Message, c.Range.Last)
	default:
		info := m.info(q)
		return fsm.Result{Code: fsm.CodeQueueReplaced, Queue: &info}
	}
	if c.To != "" {
		if to == nil {
			return refuse(fsm.CodeTargetNotFound)
		}
		if to.draining {
			return refuse(fsm.CodeQueueDeleting)
		}
		j.ToNumber = to.number
	}
	if m.rules >= 34 && mayNotFollow(j, q.jobs) {
		return refuse(fsm.CodeJobRunning)
	}
	most := 32
	if m.rules >= 34 {
		most = 1_000
	}
	if len(q.jobs) == most {
		i := slices.IndexFunc(q.jobs, func(j fsm.Job) bool { return j.EndedAtMs != 0 })
		if i < 0 {
			return fsm.Result{Code: fsm.CodeJobLimit, Max: uint64(most)}
		}
		q.jobs = slices.Delete(q.jobs, i, i+1)
	}
	for len(q.jobs) >= 32 {
		i := slices.IndexFunc(q.jobs, func(j fsm.Job) bool { return j.EndedAtMs != 0 && j.EndedAtMs+600_000 <= m.nowMs })
		if i < 0 {
			break
		}
		q.jobs = slices.Delete(q.jobs, i, i+1)
	}
	q.jobs = append(q.jobs, j)
	return fsm.Result{}
}

func (m *Model) stopJob(c *fsm.Command) fsm.Result {
	q := m.queueNamed(c.Queue)
	if q == nil {
		return refuse(fsm.CodeQueueNotFound)
	}
	j := q.job(c.Name)
	if j == nil {
		return refuse(fsm.CodeJobNotFound)
	}
	if j.EndedAtMs == 0 {
		j.Status, j.EndedAtMs = fsm.JobStopped, m.nowMs
	}
	return fsm.Result{}
}

// nextJob returns the index of the job whose turn it is, or -1. That is the first running job, unless jobs
// for different tenants are running. Then it is the one with enough credit whose last turn is longest ago.
// From log version 34 on, only purges take turns while there are any.
func (m *Model) nextJob(q *queue) int {
	var ready []int
	taken := map[string]bool{}
	purging := m.rules >= 34 && slices.ContainsFunc(q.jobs, isPurge)
	for i, j := range q.jobs {
		if purging && isPurge(j) {
			ready = append(ready, i)
		}
		if purging || j.EndedAtMs != 0 {
			continue
		}
		if j.Tenant == "" || m.rules < 29 {
			break
		}
		if !taken[j.Tenant] && (j.PerSecond == 0 || m.credit(&j) >= 1000*uint64(max(1, j.PerSecond/20))) {
			ready = append(ready, i)
		}
		taken[j.Tenant] = true
	}
	if len(ready) == 0 {
		return slices.IndexFunc(q.jobs, func(j fsm.Job) bool { return j.EndedAtMs == 0 })
	}
	return slices.MinFunc(ready, func(a, b int) int { return int(q.jobs[a].CreditAtMs - q.jobs[b].CreditAtMs) })
}

// credit returns the content of a job's token bucket, which starts empty and holds at most one second's worth of moves.
func (m *Model) credit(j *fsm.Job) uint64 {
	return min(j.Credit+uint64(m.nowMs-max(j.CreditAtMs, j.OpenedAtMs))*uint64(j.PerSecond), uint64(j.PerSecond)*1000)
}

// work advances one of the queue's running jobs.
func (m *Model) work(c *fsm.Command) fsm.Result {
	q := m.queueNamed(c.Queue)
	if q == nil {
		return refuse(fsm.CodeQueueNotFound)
	}
	i := m.nextJob(q)
	if i < 0 {
		return refuse(fsm.CodeEmpty)
	}
	j, to := &q.jobs[i], q
	if j.To != "" {
		to = nil
		for _, other := range m.queues {
			if other.number == j.ToNumber && !other.draining {
				to = other
			}
		}
	}
	if to == nil {
		j.Status, j.EndedAtMs = fsm.JobTargetGone, m.nowMs
		return fsm.Result{}
	}
	if j.PerSecond > 0 || m.rules >= 29 {
		j.Credit, j.CreditAtMs = m.credit(j), m.nowMs
	}
	if m.piece(j, q, to, int(c.Count)) && q.purgeKept(j, int(c.Count)) {
		j.Status, j.EndedAtMs = fsm.JobDone, m.nowMs
	}
	if j.ToOrigin {
		return fsm.Result{} // ID.Queue would name the destination, but a redrive has no single one: each message returns to the queue that it came from.
	}
	return fsm.Result{ID: fsm.MessageID{Queue: to.number}}
}

// piece applies the bulk action j to the next messages that j selects in q, at most count of them. It
// reports whether the job is finished.
func (m *Model) piece(j *fsm.Job, q, to *queue, count int) (all bool) {
	for _, msg := range slices.Clone(q.messages) {
		if msg.number <= j.Through || msg.number > j.AsOf.Last.Message {
			continue
		}
		mine := m.concerns(j, msg)
		if mine && count == 0 {
			return false
		}
		if mine {
			if !m.handle(j, q, to, msg) {
				return false
			}
			count--
		}
		j.Through = msg.number
	}
	return true
}

// handle applies a job to one message. It reports false if the job's rate limit makes the message wait.
func (m *Model) handle(j *fsm.Job, q, to *queue, msg *message) bool {
	if j.ToOrigin {
		to = m.originOf(q, msg)
	}
	switch {
	case j.Action == fsm.ActionRecover && j.State == fsm.StateDelayed:
		if backsOff := msg.retriedAtMs != 0 && msg.retriedAtMs < msg.visibleAtMs; !backsOff && !j.IncludeLater {
			j.Skipped++
			return true
		}
		m.hasten(q, msg)
	case j.Action == fsm.ActionRecover:
		m.revive(q, msg, 0, j.RestartRetention || m.rules >= 34, j)
	case j.Action == fsm.ActionDiscard:
		q.totals.Discarded++
		m.remove(q, msg, ending{how: fsm.EndedDiscarded, atMs: m.nowMs, purged: true})
	case to == nil || q.blocked(msg) || msg.state == fsm.StatePending:
		if j.Skipped++; to != nil && m.rules >= 28 {
			j.Blocked++
		}
		if to != nil && m.rules >= 34 && msg.state == fsm.StatePending {
			j.Leased++
		} else if to != nil && m.rules >= 34 && j.Blocker == 0 {
			j.Blocker = q.messages[slices.IndexFunc(q.messages, func(other *message) bool { return other.group == msg.group })].number
		}
		return true
	case j.PerSecond > 0 && j.Credit < 1000:
		return false
	default:
		j.Credit -= min(j.Credit, 1000)
		m.move(q, to, msg, false)
	}
	j.Done++
	return true
}

// originOf returns the queue that a redrive moves a message to, or nil if it must stay.
func (m *Model) originOf(q *queue, msg *message) *queue {
	if msg.origin == nil {
		return nil
	}
	if to := m.queueNamed(msg.origin.Queue); to != nil && to != q && !to.draining {
		return to
	}
	return nil
}

// concerns reports whether a job selects a message. A job that is limited to one message state selects the
// messages that were in that state at j.AsOf (a moment in the queue's history), and that no command has
// changed since.
func (m *Model) concerns(j *fsm.Job, msg *message) bool {
	if j.Tenant != "" && msg.tenant() != j.Tenant {
		return false
	}
	if j.ByReason.Text != "" {
		changed := msg.change > j.AsOf.Changes || msg.state == fsm.StateFailed && msg.failedAtMs > j.AsOf.AtMs
		if changed || !j.ByReason.Selects(msg.why()) {
			return false
		}
		if j.State == fsm.AnyState {
			return true
		}
	}
	leased := msg.state == fsm.StatePending
	if j.State == fsm.AnyState {
		return !leased || j.Action == fsm.ActionDiscard || j.ToOrigin && m.rules >= 28 // From log version 28 on, a redrive selects a leased message only to count it as skipped.
	}
	switch {
	case leased, msg.change > j.AsOf.Changes:
		return false
	case msg.state == fsm.StateFailed:
		return j.State == fsm.StateFailed && msg.failedAtMs <= j.AsOf.AtMs
	case msg.visibleAtMs <= j.AsOf.AtMs:
		return j.State == fsm.StateVisible
	}
	// The message becomes visible after the point j.AsOf. It counts as delayed at that point in two cases:
	//   - Its retention does not start before it is visible. From log version 26 on, this marks a delay that a
	//     command requested.
	//   - Its delay is a retry backoff that had begun by j.AsOf.
	delayed := msg.keptFromMs >= msg.visibleAtMs || msg.retriedAtMs != 0 && msg.retriedAtMs <= j.AsOf.AtMs
	return delayed && j.State == fsm.StateDelayed
}

// deadLetter moves failed messages to the queue's dead-letter queue, in the order in which they failed.
func (m *Model) deadLetter(c *fsm.Command) fsm.Result {
	q := m.queueNamed(c.Queue)
	if q == nil {
		return refuse(fsm.CodeQueueNotFound)
	}
	to := m.queueNamed(q.settings.DeadLetterQueue)
	switch {
	case q.settings.DeadLetterQueue == "":
		return refuse(fsm.CodeEmpty)
	case to == nil:
		return refuse(fsm.CodeTargetNotFound)
	case to.draining:
		return refuse(fsm.CodeQueueDeleting)
	}
	result := refuse(fsm.CodeEmpty)
	for n := c.Count; n > 0 && q.nextDeadLetter() != nil; n-- {
		purged := m.purged(q, q.nextDeadLetter())
		if !purged {
			q.totals.DeadLettered++
			m.move(q, to, q.nextDeadLetter(), true)
			result = fsm.Result{ID: fsm.MessageID{Queue: to.number}}
		}
	}
	return result
}

// nextDeadLetter returns the message that failed first, or nil. It skips a message that failed by expiry
// while an earlier message of its group exists, so that the group stays in order.
func (q *queue) nextDeadLetter() (next *message) {
	for _, msg := range q.messages {
		if msg.state != fsm.StateFailed || msg.failure == fsm.FailedByExpiry && q.blocked(msg) {
			continue
		}
		if next == nil || msg.failedAtMs < next.failedAtMs {
			next = msg
		}
	}
	return next
}

// move appends a message to another queue as a new message. The message keeps any remaining delay.
func (m *Model) move(from, q *queue, msg *message, deadLetter bool) {
	from.totals.Discarded++
	q.messagesMade++
	left := ending{how: fsm.EndedMoved, atMs: m.nowMs, to: fsm.MessageID{Queue: q.number, Message: q.messagesMade}}
	if deadLetter {
		left.how = fsm.EndedDeadLettered
	} else {
		m.linkRedrive(msg, left.to)
	}
	m.remove(from, msg, left)
	q.totals.Added++
	at := m.nowMs
	if msg.state == fsm.StateVisible && msg.visibleAtMs > at {
		at = msg.visibleAtMs
	}
	origin := msg.origin
	expired := msg.state == fsm.StateFailed && msg.failure == fsm.FailedByExpiry
	keepsFirst := m.rules >= 28 && origin != nil && origin.DeadLettered
	if msg.state == fsm.StateFailed && !keepsFirst {
		origin = &fsm.Origin{Queue: from.name, FailedAtMs: msg.failedAtMs, Failure: msg.failure, Retries: msg.retries}
		if m.rules >= 27 {
			origin.Reason, origin.ID, origin.CreatedAtMs = msg.reason, from.id(msg), msg.createdAtMs
		}
	}
	if origin != nil {
		o := *origin
		o.DeadLettered, o.Receives, o.FirstReceivedAtMs = deadLetter, 0, 0
		if deadLetter {
			o.Receives, o.FirstReceivedAtMs = msg.retries, msg.firstReceivedAtMs
		}
		if deadLetter && !expired {
			o.Receives++ // Count the last delivery, which made the message fail.
		}
		if before := msg.origin; deadLetter && before != nil && before.DeadLettered {
			o.Receives, o.FirstReceivedAtMs = o.Receives+before.Receives, earliest(o.FirstReceivedAtMs, before.FirstReceivedAtMs)
		}
		origin = &o
	}
	moved := &message{
		number: q.messagesMade, createdAtMs: m.nowMs, state: fsm.StateVisible, visibleAtMs: at, keptFromMs: at,
		payload: msg.payload, trace: msg.trace, envelope: msg.envelope, group: msg.group, origin: origin, stableID: msg.stableID,
		publication: msg.publication, priority: msg.priority,
	}
	if m.rules >= 28 {
		moved.birth = from.birth(msg)
	}
	q.push(moved)
	m.arrive(q, moved)
}

// queryJobs serves QueryJobs.
func (m *Model) queryJobs(query fsm.Query) fsm.QueryResult {
	q := m.queueNamed(query.Queue)
	if q == nil {
		return fsm.QueryResult{Code: fsm.CodeQueueNotFound}
	}
	var a fsm.QueryResult
	for _, j := range q.jobs {
		j.Through, j.Credit, j.CreditAtMs = 0, 0, 0
		j.ThroughFinished = 0
		if query.Name == "" || query.Name == j.ID {
			a.Jobs = append(a.Jobs, j)
		}
	}
	if query.Name != "" && a.Jobs == nil {
		a.Code = fsm.CodeJobNotFound
	}
	return a
}

// queryFind serves QueryFind and QueryFindKey.
func (m *Model) queryFind(query fsm.Query) fsm.QueryResult {
	var a fsm.QueryResult
	if firstPage := query.Kind == fsm.QueryFindKey && query.After == ""; firstPage && m.rules >= 30 {
		a.Publishes = m.publishesWith(query.Key)
		m.findChannelKey(query.Key, &a)
	}
	looks, last := 0, ""
	for _, q := range m.queuesByName() {
		id := query.Message
		var key claim
		if query.Kind == fsm.QueryFindKey {
			if q.name <= query.After {
				continue
			}
			if looks == query.Limit {
				a.Next = last
				break
			}
			looks, last = looks+1, q.name
			for _, c := range q.claims {
				if c.key == query.Key && len(c.attempts) == 0 {
					key, id = c, fsm.MessageID{Queue: q.number, Message: c.message}
				}
			}
		}
		if id.Queue != q.number || id.Message < 1 || id.Message > q.messagesMade {
			continue
		}
		f := fsm.Found{Queue: q.name, MessageInfo: fsm.MessageInfo{ID: id, CreatedAtMs: key.atMs}}
		for _, msg := range q.messages {
			if msg.number == id.Message {
				f.MessageInfo = m.item(q, msg)
			}
		}
		if key.message != 0 {
			f.KeyFreeAtMs = key.atMs + int64(q.settings.DedupWindowSeconds)*1000
		}
		if knowsFirstID := key.message != 0 && id.Message >= q.ids.From; knowsFirstID && m.rules >= 30 {
			f.StableID = q.ids.Of(id)
		}
		a.Found = append(a.Found, f)
	}
	return a
}

// findStable serves QueryFindStable, which looks a message up by an id that it keeps across moves. If the
// message no longer exists, the answer says that it is gone from the queue to which it was first sent.
func (m *Model) findStable(query fsm.Query) (a fsm.QueryResult) {
	want := fsm.StableID(query.Message)
	for _, q := range m.queues {
		for _, msg := range q.messages {
			if msg.stableID == want {
				return fsm.QueryResult{Found: []fsm.Found{{Queue: q.name, MessageInfo: m.item(q, msg)}}}
			}
		}
		for number := range q.messagesMade {
			id := fsm.MessageID{Queue: q.number, Message: number + 1}
			if _, msg := m.stored(fsm.Token{Queue: id.Queue, Message: id.Message}); msg == nil && q.ids.Of(id) == want {
				a.Found = []fsm.Found{{Queue: q.name, MessageInfo: fsm.MessageInfo{ID: id}}}
			}
		}
	}
	return a
}
