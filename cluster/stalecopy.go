package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/stalecopy"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// copyChecker applies the rule of package stalecopy to pings and Raft connections.
type copyChecker struct {
	copies     *copyDetector
	identity   *identity
	baseIndex  uint64 // the last log index when this process started
	raft       *raftView
	mesh       *mesh
	discovery  discovery.Service
	disconnect func(member.ID) // closes the Raft connections with a member
	tasks      *taskGroup
	log        *slog.Logger

	applied    func() uint64 // the highest index that this node has ever applied
	bypassedAt atomic.Uint64 // that index when a stale copy was first seen in a working quorum, or 0
}

// raftGateTimeout is how long a Raft connection waits for the stale-copy check.
const (
	raftGateTimeout  = 2 * time.Second
	raftGateInterval = 100 * time.Millisecond
)

// lapse is the wire encoding of a stale-copy rejection. Its values match those of earlier
// releases.
type lapse uint8

const (
	lapseNone  lapse = 0
	lapseOlder lapse = 1 // stalecopy.Stale
	lapseTwin  lapse = 2 // stalecopy.Duplicate
)

// copyStatus is the part of a ping that the stale-copy check uses.
type copyStatus struct {
	Starts    []int64            `json:",omitempty"` // See [storage.Identity].
	Started   int64              `json:",omitempty"` // The last of Starts, unless the disk was full.
	Base      uint64             `json:",omitempty"` // The last log index when the process started.
	Standing  stalecopy.Standing `json:",omitempty"`
	HasLeader bool               `json:",omitempty"`

	Probe     bool  `json:",omitempty"` // In a ping: the sender wants only the status and no verdict.
	Lapse     lapse `json:",omitempty"` // In a pong: why the sender of the ping is rejected.
	Undecided bool  `json:",omitempty"` // In a pong: stalecopy.Wait, which earlier releases take for acceptance.
}

func (c *copyChecker) status() copyStatus {
	hasLeader := c.raft.leaderID() != ""
	if hasLeader {
		c.copies.Establish()
	}
	return copyStatus{
		Starts: c.identity.current().Starts, Started: c.identity.current().Started, Base: c.baseIndex,
		Standing: c.copies.Standing(), HasLeader: hasLeader,
	}
}

func (s *copyStatus) setVerdict(v stalecopy.Verdict) {
	switch v {
	case stalecopy.Stale:
		s.Lapse = lapseOlder
	case stalecopy.Duplicate:
		s.Lapse = lapseTwin
	case stalecopy.Wait:
		s.Undecided = true
	}
}

func (s *copyStatus) verdict() stalecopy.Verdict {
	switch {
	case s.Lapse == lapseTwin:
		return stalecopy.Duplicate
	case s.Lapse != lapseNone:
		return stalecopy.Stale
	case s.Undecided:
		return stalecopy.Wait
	}
	return stalecopy.Accept
}

// start identifies the process. It is 0 for the first release.
func (s *copyStatus) start() int64 {
	if len(s.Starts) == 0 {
		return 0
	}
	return cmp.Or(s.Started, s.Starts[len(s.Starts)-1])
}

func (v *peerStatus) report(id member.ID) stalecopy.Report {
	r := stalecopy.Report{
		Member: id, Start: v.start(), Starts: v.Starts, Standing: v.Standing, HasLeader: v.HasLeader,
		Base: v.Base, Last: v.Last, Applied: v.Applied, Memory: v.Memory,
	}
	if v.Standing == stalecopy.Unreported {
		r.Base = v.Last
	}
	return r
}

// isAccepted reports whether v comes from the accepted process of a member. Checking such a
// process needs no probe and so does not block.
func (c *copyChecker) isAccepted(id member.ID, v *peerStatus) bool {
	start, _, ok := c.copies.Accepted(id)
	return ok && start == v.start()
}

// onCaller notes the address that a member gave when it connected. Gossip can take long to
// learn that a member has come back with another address.
func (c *copyChecker) onCaller(p peer.Preamble, from net.Addr) {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil || p.Address == "" || !c.raft.isPeer(p.From) {
		return
	}
	address := discovery.WithHost(p.Address, host)
	c.copies.noteCaller(process{p.From, p.Started}, address)
	c.discovery.Heard(discovery.Peer{NodeID: p.From.Node(), InstanceID: p.From.Instance(), Address: address, Started: p.Started})
}

