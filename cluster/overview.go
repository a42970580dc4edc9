package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// Overview is a cluster as one of its nodes sees it.
type Overview struct {
	ClusterID string
	Term      uint64
	Leader    string // "": none is known
	SeenBy    string // whose view this is: the leader's, where it could be asked
	Voters    int
	Well      int      // voters that can be reached, are up to date, get the log and have disk space
	Healthy   bool     // there is a leader, and a majority of the voters is well
	MayFail   int      // how many more of the voters the cluster can lose and go on
	Warnings  []string // what somebody has to look after, in sentences
	Members   []Member
}

// The roles of members.
const (
	RoleLeader   = "leader"
	RoleVoter    = "voter"
	RoleNonVoter = "non-voter" // it is catching up and gets a vote then
	RoleJoining  = "joining"   // it waits to be taken in
)

// Member is one node in an [Overview]. What is known of a node that cannot be
// reached is its name, its role and when it was last heard of.
type Member struct {
	Name          string
	Instance      string
	Role          string
	Reachable     bool
	LastContactMs int64 // how long ago; -1: not since the node that tells this was started

	PeerAddress, APIAddress, GossipAddress string
	Version                                string

	AppliedIndex  uint64 // of the log
	CommitIndex   uint64
	LagEntries    uint64 // behind the node whose view this is
	ClockOffsetMs int64  // ahead of that node's clock
	StateIndex    uint64 // after which the state had the digest
	StateHash     string // hexadecimal
	Diverged      bool   // its state was not that of the other at the same index: a bug
	DiskFull      bool
	Outdated      bool // it runs a version that can't read the log any more, and gets none of it

	Full            string // what it has too little of to take more: memory, disk; "": none
	MemoryBytes     int64  // that its process may use, 0: not known
	MemoryUsedBytes int64  // that it keeps
	DiskBytes       uint64 // of the disk of its data
	DiskFreeBytes   uint64

	MissingPayloadBytes int64 `json:",omitempty"` // that it has yet to fetch from other members

	// Behind says why the member does not keep up with the log, in one word, and BehindDetail says it
	// for people. Both are empty if it does.
	Behind       string `json:",omitempty"`
	BehindDetail string `json:",omitempty"`
}

// overviewTimeout is how long the leader may take until this node's own view has
// to do.
const overviewTimeout = time.Second

// Overview tells how the cluster is: as its leader sees it, or where that cannot
// be asked, as this node does.
func (n *Node) Overview(ctx context.Context) Overview {
	ctx, cancel := context.WithTimeout(ctx, overviewTimeout)
	defer cancel()
	if a := n.askLeaderOnce(ctx, adminRequest{Op: adminOverview}); a.Overview != nil {
		n.addProgress(ctx, a.Overview)
		return *a.Overview
	}
	return n.ownView()
}

// addProgress completes the overview of a leader whose release cannot tell that a member is stuck.
// That matters most during the upgrade, when the operator is about to stop the next node.
func (n *Node) addProgress(ctx context.Context, o *Overview) {
	if l := n.mesh.leaderLink(); l == nil || l.Process().LogVersion >= reportsProgress {
		return
	}
	n.mesh.refreshLagging(ctx)
	for i := range o.Members {
		m := &o.Members[i]
		seen := n.member(member.IDOf(m.Name, m.Instance))
		m.Behind, m.BehindDetail = seen.Behind, seen.BehindDetail
	}
	o.countVoters(o.Healthy)
}

// reportsProgress is the log version of the first release whose overview has [Member.Behind].
const reportsProgress fsm.Version = 28

// countVoters derives the cluster's health from its members, and from whether a leader serves.
func (o *Overview) countVoters(led bool) {
	o.Voters, o.Well, o.MayFail = 0, 0, 0
	for _, m := range o.Members {
		if m.Role != RoleVoter && m.Role != RoleLeader {
			continue
		}
		o.Voters++
		if m.Reachable && m.LagEntries <= maxLag && m.Behind == "" && m.MissingPayloadBytes == 0 && !m.DiskFull && !m.Outdated {
			o.Well++
		}
	}
	quorum := o.Voters/2 + 1
	if o.Healthy = led && o.Well >= quorum; o.Healthy {
		o.MayFail = o.Well - quorum
	}
}

// ownView is the cluster as this node sees it.
func (n *Node) ownView() Overview {
	leader := n.raft.leaderID()
	o := Overview{ClusterID: n.identity.clusterID(), Term: n.raft.term(), Leader: leader.Node(), SeenBy: n.self.Node()}
	for _, s := range n.raft.servers() {
		id := member.ID(s.ID)
		m := n.member(id)
		switch {
		case s.Suffrage != raft.Voter:
			m.Role = RoleNonVoter
		case id == leader:
			m.Role = RoleLeader
		default:
			m.Role = RoleVoter
		}
		o.Members = append(o.Members, m)
	}
	o.Members = append(o.Members, n.joiners(o.Members)...)
	slices.SortFunc(o.Members, func(a, b Member) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Instance, b.Instance))
	})
	o.Warnings = n.warnings()
	o.countVoters(n.raft.serving() || n.mesh.leaderLink() != nil)
	return o
}

