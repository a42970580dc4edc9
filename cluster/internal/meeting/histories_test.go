package meeting

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// The outcomes that a history can break.
const (
	stopsWithWrites    = "a node that serves writes of its own stops without an operator"
	retiresAQuorum     = "a node of an intact quorum retires, although new nodes have not replaced that quorum"
	retiresInCompany   = "a node retires although it hears a quorum of its cluster"
	forgetsAVolume     = "a node that has served beside its successor retires because a volume is missing"
	hidesASplit        = "a node serves beside another cluster, and reports no split"
	hidesAMeeting      = "a node serves beside data that waits, and gives no warning"
	stallsAReplacement = "the replacement of an old node fails, although the others are no quorum"
	minorityBlocks     = "old nodes that are no quorum keep the replacement of a dead node from succeeding"
	minorityStays      = "old nodes that are no quorum do not retire, although all dead nodes have been replaced"
	endsApart          = "a rebuild does not end in one serving cluster"
	neverReady         = "a lone restored node does not become ready"
	staysLeftOver      = "a left-over node does not retire"
)

var (
	twoWay   = []partition{nothingCrosses}
	anyLinks = []partition{nothingCrosses, nearHearsFar, farHearsNear}
)

// TestEveryHistory tries all histories up to a number of events.
func TestEveryHistory(t *testing.T) {
	for name, s := range map[string]search{
		"three nodes":             {nodes: 3, partitions: anyLinks, events: 6, rebuildWithin: 6},
		"three nodes and a spare": {nodes: 3, spares: 1, partitions: twoWay, events: 5, rebuildWithin: 2},
		"four nodes":              {nodes: 4, partitions: twoWay, events: 5, rebuildWithin: 3},
		"five nodes":              {nodes: 5, partitions: anyLinks, events: 5, rebuildWithin: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if testtier.Runs(testtier.Nightly) {
				s.events, s.rebuildWithin = s.events+2, s.rebuildWithin+2
			} else if !testtier.Runs(testtier.All) {
				s.events, s.rebuildWithin = s.events-1, s.rebuildWithin-1
			}
			for outcome, history := range s.run(t) {
				t.Errorf("%s: %s", outcome, history)
			}
		})
	}
}

func TestTheSearchFindsAPlantedFault(t *testing.T) {
	t.Parallel()
	s := search{nodes: 3, hasty: 0b111, partitions: twoWay, events: 5, rebuildWithin: 5}
	broken := s.run(t)
	for _, outcome := range []string{stopsWithWrites, retiresAQuorum} {
		if history, found := broken[outcome]; found {
			t.Logf("%s: %s", outcome, history)
		} else {
			t.Errorf("no history shows that %s", outcome)
		}
	}
}

// search explores the worlds that a cluster can reach.
type search struct {
	nodes         uint8
	spares        uint8 // further machines, which are empty and stopped at first
	hasty         set   // the machines with a planted fault
	partitions    []partition
	events        int // the length of the longest history
	rebuildWithin int // A rebuild follows every history up to this length.

	broken  map[string]*history // a shortest history for each broken outcome
	rebuilt map[world]bool
	rests   map[starting][]world
}

// history is a list of steps, from the last to the first.
type history struct {
	machine int
	what    string
	before  *history
}

func (h *history) String() string {
	var texts []string
	for ; h != nil; h = h.before {
		if h.machine == everyone {
			texts = append(texts, h.what)
		} else {
			texts = append(texts, fmt.Sprintf("n%d %s", h.machine, h.what))
		}
	}
	slices.Reverse(texts)
	return strings.Join(texts, ", ")
}

// run allows any number of reactions between two events.
func (s *search) run(t *testing.T) map[string]*history {
	s.broken, s.rebuilt, s.rests = map[string]*history{}, map[world]bool{}, map[starting][]world{}
	first := world{size: s.nodes}
	for i := range s.hasty.all() {
		first.nodes[i].hasty = true
	}
	type arrival struct {
		world
		by *history
	}
	seen := map[world]bool{}
	var reached []arrival
	arrive := func(st step, before *history) {
		if key := st.next.canonical(); !seen[key] {
			seen[key] = true
			reached = append(reached, arrival{st.next, &history{st.machine, st.what, before}})
		}
	}
	first = first.bootstrapped(1).replicated()
	first.size += s.spares
	arrive(step{everyone, "a cluster serves", first}, nil)
	for events := 0; ; events++ {
		for i := 0; i < len(reached); i++ {
			a := reached[i]
			s.checkWarnings(&a.world, a.by)
			if events <= s.rebuildWithin {
				s.checkRebuilds(&a.world, a.by)
			}
			for _, st := range a.reactions() {
				s.checkReaction(&a.world, st, a.by)
				arrive(st, a.by)
			}
		}
		if events == s.events {
			t.Logf("%d states within %d events, and %d in rebuilds; broken: %q", len(seen), events, len(s.rests), slices.Sorted(maps.Keys(s.broken)))
			return s.broken
		}
		last := reached
		reached = nil
		for _, a := range last {
			for _, st := range a.events(s.partitions) {
				st.next = st.next.replicated()
				arrive(st, a.by)
			}
		}
	}
}

func (s *search) breaks(outcome string, h *history) {
	if s.broken[outcome] == nil {
		s.broken[outcome] = h
	}
}

func (s *search) checkReaction(w *world, st step, before *history) {
	if st.what != retires {
		return
	}
	n, h := w.nodes[st.machine], &history{st.machine, st.what, before}
	ownWrites := n.writes
	for j, other := range w.nodes {
		if w.serves(j) && other.cluster != n.cluster {
			ownWrites &^= other.writes
		}
	}
	if w.serves(st.machine) && ownWrites != 0 {
		s.breaks(stopsWithWrites, h)
	}
	intact := w.where(func(other node) bool { return other.cluster == n.cluster && !other.retired })
	unreplaced := (intact & n.voters).size() - w.addedUnderNewNames(n).size()
	if st.what == retires && unreplaced > n.voters.size()/2 {
		s.breaks(retiresAQuorum, h)
	}
	if st.what == retires && (intact & (w.heardBy(st.machine) | only(st.machine))).isQuorumOf(n.voters) {
		s.breaks(retiresInCompany, h)
	}
	unmounted := w.where(func(other node) bool {
		return other.missesItsVolume() && other.aside.cluster == n.cluster && !other.aside.retired
	})
	contenders := w.heardBy(st.machine) & w.where(func(other node) bool { return n.servedBeside.has(int(other.cluster)) })
	if st.what == retires && contenders != 0 && (intact | unmounted).isQuorumOf(n.voters) {
		s.breaks(forgetsAVolume, h)
	}
}

// addedUnderNewNames returns the nodes of the old node's successors that are not among its voters. It omits lone nodes.
func (w *world) addedUnderNewNames(old node) set {
	return w.where(func(n node) bool {
		isAlone := w.where(func(other node) bool { return other.cluster == n.cluster }).size() == 1
		return n.succeeds(old.cluster) && !isAlone
	}) &^ old.voters
}

func (s *search) checkWarnings(w *world, h *history) {
	for i := range int(w.size) {
		if !w.serves(i) || w.foreignTo(i) == 0 {
			continue
		}
		mayServe := w.where(func(n node) bool { return !n.announcesWaiting() })
		if w.foreignTo(i)&mayServe != 0 && !w.view(i).IsSplit() {
			s.breaks(hidesASplit, h)
		}
		if len(w.view(i).Warnings().Warnings) == 0 {
			s.breaks(hidesAMeeting, h)
		}
	}
}