// checkCaller judges a member's process that pinged this node. It may block on a probe.
func (c *copyChecker) checkCaller(id member.ID, v *peerStatus) stalecopy.Verdict {
	defer c.dropDisplaced(id)()
	verdict := c.copies.Request(v.report(id), c.copies.callerAddress(id, v.start()), c.probe(id))
	c.noteVerdict(id, v, verdict)
	return verdict
}

// checkCallee judges the process that answered a ping at an address, and acts on its verdict
// on this node. It returns an error if the process is not accepted.
func (c *copyChecker) checkCallee(id member.ID, address string, v *peerStatus, probe stalecopy.Probe) error {
	defer c.dropDisplaced(id)()
	reply := v.verdict()
	if c.copies.Bypassed(v.report(id), reply) {
		c.bypassedAt.CompareAndSwap(0, c.applied())
	}
	verdict, retire := c.copies.Response(v.report(id), address, reply, time.Now(), probe)
	c.noteVerdict(id, v, verdict)
	switch {
	case retire && reply == stalecopy.Duplicate:
		c.identity.retire(storage.RetiredClone, id)
	case retire:
		c.identity.retire(storage.RetiredOlder, id)
	case reply.Objects() && !verdict.Objects() && c.copies.Standing() == stalecopy.Established && c.copies.flag(c.raft.self):
		c.log.Error(objectionText(c.raft.self.Node()), "by", id)
	}
	if verdict != stalecopy.Accept {
		return fmt.Errorf("the process at %s is not accepted as %s, because it may be a stale copy or a clone", address, id.Node())
	}
	return nil
}

// noteVerdict logs a rejection. For an accepted process it corrects discovery, where a
// rejected copy may have left its own address.
func (c *copyChecker) noteVerdict(id member.ID, v *peerStatus, verdict stalecopy.Verdict) {
	if verdict.Objects() && c.copies.flag(id) {
		c.log.Error(staleCopyText(id.Node()), "peer", id)
	}
	start, address, _ := c.copies.Accepted(id)
	if verdict != stalecopy.Accept || start != v.start() || start == 0 || address == "" {
		return
	}
	announced, known := c.discovery.Address(id.Node(), id.Instance())
	c.discovery.Confirm(discovery.Peer{NodeID: id.Node(), InstanceID: id.Instance(), Address: address, Started: start})
	if now, _ := c.discovery.Address(id.Node(), id.Instance()); known && now != announced {
		c.tasks.start(func() { c.checkAnnounced(id, announced) })
	}
}

// checkAnnounced pings a second process that announced itself as a member. Copies that have a
// quorum of their own never call this node, and would otherwise go unreported.
func (c *copyChecker) checkAnnounced(id member.ID, address string) {
	l, pong, err := c.mesh.connect(id, address, c.mesh.status(), firstPongTimeout)
	if err == nil {
		l.Close()
		err = c.checkCallee(id, address, &pong.peerStatus, c.probe(id))
	}
	if err != nil {
		c.log.Debug("an announced address of a member is not used", "peer", id, "address", address, "error", err)
	}
}

// dropDisplaced returns a function that closes the connections to a member's process if
// another process has been accepted in the meantime.
func (c *copyChecker) dropDisplaced(id member.ID) func() {
	before, _, known := c.copies.Accepted(id)
	return func() {
		after, _, _ := c.copies.Accepted(id)
		if !known || after == before {
			return
		}
		c.disconnect(id)
		if l := c.mesh.link(id); l != nil && l.Process().Started != after {
			l.Close()
		}
	}
}

// probe asks for a member's status over a connection of its own.
func (c *copyChecker) probe(id member.ID) stalecopy.Probe {
	return func(address string) (stalecopy.Report, bool) {
		if address == "" {
			address, _ = c.discovery.Address(id.Node(), id.Instance())
		}
		ping := c.mesh.status()
		ping.Probe = true
		l, pong, err := c.mesh.connect(id, address, ping, linkDialTimeout)
		if err != nil {
			return stalecopy.Report{}, false
		}
		l.Close()
		return pong.report(id), true
	}
}