// warnings are what this node knows to be wrong beside what the members show.
func (n *Node) warnings() (texts []string) {
	if d := n.clock.steady.last.Load().dispute; d != nil {
		texts = append(texts, d.Error())
	}
	texts = append(texts, n.checker.warnings()...)
	texts = append(texts, n.repair.warnings()...)
	if text := n.apart(); text != "" {
		texts = append(texts, text)
	}
	if full := n.capacity.full.Load(); full != nil {
		texts = append(texts, full.Name+" has too little "+full.On+" left, so sends are rejected: ack or delete messages, or give it more "+full.On)
	}
	return texts
}

// joiners are the nodes that are no members yet, this one among them.
func (n *Node) joiners(members []Member) (joining []Member) {
	ids := n.membership.applicants.current()
	if n.identity.retired.Load() == nil {
		ids = append(ids, n.self)
	}
	for _, id := range ids {
		if !slices.ContainsFunc(members, func(m Member) bool { return member.IDOf(m.Name, m.Instance) == id }) {
			m := n.member(id)
			m.Role, m.Reachable = RoleJoining, true
			joining = append(joining, m)
		}
	}
	return joining
}

// member is what this node knows of one.
func (n *Node) member(id member.ID) Member {
	m := Member{Name: id.Node(), Instance: id.Instance(), LastContactMs: -1, Reachable: n.mesh.alive(id)}
	v, known := n.mesh.view(id)
	if id == n.self {
		v, known, m.LastContactMs = peerView{peerStatus: n.peerStatus()}, true, 0
		v.behind = judgeProgress(&v.peerStatus, n.dueIndex(time.Now()))
	} else if last := n.mesh.contact(id).heard; !last.IsZero() {
		m.LastContactMs = time.Since(last).Milliseconds()
	}
	m.PeerAddress, _ = n.discovery.Address(m.Name, m.Instance)
	if !known {
		return m
	}
	host, _, _ := net.SplitHostPort(m.PeerAddress)
	m.APIAddress, m.GossipAddress = reachableAt(v.API, host), reachableAt(v.Gossip, host)
	m.Version, m.AppliedIndex, m.CommitIndex, m.LagEntries = v.Version, v.Applied, v.Commit, v.lag
	m.ClockOffsetMs, m.Diverged, m.DiskFull = v.offset.Milliseconds(), v.differs, v.Full
	m.Full, m.MemoryBytes, m.MemoryUsedBytes, m.DiskBytes, m.DiskFreeBytes = v.Lacks, v.Memory, v.MemoryUsed, v.Disk, v.DiskFree
	m.MissingPayloadBytes, m.Behind, m.BehindDetail = v.MissingBytes, v.behind.Reason, v.behind.Detail
	m.Outdated = id != n.self && n.mesh.contact(id).knows < n.versions.logVersion()
	if len(v.Hashes) > 0 {
		latest := v.Hashes[len(v.Hashes)-1]
		m.StateIndex, m.StateHash = latest.Index, fmt.Sprintf("%016x", latest.Hash)
	}
	return m
}

// reachableAt fills in the host of an address at which a node listens on all of
// its own.
func reachableAt(address, host string) string {
	h, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(h); err == nil && (h == "" || (ip != nil && ip.IsUnspecified())) {
		return net.JoinHostPort(host, port)
	}
	return address
}

// watchMembers says once when a member is not heard of any more, and once when it
// is heard of again. Nothing else is done about it: nobody can tell one that has
// died from one that is cut off. It also names those that get nothing of the log, and
// those that are of another cluster.
func (n *Node) watchMembers(stop <-chan struct{}) {
	tick := time.NewTicker(n.cfg.tuning.pingInterval)
	defer tick.Stop()
	told, outdated, apart := make(map[member.ID]bool), make(map[member.ID]bool), ""
	for {
		select {
		case <-tick.C:
		case <-stop:
			return
		}
		for _, id := range n.raft.peers() {
			is := n.member(id).Outdated
			if is && !outdated[id] {
				n.log.Warn("a member runs a version that cannot read the cluster's log, so it receives no entries and does not count toward the quorum: start it with the version of the other nodes", "peer", id)
			}
			outdated[id] = is
		}
		if text := n.apart(); text != apart {
			if apart = text; text != "" {
				n.log.Error(text)
			}
		}
		missing := n.mesh.missing()
		for _, id := range missing {
			if !told[id] {
				told[id] = true
				n.log.Warn("a member of the cluster is unreachable. It stays a member. Bring it back on its data directory. If that is lost and the cluster has a leader, "+
					"start it on a new directory or remove it with: spoolraft cluster remove "+id.Node(), "peer", id, "for", n.cfg.tuning.goneAfter.String(), "error", n.mesh.contact(id).failure)
			}
		}
		for id := range told {
			if !slices.Contains(missing, id) {
				delete(told, id)
				if n.raft.isPeer(id) {
					n.log.Info("a member of the cluster is reachable again", "peer", id)
				}
			}
		}
	}
}

// Missing names the members of which this node has not heard for a while.
func (n *Node) Missing() (names []string) {
	if n.raft.Load() == nil {
		return nil
	}
	for _, id := range n.mesh.missing() {
		names = append(names, id.Node())
	}
	return names
}
