package fsm

import "slices"

// Bounds of jobs.
const (
	// MaxJobs is how many jobs a queue can hold, and so how many can run.
	MaxJobs = 1_000
	// usualJobs is the number of jobs from which a new one replaces old ended jobs. Before log version
	// [PromptPurges], it is also the most.
	usualJobs = 32
	// jobMemoryMs is how long an ended job is not yet old, so that its client can read the result.
	jobMemoryMs = 600_000

	// MaxJobPerSecond is the highest rate limit, in messages per second, of a job that moves messages to
	// another queue.
	MaxJobPerSecond = 1_000_000

	// maxLooks limits how many messages one OpWork examines. It is higher than the limit on the messages that
	// an OpWork changes, because examining a message is cheaper than changing it.
	maxLooks = 20_000
	// reasonLooks is how many looks it counts as to examine a message's reason.
	reasonLooks = 4
)

// Action is what a job does to each of its messages. The numeric values are part of the log format.
type Action uint8

// The actions.
const (
	ActionDiscard Action = 1
	ActionRecover Action = 2 // makes failed messages visible again, or delayed ones visible now
	ActionMove    Action = 3 // moves the messages to the end of another queue in the spool
)

// JobStatus says whether a job is running, or why it ended. The numeric values are part of the snapshot
// format.
type JobStatus uint8

// The statuses. All except JobRunning are final.
const (
	JobRunning    JobStatus = 1
	JobDone       JobStatus = 2
	JobStopped    JobStatus = 3 // stopped on request, or because the cluster was restored from a backup
	JobTargetGone JobStatus = 4 // the target queue was deleted or is draining
)

// Point marks a moment in a queue's history. A job uses it to exclude the messages that arrived or changed
// after that moment.
type Point struct {
	Last MessageID // the last message that had been sent to the queue by that moment
	AtMs int64
	// Changes counts the queue's new leases, renewals, nacks, releases, fails and recoveries up to this point.
	// Counting starts when the cluster upgrades to log version [DeliveryOptions]. AtMs alone cannot tell which
	// changes a client had seen when it read the Point, because an entry that is applied after the read can
	// carry an earlier time.
	Changes uint64 `json:",omitempty"`
}

// IDRange selects the messages of one queue whose numbers are from First to Last, inclusive.
type IDRange struct{ Queue, First, Last uint64 }

// valid reports whether the range is unset or has at least one id.
func (r IDRange) valid() bool {
	return r == IDRange{} || r.Queue > 0 && r.First > 0 && r.First <= r.Last
}

// Job is a bulk action on all messages of a queue that were in a given state at a given moment (AsOf). A
// series of [OpWork] commands carries it out. A Job is an immutable value.
//
// A leased message belongs to its consumer, so no job can select the leased state. A job that selects all
// states skips leased messages, unless its action is [ActionDiscard].
type Job struct {
	ID     string // chosen by the client, so that opening the job is safe to repeat
	Action Action
	State  MessageState // AnyState selects all messages
	To     string       // ActionMove: the target queue
	Tenant string       `json:",omitempty"` // if set, the job handles only this tenant's messages
	Range  IDRange      `json:",omitzero"`  // the ids that the client selected; opening the job narrows its scan (Through to AsOf.Last) to them
	AsOf   Point
	Status JobStatus

	// ByReason leaves out the messages with other reasons, and those that have changed since AsOf.
	ByReason ReasonFilter `json:",omitzero"`

	OpenedAtMs int64
	EndedAtMs  int64  // 0 while the job is running
	Expected   uint64 // how many messages the client that opened the job expected it to handle
	Done       uint64 // the number of messages handled

	ToNumber uint64 // the number of the target queue
	Through  uint64 // the number of the last message that the job has examined
	// ThroughFinished is like Through, for the finished messages that a purge removes after the others.
	ThroughFinished uint64 `json:"-"`

	ToOrigin         bool   `json:",omitempty"` // each message returns to the queue of its [Origin] (a redrive)
	PerSecond        uint32 `json:",omitempty"`
	RestartRetention bool   `json:",omitempty"` // recovered messages get a full retention period
	// IncludeLater makes a job that recovers delayed messages take all of them. Without it, the job takes those in
	// a backoff, and counts the others as Skipped.
	IncludeLater bool `json:",omitempty"`
	// Skipped counts the messages that a move left in place, because their origin queue was unavailable or an
	// earlier message of their group was not moved. In a redrive (see ToOrigin) or a move by reason, it also
	// counts the leased messages.
	Skipped uint64 `json:",omitempty"`
	// Blocked counts those of the Skipped messages that had an available target queue, but were leased or
	// behind an earlier message of their group. It stays 0 before log version [FirstOrigins].
	Blocked uint64 `json:",omitempty"`
	// Leased counts those of the Blocked messages that were leased. Blocker is the number of the message that held back the
	// first of the others. Both stay 0 before log version [ReasonJobs].
	Leased, Blocker uint64 `json:",omitempty"`
	// Credit is the content of the token bucket that enforces PerSecond, in thousandths of a message.
	// CreditAtMs is the time at which the bucket had that content, which is that of the job's last turn. Credit,
	// CreditAtMs and Through are zero in a [QueryResult].
	Credit     uint64 `json:",omitempty"`
	CreditAtMs int64  `json:",omitempty"`
}

