package meeting

import (
	"cmp"
	"fmt"
	"iter"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// This file models a few machines, their data directories and the links between them.

const maxNodes = 7 // five nodes, and two replacements under new names

// set holds small numbers: of machines, clusters or writes.
type set uint16

func only(i int) set                     { return 1 << i }
func (s set) has(i int) bool             { return s&only(i) != 0 }
func (s set) size() int                  { return bits.OnesCount16(uint16(s)) }
func (s set) isQuorumOf(voters set) bool { return (s & voters).size() > voters.size()/2 }

func (s set) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for ; s != 0 && yield(bits.TrailingZeros16(uint16(s))); s &= s - 1 {
		}
	}
}

// disk is a data directory. It is empty if it has no cluster.
type disk struct {
	cluster                          uint8
	waiting, retired, wasReset       bool
	replaces, voters, awaits, writes set
	servedBeside                     set
}

type node struct {
	disk
	aside   disk // what cluster reinstate brings back, or the volume that is missing
	up, far bool // A far node is behind the partition.

	leftOver bool // whether the node announces that it waits, because it is left over

	hasty bool // a planted fault: the node retires for any successor that it hears of
}

func (n node) runsRaft() bool { return n.up && n.cluster != 0 && !n.waiting }

func (n node) announcesWaiting() bool { return n.waiting || n.leftOver }

// succeeds reports whether the node announces that it has replaced the cluster.
func (n node) succeeds(cluster uint8) bool {
	return !n.announcesWaiting() && n.replaces.has(int(cluster))
}

// missesItsVolume reports whether the node has data set aside, although no operator asked for that.
func (n node) missesItsVolume() bool { return !n.wasReset && n.aside.cluster != 0 }

// partition says what gossip still crosses between the near and the far nodes. Raft needs both directions.
type partition uint8

const (
	nothingCrosses partition = iota
	nearHearsFar
	farHearsNear
)

type world struct {
	nodes     [maxNodes]node
	size      uint8
	partition partition
}

func (w *world) machines() set { return only(int(w.size)) - 1 }

func (w *world) where(match func(node) bool) (found set) {
	for i := range int(w.size) {
		if match(w.nodes[i]) {
			found |= only(i)
		}
	}
	return found
}

// heardBy returns the other nodes that gossip shows to node i.
func (w *world) heardBy(i int) set {
	far := w.nodes[i].far
	hearsAcross := w.partition == nearHearsFar
	if far {
		hearsAcross = w.partition == farHearsNear
	}
	return w.where(func(n node) bool { return n.up && (n.far == far || hearsAcross) }) &^ only(i)
}

// comrades returns the nodes with which node i can run Raft, including itself.
func (w *world) comrades(i int) set {
	self := w.nodes[i]
	return w.where(func(n node) bool { return n.runsRaft() && n.far == self.far && n.cluster == self.cluster })
}

func (w *world) foreignTo(i int) set {
	return w.heardBy(i) & w.where(func(n node) bool { return n.cluster != 0 && n.cluster != w.nodes[i].cluster })
}

func (w *world) serves(i int) bool {
	return w.nodes[i].runsRaft() && w.comrades(i).isQuorumOf(w.nodes[i].voters)
}

func (n node) phase() discovery.Phase {
	if n.announcesWaiting() {
		return discovery.Waiting
	}
	return 0
}

// replicated returns the world after each cluster that serves has brought its nodes up to date.
func (w world) replicated() world {
	for i := range int(w.size) {
		if n := &w.nodes[i]; w.serves(i) {
			for j := range w.comrades(i).all() {
				n.writes, n.voters = n.writes|w.nodes[j].writes, n.voters|w.nodes[j].voters
			}
			n.leftOver = false
			for j := range w.foreignTo(i).all() {
				if other := w.nodes[j]; other.succeeds(n.cluster) {
					n.servedBeside |= only(int(other.cluster))
				}
			}
		}
	}
	return w
}

func (w world) stopped(machines set) world {
	for i := range machines.all() {
		n := &w.nodes[i]
		n.up, n.leftOver = false, false
	}
	return w
}

func (w world) started(i int) world {
	w.nodes[i].up = !w.nodes[i].retired
	return w
}

// with stops node i and gives it other data.
func (w world) with(i int, current, aside disk) world {
	w.nodes[i].disk, w.nodes[i].aside = current, aside
	return w.stopped(only(i))
}

// canonical renames the machines, so that most worlds that differ only in their names become equal.
func (w world) canonical() world {
	rank := func(i int) (r uint64) {
		n := w.nodes[i]
		for _, flag := range [...]bool{n.up, n.far, n.waiting, n.retired, n.hasty, n.aside.retired, n.voters.has(i), n.wasReset, n.leftOver, n.servedBeside != 0} {
			if r <<= 1; flag {
				r++
			}
		}
		for _, small := range [...]int{int(n.cluster), int(n.aside.cluster), int(n.writes), int(n.aside.writes), n.voters.size(), n.awaits.size(), n.replaces.size()} {
			r = r<<4 | uint64(small)
		}
		return r
	}
	var ranks [maxNodes]uint64
	order := []int{0, 1, 2, 3, 4, 5, 6}[:w.size]
	for i := range order {
		ranks[i] = rank(i)
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(ranks[a], ranks[b]) })
	rename := func(before set) (after set) {
		for to, from := range order {
			after |= (before >> from & 1) << to
		}
		return after
	}
	renamed := w
	for to, from := range order {
		n := w.nodes[from]
		n.voters, n.awaits, n.aside.voters = rename(n.voters), rename(n.awaits), rename(n.aside.voters)
		renamed.nodes[to] = n
	}
	return renamed
}

func clusterID(cluster int) string {
	if cluster == 0 {
		return ""
	}
	return strconv.Itoa(cluster)
}

// words lists a set as a node does: names and cluster ids are both numbers here.
func words(s set) string {
	var all []string
	for i := range s.all() {
		all = append(all, strconv.Itoa(i))
	}
	return strings.Join(all, " ")
}

func setOf(words string) (s set) {
	for word := range strings.FieldsSeq(words) {
		i, err := strconv.Atoi(word)
		if err != nil {
			panic(fmt.Sprintf("%q names no machine", word))
		}
		s |= only(i)
	}
	return s
}

// view returns what node i knows. Every machine is at a join address of every other.
func (w *world) view(i int) View {
	announcement := func(j int) discovery.Peer {
		n := w.nodes[j]
		p := discovery.Peer{NodeID: strconv.Itoa(j), ClusterID: clusterID(int(n.cluster)), Seed: true, Phase: n.phase(), Reset: n.wasReset}
		if j == i && n.leftOver {
			p.Phase = 0
		}
		if !n.announcesWaiting() || j == i {
			p.Replaces = words(n.replaces)
		}
		return p
	}
	v := View{Self: announcement(i), HasLeader: w.serves(i), ServedBeside: words(w.nodes[i].servedBeside)}
	for j := range w.heardBy(i).all() {
		v.Peers = append(v.Peers, announcement(j))
	}
	if w.nodes[i].runsRaft() {
		for j := range w.nodes[i].voters.all() {
			v.Voters = append(v.Voters, member.IDOf(strconv.Itoa(j), ""))
		}
		v.Members = v.Voters
	}
	return v
}
