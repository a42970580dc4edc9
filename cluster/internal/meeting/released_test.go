package meeting

import "github.com/spoolraft/spoolraft/cluster/discovery"

// This file has the rule of release 5b1cb401, whose nodes today's can meet during an upgrade.

// The phases that only the release announces.
const (
	alone   discovery.Phase = 2 // The node serves restored data, and no other node has joined it.
	elected discovery.Phase = 3 // The node has a leader, but has run for less than ten seconds.
	serving discovery.Phase = 4 // The node has had a leader within ten seconds.
)

func (n node) phase() discovery.Phase {
	switch {
	case n.announcesWaiting():
		return discovery.Waiting
	case !n.released || !n.runsRaft():
		return 0
	case n.voters.size() == 1:
		return alone
	case !n.ledLately:
		return 0
	case !n.ranLong:
		return elected
	}
	return serving
}

func (w *world) releaseRetires(i int) bool {
	own := w.nodes[i].cluster
	successors := w.where(func(n node) bool { return n.succeeds(own) })
	working := w.where(func(n node) bool { return n.cluster == own && (n.phase() == serving || n.phase() == alone) })
	return w.foreignTo(i)&successors != 0 && (w.heardBy(i)|only(i))&working == 0
}

// releaseYieldsTo returns the nodes for which node i exits and then waits. Of two lone nodes, the one that started
// later yields, which may be either.
func (w *world) releaseYieldsTo(i int) (to set) {
	self := w.nodes[i]
	if self.phase() != alone {
		return 0
	}
	for j := range w.foreignTo(i).all() {
		other := w.nodes[j]
		serves := other.phase() == alone || other.phase() == serving
		willStay := other.phase() == elected && !self.replaces.has(int(other.cluster))
		if serves || willStay {
			to |= w.where(func(n node) bool { return n.cluster == other.cluster })
		}
	}
	return to & w.heardBy(i)
}

func (w *world) releaseReportsASplit(i int) bool {
	return w.foreignTo(i)&w.where(func(n node) bool { return !n.announcesWaiting() }) != 0
}

func (w world) tenSecondsLater() world {
	for i := range w.where(func(n node) bool { return n.released && n.runsRaft() }).all() {
		w.nodes[i].ranLong, w.nodes[i].ledLately = true, false
	}
	return w
}
