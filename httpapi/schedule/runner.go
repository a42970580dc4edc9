package schedule

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/internal/zones"
)

const (
	graceSeconds = 60 // a tick that is at most this late is always sent

	// A round visits at most roundVisits schedules, and proposes one tick of each that is due. Further ticks must fit
	// the schedule's share of the next two limits.
	roundVisits = 1000
	roundTicks  = 4000
	roundBytes  = 4 << 20
	chainTicks  = 100 // of one schedule, because all that follow a rejected tick are wasted

	patrolPerSecond  = 100  // how many idle schedules are checked for being blocked
	retriesPerSecond = 5000 // how many blocked schedules are checked again
)

// Node is the part of a cluster member that a [Runner] needs.
type Node interface {
	DryRunner
	// Schedules serves a query for the documents of schedules from the node's own state.
	Schedules(q fsm.Query) []fsm.DocumentInfo
	// ScheduleCounts returns the number of schedules in each spool.
	ScheduleCounts() map[string]int
	// TakeScheduleChanges returns the changes that the node has committed as the leader since the last call, and whether
	// there were no others.
	TakeScheduleChanges() (changes []fsm.ScheduleChange, complete bool)
	DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome
	// LeaderTimeMs returns the time on which the clocks agree, and whether this node leads and trusts that time.
	LeaderTimeMs() (int64, bool)
}

// Runner sends the ticks of all schedules while its node leads.
type Runner struct {
	node    Node
	logger  *slog.Logger
	metrics *metrics
	load    func(*fsm.DocumentInfo, uint64) *Schedule // tests give it other zone rules

	agenda    *agenda // nil while the node does not lead
	lastRound int64
	patrolled string // the id of the schedule at which the patrol has arrived
}

// NewRunner returns a runner that has not started.
func NewRunner(node Node, logger *slog.Logger) *Runner {
	return &Runner{
		node: node, logger: logger, load: load,
		metrics: &metrics{node: node, ticks: map[labels]tally{}, blocked: map[string]blockage{}},
	}
}

// Run runs a round at each whole second, and further ones while work remains, until ctx ends.
func (r *Runner) Run(ctx context.Context) {
	if rules := zones.Current(); rules.Ignored != "" {
		r.logger.Warn("ZONEINFO names no readable directory or zip archive of time zones, so other rules apply", "path", rules.Ignored, "rules", rules.Origin, "version", rules.Version)
	}
	for ctx.Err() == nil {
		if begunMs, _ := r.node.LeaderTimeMs(); !r.round(ctx) {
			nowMs, _ := r.node.LeaderTimeMs()
			sleep.For(ctx, time.Duration(min(begunMs/1000*1000+1000-nowMs, 1000))*time.Millisecond)
		}
	}
}

// round visits the schedules that have waited longest. It reports whether another round should follow at once.
func (r *Runner) round(ctx context.Context) (more bool) {
	nowMs, leads := r.node.LeaderTimeMs()
	now := nowMs / 1000
	changes, complete := r.node.TakeScheduleChanges()
	r.metrics.chooseNamed()
	for i := range changes {
		r.countDrops(&changes[i], now)
	}
	if setBack := now < r.lastRound-1; !leads || !complete || setBack {
		r.agenda = nil
		r.metrics.clearBlocked()
	}
	if !leads {
		return false
	}
	r.plan(changes, now)
	r.lastRound = now

	due, drops := r.visitDue(ctx, now)
	recorded := r.recordDrops(ctx, drops)
	r.send(ctx, append(due, recorded...), now)
	_, more = r.agenda.firstDue(now)
	return more || len(recorded) > 0
}

// countDrops reports the ticks that a change has dropped. A deletion drops all that were due.
func (r *Runner) countDrops(change *fsm.ScheduleChange, now int64) {
	if isNew := change.Was.Version == 0; isNew {
		return
	}
	was := r.load(&change.Was, 0)
	if isDeleted := change.Is.Version == 0; isDeleted {
		r.metrics.forget(was)
		if count := was.countUnsent(min(now, change.AtMs/1000)); count > 0 {
			r.metrics.count(labels{spool: was.Spool}, 0, count)
			r.logger.Warn("a schedule was deleted with unsent ticks", "spool", was.Spool, "schedule", was.Name, "count", count, "first", formatTick(was.firstUnsent()))
		}
		return
	}
	if is := r.load(&change.Is, 0); is.DroppedCount > was.DroppedCount {
		count := is.DroppedCount - was.DroppedCount
		r.metrics.count(labels{is.Spool, is.Name}, 0, count)
		r.logger.Warn("a schedule dropped missed ticks", "spool", is.Spool, "schedule", is.Name, "missed", is.Missed,
			"count", count, "first", formatTick(was.firstUnsent()), "last", formatTick(is.Dropped))
	}
}

