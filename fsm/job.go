package fsm

import "slices"

// Bounds of jobs.
const (
	MaxJobs = 32 // that a queue remembers. The one that was opened first of those that have ended makes room for another

	// MaxJobPerSecond is the highest rate limit of a move.
	MaxJobPerSecond = 1_000_000

	// maxLooks bounds the messages that one piece of a job looks at, which costs less
	// than to change them.
	maxLooks = 20_000
)

// Action is what a job does to each of its messages. Numbers are part of the log format.
type Action uint8

// The actions.
const (
	ActionDiscard Action = 1
	ActionRecover Action = 2 // of failed messages only
	ActionMove    Action = 3 // to the end of another queue of the spool
)

// JobStatus says how far a job is. Numbers are part of the snapshot format.
type JobStatus uint8

// The statuses. In all but the first the job has ended.
const (
	JobRunning    JobStatus = 1
	JobDone       JobStatus = 2
	JobStopped    JobStatus = 3 // by somebody
	JobTargetGone JobStatus = 4 // the queue to move to was deleted, or is about to be
)

// Point is a moment in a queue's life. What has come since can be told from what was there.
type Point struct {
	Last MessageID // the last message that had been sent
	AtMs int64
	// Changes is how many grants, renewals, nacks, releases, fails and recoveries the queue had
	// seen since [DeliveryOptions]. Time alone cannot identify what a reader counted, because
	// an entry that is applied after the read can carry an earlier time.
	Changes uint64 `json:",omitempty"`
}

// Job is something that is done to all messages of a queue that were in a state at a
// [Point], by one [OpWork] after the other. It is a value: a change makes another.
//
// Under a lease a message is its receiver's. So there are no jobs for leased messages, and
// one for all messages passes over them, unless it discards them.
type Job struct {
	ID     string // that whoever opened it has chosen, so that it could be repeated
	Action Action
	State  MessageState // AnyState: all
	To     string       // ActionMove: the other queue
	AsOf   Point
	Status JobStatus

	OpenedAtMs int64
	EndedAtMs  int64  // 0: it runs
	Expected   uint64 // messages, as far as was known when it was opened
	Done       uint64 // messages

	ToNumber uint64 // of the other queue
	Through  uint64 // the last message that it has looked at

	ToOrigin         bool   `json:",omitempty"` // see [JobOrder]
	PerSecond        uint32 `json:",omitempty"`
	RestartRetention bool   `json:",omitempty"` // see [Command]
	// Skipped counts the messages that a move left in place, because their origin was
	// unavailable or an earlier message of their group stayed. A redrive also counts leased ones.
	Skipped uint64 `json:",omitempty"`
	// Blocked counts those of them that had a target, since [FirstOrigins].
	Blocked uint64 `json:",omitempty"`
	// Credit is the token bucket of PerSecond at CreditAtMs, in thousandths of a message. Like
	// Through, both are zero in an [Answer].
	Credit     uint64 `json:",omitempty"`
	CreditAtMs int64  `json:",omitempty"`
}

// valid reports whether there is such a job.
func (j *Job) valid() bool {
	switch {
	case !ValidName(j.ID), j.State == StatePending, j.State > StateFailed, (j.Action == ActionMove) != (j.To != "" || j.ToOrigin),
		j.PerSecond > MaxJobPerSecond, j.PerSecond > 0 && j.Action != ActionMove, j.RestartRetention && j.Action != ActionRecover:
		return false
	case j.ToOrigin:
		return j.To == ""
	case j.Action == ActionMove:
		return ValidName(j.To)
	case j.Action == ActionRecover:
		return j.State == StateFailed
	}
	return j.Action == ActionDiscard
}

