package stalecopy

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// condition is the initial situation of one member.
type condition struct {
	name     string
	running  bool   // The member's original process never stopped.
	original phase  // The initial phase of the original process, if it had stopped. With down, it is not restarted.
	lagging  bool   // The member kept its directory, but was down while the cluster acknowledged its latest log entries.
	copyAt   uint64 // If not 0, a process is also started on a copy of the data directory, taken at this log index.
	inPlace  bool   // The copy replaces the original at its address.
}

var conditions = []condition{
	{name: "running", running: true},
	{name: "current"},
	{name: "lagging", lagging: true},
	{name: "down", original: down},
	{name: "stale", original: down, copyAt: early, inPlace: true},
	{name: "running+clone", running: true, copyAt: acked},
	{name: "running+old clone", running: true, copyAt: early},
	{name: "current+clone", copyAt: acked},
	{name: "current+old clone", copyAt: early},
}

var maxStarts = flag.Int("starts", 0, "enumerate every scenario that starts at most this many processes, instead of the quick selection")

// selected reports whether the test explores the scenario in which the three members begin in the
// conditions cs. The parameter starts is the number of processes that the scenario starts. If maxStarts is
// set, the test explores the scenarios that start at most that many. Otherwise it skips most scenarios
// that start a member on both its original data directory and a copy of it, because those scenarios have
// far more states.
func selected(cs [3]condition, starts int) bool {
	if *maxStarts > 0 {
		return starts <= *maxStarts
	}
	bothStart := func(c condition) bool { return c.copyAt != 0 && !c.running && !c.inPlace }
	isDown := func(c condition) bool { return c.name == "down" }
	standIn := cs[0].lagging && cs[1].inPlace && cs[2].copyAt == early
	return !slices.ContainsFunc(cs[:], bothStart) || slices.ContainsFunc(cs[:], isDown) || standIn
}

func home(m int) string { return members[m].Node() }

// newWorld returns the initial state of a scenario, before any stopped process has been started.
func newWorld(cs [3]condition) world {
	reached := func(m int, index uint64) uint64 {
		if cs[m].lagging {
			return early
		}
		return index
	}
	dirAt := func(m int, index uint64) directory {
		d := directory{starts: []int64{1}, last: reached(m, index), records: make(map[member.ID]Record)}
		for other, id := range members {
			if other != m {
				d.records[id] = Record{Start: 1, Applied: reached(other, d.last), Address: home(other)}
			}
		}
		return d
	}
	w := world{now: time.Unix(0, 0)}
	for m, c := range cs {
		p := proc{member: m, address: home(m), original: true, directory: dirAt(m, acked), phase: c.original}
		if c.running {
			p.phase, p.early, p.guard = up, true, New(p.records, false, grace, w.now)
		}
		w.procs = append(w.procs, p)
		if c.copyAt != 0 {
			p := proc{member: m, address: home(m), stale: c.copyAt < acked, directory: dirAt(m, c.copyAt)}
			if !c.inPlace {
				p.address = "clone of " + home(m)
			}
			w.procs = append(w.procs, p)
		}
	}
	return w
}

// explorer visits every state that the starts, pings, timeouts and elections can reach.
type explorer struct {
	t      *testing.T
	orders map[string]float64 // the number of step sequences from each state to a final state; 0 while the state is being visited
	path   []world

	ends, undetectable int
}

func (e *explorer) fail(w world, format string, args ...any) {
	e.t.Helper()
	var trace strings.Builder
	for _, step := range append(e.path, w) {
		for _, p := range step.procs {
			fmt.Fprintf(&trace, "%s[phase %d start %d last %d leader %t", p.address, p.phase, p.start(), p.last, p.hasLeader)
			if p.phase == up {
				for _, id := range p.configuration().Members {
					fmt.Fprintf(&trace, " %s=%d/%d", id.Node(), p.guard.peers[id].start, p.guard.peers[id].reply)
				}
			}
			trace.WriteString("] ")
		}
		trace.WriteString("\n")
	}
	e.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), &trace)
}

func (e *explorer) visit(w world) (orders float64) {
	key := w.key()
	if orders, seen := e.orders[key]; seen {
		if orders == 0 {
			e.fail(w, "the nodes change their minds forever")
		}
		return orders
	}
	e.orders[key] = 0
	defer func() { e.orders[key] = orders }()
	if !e.safe(w) {
		e.undetectable++
		return 1
	}
	next := w.steps()
	for i, p := range w.procs {
		if p.phase == toStart {
			next = append(next, w.boot(i))
		}
	}
	e.path = append(e.path, w)
	defer func() { e.path = e.path[:len(e.path)-1] }()
	for _, n := range next {
		orders += e.visit(n)
	}
	if len(next) == 0 {
		e.ends++
		e.checkEnd(w)
		return 1
	}
	return orders
}

