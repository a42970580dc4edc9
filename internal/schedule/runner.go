package schedule

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/internal/zones"
)

const (
	graceSeconds = 60 // a tick that is at most this late is always sent
	checkSeconds = 10 // how often an idle schedule is checked for being blocked

	// A round proposes one tick of every due schedule. Further ticks must fit the schedule's share of the
	// first two limits.
	roundTicks = 4000
	roundBytes = 4 << 20
	chainTicks = 100 // of one schedule, because all that follow a rejected tick are wasted
)

// Node is the part of a cluster member that a [Runner] needs.
type Node interface {
	DryRunner
	Documents(kind fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{})
	DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome
	// LeaderTimeMs returns the time on which the clocks agree, and whether this node leads and trusts that time.
	LeaderTimeMs() (int64, bool)
}

// Runner sends the ticks of all schedules while its node leads.
type Runner struct {
	node     Node
	logger   *slog.Logger
	ticks    *prometheus.CounterVec
	blocked  *prometheus.GaugeVec
	lastTick *prometheus.GaugeVec
	entries  map[string]*entry // by the schedule's id
}

// entry is a schedule with what this node remembers about it. None of that is needed for correctness.
type entry struct {
	*Schedule
	wake    int64  // the schedule needs no attention before this time
	dropped int64  // the last tick that was counted as dropped
	cause   string // why the schedule is blocked
}

// NewRunner returns a runner that has not started.
func NewRunner(node Node, logger *slog.Logger) *Runner {
	return &Runner{
		node: node, logger: logger,
		ticks: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "spoolraft_schedule_ticks_total", Help: "Ticks that this node sent or dropped while it led.",
		}, []string{"spool", "schedule", "outcome"}),
		blocked: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "spoolraft_schedule_blocked", Help: "1 if this node leads and the schedule cannot store its message.",
		}, []string{"spool", "schedule"}),
		lastTick: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "spoolraft_schedule_last_tick_timestamp_seconds", Help: "The Unix time of the last tick that was stored, or 0 before the first.",
		}, []string{"spool", "schedule"}),
	}
}

// Collectors returns the runner's metrics.
func (r *Runner) Collectors() []prometheus.Collector {
	rules := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "spoolraft_time_zone_rules_info", Help: "Always 1. The label names the release of the time zone database that this node uses.",
		ConstLabels: prometheus.Labels{"version": zones.Current().Version},
	}, func() float64 { return 1 })
	return []prometheus.Collector{r.ticks, r.blocked, r.lastTick, rules}
}

// Run runs a round at each whole second, until ctx ends.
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

// round proposes ticks that are due. It reports whether it stored any, in which case more may be due.
func (r *Runner) round(ctx context.Context) (stored bool) {
	nowMs, leads := r.node.LeaderTimeMs()
	now := nowMs / 1000
	r.reload()
	var due []*entry
	var drops []fsm.Command
	for _, e := range r.entries {
		if setBack := e.wake > now+checkSeconds; setBack {
			e.wake = now
		}
		switch {
		case !leads || e.Paused:
			e.wake, e.dropped = 0, e.Dropped
			r.setCause(e, "")
		case now >= e.wake && r.check(ctx, e, now):
			due = append(due, e)
		case e.hasUnrecordedDrop():
			drops = append(drops, e.recordDrop(e.dropped))
		}
	}
	if len(drops) > 0 {
		defer r.node.DoAll(ctx, drops) // The ticks go first. A later round repeats any of these that fails.
	}
	if len(due) == 0 {
		return false
	}
	slices.SortFunc(due, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(a.LastTick, b.LastTick), cmp.Compare(a.id, b.id))
	})
	var commands []fsm.Command
	var owners []*entry
	for _, e := range due {
		for _, c := range e.commands(now, len(due)) {
			commands, owners = append(commands, c), append(owners, e)
		}
	}
	for i, out := range r.node.DoAll(ctx, commands) {
		switch e := owners[i]; {
		case out.Err != nil: // A later round learns from the position whether the tick was stored.
		case out.Result.Code == fsm.CodeOK && out.Result.ID != fsm.MessageID{}:
			r.ticks.WithLabelValues(e.Spool, e.Name, "sent").Inc()
			r.setCause(e, "")
			stored = true
		case e.reason(out.Result) != "":
			r.setCause(e, e.reason(out.Result))
			e.wake = now + 1
		}
	}
	return stored
}

