package meeting

import "slices"

// This file follows the manual's rebuild from every world that the search reaches.

const rebuiltCluster = 15

// checkRebuilds stops all nodes, and rebuilds on each machine by each command. It resets any subset of the others,
// and leaves the rest out.
func (s *search) checkRebuilds(w *world, h *history) {
	stopped := w.stopped(w.machines()).cutOff(0, nothingCrosses).essentials()
	if !s.isNew(stopped) {
		return
	}
	for first := range w.machines().all() {
		for _, rebuild := range stopped.rebuilds(first, rebuiltCluster) {
			for emptied := range w.machines() + 1 {
				if emptied.has(first) {
					continue
				}
				next := rebuild.next
				for i := range emptied.all() {
					next = next.reset(i)
				}
				if next = next.essentials(); s.isNew(next) {
					s.checkRebuild(next, &history{first, rebuild.what + " in a rebuild that resets [" + words(emptied) + "]", h})
				}
			}
		}
	}
}

func (s *search) isNew(w world) bool {
	known := s.rebuilt[w]
	s.rebuilt[w] = true
	return !known
}

// essentials drops what cannot affect a rebuild, so that fewer need to be tried.
func (w world) essentials() world {
	var present set
	for _, n := range w.nodes {
		present |= only(int(n.cluster))
	}
	for i := range w.nodes {
		n := &w.nodes[i]
		n.writes, n.servedBeside, n.wasReset, n.aside = 0, 0, n.cluster == rebuiltCluster, disk{}
		if n.replaces &= present | only(1); n.retired {
			n.replaces, n.voters = 0, 0
		}
	}
	return w.canonical()
}

func (s *search) checkRebuild(w world, h *history) {
	rebuilt := w.where(func(n node) bool { return n.cluster == rebuiltCluster })
	first := slices.Collect(rebuilt.all())[0]
	for _, end := range s.rest(w, rebuilt, h) {
		if !end.serves(first) {
			s.breaks(neverReady, h)
		}
	}
	s.checkMinorities(w, first, h)
	leftOver := w.leftOver(first)
	for _, end := range s.rest(w, w.machines(), h) {
		if retired := end.where(func(n node) bool { return n.retired }); end.serves(first) && leftOver&^retired != 0 {
			s.breaks(staysLeftOver, h)
		}
		if end.serves(first) && w.replacesAllLeftOut(first) {
			s.checkReplacements(end, first, h)
		}
		if len(w.leftOut()) > 0 { // The manual says to stop and reset all nodes of other clusters, and then to start them.
			for _, i := range end.leftOut() {
				end = end.with(i, disk{}, disk{})
			}
		}
		for _, final := range s.rest(end, end.where(func(n node) bool { return !n.up }), h) {
			if final.comrades(first) != w.machines() || !final.serves(first) {
				s.breaks(endsApart, h)
			}
		}
	}
}

// leftOut returns the machines that have data of another cluster than the rebuilt one.
func (w *world) leftOut() []int { return slices.Collect(w.where(isLeftOut).all()) }

func isLeftOut(n node) bool { return n.cluster != 0 && n.cluster != rebuiltCluster }

// checkReplacements replaces the nodes that were left out one at a time, in every order, by a reset or a new disk.
// Once the other old nodes are no quorum, each must join, and cluster add must find no split.
func (s *search) checkReplacements(w world, first int, h *history) {
	if !s.isNew(w) {
		return
	}
	for _, i := range w.leftOut() {
		others := w.where(func(n node) bool { return n.cluster == w.nodes[i].cluster && !n.retired }) &^ only(i)
		for what, next := range map[string]world{"is replaced by a reset": w.reset(i), "is replaced by a new disk": w.with(i, disk{}, disk{})} {
			h := &history{i, what, h}
			for _, end := range s.rest(next, only(i), h) {
				succeeds := end.comrades(first).has(i) && !end.view(first).IsSplit()
				if !succeeds && !w.hasQuorumAmong(others) {
					s.breaks(stallsAReplacement, h)
				}
				s.checkReplacements(end, first, h)
			}
		}
	}
}