// safe fails the test if a state violates an invariant. It returns false, without failing the test, in the
// two cases that the design documents as limits:
//   - Processes that lack acknowledged entries form a quorum, and the processes that have those entries
//     cannot prevent it. Each of the latter is down, or it started after a process with a stale data
//     directory while another process is running as its own member.
//   - Processes on copied data directories formed a quorum of their own while the original processes were
//     down.
func (e *explorer) safe(w world) bool {
	for i := range w.procs {
		p := &w.procs[i]
		twin := func(q *proc) bool { return q != p && q.member == p.member && q.phase == up }
		if p.phase != retired {
			continue
		}
		if !p.stale && !w.any(func(q *proc) bool { return twin(q) && q.last == acked }) {
			e.fail(w, "%s retired, and no process with its data took its place", p.address)
		}
		if w.any(func(q *proc) bool { return q.phase == up && q.guard.records[p.id()].Start == p.start() }) {
			e.fail(w, "%s retired, but a member recorded its start", p.address)
		}
	}
	safe := true
	for i := 1; i < len(w.procs); i++ {
		original, clone := &w.procs[i-1], &w.procs[i]
		if original.member != clone.member || original.phase != up || clone.phase != up || !original.hasLeader || !clone.hasLeader {
			continue
		}
		safe = false
		if original.start() < clone.start() {
			e.fail(w, "%s serves although the original was up before it", clone.address)
		}
	}
	w.pairs(func(i, j int) {
		p, q := &w.procs[i], &w.procs[j]
		if q.start() == 1 && !p.guard.accepts(q.id(), 1) {
			e.fail(w, "%s prefers a newcomer to %s, which never stopped", p.address, q.address)
		}
		if p.last == acked || q.last == acked || !w.quorum(i, j) {
			return
		}
		safe = false
		if w.any(func(h *proc) bool {
			impersonated := w.any(func(c *proc) bool { return c != h && c.member == h.member && c.phase == up })
			return h.phase == up && h.last == acked && (h.early || !impersonated)
		}) {
			e.fail(w, "%s and %s can elect a leader without the acknowledged entries, while a node that has them is up", p.address, q.address)
		}
	})
	return safe
}

// checkEnd checks a final state, in which every process has started and nothing changes any more. It then
// checks what happens when an operator tries to repair that state.
func (e *explorer) checkEnd(w world) {
	intact := 0
	for m := range members {
		if w.any(func(p *proc) bool { return p.member == m && !p.stale && p.phase != down }) {
			intact++
		}
	}
	if intact >= 2 && !w.any(func(p *proc) bool { return p.phase == up && p.hasLeader && p.last == acked }) {
		e.fail(w, "a quorum was started on intact directories, and there is no leader")
	}

	// A process that its peers reject retires, which means that it stops permanently. A careless operator
	// undoes every retirement, and starts those processes again.
	careless := w
	for i, p := range w.procs {
		if p.phase == retired {
			careless = e.settle(careless.reinstate(i).boot(i))
		}
	}

	// A careful operator stops the processes that run on copied data directories, and starts every member on
	// its original directory.
	for i, p := range w.procs {
		if !p.original && p.phase == up {
			w = w.halt(i, down)
		}
	}
	for attempt := range 3 {
		for i, p := range w.procs {
			switch {
			case !p.original:
			case p.phase == retired:
				w = w.reinstate(i).boot(i)
			case p.phase == down:
				w = w.boot(i)
			case attempt == 2:
				// Restart the member on its original data directory once more. What its peers recorded about a process on
				// a copy of that directory must not harm this later restart.
				w = w.halt(i, down).boot(i)
			}
		}
		w = e.settle(w)
	}
	if w.any(func(p *proc) bool { return p.original && (p.phase != up || !p.hasLeader || p.last != acked) }) {
		e.fail(w, "the cluster is not whole after the operator's steps")
	}
}

// settle runs the model until nothing changes any more, and returns the final state. In each state it
// takes the first possible ping, election or timeout. It fails the test if processes that lack
// acknowledged entries could form a quorum while a running process still has those entries.
func (e *explorer) settle(w world) world {
	for range 1000 {
		w.pairs(func(i, j int) {
			lossy := w.procs[i].last < acked && w.procs[j].last < acked && w.quorum(i, j)
			if lossy && w.any(func(p *proc) bool { return p.phase == up && p.last == acked }) {
				e.fail(w, "the operator's step loses acknowledged entries")
			}
		})
		next := w.steps()
		if len(next) == 0 {
			return w
		}
		w = next[0]
	}
	e.fail(w, "the operator's step never settles")
	return w
}

// TestEnumeration explores combinations of the three members' initial conditions, such as running, lagging
// or started on an old copy of the data. It skips combinations that differ only in the members' names, and
// those that the function selected excludes.
func TestEnumeration(t *testing.T) {
	testtier.Need(t, testtier.All, "takes long")
	var scenarios, states, ends, undetectable int
	var orders float64
	for a := range conditions {
		for b := a; b < len(conditions); b++ {
			for c := b; c < len(conditions); c++ {
				cs := [3]condition{conditions[a], conditions[b], conditions[c]}
				w := newWorld(cs)
				starts := len(slices.DeleteFunc(slices.Clone(w.procs), func(p proc) bool { return p.phase != toStart }))
				if cs[1].lagging && (cs[0].lagging || cs[2].lagging) || !selected(cs, starts) {
					continue // Two members cannot both lag, because a quorum acknowledged the entries.
				}
				t.Run(cs[0].name+","+cs[1].name+","+cs[2].name, func(t *testing.T) {
					e := explorer{t: t, orders: make(map[string]float64)}
					orders += e.visit(w)
					scenarios, states, ends, undetectable = scenarios+1, states+len(e.orders), ends+e.ends, undetectable+e.undetectable
				})
			}
		}
	}
	t.Logf("%d scenarios, %d states, %.3g orders, %d end states with the operator's steps, %d states beyond detection", scenarios, states, orders, ends, undetectable)
}
