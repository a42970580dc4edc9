package stalecopy

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Probe requests a report from whichever of a member's processes listens at address. address is empty if
// the guard knows no address for the member. A Probe may block.
type Probe func(address string) (r Report, reached bool)

// Guard lets a node detect stale copies of the other members. A stale copy is a process that runs on an
// old copy of a member's data directory. The guard tracks which process the node accepts as each other
// member, and whether those processes accept the node. It is safe for concurrent use.
type Guard struct {
	grace time.Duration

	mu      sync.Mutex
	records map[member.ID]Record
	peers   map[member.ID]peer

	standing Standing
	retired  bool
	graceEnd time.Time // Until this time, a restarted node that has not known a leader yet waits for unreachable voters to accept it.
}

// peer is the state kept in memory for another member.
type peer struct {
	chosen  bool    // Whether this node has accepted some process as this member.
	start   int64   // The number that identifies the process accepted as this member. It grows with every restart; see [Report].
	address string  // The address at which other nodes reach the process accepted as this member, if known.
	reply   Verdict // The accepted process's latest answer to whether it accepts this node; 0 if unknown.
	told    int64   // The start number of the process to which this node most recently sent the verdict Stale.
	vouched bool    // Some process of this member has accepted this node.
}

// New returns a node's guard, which detects processes that run on a stale or cloned copy of a member's
// data directory. The records are what the node has saved about each member.
//
// A node that restarted on existing data is [Provisional] until it knows a leader. Before it uses Raft, a
// provisional node asks every reachable voter whether that voter accepts it. The argument grace is how
// long it waits for the unreachable voters.
func New(records map[member.ID]Record, restarted bool, grace time.Duration, now time.Time) *Guard {
	g := &Guard{
		grace: grace, records: make(map[member.ID]Record), peers: make(map[member.ID]peer),
		standing: Established, graceEnd: now.Add(grace),
	}
	if restarted {
		g.standing = Provisional
	}
	for id, r := range records {
		g.records[id], g.peers[id] = r, peer{chosen: true, start: r.Start, address: r.Address}
	}
	return g
}

// Request decides whether the process that has sent a request to this node may act as the member r.Member.
// That process could be a clone, or run on an old copy of the member's data directory. address is its peer
// address, and may be empty. Request calls probe only if this node does not already accept that process as
// the member.
func (g *Guard) Request(r Report, address string, probe Probe) Verdict {
	g.mu.Lock()
	defer g.mu.Unlock()
	verdict := g.judge(r, 0, probe)
	switch verdict {
	case Accept:
		// Prefer the address already stored for this process to the address that came with the request, because
		// this node may have confirmed the stored address by dialing it. Read the stored address only now, because
		// g.judge releases the lock while it calls probe, and such a dial may have finished meanwhile.
		if g.accepts(r.Member, r.Start) {
			address = cmp.Or(g.peers[r.Member].address, address)
		}
		g.choose(r, address)
	case Stale:
		p := g.peers[r.Member]
		p.told = r.Start
		g.peers[r.Member] = p
	}
	return verdict
}

// Response handles the response of a process that this node dialed. It decides whether that process may
// act as the member named in r, the process's report about itself. If it may, Response also records
// reply, which says whether that process accepts this node. If retire is true, this node must stop.
//
// Response calls probe, which asks an address for a report, only if this node does not already accept the
// process as that member.
func (g *Guard) Response(r Report, address string, reply Verdict, now time.Time, probe Probe) (verdict Verdict, retire bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if verdict = g.judge(r, reply, probe); verdict != Accept {
		return verdict, false
	}
	g.choose(r, address)
	p := g.peers[r.Member]
	// A restarted node waits until graceEnd for unreachable voters to accept it. Extend that wait when a
	// member accepts this node, because the other voters may be starting at the same moment. Each member
	// extends the wait only once. Otherwise a member that keeps restarting would extend it forever.
	if reply == Accept && !p.vouched {
		p.vouched, g.graceEnd = true, now.Add(g.grace)
	}
	p.reply = reply
	g.peers[r.Member] = p
	g.retired = g.retired || reply.Objects() && g.standing == Provisional
	return Accept, g.retired && reply.Objects()
}

// judge decides whether the process that sent the report r may act as the cluster member r.Member. The
// process may not, for example, if its data directory is outdated or another process already acts as that
// member. reply is the sender's own verdict on whether this node may act as a member, or 0 if it gave
// none.
func (g *Guard) judge(r Report, reply Verdict, probe Probe) Verdict {
	rivals := g.findRivals(r, probe)
	record := g.records[r.Member]
	incumbent := func(rival Report) bool { return g.accepts(r.Member, rival.Start) && rival.Standing != Provisional }
	better := func(rival Report) bool { return !rival.lacks(record) && rival.outranks(r) }
	switch {
	case g.accepts(r.Member, r.Start):
		return Accept
	case slices.ContainsFunc(rivals, incumbent):
		return Duplicate
	case r.lacks(record) && !g.caughtUp(r, reply):
		return Stale
	case slices.ContainsFunc(rivals, better):
		return Wait
	case reply.Objects() && g.standing == Established:
		// The process that sent r objects to this node, although this node is established: it has known a leader,
		// or it started without data. The sender must therefore belong to a second cluster that was started from
		// copied data directories. In that cluster, another process has this node's identity.
		return Wait
	}
	return Accept
}

