package schedule

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const start = 1_800_000_000 // a whole hour

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rig is a leader with a real state machine, the queue "q", and a clock that the test sets.
type rig struct {
	t       *testing.T
	m       *fsm.Machine
	elapsed int64
	store   Store
	runner  *Runner
	stored  []int64 // the stored ticks, relative to start

	changes       []fsm.ScheduleChange
	documentsRead int

	meanwhile func()                            // runs once, just before the next log entry
	network   func([]fsm.Command) []fsm.Outcome // carries the runner's commands
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, m: fsm.New()}
	r.store, r.network = Store{Node: r, Spool: fsm.DefaultSpool}, r.apply
	r.elect()
	r.apply([]fsm.Command{{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, true)})
	r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"})
	return r
}

func (r *rig) elect()       { r.runner = NewRunner(r, slog.New(slog.DiscardHandler)) }
func (r *rig) nowMs() int64 { return (start + r.elapsed) * 1000 }

func (r *rig) apply(cs []fsm.Command) (outs []fsm.Outcome) {
	if f := r.meanwhile; f != nil {
		r.meanwhile = nil
		f()
	}
	for i, result := range r.m.Apply(r.m.AppliedIndex()+1, fsm.Batch{NowMs: r.nowMs(), Commands: cs}) {
		if outs = append(outs, fsm.Outcome{Result: result}); cs[i].Op == fsm.OpMarkAndSend && result.ID.Message != 0 {
			r.stored = append(r.stored, int64(cs[i].Offset)-start)
		}
	}
	r.changes = append(r.changes, r.m.ScheduleChanges()...)
	return outs
}

func (r *rig) DoAll(_ context.Context, cs []fsm.Command) []fsm.Outcome { return r.network(cs) }
func (r *rig) NowMs() int64                                            { return max(r.nowMs(), r.m.NowMs()) }
func (r *rig) LeaderTimeMs() (int64, bool)                             { return r.nowMs(), true }

func (r *rig) Do(_ context.Context, c *fsm.Command) (fsm.Result, error) {
	return r.apply([]fsm.Command{*c})[0].Result, nil
}

func (r *rig) Read(_ context.Context, q fsm.Query) (fsm.QueryResult, error) {
	a := r.m.Read(r.nowMs(), q)
	r.documentsRead += len(a.Documents)
	return a, nil
}

func (r *rig) Schedules(q fsm.Query) []fsm.DocumentInfo {
	q.Document = fsm.ScheduleDocument
	a, _ := r.Read(r.t.Context(), q)
	return a.Documents
}

func (r *rig) ScheduleCounts() map[string]int { return r.m.ScheduleCounts() }

func (r *rig) TakeScheduleChanges() ([]fsm.ScheduleChange, bool) {
	changes := r.changes
	r.changes = nil
	return changes, true
}

func (r *rig) Rejection(_ context.Context, _ uint64, c fsm.Command) fsm.Result {
	return r.m.Rejection(&c)
}

func (r *rig) ok(cs ...fsm.Command) {
	r.t.Helper()
	for _, c := range cs {
		c.Spool = fsm.DefaultSpool
		if code := r.apply([]fsm.Command{c})[0].Result.Code; code != fsm.CodeOK {
			r.t.Fatalf("command %d: code %d", c.Op, code)
		}
	}
}

func every(seconds uint32) Definition {
	return Definition{Timing: Timing{EverySeconds: seconds}, Missed: DefaultMissed, Queue: "q"}
}

func (r *rig) put(name string, d Definition) {
	r.t.Helper()
	_, _, err := r.store.Put(r.t.Context(), name, d)
	must(r.t, err)
}

func (r *rig) pause(paused bool) {
	r.t.Helper()
	_, err := r.store.SetPaused(r.t.Context(), "s", paused)
	must(r.t, err)
}

func (r *rig) work() {
	for r.runner.round(r.t.Context()) {
	}
}

// at lets the runner finish its work at a time, and checks the ticks that were stored since the last call.
func (r *rig) at(elapsed int64, want ...int64) {
	r.t.Helper()
	r.elapsed = elapsed
	r.work()
	if !slices.Equal(r.stored, want) {
		r.t.Fatalf("at %d, the stored ticks are %v, want %v", elapsed, r.stored, want)
	}
	r.stored = nil
}

func (r *rig) writesNothing(f func()) {
	r.t.Helper()
	before := r.m.AppliedIndex()
	if f(); r.m.AppliedIndex() != before {
		r.t.Errorf("%d log entries were written", r.m.AppliedIndex()-before)
	}
}

// total returns the ticks with an outcome that the runner reports.
func (r *rig) total(outcome string) (n int) {
	for _, s := range r.runner.metrics.sample() {
		n += int(map[string]int64{"sent": s.sent, "dropped": s.dropped}[outcome])
	}
	return n
}

// wantMetric checks whether the schedule "s" is blocked, or its ticks that were sent or dropped.
func (r *rig) wantMetric(name string, want int) {
	r.t.Helper()
	s := r.runner.metrics.sample()[labels{fsm.DefaultSpool, "s"}]
	if got := map[string]int{"sent": int(s.sent), "dropped": int(s.dropped), "blocked": int(s.blocked)}[name]; got != want {
		r.t.Errorf("%s is %d, want %d", name, got, want)
	}
}

func series(first, last, step int64) (all []int64) {
	for n := first; n <= last; n += step {
		all = append(all, n)
	}
	return all
}