// valid reports whether the job's parameters are consistent.
func (j *Job) valid() bool {
	switch {
	case !ValidName(j.ID), j.State == StatePending, j.State > StateFailed, (j.Action == ActionMove) != (j.To != "" || j.ToOrigin),
		j.PerSecond > MaxJobPerSecond, j.PerSecond > 0 && j.Action != ActionMove, j.RestartRetention && j.Action != ActionRecover,
		j.Tenant != "" && !ValidTenant(j.Tenant), !j.Range.valid(), j.IncludeLater && !j.endsDelays(), !j.ByReason.Valid():
		return false
	case j.ToOrigin:
		return j.To == ""
	case j.Action == ActionMove:
		return ValidName(j.To)
	case j.Action == ActionRecover:
		return j.State == StateFailed || j.endsDelays() && !j.RestartRetention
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
	if j.AsOf.Changes > 0 || j.ToOrigin || j.PerSecond > 0 || j.RestartRetention || j.Skipped > 0 || j.CreditAtMs > 0 {
		h = h.word(j.AsOf.Changes).flag(j.ToOrigin).word(uint64(j.PerSecond)).flag(j.RestartRetention).
			word(j.Skipped).word(j.Credit).word(uint64(j.CreditAtMs))
	}
	if j.Tenant != "" {
		h = h.text(j.Tenant)
	}
	if r := j.Range; r != (IDRange{}) {
		h = h.word(r.Queue).word(r.First).word(r.Last)
	}
	if j.Blocked > 0 {
		h = h.word(j.Blocked)
	}
	if j.ThroughFinished > 0 {
		h = h.word(j.ThroughFinished)
	}
	if j.IncludeLater {
		h = h.flag(j.IncludeLater)
	}
	if j.ByReason.isSet() || j.Leased > 0 || j.Blocker > 0 {
		h = h.text(j.ByReason.Text).flag(j.ByReason.Partial).word(j.Leased).word(j.Blocker)
	}
	return uint64(h)
}

// takes reports whether the job applies to a message in its current state. A job that selects one state
// excludes a message that entered that state after j.AsOf.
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
	// The message becomes visible after j.AsOf, so at that moment it was either delayed or under a lease that
	// has since expired. It was delayed if dueMs ends a delay that a send, release or recovery requested, or
	// if its backoff had already begun. The backoff began at dueMs - backoffMs, when the last lease ended.
	return j.State == StateDelayed && (x.dueMs <= x.firstVisible() || x.dueMs-int64(x.backoffMs) <= j.AsOf.AtMs)
}

func (j *Job) end(as JobStatus, nowMs int64) { j.Status, j.EndedAtMs = as, nowMs }

// jobs holds a queue's jobs in the order in which they were opened.
type jobs struct {
	all     []Job
	running int    // the number of running jobs
	content uint64 // sum of the jobs' digests

	purges map[string][]int // the indexes of the running purges by [Job.Tenant]; replaced, never modified
}

// fork returns a copy that can change while s stays as it is.
func (s *jobs) fork() jobs {
	c := *s
	c.all = slices.Clone(s.all)
	return c
}

func (s *jobs) find(id string) int {
	return slices.IndexFunc(s.all, func(j Job) bool { return j.ID == id })
}

// next returns the index of the first running job, or -1.
func (s *jobs) next() int {
	return slices.IndexFunc(s.all, func(j Job) bool { return j.Status == JobRunning })
}

func (s *jobs) add(j Job) {
	s.all = append(s.all, j)
	s.content += j.digest()
	if j.Status == JobRunning {
		s.running++
		s.indexPurges()
	}
}

// update replaces the running job at index i.
func (s *jobs) update(i int, j Job) {
	s.content += j.digest() - s.all[i].digest()
	s.all[i] = j
	if j.Status != JobRunning {
		s.running--
		s.indexPurges()
	}
}

// maxJobs returns how many jobs the queue can hold.
func (q *queue) maxJobs() int {
	if q.rules < PromptPurges {
		return usualJobs
	}
	return MaxJobs
}

// replaceableJob returns the index of the first ended job that a new job replaces, or -1.
func (q *queue) replaceableJob(nowMs int64) int {
	if len(q.jobs.all) < usualJobs {
		return -1
	}
	isFull := len(q.jobs.all) >= q.maxJobs()
	return slices.IndexFunc(q.jobs.all, func(j Job) bool {
		return j.Status != JobRunning && (isFull || nowMs-j.EndedAtMs >= jobMemoryMs)
	})
}

// forgetJobs removes the jobs that a new one replaces.
func (q *queue) forgetJobs(nowMs int64) {
	for i := q.replaceableJob(nowMs); i >= 0; i = q.replaceableJob(nowMs) {
		q.jobs.content -= q.jobs.all[i].digest()
		q.jobs.all = slices.Delete(q.jobs.all, i, i+1)
	}
	q.jobs.indexPurges()
}