// findRivals looks for other processes that run as the same member as the sender of r. It probes up to two
// addresses: that of the process which this node currently treats as the member, and the one saved in the
// member's [Record]. It returns the reports of the other processes that respond. It releases g.mu during
// the probes.
func (g *Guard) findRivals(r Report, probe Probe) (rivals []Report) {
	for {
		p := g.peers[r.Member]
		if !p.chosen || p.start == r.Start {
			return nil
		}
		addresses := slices.Compact([]string{p.address, cmp.Or(g.records[r.Member].Address, p.address)})
		g.mu.Unlock()
		rivals = nil
		for _, address := range addresses {
			if rival, reached := probe(address); reached && rival.Start != r.Start {
				rivals = append(rivals, rival)
			}
		}
		g.mu.Lock()
		if g.accepts(r.Member, p.start) {
			return rivals
		}
	}
}

// caughtUp reports whether this node should stop rejecting a process that it had found to run on an
// outdated copy of a member's data directory. The other members may have admitted the process while this
// node was down. The process is then part of a working quorum, and by rejecting it this node would only
// exclude itself from the cluster.
//
// The process must accept this node and have a leader. Its log must have reached the highest index that
// this node knows the member to have applied. This node must also have sent it the verdict Stale at least
// once.
func (g *Guard) caughtUp(r Report, reply Verdict) bool {
	return reply == Accept && r.HasLeader && r.Last >= g.records[r.Member].Applied && g.peers[r.Member].told == r.Start
}

// Bypassed reports whether the process that sent r may belong to a quorum that lacks entries which this
// node has applied. That is the case if the process runs on an outdated copy of its member's data
// directory, but nevertheless knows a leader and accepts this node. The reply argument is that process's
// verdict on this node.
//
// Call Bypassed before [Guard.Response], which may accept the process as the member. Bypassed reports
// false for a process that this node has accepted.
func (g *Guard) Bypassed(r Report, reply Verdict) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return reply == Accept && r.HasLeader && !g.accepts(r.Member, r.Start) && r.lacks(g.records[r.Member])
}

func (g *Guard) accepts(id member.ID, start int64) bool {
	p := g.peers[id]
	return p.chosen && p.start == start
}

// choose accepts the process that sent r as the cluster member r.Member, in place of any process accepted
// earlier. It also updates the member's [Record] with the process's latest start number and applied index.
// It skips that update if the process has not known a leader since it restarted ([Provisional]).
func (g *Guard) choose(r Report, address string) {
	p := g.peers[r.Member]
	if !g.accepts(r.Member, r.Start) {
		p = peer{chosen: true, start: r.Start, vouched: p.vouched}
	}
	p.address = address
	g.peers[r.Member] = p
	if r.Standing == Provisional || len(r.Starts) == 0 {
		return
	}
	applied := max(g.records[r.Member].Applied, r.Applied)
	g.records[r.Member] = Record{Start: r.latestStart(), Applied: applied, Memory: r.Memory, Address: address}
}

// Unreachable records that a member cannot be dialed. If that member last answered Wait, this node stops
// waiting for its decision. Wait means that the member has not yet decided whether this node runs on an
// outdated or cloned data directory.
func (g *Guard) Unreachable(id member.ID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p := g.peers[id]; p.reply == Wait {
		p.reply = 0
		g.peers[id] = p
	}
}

// Establish records that this process has known a leader since it started, by setting its standing to
// [Established]. It reports whether that changed the standing.
func (g *Guard) Establish() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.retired || g.standing == Established {
		return false
	}
	g.standing = Established
	return true
}

// Standing reports whether this node has taken part in the cluster since it started. A restarted node is
// [Provisional] until it knows a leader.
func (g *Guard) Standing() Standing {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.standing
}

// Configuration lists the other nodes in this node's Raft configuration.
type Configuration struct{ Members, Voters []member.ID }

// MayUseRaft reports whether this node may exchange Raft messages with a process that claims to be member
// id. The start argument identifies that process. Normally this node must have accepted the process as
// genuine, rather than as a stale copy or a clone. While this node is [Provisional], the process must also
// have accepted this node. Neither is required if id is not in c, because c may be outdated.
func (g *Guard) MayUseRaft(id member.ID, start int64, c Configuration, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	isMember := slices.Contains(c.Members, id)
	switch {
	case g.retired, isMember && !g.accepts(id, start):
		return false
	case g.standing == Established:
		return true
	case isMember && g.peers[id].reply != Accept:
		return false
	}
	missing := false
	for _, voter := range c.Voters {
		reply := g.peers[voter].reply
		if reply == Wait {
			return false
		}
		missing = missing || reply != Accept
	}
	return !missing || !now.Before(g.graceEnd)
}

// Accepted returns the process (one run of a node) that this node allows to act as the member id. The
// process is identified by its start number, which grows with every restart. The address is empty if it is
// unknown, and ok is false if no process has been accepted.
func (g *Guard) Accepted(id member.ID) (start int64, address string, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.peers[id]
	return p.start, p.address, p.chosen
}

// Addresses returns the addresses at which to dial a member, most trusted first. The address from
// discovery comes last, because it may belong to a copy of the member that no node has checked yet.
func (g *Guard) Addresses(id member.ID, discovered string) (addresses []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, a := range [...]string{g.peers[id].address, g.records[id].Address, discovered} {
		if a != "" && !slices.Contains(addresses, a) {
			addresses = append(addresses, a)
		}
	}
	return addresses
}

// Record returns what this node remembers about a member across restarts, such as the member's highest
// applied index and the number that identifies its latest process start.
func (g *Guard) Record(id member.ID) (r Record, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r, ok = g.records[id]
	return r, ok
}

// Records returns a copy of every member's [Record]. The caller saves the copy, so that it survives a
// restart.
func (g *Guard) Records() map[member.ID]Record {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.records)
}

// Forget drops a member that was removed from the cluster.
func (g *Guard) Forget(id member.ID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.records, id)
	delete(g.peers, id)
}