func (j *Job) digest() uint64 {
	h := digest(7).text(j.ID).text(j.To).word(uint64(j.Action)<<16 | uint64(j.State)<<8 | uint64(j.Status))
	for _, n := range [...]uint64{
		j.AsOf.Last.Queue, j.AsOf.Last.Message, uint64(j.AsOf.AtMs), uint64(j.OpenedAtMs), uint64(j.EndedAtMs), j.Expected, j.Done, j.ToNumber, j.Through,
	} {
		h = h.word(n)
	}
	if j.AsOf.Changes > 0 || j.ToOrigin || j.PerSecond > 0 || j.RestartRetention || j.Skipped > 0 {
		h = h.word(j.AsOf.Changes).flag(j.ToOrigin).word(uint64(j.PerSecond)).flag(j.RestartRetention).
			word(j.Skipped).word(j.Credit).word(uint64(j.CreditAtMs))
	}
	if j.Blocked > 0 {
		h = h.word(j.Blocked)
	}
	return uint64(h)
}

// takes reports whether the job is for a message as it is now. What came into its state
// since stays.
func (j *Job) takes(x message) bool {
	switch {
	case x.state == StatePending:
		return j.State == AnyState && j.Action == ActionDiscard
	case j.State == AnyState:
		return true
	case x.change > j.AsOf.Changes:
		return false
	case x.state == StateFailed:
		return j.State == StateFailed && x.dueMs <= j.AsOf.AtMs
	case x.dueMs <= j.AsOf.AtMs:
		return j.State == StateVisible
	}
	// It was delayed at the point, unless it was under a lease that has expired since.
	return j.State == StateDelayed && (x.dueMs <= x.firstVisible() || x.dueMs-int64(x.backoffMs) <= j.AsOf.AtMs)
}

func (j *Job) end(as JobStatus, nowMs int64) { j.Status, j.EndedAtMs = as, nowMs }

// jobs are those of a queue, in the order in which they were opened. The list is
// replaced, never changed.
type jobs struct {
	all     []Job
	running int    // how many of them do
	content uint64 // sum of the jobs' digests
}

func (s *jobs) find(id string) int {
	return slices.IndexFunc(s.all, func(j Job) bool { return j.ID == id })
}

// next returns the place of the job to go on with, -1 where none runs.
func (s *jobs) next() int {
	return slices.IndexFunc(s.all, func(j Job) bool { return j.Status == JobRunning })
}

func (s *jobs) add(j Job) {
	s.all = append(slices.Clip(s.all), j)
	s.content += j.digest()
	if j.Status == JobRunning {
		s.running++
	}
}

// update puts a job in place of one that runs.
func (s *jobs) update(i int, j Job) {
	s.content += j.digest() - s.all[i].digest()
	s.all = slices.Clone(s.all)
	s.all[i] = j
	if j.Status != JobRunning {
		s.running--
	}
}

// makeRoom forgets a job that has ended where there are as many as there can be. It
// reports false where all run.
func (s *jobs) makeRoom() bool {
	if len(s.all) < MaxJobs {
		return true
	}
	i := slices.IndexFunc(s.all, func(j Job) bool { return j.Status != JobRunning })
	if i < 0 {
		return false
	}
	s.content -= s.all[i].digest()
	s.all = slices.Concat(s.all[:i], s.all[i+1:])
	return true
}

func (m *Machine) openJob(sp *spool, c *Command) Result {
	q, ok := m.find(sp, c.Queue)
	if !ok {
		return Result{Code: CodeQueueNotFound}
	}
	if i := q.jobs.find(c.Name); i >= 0 {
		if was := &q.jobs.all[i]; was.Action != c.Action || was.State != c.State || was.To != c.To ||
			was.PerSecond != c.PerSecond || was.RestartRetention != c.RestartRetention {
			return Result{Code: CodeJobExists}
		}
		return Result{Code: CodeDuplicate}
	}
	j := c.job()
	j.Status, j.OpenedAtMs = JobRunning, m.nowMs
	now := q.point(m.nowMs)
	switch asked := &j.AsOf; {
	case *asked == Point{}:
		*asked = now
	case asked.Last.Queue != q.number:
		return Result{Code: CodeQueueReplaced, Queue: q.info()}
	default:
		asked.Last.Message, asked.Changes = min(asked.Last.Message, now.Last.Message), min(asked.Changes, now.Changes)
		// The reader's clock may have been ahead of log time. An earlier time narrows every other
		// job, but it would make messages that were counted as visible look delayed.
		if j.State != StateDelayed || m.rules < DeliveryOptions {
			asked.AtMs = min(asked.AtMs, now.AtMs)
		}
	}
	if c.To != "" {
		to, code := m.findTarget(sp, c.To)
		if code != CodeOK {
			return Result{Code: code}
		}
		j.ToNumber = to.number
	}
	if !q.jobs.makeRoom() {
		return Result{Code: CodeJobLimit, Max: MaxJobs}
	}
	q.jobs.add(j)
	m.done(sp, q)
	return Result{}
}