// plan brings the agenda up to date. A new leader visits every schedule once.
func (r *Runner) plan(changes []fsm.ScheduleChange, now int64) {
	if r.agenda == nil {
		r.agenda = newAgenda()
		for last := r.advancePage("", roundVisits, now); last != ""; {
			last = r.advancePage(last, roundVisits, now)
		}
	}
	for i := range changes {
		r.agenda.advance(changes[i].ID, now)
	}
	if now != r.lastRound {
		r.patrolled = r.advancePage(r.patrolled, patrolPerSecond, now)
	}
}

// advancePage plans a visit of the schedules that follow an id. It returns the last one's id, or "" at the end.
func (r *Runner) advancePage(after string, limit int, now int64) (last string) {
	page := r.node.Schedules(fsm.Query{Kind: fsm.QueryDocuments, After: after, Limit: limit})
	for i := range page {
		r.agenda.advance(page[i].Name, now)
	}
	if len(page) < limit {
		return ""
	}
	return page[limit-1].Name
}

// visitDue reads the schedules of one round, and plans their next visits. It returns those that can store a due tick, and
// those that must first record a drop.
func (r *Runner) visitDue(ctx context.Context, now int64) (due, drops []*Schedule) {
	for visits, bytes := 0, 0; visits < roundVisits && bytes < roundBytes; visits++ {
		id, ok := r.agenda.firstDue(now)
		if !ok {
			break
		}
		found := r.node.Schedules(fsm.Query{Kind: fsm.QueryDocument, Name: id})
		if len(found) == 0 {
			r.agenda.set(id, never)
			continue
		}
		bytes += len(found[0].Document)
		s := r.load(&found[0], 0)
		if cause := s.Blocked(ctx, r.node, now); cause != "" {
			r.block(s, cause, now)
			continue
		}
		if s.Paused {
			r.rest(s, never)
			continue
		}
		r.agenda.set(id, now+1) // If a proposal fails, the state then tells what happened.
		switch after, first := s.afterDrops(now), s.firstUnsent(); {
		case after.Dropped != s.Dropped || after.DroppedCount != s.DroppedCount:
			drops = append(drops, after)
		case first <= now: // The leader can reject a message that passed the dry run, so it stays blocked until it stores one.
			due = append(due, s)
		default:
			r.rest(s, first)
		}
	}
	return due, drops
}

// rest notes that a schedule is not blocked, and needs no visit before the given time.
func (r *Runner) rest(s *Schedule, until int64) {
	r.metrics.setCause(s, "")
	r.agenda.set(s.id, until)
}

func (r *Runner) block(s *Schedule, cause string, now int64) {
	changed := r.metrics.setCause(s, cause)
	blocked := r.metrics.countBlocked()
	if changed && blocked <= maxNamed {
		r.logger.Warn("a schedule is blocked", "spool", s.Spool, "schedule", s.Name, "cause", cause)
	}
	r.agenda.set(s.id, now+1+int64(blocked/retriesPerSecond))
}

// recordDrops stores the documents of schedules that have dropped ticks, and returns those for which that succeeded.
func (r *Runner) recordDrops(ctx context.Context, all []*Schedule) (recorded []*Schedule) {
	if len(all) == 0 {
		return nil
	}
	commands := make([]fsm.Command, len(all))
	for i, s := range all {
		commands[i] = s.recordDrops()
	}
	for i, out := range r.node.DoAll(ctx, commands) {
		if out.Err == nil && out.Result.Code == fsm.CodeOK {
			all[i].version = out.Result.Version
			recorded = append(recorded, all[i])
		}
	}
	return recorded
}

// send proposes the due ticks of the schedules together, those with the oldest positions first.
func (r *Runner) send(ctx context.Context, due []*Schedule, now int64) {
	slices.SortStableFunc(due, func(a, b *Schedule) int { return cmp.Compare(a.LastTick, b.LastTick) })
	commands := make([]fsm.Command, 0, len(due))
	var owners []*Schedule
	var ticks []int64
	for _, s := range due {
		for _, c := range s.commands(now, len(due)) {
			commands = append(commands, c)
			owners = append(owners, s)
			ticks = append(ticks, int64(c.Offset))
		}
	}
	if len(commands) == 0 {
		return
	}
	for i, out := range r.node.DoAll(ctx, commands) {
		switch s := owners[i]; {
		case out.Err != nil:
		case out.Result.Code == fsm.CodeOK && out.Result.ID != fsm.MessageID{}:
			r.metrics.count(labels{s.Spool, s.Name}, 1, 0)
			r.rest(s, s.next(ticks[i]))
		case s.reason(out.Result) != "":
			r.block(s, s.reason(out.Result), now)
		}
	}
}

// commands returns the commands for the oldest due ticks, in a round that so many schedules share.
func (s *Schedule) commands(now int64, shares int) (cs []fsm.Command) {
	for previous, tick := s.LastTick, s.firstUnsent(); tick <= now; previous, tick = tick, s.next(tick) {
		cs = append(cs, s.command(previous, tick))
		if len(cs) >= min(chainTicks, roundTicks/shares, roundBytes/shares/max(1, cs[0].DataBytes())) {
			break
		}
	}
	return cs
}
