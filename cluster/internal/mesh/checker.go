package mesh

import (
	"cmp"
	"errors"
	"fmt"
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

// Checker detects two kinds of process that must not act as a member: a stale copy, which was started on
// an old copy of the member's data directory, and a clone, which runs beside the original. It applies the
// rules of package stalecopy to pings and Raft connections. It dials through its [Mesh], which in turn
// links only to the processes that the checker accepts.
type Checker struct {
	cfg    *Config
	mesh   *Mesh
	copies *copyDetector

	// bypassedAt is the highest index that this node had applied when it first saw a member with an outdated
	// copy of its data directory take part in a working quorum. Such a quorum may lack entries that this node
	// has applied. bypassedAt is 0 if this node has never seen such a quorum.
	bypassedAt atomic.Uint64
}

// raftGateTimeout is how long a Raft connection waits for the check that neither end runs on an old copy
// of its data directory.
const (
	raftGateTimeout  = 2 * time.Second
	raftGateInterval = 100 * time.Millisecond
)

// Lapse says why the stale-copy check rejected a process. It is sent in pongs and in responses to join
// requests. The numbers are part of the peer protocol.
type Lapse uint8

// These are the reasons for which a process may be forbidden to act as a member: none, its data directory
// is outdated, or another process already runs as that member.
const (
	LapseNone  Lapse = 0
	LapseOlder Lapse = 1 // stalecopy.Stale
	LapseTwin  Lapse = 2 // stalecopy.Duplicate
)

// CopyStatus is the part of a ping or pong by which peers detect an outdated or cloned data directory (the
// stale-copy check).
type CopyStatus struct {
	Starts    []int64            `json:",omitempty"` // The start numbers that this data directory records, oldest first. Each identifies one recent run of the node; see [storage.Identity].
	Started   int64              `json:",omitempty"` // The current run's start number. It is the last of Starts, unless the disk was too full to record it.
	Base      uint64             `json:",omitempty"` // The last log index when the process started.
	Standing  stalecopy.Standing `json:",omitempty"`
	HasLeader bool               `json:",omitempty"`

	Probe     bool  `json:",omitempty"` // In a ping: the sender wants only the receiver's status, and does not ask to be accepted as a member.
	Lapse     Lapse `json:",omitempty"` // In a pong: why the receiver of the ping does not accept its sender as a member.
	Undecided bool  `json:",omitempty"` // In a pong: there is no verdict yet (stalecopy.Wait).
}

// Status returns the [CopyStatus] for this node's ping or pong. If this node knows a leader, Status also
// records that fact by marking the node as [stalecopy.Established].
func (c *Checker) Status() CopyStatus {
	hasLeader := c.cfg.Raft.LeaderID() != ""
	if hasLeader {
		c.copies.Establish()
	}
	return CopyStatus{
		Starts: c.cfg.Identity.Current().Starts, Started: c.cfg.Identity.Current().Started, Base: c.cfg.BaseIndex,
		Standing: c.copies.Standing(), HasLeader: hasLeader,
	}
}

// SetVerdict records in a pong whether this node accepts the process that sent the ping as a cluster
// member. This node may instead consider that process an outdated copy or a clone of the member, or may
// not have decided yet.
func (s *CopyStatus) SetVerdict(v stalecopy.Verdict) {
	switch v {
	case stalecopy.Stale:
		s.Lapse = LapseOlder
	case stalecopy.Duplicate:
		s.Lapse = LapseTwin
	case stalecopy.Wait:
		s.Undecided = true
	}
}

func (s *CopyStatus) verdict() stalecopy.Verdict {
	switch {
	case s.Lapse == LapseTwin:
		return stalecopy.Duplicate
	case s.Lapse != LapseNone:
		return stalecopy.Stale
	case s.Undecided:
		return stalecopy.Wait
	}
	return stalecopy.Accept
}

// start returns the start number, which tells the reporting process apart from other processes of the same
// member. It returns 0 if the data directory has never been able to record a start.
func (s *CopyStatus) start() int64 {
	if len(s.Starts) == 0 {
		return 0
	}
	return cmp.Or(s.Started, s.Starts[len(s.Starts)-1])
}

func (v *Status) report(id member.ID) stalecopy.Report {
	return stalecopy.Report{
		Member: id, Start: v.start(), Starts: v.Starts, Standing: v.Standing, HasLeader: v.HasLeader,
		Base: v.Base, Last: v.Last, Applied: v.Applied, Memory: v.Memory,
	}
}

// IsAccepted reports whether the status v comes from the process that this node already allows to act as
// the member id. If so, checking v for an outdated or cloned data directory does not block. That check
// blocks only when a second process claims to be the same member, because this node then probes the first
// one.
func (c *Checker) IsAccepted(id member.ID, v *Status) bool {
	start, _, ok := c.copies.Accepted(id)
	return ok && start == v.start()
}

// OnCaller records the address that a member reported when it connected, because gossip can take a long
// time to learn that a member has restarted with another address.
func (c *Checker) OnCaller(p peer.Preamble, from net.Addr) {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil || p.Address == "" || !c.cfg.Raft.IsPeer(p.From) {
		return
	}
	address := discovery.WithHost(p.Address, host)
	c.copies.noteCaller(process{p.From, p.Started}, address)
	c.cfg.Discovery.Heard(discovery.Peer{NodeID: p.From.Node(), InstanceID: p.From.Instance(), Address: address, Started: p.Started})
}

// CheckCaller decides whether to accept the sender of a ping as the member id. Several processes can claim
// to be that member if its data directory was copied. CheckCaller may block while it asks such a competing
// process for its status.
func (c *Checker) CheckCaller(id member.ID, v *Status) stalecopy.Verdict {
	defer c.dropDisplaced(id)()
	verdict := c.copies.Request(v.report(id), c.copies.callerAddress(id, v.start()), c.probe(id))
	c.noteVerdict(id, v, verdict)
	return verdict
}

// checkCallee decides whether to accept the process that responded to this node's ping as the member id.
// It returns an error if that process may be running on a stale or cloned copy of the member's data
// directory.
//
// The response also holds that process's verdict on this node. If the verdict is a rejection, checkCallee
// may stop (retire) this node to protect the cluster's data.
func (c *Checker) checkCallee(id member.ID, address string, v *Status, probe stalecopy.Probe) error {
	defer c.dropDisplaced(id)()
	reply := v.verdict()
	if c.copies.Bypassed(v.report(id), reply) {
		c.bypassedAt.CompareAndSwap(0, c.EverApplied())
	}
	verdict, retire := c.copies.Response(v.report(id), address, reply, time.Now(), probe)
	c.noteVerdict(id, v, verdict)
	switch {
	case retire && reply == stalecopy.Duplicate:
		c.cfg.Identity.Retire(storage.RetiredClone, id)
	case retire:
		c.cfg.Identity.Retire(storage.RetiredOlder, id)
	case reply.Objects() && !verdict.Objects() && c.copies.Standing() == stalecopy.Established && c.copies.flag(c.cfg.Raft.Self()):
		c.cfg.Log.Error(objectionText(c.cfg.Raft.Self().Node()), "by", id)
	}
	if verdict != stalecopy.Accept {
		return fmt.Errorf("the process at %s is not accepted as %s, because it may be a stale copy or a clone", address, id.Node())
	}
	return nil
}

// noteVerdict acts on the stale-copy check's verdict on a process that claims to be member id. It logs an
// error if the process was rejected. If the process was accepted, noteVerdict gives its address to
// discovery, because a rejected process may have announced a different address for the same member.
func (c *Checker) noteVerdict(id member.ID, v *Status, verdict stalecopy.Verdict) {
	if verdict.Objects() && c.copies.flag(id) {
		c.cfg.Log.Error(StaleCopyText(id.Node()), "peer", id)
	}
	start, address, _ := c.copies.Accepted(id)
	if verdict != stalecopy.Accept || start != v.start() || start == 0 || address == "" {
		return
	}
	announced, known := c.cfg.Discovery.Address(id.Node(), id.Instance())
	c.cfg.Discovery.Confirm(discovery.Peer{NodeID: id.Node(), InstanceID: id.Instance(), Address: address, Started: start})
	if now, _ := c.cfg.Discovery.Address(id.Node(), id.Instance()); known && now != announced {
		c.cfg.Tasks.Go(func() { c.checkAnnounced(id, announced) })
	}
}

// checkAnnounced pings and checks a second process that has announced itself under a member's id. That
// process may run on a copy of the member's data directory. If such copies of several members have formed
// a quorum of their own, they never connect to this node, so without this ping the node would never report
// them.
func (c *Checker) checkAnnounced(id member.ID, address string) {
	l, pong, err := c.mesh.open(id, address, c.mesh.cfg.Status(), firstPongTimeout)
	if err == nil {
		l.Close()
		err = c.checkCallee(id, address, &pong.Status, c.probe(id))
	}
	if err != nil {
		c.cfg.Log.Debug("an announced address of a member is not used", "peer", id, "address", address, "error", err)
	}
}

// dropDisplaced returns a function that disconnects a process which has lost its right to act as the
// member id. Call dropDisplaced before a check for stale or cloned data directories, and call the returned
// function after it. If the check has chosen a different process for the member, the function closes the
// connections to the previous process.
func (c *Checker) dropDisplaced(id member.ID) func() {
	before, _, known := c.copies.Accepted(id)
	return func() {
		after, _, _ := c.copies.Accepted(id)
		if !known || after == before {
			return
		}
		c.cfg.Disconnect(id)
		if l := c.mesh.Link(id); l != nil && l.Process().Started != after {
			l.Close()
		}
	}
}

// probe returns a function that asks whichever process runs as the member id at an address for its status.
// The function opens a separate link for that request.
func (c *Checker) probe(id member.ID) stalecopy.Probe {
	return func(address string) (stalecopy.Report, bool) {
		if address == "" {
			address, _ = c.cfg.Discovery.Address(id.Node(), id.Instance())
		}
		ping := c.mesh.cfg.Status()
		ping.Probe = true
		l, pong, err := c.mesh.open(id, address, ping, DialTimeout)
		if err != nil {
			return stalecopy.Report{}, false
		}
		l.Close()
		return pong.report(id), true
	}
}

// noProbe is a [stalecopy.Probe] that reaches no process. Use it to check a process that this node already
// recognizes as the member, because that check does not look for another process running as the same
// member.
func noProbe(string) (stalecopy.Report, bool) { return stalecopy.Report{}, false }

// AcceptsRaft reports whether a process that has connected to this node as member id may exchange Raft
// traffic with this node. It waits up to raftGateTimeout for the stale-copy check to pass. That check
// detects a process that runs on an outdated copy of a member's data directory.
func (c *Checker) AcceptsRaft(id member.ID, started int64) bool {
	return c.awaitRaftGate(id, func(config stalecopy.Configuration) bool { return c.copies.MayUseRaft(id, started, config, time.Now()) })
}

// AcceptsSnapshot reports whether a leader's snapshot may replace this node's state. If not, it also marks
// this node's data directory as retired and stops the node.
//
// If a member runs on an old copy of its data directory, a quorum that includes it may have lost entries
// that this node has applied. Appending the leader's entries would reveal the loss as a conflict with this
// node's log, but installing a snapshot would hide it. After this node has detected such a quorum, it
// therefore rejects snapshots until it has applied one more entry without such a conflict.
func (c *Checker) AcceptsSnapshot() bool {
	if at := c.bypassedAt.Load(); at == 0 || c.EverApplied() > at {
		return true
	}
	c.cfg.Identity.Retire(storage.RetiredAhead, c.cfg.Raft.LeaderID())
	return false
}

// CheckLeader retires and stops this node if the leader's log lacks entries that this node had applied.
// That can happen after a stale copy has taken part in a quorum (see [Checker.AcceptsSnapshot]). Raft
// detects no conflict if this node has already compacted those entries. Without this check, the node would
// therefore appear healthy although it stores no new entries.
func (c *Checker) CheckLeader(id member.ID, v *Status) {
	if id == c.cfg.Raft.LeaderID() && v.HasLeader && v.Last < c.bypassedAt.Load() {
		c.cfg.Identity.Retire(storage.RetiredAhead, id)
	}
}

var errNotChecked = errors.New("the peer is unreachable, or the stale-copy check between it and this node has not passed yet")

// RaftAddress waits until the checks for stale copies of a data directory allow this node to exchange Raft
// messages with a member. It then returns the member's address.
func (c *Checker) RaftAddress(id member.ID) (address string, err error) {
	passed := c.awaitRaftGate(id, func(config stalecopy.Configuration) bool {
		var start int64
		if !slices.Contains(config.Members, id) {
			address, _ = c.cfg.Discovery.Address(id.Node(), id.Instance())
		} else if start, address, _ = c.copies.Accepted(id); c.mesh.Link(id) == nil {
			return false // Without an open link, this node cannot tell which process is at the address.
		}
		return c.copies.MayUseRaft(id, start, config, time.Now())
	})
	if !passed {
		return "", errNotChecked
	}
	return address, nil
}

func (c *Checker) awaitRaftGate(id member.ID, open func(stalecopy.Configuration) bool) bool {
	timeout := time.After(raftGateTimeout)
	for {
		linked := c.cfg.Raft.Changed()          // This channel also signals each new link.
		running := c.cfg.Raft.Instance() != nil // Wait until Raft runs. Until then the configuration is empty, and the open callback would accept any peer.
		config := stalecopy.Configuration{Members: c.cfg.Raft.Peers(), Voters: c.cfg.Raft.PeerVoters()}
		if running && open(config) {
			return true
		}
		if slices.Contains(config.Members, id) {
			c.mesh.Connect(id)
		}
		select {
		case <-linked:
		case <-time.After(raftGateInterval):
		case <-timeout:
			return false
		case <-c.cfg.Tasks.Stopping():
			return false
		}
	}
}

// OnLeaderKnown is called when this node knows a leader. For the detection of stale copies of a data
// directory, it records that this node has taken part in the cluster since it restarted (see
// [stalecopy.Standing]). It pings the other members at once, so that they record this too.
func (c *Checker) OnLeaderKnown() {
	if c.copies.Establish() {
		c.mesh.PingAll()
	}
}

// Warnings describes the stale copies and clones that this node has seen recently.
func (c *Checker) Warnings() (texts []string) {
	for _, id := range c.cfg.Raft.Peers() {
		if c.copies.flagged(id) {
			texts = append(texts, StaleCopyText(id.Node()))
		}
	}
	if c.copies.flagged(c.cfg.Raft.Self()) {
		texts = append(texts, objectionText(c.cfg.Raft.Self().Node()))
	}
	return texts
}

// StaleCopyText explains to an operator why a process of a node was rejected.
func StaleCopyText(node string) string {
	return node + " was started on an older copy of its data directory, or on a clone of one that is in use, and this node rejected that process. " +
		"Stop it if it still runs, and keep its directory. If no other " + node + " is running, start it on its latest directory"
}

func objectionText(node string) string {
	return "another member reports that " + node + " was started on an older copy of its data directory, or that a second " + node + " is running. " +
		"This process keeps running because it has already taken part in the cluster, but acknowledged changes may be missing. " +
		"Keep every data directory, and compare them with: spoolraft cluster recover --data DIR"
}

// Record returns what this node remembers about a member in order to recognize when that member runs on an
// outdated copy of its data directory. The second result reports whether this node has such a record,
// which shows that the member has taken part in the cluster.
func (c *Checker) Record(id member.ID) (stalecopy.Record, bool) { return c.copies.Record(id) }

// MemoryLimit returns the memory limit that a member last reported, or 0.
func (c *Checker) MemoryLimit(id member.ID) int64 {
	record, _ := c.Record(id)
	return record.Memory
}

// Flagged reports whether a process that runs as the given member was recently rejected as a stale copy or
// a clone.
func (c *Checker) Flagged(id member.ID) bool { return c.copies.flagged(id) }

// Forget drops what the checker knows about a member's processes. Call it when the member has been removed
// from the cluster.
func (c *Checker) Forget(id member.ID) { c.copies.forget(id) }

// EverApplied returns the highest index that this node has applied, in this process or an earlier one.
func (c *Checker) EverApplied() uint64 { return c.copies.noteApplied(c.cfg.Applied()) }

// Run saves what this node knows of the members' progress, such as each member's highest applied index.
// These records reveal a member whose data directory is an outdated copy. Run saves them periodically and
// when the node stops.
func (c *Checker) Run(stop <-chan struct{}) {
	for stopped := false; !stopped; {
		select {
		case <-time.After(recordsSaveInterval):
		case <-stop:
			stopped = true
		}
		if err := c.copies.save(c.EverApplied()); err != nil {
			c.cfg.Log.Warn("cannot save the members' progress, so this node may miss a stale copy after it restarts", "error", err)
		}
	}
}