func (m *Machine) openJob(sp *spool, c *Command) Result {
	q, ok := m.find(sp, c.Queue)
	if !ok {
		return Result{Code: CodeQueueNotFound}
	}
	if i := q.jobs.find(c.Name); i >= 0 {
		if was := &q.jobs.all[i]; was.Action != c.Action || was.State != c.State || was.To != c.To || was.Tenant != c.Tenant ||
			was.PerSecond != c.PerSecond || was.RestartRetention != c.RestartRetention || was.Range != c.Range || was.IncludeLater != c.IncludeLater ||
			was.ByReason != c.ByReason {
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
		// asked.AtMs is the job's cutoff time. It comes from a client's earlier read of the queue, and may be
		// ahead of now.AtMs, the machine's clock. Lowering the cutoff is safe for a job on visible or failed
		// messages, which then only selects fewer of them.
		//
		// A job on delayed messages would instead select more, so it keeps the client's cutoff. Otherwise it could
		// remove or move a message whose delay ends between the two times, although the client saw that message as
		// visible.
		if j.State != StateDelayed || m.rules < DeliveryOptions {
			asked.AtMs = min(asked.AtMs, now.AtMs)
		}
	}
	if r := c.Range; r != (IDRange{}) {
		if r.Queue != q.number {
			return Result{Code: CodeQueueReplaced, Queue: q.info()}
		}
		j.AsOf.Last.Message = min(j.AsOf.Last.Message, r.Last)
		j.Through = min(r.First-1, j.AsOf.Last.Message)
	}
	if c.To != "" {
		to, code := m.findTarget(sp, c.To)
		if code != CodeOK {
			return Result{Code: code}
		}
		j.ToNumber = to.number
	}
	if m.rules >= PromptPurges && j.endangers(q.jobs.all) {
		return Result{Code: CodeJobRunning}
	}
	if q.jobs.running >= q.maxJobs() {
		return Result{Code: CodeJobLimit, Max: uint64(q.maxJobs())}
	}
	q.forgetJobs(m.nowMs)
	q.jobs.add(j)
	m.done(sp, q)
	return Result{}
}

// job returns the job that the command describes.
func (c *Command) job() Job {
	return Job{
		ID: c.Name, Action: c.Action, State: c.State, To: c.To, Tenant: c.Tenant, Range: c.Range, AsOf: c.AsOf, Expected: c.Expected,
		ToOrigin: c.ToOrigin, PerSecond: c.PerSecond, RestartRetention: c.RestartRetention, IncludeLater: c.IncludeLater, ByReason: c.ByReason,
	}
}

// stopJob ends a job. It does not undo the job's work.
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

// pick returns the next messages that a job applies to, at most n of them, and whether there may be more. It
// advances j.Through to the last message that it examined.
func (q *queue) pick(j *Job, n int, nowMs int64) (numbers []uint64, more bool) {
	tenant, known := q.tenants.ids.Get(j.Tenant)
	if j.Tenant != "" && !known {
		return nil, false
	}
	looks, limit := 0, maxLooks
	if j.ByReason.isSet() {
		limit /= reasonLooks
	}
	// Some moves of all states also pick leased messages, so that they can count them as skipped.
	picksLeased := j.State == AnyState && (j.ToOrigin && q.rules >= LeasedSkips || j.ByReason.isSet())
	q.messages.ascend(j.Through+1, func(number uint64, x message) bool {
		if number > j.AsOf.Last.Message {
			return false
		}
		x, stored := q.current(number, x, nowMs)
		mine := stored && (!known || x.tenant == tenant) && (j.takes(x) || picksLeased) && q.hasReasonOf(j, number, x)
		if more = looks == limit || mine && len(numbers) == n; more {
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

// point returns the current moment in the queue's history. A job uses such a [Point] to exclude the
// messages that arrive or change later.
func (q *queue) point(nowMs int64) Point {
	return Point{Last: MessageID{q.number, q.nextMessage - 1}, AtMs: nowMs, Changes: q.changes}
}

// readJobs serves QueryJobs. It returns all jobs of a queue, or only the job whose id is query.Name.
func (m *Machine) readJobs(nowMs int64, query *Query, a *QueryResult) {
	q, ok := m.peek(query.Spool, query.Queue, nowMs)
	if !ok {
		a.Code = CodeQueueNotFound
		return
	}
	for _, j := range q.jobs.all {
		if query.Name == "" || query.Name == j.ID {
			// Hide the job's scan position from readers, because it depends on how many expired messages the
			// machine has removed so far.
			j.Through, j.ThroughFinished = 0, 0
			j.Credit, j.CreditAtMs = 0, 0
			a.Jobs = append(a.Jobs, j)
		}
	}
	if query.Name != "" && len(a.Jobs) == 0 {
		a.Code = CodeJobNotFound
	}
}