// noProbe is the probe for a process that is already accepted, so there is no other process to
// look for.
func noProbe(string) (stalecopy.Report, bool) { return stalecopy.Report{}, false }

// acceptsRaft waits until a process that called this node may use Raft with it.
func (c *copyChecker) acceptsRaft(id member.ID, started int64) bool {
	return c.awaitRaftGate(id, func(config stalecopy.Configuration) bool { return c.copies.MayUseRaft(id, started, config, time.Now()) })
}

// acceptsSnapshot reports whether a leader's snapshot may replace this node's state, and retires
// the node if not. Unlike entries, a snapshot does not show whether the leader has what this node
// applied. That is in doubt once a stale copy has joined a quorum, until this node applies more.
func (c *copyChecker) acceptsSnapshot() bool {
	if at := c.bypassedAt.Load(); at == 0 || c.applied() > at {
		return true
	}
	c.identity.retire(storage.RetiredAhead, c.raft.leaderID())
	return false
}

// checkLeader retires this node if, after a stale copy has joined a quorum, the leader's log ends
// before entries that this node had applied. Raft sees no conflict if this node has compacted
// them, and the node would count as healthy although it stores nothing.
func (c *copyChecker) checkLeader(id member.ID, v *peerStatus) {
	if id == c.raft.leaderID() && v.HasLeader && v.Last < c.bypassedAt.Load() {
		c.identity.retire(storage.RetiredAhead, id)
	}
}

var errNotChecked = errors.New("the peer is unreachable, or the stale-copy check between it and this node has not passed yet")

// raftAddress waits until this node may use Raft with a member, and returns its address.
func (c *copyChecker) raftAddress(id member.ID) (address string, err error) {
	passed := c.awaitRaftGate(id, func(config stalecopy.Configuration) bool {
		var start int64
		if !slices.Contains(config.Members, id) {
			address, _ = c.discovery.Address(id.Node(), id.Instance())
		} else if start, address, _ = c.copies.Accepted(id); c.mesh.link(id) == nil {
			return false // Only a live link shows which process is at the address.
		}
		return c.copies.MayUseRaft(id, start, config, time.Now())
	})
	if !passed {
		return "", errNotChecked
	}
	return address, nil
}

func (c *copyChecker) awaitRaftGate(id member.ID, open func(stalecopy.Configuration) bool) bool {
	timeout := time.After(raftGateTimeout)
	for {
		linked := c.raft.leaderChanged.wait() // It also fires for each new link.
		running := c.raft.Load() != nil       // Before Raft runs, the configuration is empty, so the check would accept any peer.
		config := stalecopy.Configuration{Members: c.raft.peers(), Voters: c.raft.peerVoters()}
		if running && open(config) {
			return true
		}
		if slices.Contains(config.Members, id) {
			c.mesh.want(id)
		}
		select {
		case <-linked:
		case <-time.After(raftGateInterval):
		case <-timeout:
			return false
		case <-c.tasks.stop:
			return false
		}
	}
}

// onLeaderKnown ends this node's provisional standing, and tells the members at once so that
// they record this start.
func (c *copyChecker) onLeaderKnown() {
	if c.copies.Establish() {
		c.mesh.pingAll()
	}
}

// warnings describes the stale copies and clones that this node has seen recently.
func (c *copyChecker) warnings() (texts []string) {
	for _, id := range c.raft.peers() {
		if c.copies.flagged(id) {
			texts = append(texts, staleCopyText(id.Node()))
		}
	}
	if c.copies.flagged(c.raft.self) {
		texts = append(texts, objectionText(c.raft.self.Node()))
	}
	return texts
}

func staleCopyText(node string) string {
	return node + " was started on an older copy of its data directory, or on a clone of one that is in use, and this node rejected that process. " +
		"Stop it if it still runs, and keep its directory. If no other " + node + " is running, start it on its latest directory"
}

func objectionText(node string) string {
	return "another member reports that " + node + " was started on an older copy of its data directory, or that a second " + node + " is running. " +
		"This process keeps running because it has already taken part in the cluster, but acknowledged changes may be missing. " +
		"Keep every data directory, and compare them with: spoolraft cluster recover --data DIR"
}