// checkMinorities lets some of the nodes that were left out return, but no quorum. The others are dead.
func (s *search) checkMinorities(w world, first int, h *history) {
	leftOut := w.where(isLeftOut)
	if !w.succeedsAllLeftOut(first) {
		return
	}
	canStart := leftOut & w.where(func(n node) bool { return !n.retired && !n.waiting })
	for returning := set(1); returning < leftOut; returning++ {
		if returning&^canStart != 0 || w.hasQuorumAmong(returning) {
			continue
		}
		dead, h := leftOut&^returning, &history{everyone, "only [" + words(returning) + "] return", h}
		for _, end := range s.rest(w, w.machines()&^dead, h) {
			if end.serves(first) {
				s.replaceTheDead(end, first, dead, h)
			}
		}
	}
}

// replaceTheDead starts an empty node for each dead one, under the same name or a new one. Each must join, cluster add
// must find no split, and in the end no old node may run.
func (s *search) replaceTheDead(w world, first int, dead set, h *history) {
	if dead == 0 {
		if w.where(func(n node) bool { return n.up && isLeftOut(n) }) != 0 {
			s.breaks(minorityStays, h)
		}
		return
	}
	i := slices.Collect(dead.all())[0]
	replacements := []step{{i, "is replaced by a new disk", w.with(i, disk{}, disk{})}}
	if grown := w; w.size < maxNodes {
		grown.size++
		replacements = append(replacements, step{int(w.size), "replaces a dead node under a new name", grown})
	}
	for _, st := range replacements {
		h := &history{st.machine, st.what, h}
		for _, end := range s.rest(st.next, only(st.machine), h) {
			if !end.comrades(first).has(st.machine) || end.view(first).IsSplit() {
				s.breaks(minorityBlocks, h)
			}
			s.replaceTheDead(end, first, dead&^only(i), h)
		}
	}
}

// hasQuorumAmong reports whether one of the machines takes them for a quorum of its cluster.
func (w *world) hasQuorumAmong(machines set) bool {
	return machines&w.where(func(n node) bool { return machines.isQuorumOf(n.voters) }) != 0
}

// succeedsAllLeftOut reports whether the machines that were left out are of one cluster, which the rebuild replaces.
func (w *world) succeedsAllLeftOut(first int) bool {
	leftOut := w.leftOut()
	return !slices.ContainsFunc(leftOut, func(i int) bool {
		cluster := w.nodes[i].cluster
		return cluster != w.nodes[leftOut[0]].cluster || !w.nodes[first].replaces.has(int(cluster))
	})
}

// replacesAllLeftOut is like succeedsAllLeftOut, but also requires that the rebuild is on a voter of that cluster.
func (w *world) replacesAllLeftOut(first int) bool {
	return w.succeedsAllLeftOut(first) && w.where(func(n node) bool { return isLeftOut(n) && !n.voters.has(first) }) == 0
}

// leftOver returns the machines that must retire: all that were left out, if the rebuild replaces them and they
// are no quorum.
func (w *world) leftOver(first int) (machines set) {
	for _, i := range w.leftOut() {
		machines |= only(i)
	}
	if !w.replacesAllLeftOut(first) || w.hasQuorumAmong(machines) {
		return 0
	}
	return machines
}

// starting is a world in which some machines have yet to start.
type starting struct {
	world
	pending set
}

// rest returns every world in which the nodes come to rest, if the pending ones start in any order and at any time.
func (s *search) rest(w world, pending set, h *history) []world {
	key := starting{w, pending}
	if ends, known := s.rests[key]; known {
		return ends
	}
	var ends []world
	collect := func(next world, pending set) {
		for _, end := range s.rest(next, pending, h) {
			if !slices.Contains(ends, end) {
				ends = append(ends, end)
			}
		}
	}
	for _, st := range w.reactions() {
		s.checkReaction(&w, st, h)
		collect(st.next, pending)
	}
	for i := range pending.all() {
		collect(w.started(i).replicated(), pending&^only(i))
	}
	if ends == nil {
		ends = []world{w}
	}
	s.rests[key] = ends
	return ends
}
