package fsm

// Restart is a restart of retention that has not reached the end of its group yet. The sweep continues it before
// anything else in its queue. Until then, a message that it covers is treated as if it had been reached. The zero
// value is no restart.
type Restart struct {
	Group       Fingerprint
	After, Last uint64 // it covers the group's messages whose numbers are above After, up to Last
	FromMs      int64  // their retention starts no earlier than this
	AtMs        int64  // when it began; a message that had expired by then stays expired
}

func (r *Restart) pending() bool { return r.Last != 0 }

func (r *Restart) valid(nextMessage uint64, nowMs int64) bool {
	if !r.pending() {
		return *r == Restart{}
	}
	return r.After <= r.Last && r.Last < nextMessage && r.AtMs <= min(r.FromMs, nowMs)
}

func (r *Restart) digest() uint64 {
	return uint64(digest(70).fingerprint(&r.Group).word(r.After).word(r.Last).word(uint64(r.FromMs)).word(uint64(r.AtMs)))
}

// restartSuccessors restarts the retention of the messages that follow the given message in its group, so
// that their retention counts from fromMs at the earliest. It leaves a [Restart] if they are too many for one log entry.
//
// j is the bulk job that is recovering the given message, or nil. With a job, restartSuccessors stops after
// the next message that the job will recover. The job calls restartSuccessors again for that message, so each
// message of the group is visited only once.
func (m *Machine) restartSuccessors(q *queue, group *Fingerprint, number uint64, fromMs int64, j *Job) {
	if group == nil || q.rules < ExpiryOptions {
		return
	}
	q.restart = Restart{Group: *group, After: number, Last: q.nextMessage - 1, FromMs: fromMs, AtMs: m.nowMs}
	for ; q.restart.pending() && (m.catchUpWork > 0 || m.rules < BoundedWork); m.catchUpWork-- {
		next, x, stored := q.continueRestart()
		if jobGoesOn := stored && j != nil && next <= j.AsOf.Last.Message && j.takes(x); jobGoesOn {
			q.restart = Restart{}
		}
	}
}

// continueRestart takes the queue's restart to its next message, and returns that message unless it had expired. If
// there is no further message, it ends the restart.
func (q *queue) continueRestart() (number uint64, x message, stored bool) {
	r := &q.restart
	if number = q.groups.members.after(&r.Group, r.After); number == 0 || number > r.Last {
		*r = Restart{}
		return 0, message{}, false
	}
	r.After = number
	x, stored, _ = q.live(number, r.AtMs)
	if after := x; stored && x.firstVisible() < r.FromMs {
		after.firstVisibleMs = r.FromMs
		q.replace(number, x, after)
	}
	return number, x, stored
}

// withRestart returns x as it will be once the queue's restart has reached it, and whether that differs from x.
func (q *queue) withRestart(number uint64, x message) (_ message, differs bool) {
	r := &q.restart
	covered := r.After < number && number <= r.Last && x.group != nil && *x.group == r.Group
	if differs = covered && x.firstVisible() < r.FromMs && !q.gone(x, r.AtMs); differs {
		x.firstVisibleMs = r.FromMs
	}
	return x, differs
}
