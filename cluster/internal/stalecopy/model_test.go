package stalecopy

import (
	"maps"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// The model is a cluster of three members with a fixed history:
//   - First, every member reached the log index given by the constant "early".
//   - Then copies of their directories were taken.
//   - Finally, a quorum acknowledged entries up to the index given by the constant "acked".
//
// A real Guard makes every decision. The model supplies the network and the elections.
const (
	early = 10
	acked = 20
	grace = time.Second
)

var members = [...]member.ID{"a/1", "b/1", "c/1"}

// directory is a data directory.
type directory struct {
	starts  []int64
	last    uint64
	records map[member.ID]Record
}

type phase uint8

const (
	toStart phase = iota
	up
	retired
	down // The process stays down until the operator acts.
)

// proc models one host: a member's data directory, and the process that runs on that directory.
type proc struct {
	member   int
	address  string
	original bool // The directory is the member's own and not a copy.
	stale    bool // The directory lacks entries that the member had acknowledged.
	directory

	phase     phase
	guard     *Guard
	base      uint64
	hasLeader bool
	early     bool // Neither this process nor any that started before it uses an outdated data directory.
}

func (p *proc) id() member.ID { return members[p.member] }
func (p *proc) start() int64  { return p.starts[len(p.starts)-1] }

func (p *proc) report() Report {
	return Report{
		Member: p.id(), Start: p.start(), Starts: p.starts, Standing: p.guard.Standing(), HasLeader: p.hasLeader,
		Base: p.base, Last: p.last, Applied: p.last,
	}
}

func (p *proc) configuration() Configuration {
	others := slices.Delete(slices.Clone(members[:]), p.member, p.member+1)
	return Configuration{Members: others, Voters: others}
}

// world is one state of the model. Each transition returns a new world, which shares with the old world
// every [Guard] that did not change.
type world struct {
	procs []proc
	now   time.Time
}

// fork copies the model's state. It also clones the [Guard] of each given process, so that the caller can
// change those guards without affecting the original state. The other guards stay shared.
func (w world) fork(changing ...int) world {
	w.procs = slices.Clone(w.procs)
	for _, i := range changing {
		g := w.procs[i].guard
		w.procs[i].guard = &Guard{
			grace: g.grace, records: maps.Clone(g.records), peers: maps.Clone(g.peers),
			standing: g.standing, retired: g.retired, graceEnd: g.graceEnd,
		}
	}
	return w
}

// key identifies a state.
func (w world) key() string {
	b := make([]byte, 0, 32*len(w.procs))
	flag := func(v bool) byte {
		if v {
			return 1
		}
		return 0
	}
	for i := range w.procs {
		p := &w.procs[i]
		b = append(b, byte(p.phase), byte(p.start()), byte(p.last))
		if p.phase != up {
			continue
		}
		g := p.guard
		b = append(b, flag(p.early), flag(p.hasLeader), byte(g.standing), flag(g.standing == Provisional && w.now.Before(g.graceEnd)))
		for _, id := range members {
			peer, record := g.peers[id], g.records[id]
			if g.standing == Established {
				// Leave the peer's reply out of this encoding of the model's state. The guard against stale data
				// directories ignores the reply once this node is Established.
				peer.reply = 0
			}
			b = append(b, byte(peer.start), byte(peer.reply), byte(peer.told), byte(record.Start), byte(record.Applied))
		}
	}
	return string(b)
}

func (w world) any(is func(*proc) bool) bool {
	for i := range w.procs {
		if is(&w.procs[i]) {
			return true
		}
	}
	return false
}

// at returns the running process at an address, or -1.
func (w world) at(address string) int {
	return slices.IndexFunc(w.procs, func(p proc) bool { return p.phase == up && p.address == address })
}

func (w world) probe(address string) (Report, bool) {
	if i := w.at(address); i >= 0 {
		return w.procs[i].report(), true
	}
	return Report{}, false
}

// nextStart returns a start number that is higher than all start numbers of the member so far. A start
// number identifies one process of a member.
func (w world) nextStart(of int) (start int64) {
	for _, p := range w.procs {
		if p.member == of {
			start = max(start, p.start()+1)
		}
	}
	return start
}

func (w world) boot(i int) world {
	w = w.fork()
	p := &w.procs[i]
	p.early = !p.stale && !w.any(func(q *proc) bool { return q.stale && (q.phase == up || q.phase == retired) })
	p.starts = append(slices.Clone(p.starts), w.nextStart(p.member))
	p.phase, p.base, p.hasLeader, p.guard = up, p.last, false, New(p.records, true, grace, w.now)
	return w
}

func (w world) halt(i int, as phase) world {
	w = w.fork()
	p := &w.procs[i]
	p.phase, p.records = as, p.guard.Records()
	return w
}

// reinstate changes a data directory as storage.Reinstate does when it lets a retired node run again. It
// replaces the directory's history of starts, which has one number per process start, with a single new
// number.
func (w world) reinstate(i int) world {
	w = w.fork()
	p := &w.procs[i]
	p.phase, p.starts = down, []int64{w.nextStart(p.member)}
	return w
}

// ping makes process i ping process j, and reports whether i accepts j.
func (w world) ping(i, j int) (_ world, accepted bool) {
	w = w.fork(i, j)
	caller, callee := &w.procs[i], &w.procs[j]
	reply := callee.guard.Request(caller.report(), caller.address, w.probe)
	verdict, retire := caller.guard.Response(callee.report(), callee.address, reply, w.now, w.probe)
	if retire {
		w = w.halt(i, retired)
	}
	return w, verdict == Accept
}

// dial makes process i connect to the cluster member whose identity process j uses. Several processes may
// use that identity. Like a real node, process i pings each address that its [Guard] suggests, until it
// accepts the process at one of them. The model assumes that discovery reports j's address for the member.
func (w world) dial(i, j int) world {
	for _, address := range w.procs[i].guard.Addresses(w.procs[j].id(), w.procs[j].address) {
		k := w.at(address)
		if k < 0 {
			continue
		}
		var accepted bool
		if w, accepted = w.ping(i, k); accepted {
			return w
		}
	}
	w = w.fork(i)
	w.procs[i].guard.Unreachable(w.procs[j].id())
	return w
}

// pairs calls f for every ordered pair of running processes of different members.
func (w world) pairs(f func(i, j int)) {
	for i := range w.procs {
		for j := range w.procs {
			if p, q := &w.procs[i], &w.procs[j]; p.phase == up && q.phase == up && p.member != q.member {
				f(i, j)
			}
		}
	}
}

// quorum reports whether two processes may use Raft with each other.
func (w world) quorum(i, j int) bool {
	p, q := &w.procs[i], &w.procs[j]
	return p.guard.MayUseRaft(q.id(), q.start(), p.configuration(), w.now) && q.guard.MayUseRaft(p.id(), p.start(), q.configuration(), w.now)
}

// elect simulates an election in the quorum of processes i and j. Both end up with a leader and with the
// longer of their two logs.
func (w world) elect(i, j int) world {
	w = w.fork(i, j)
	last := max(w.procs[i].last, w.procs[j].last)
	for _, k := range [...]int{i, j} {
		p := &w.procs[k]
		p.last, p.hasLeader = last, true
		p.guard.Establish()
	}
	return w
}

// steps returns the states that one ping, election or timeout leads to. The model assumes that
// reachable members respond within the grace period, so that period ends only when no ping can change
// anything.
func (w world) steps() (next []world) {
	key := w.key()
	add := func(n world) {
		if n.key() != key {
			next = append(next, n)
		}
	}
	w.pairs(func(i, j int) { add(w.dial(i, j)) })
	if len(next) == 0 {
		add(world{w.procs, w.now.Add(grace)})
	}
	w.pairs(func(i, j int) {
		// Gossip may tell a node about a newer process that claims to be a known member, but has another address.
		// The node then pings that process.
		if p, q := &w.procs[i], &w.procs[j]; p.guard.peers[q.id()].start < q.start() && w.at(p.guard.peers[q.id()].address) >= 0 && p.guard.peers[q.id()].address != q.address {
			n, _ := w.ping(i, j)
			add(n)
		}
		if i < j && !(w.procs[i].hasLeader && w.procs[j].hasLeader) && w.quorum(i, j) {
			add(w.elect(i, j))
		}
	})
	return next
}
