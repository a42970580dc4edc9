package meeting

import (
	"slices"
	"strconv"
)

// This file lists what can happen in a [world].

const (
	maxWrites = 2
	everyone  = -1

	retires = "retires"
)

type step struct {
	machine int // or everyone
	what    string
	next    world
}

// reactions returns what the nodes may do by themselves. Gossip and timers can delay each for any time.
func (w *world) reactions() (steps []step) {
	add := func(machine int, what string, next world) {
		if next == *w {
			return
		}
		if next = next.replicated(); next != *w {
			steps = append(steps, step{machine, what, next})
		}
	}
	for i := range w.where(func(n node) bool { return n.up }).all() {
		what, next := w.reaction(i)
		add(i, what, next)
	}
	return steps
}

// reaction returns the world unchanged if node i does nothing.
func (w world) reaction(i int) (what string, next world) {
	next = w
	switch n := &next.nodes[i]; {
	case n.waiting:
		v := w.view(i)
		if n.awaits = setOf(v.Awaited(words(n.awaits))); n.awaits != 0 || len(v.InTheWay()) > 0 {
			return "waits", next
		}
		n.waiting, n.aside = false, disk{}
		return "ends its look", next
	case n.cluster == 0:
		peers, _ := w.view(i).Joinable()
		for _, p := range peers {
			if j, _ := strconv.Atoi(p.NodeID); w.serves(j) && w.nodes[j].far == n.far {
				n.join(i, w.nodes[j].disk)
				break
			}
		}
		return "joins", next
	case w.mustRetire(i):
		n.retired = true
		return retires, next.stopped(only(i))
	default:
		n.leftOver = w.view(i).IsLeftOver()
	}
	return "announces whether it is left over", next
}

// join makes the node on machine i a voter beside a member. A missing volume of another cluster can still return.
func (n *node) join(i int, member disk) {
	if !n.missesItsVolume() || n.aside.cluster == member.cluster {
		n.aside = disk{}
	}
	member.voters, member.servedBeside, member.wasReset = member.voters|only(i), 0, n.wasReset
	n.disk = member
}

func (w *world) mustRetire(i int) bool {
	if w.nodes[i].hasty {
		return w.foreignTo(i)&w.where(func(n node) bool { return n.succeeds(w.nodes[i].cluster) }) != 0
	}
	return w.view(i).Successor() != ""
}

// rebuilds returns the ways to create the given cluster on machine i. The backup is of cluster 1, before any write.
func (w *world) rebuilds(i int, cluster uint8) []step {
	n := w.nodes[i]
	created := disk{cluster: cluster, waiting: true, wasReset: true, voters: only(i), replaces: n.replaces | only(int(max(n.cluster, 1)))}
	aside := n.disk
	if n.waiting || n.cluster == 0 {
		aside = n.aside
	}
	forced := step{i, "is restored with --force", w.with(i, created, aside)}
	if n.cluster == 0 {
		created.replaces = 0
		return []step{forced, {i, "is restored", w.with(i, created, aside)}}
	}
	created.writes = n.writes
	return []step{forced, {i, "is recovered", w.with(i, created, aside)}}
}

func (w *world) reset(i int) world {
	if n := w.nodes[i]; n.cluster != 0 && !n.waiting {
		return w.with(i, disk{wasReset: true}, n.disk)
	}
	return w.with(i, disk{wasReset: true}, w.nodes[i].aside)
}

// events returns what operators, clients and failures can do. A command that needs a stopped node stops it.
func (w *world) events(partitions []partition) []step {
	clusters, writes := only(1), set(0)
	for _, n := range w.nodes {
		for _, d := range [...]disk{n.disk, n.aside} {
			clusters, writes = clusters|only(int(d.cluster))|d.replaces|d.servedBeside, writes|d.writes
		}
	}
	newCluster := uint8(slices.Max(slices.Collect(clusters.all())) + 1)

	steps := []step{{everyone, "the power fails", w.stopped(w.machines())}, {everyone, "the partition heals", w.cutOff(0, nothingCrosses)}}
	change := func(i int, what string, f func(*node)) {
		next := *w
		f(&next.nodes[i])
		steps = append(steps, step{i, what, next})
	}
	for i, n := range w.nodes[:w.size] {
		for _, p := range partitions {
			what := [...]string{"is cut off", "is cut off, but heard", "is cut off, but hears"}[p]
			steps = append(steps, step{i, what, w.cutOff(w.where(func(n node) bool { return n.far })|only(i), p)})
		}
		steps = append(steps, w.rebuilds(i, newCluster)...)
		steps = append(steps, step{i, "stops", w.stopped(only(i))}, step{i, "starts", w.started(i)},
			step{i, "is reset", w.reset(i)}, step{i, "loses its disk", w.with(i, disk{}, disk{})})
		if n.cluster != 0 && !n.waiting {
			steps = append(steps, step{i, "starts without its volume", w.with(i, disk{}, n.disk).started(i)})
		}
		back := n.disk
		if n.aside.cluster != 0 {
			back = n.aside
		}
		back.retired = false
		steps = append(steps, step{i, "is reinstated, or gets its volume back", w.with(i, back, disk{})})
		if w.serves(i) && writes.size() < maxWrites {
			change(i, "acknowledges a write", func(n *node) { n.writes |= (writes + 1) &^ writes })
		}
		if n.up && n.waiting && w.foreignTo(i) == 0 {
			change(i, "gets cluster bootstrap", func(n *node) { n.waiting, n.awaits, n.aside = false, 0, disk{} })
		}
	}
	if allAreEmpty := w.where(func(n node) bool { return n.up && !n.far && n.cluster == 0 }) == w.machines(); allAreEmpty {
		steps = append(steps, step{everyone, "the nodes bootstrap a cluster", w.bootstrapped(newCluster)})
	}
	return steps
}

// cutOff puts exactly these machines behind the partition.
func (w world) cutOff(far set, p partition) world {
	if w.partition = p; far == w.machines() {
		far, w.partition = 0, nothingCrosses
	}
	for i := range w.nodes {
		w.nodes[i].far = far.has(i)
	}
	return w
}

func (w world) bootstrapped(cluster uint8) world {
	for i := range w.machines().all() {
		w = w.with(i, disk{cluster: cluster, voters: w.machines()}, disk{}).started(i)
	}
	return w
}