// job is what the command asks for.
func (c *Command) job() Job {
	return Job{
		ID: c.Name, Action: c.Action, State: c.State, To: c.To, AsOf: c.AsOf, Expected: c.Expected,
		ToOrigin: c.ToOrigin, PerSecond: c.PerSecond, RestartRetention: c.RestartRetention,
	}
}

// stopJob ends a job. What it has done stays done.
func (m *Machine) stopJob(sp *spool, c *Command) Result {
	q, ok := m.find(sp, c.Queue)
	if !ok {
		return Result{Code: CodeQueueNotFound}
	}
	i := q.jobs.find(c.Name)
	if i < 0 {
		return Result{Code: CodeJobNotFound}
	}
	if j := q.jobs.all[i]; j.Status == JobRunning {
		j.end(JobStopped, m.nowMs)
		q.jobs.update(i, j)
		m.done(sp, q)
	}
	return Result{}
}

// pick returns the next messages of a job, at most n, and whether there may be more. It
// takes the job on to the last that it has looked at.
func (q *queue) pick(j *Job, n int, nowMs int64) (numbers []uint64, more bool) {
	looks := 0
	q.messages.ascend(j.Through+1, func(number uint64, x message) bool {
		if number > j.AsOf.Last.Message {
			return false
		}
		x, stored := q.current(x, nowMs)
		// A redrive of all states picks leased messages too, to count them as skipped.
		mine := stored && (j.takes(x) || j.ToOrigin && j.State == AnyState && q.rules >= LeasedSkips)
		if more = looks == maxLooks || mine && len(numbers) == n; more {
			return false
		}
		looks++
		if mine {
			numbers = append(numbers, number)
		}
		j.Through = number
		return true
	})
	return numbers, more
}

// moveTo makes a message one of another queue, as if it were sent there now with what is
// left of its delay, since messages are in the order of their creation. Its payload stays
// where it is.
func (q *queue) moveTo(to *queue, number uint64, x message, nowMs int64, deadLetter bool) {
	text, placed := q.payloads.get(number, x.payload)
	birth, stableID := q.birth(number, &x), q.stableID(number, &x)
	origin := q.originAfterMove(number, &x, deadLetter)
	q.remove(number, x, nowMs)
	q.totals.Discarded++
	visibleMs := nowMs
	if x.state == StateVisible {
		visibleMs = max(nowMs, x.dueMs)
	}
	to.insert(to.nextMessage, message{
		payload: x.payload, group: x.group, createdAtMs: nowMs, firstVisibleMs: visibleMs, dueMs: visibleMs, state: StateVisible,
	}, text, placed, origin)
	if q.rules >= PayloadIdentity && birth != impliedBirth(MessageID{to.number, to.nextMessage}, nowMs, origin) {
		to.addBirth(to.nextMessage, birth)
	}
	to.keepID(to.nextMessage, stableID)
	to.nextMessage++
	to.totals.Added++
}

// point is the queue as it is.
func (q *queue) point(nowMs int64) Point {
	return Point{Last: MessageID{q.number, q.nextMessage - 1}, AtMs: nowMs, Changes: q.changes}
}

// readJobs finds the jobs of a queue, or the one of an id.
func (m *Machine) readJobs(nowMs int64, query *Query, a *Answer) {
	q, ok := m.peek(query.Spool, query.Queue, nowMs)
	if !ok {
		a.Code = CodeQueueNotFound
		return
	}
	for _, j := range q.jobs.all {
		if query.Name == "" || query.Name == j.ID {
			j.Through = 0 // depends on how far expired messages are swept away
			j.Credit, j.CreditAtMs = 0, 0
			a.Jobs = append(a.Jobs, j)
		}
	}
	if query.Name != "" && len(a.Jobs) == 0 {
		a.Code = CodeJobNotFound
	}
}