// reload brings the entries and their metric series up to date with the node's state.
func (r *Runner) reload() {
	documents, _ := r.node.Documents(fsm.ScheduleDocument)
	old := r.entries
	r.entries = make(map[string]*entry, len(documents))
	for i := range documents {
		d := &documents[i]
		e := old[d.Name]
		if e == nil {
			e = &entry{Schedule: load(d, 0)}
			e.dropped = e.Dropped
			r.ticks.WithLabelValues(e.Spool, e.Name, "sent")
			r.ticks.WithLabelValues(e.Spool, e.Name, "dropped")
			r.blocked.WithLabelValues(e.Spool, e.Name)
		} else if e.version != d.Version {
			e.Schedule, e.wake = load(d, 0), 0
			e.dropped = max(e.dropped, e.Dropped)
		}
		e.LastTick, r.entries[d.Name] = d.LastTick, e
		r.lastTick.WithLabelValues(e.Spool, e.Name).Set(float64(e.LastTick))
		delete(old, d.Name)
	}
	for _, e := range old {
		r.ticks.DeleteLabelValues(e.Spool, e.Name, "sent")
		r.ticks.DeleteLabelValues(e.Spool, e.Name, "dropped")
		r.blocked.DeleteLabelValues(e.Spool, e.Name)
		r.lastTick.DeleteLabelValues(e.Spool, e.Name)
	}
}

// check reports whether a schedule has a tick to send and can store it. It drops the missed ticks that the
// schedule's policy does not keep.
func (r *Runner) check(ctx context.Context, e *entry, now int64) bool {
	if cause := e.Blocked(ctx, r.node, now); cause != "" {
		r.setCause(e, cause)
		e.wake = now + 1
		return false
	}
	e.dropped = e.droppedAsOf(e.dropped, now)
	if count, last := e.clock.drop(max(e.position(), e.doneThrough(e.dropped)), now-graceSeconds-1, keptTicks[e.Missed]); count > 0 {
		r.logger.Warn("a schedule dropped missed ticks", "spool", e.Spool, "schedule", e.Name, "missed", e.Missed,
			"count", count, "first", formatTick(e.firstUnsent(now)), "last", formatTick(last))
		r.ticks.WithLabelValues(e.Spool, e.Name, "dropped").Add(float64(count))
		e.dropped = last
	}
	// The leader can reject a message that passed the dry run, so a due schedule is blocked until it stores one.
	if e.wake = min(e.firstUnsent(now), now+checkSeconds); e.wake > now {
		r.setCause(e, "")
	}
	return e.wake <= now
}

func (r *Runner) setCause(e *entry, cause string) {
	if cause == e.cause {
		return
	}
	gauge := r.blocked.WithLabelValues(e.Spool, e.Name)
	if e.cause = cause; cause == "" {
		gauge.Set(0)
		return
	}
	gauge.Set(1)
	r.logger.Warn("a schedule is blocked", "spool", e.Spool, "schedule", e.Name, "cause", cause)
}

func (e *entry) firstUnsent(now int64) int64 { return e.next(e.doneThrough(e.dropped), now) }

// hasUnrecordedDrop reports whether another leader would continue from a different tick.
func (e *entry) hasUnrecordedDrop() bool {
	return e.broken == nil && max(e.position(), e.dropped) != max(e.position(), e.Dropped)
}

// commands returns the commands for the oldest due ticks, in a round that so many schedules share.
func (e *entry) commands(now int64, shares int) (cs []fsm.Command) {
	for previous, tick := e.LastTick, e.firstUnsent(now); tick <= now; previous, tick = tick, e.next(tick, now) {
		cs = append(cs, e.command(previous, tick))
		if len(cs) >= min(chainTicks, roundTicks/shares, roundBytes/shares/max(1, cs[0].DataBytes())) {
			break
		}
	}
	return cs
}
