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

	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/diskspace"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// Overview is a cluster as one of its nodes sees it.
type Overview struct {
	ClusterID string
	Term      uint64
	Leader    string // "" if no leader is known
	SeenBy    string // the node that reported this overview: the leader or, if the leader was unreachable, the node that was asked
	Voters    int
	Well      int  // the number of healthy voters: reachable, up to date, compatible, with disk space and able to restart
	Healthy   bool // whether there is a leader that a quorum can use, and a quorum of healthy voters
	MayFail   int  // how many more voters can fail without a loss of quorum
	Members   []Member

	warning.List // the problems that need an operator
}

// These are the values of [Member.Role].
const (
	RoleLeader   = "leader"
	RoleVoter    = "voter"
	RoleNonVoter = "non-voter" // The member is catching up, and will then become a voter.
	RoleJoining  = "joining"   // The node is waiting to be added.
)

// Member is one node in an [Overview]. For an unreachable node, only the name, the role and the
// time of the last contact are known.
type Member struct {
	Name          string
	Instance      string
	Role          string
	Reachable     bool
	LastContactMs int64 // the time since the last contact, or -1 if there was none since the reporting node started

	PeerAddress, APIAddress, GossipAddress string
	Version                                string

	AppliedIndex  uint64 // the last log entry that the member has applied
	CommitIndex   uint64
	LagEntries    uint64 // how many log entries the member is behind the reporting node
	ClockOffsetMs int64  // how far the member's clock is ahead of the reporting node's clock
	StateIndex    uint64 // the log index that StateHash belongs to
	StateHash     string // the state's digest, in hexadecimal
	Diverged      bool   // the member's state differs from the reporting node's at the same index, which is a bug
	DiskFull      bool
	Outdated      bool // the member's version cannot read the log, so the member receives no entries

	Full            string // the resource that the member has exhausted: "memory", "disk" or ""
	MemoryBytes     int64  // the member's memory limit, or 0 if it is unknown
	MemoryUsedBytes int64  // the memory that the member uses
	DiskBytes       uint64 // the size of the member's data disk
	DiskFreeBytes   uint64

	MissingPayloadBytes int64 `json:",omitempty"` // payload bytes that the member has yet to fetch from other members

	// Behind is a one-word reason why the member does not keep up with the log, and
	// BehindDetail is a human-readable one. Both are empty if the member keeps up.
	Behind       string `json:",omitempty"`
	BehindDetail string `json:",omitempty"`
}

// overviewTimeout is how long a node waits for the leader to report the cluster's status before it answers
// from its own knowledge. It also limits the wait for the peers' answers to a history query.
const overviewTimeout = time.Second

// Overview returns the cluster's status as the leader sees it or, if the leader is unreachable,
// as this node does.
func (n *Node) Overview(ctx context.Context) Overview {
	ctx, cancel := context.WithTimeout(ctx, overviewTimeout)
	defer cancel()
	if a := n.askLeaderOnce(ctx, adminRequest{Op: adminOverview}); a.Overview != nil {
		return *a.Overview
	}
	return n.ownView()
}

func (m *Member) id() member.ID { return member.IDOf(m.Name, m.Instance) }

func (m *Member) well() bool {
	return m.Reachable && m.Behind == "" && m.MissingPayloadBytes == 0 && !m.DiskFull && !m.Outdated
}

// ownView returns the cluster's status as this node sees it.
func (n *Node) ownView() Overview {
	o, _ := n.survey()
	return o
}

// survey returns the cluster's status as this node sees it, and the faults among its warnings.
func (n *Node) survey() (Overview, []health.Fault) {
	leader := n.raft.LeaderID()
	o := Overview{ClusterID: n.acceptedCluster(), Term: n.raft.Term(), Leader: leader.Node(), SeenBy: n.self.Node()}
	for _, s := range n.raft.Servers() {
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
	o.List = n.warnings()
	leads := leader == n.self && n.raft.Serving()
	follows := leader != "" && n.mesh.LeaderLink() != nil // An election may have ended since the overview named no leader.
	faults := n.judge(&o, leads || follows)
	return o, faults
}

// warnings returns the known problems that the members' fields do not show.
func (n *Node) warnings() (w warning.List) {
	if n.raft.Instance() == nil {
		w.Append(n.joiner.Warnings())
	}
	if n.Isolated() {
		w.Add(warning.Isolated, "this is an isolated copy for a drill: no node can join it, and its channels reach no outside system")
	}
	w.Append(n.clockWarnings())
	if ahead := n.logTimeAhead(); ahead > 0 {
		w.Add(warning.LogTimeAhead, n.aheadWarning(ahead))
	}
	w.Add(warning.VersionMismatch, n.versions.Warnings()...)
	w.Add(warning.UpgradeHeld, n.upgradeWarnings()...)
	w.Add(warning.StaleCopy, n.checker.Warnings()...)
	w.Add(warning.AddressUnreachable, n.mesh.AddressWarnings()...)
	w.Add(warning.PayloadsDamaged, n.repair.Warnings()...)
	for _, s := range n.raft.Servers() {
		if id := member.ID(s.ID); n.payloadsOf(id).RepairFails {
			w.Add(warning.PayloadsDamaged, id.Node()+" can neither read nor repair some of its payloads, and its log may grow until it can: "+
				"check its disk and the permissions of its files, or replace the node")
		}
	}
	w.Append(n.meetingView().Warnings())
	for _, s := range n.capacity.Shortages() {
		w.Add(s.Warning(n.resourcesOf(s.Node)))
	}
	for _, id := range n.raft.Members() {
		w.Append(diskWarnings(id.Node(), n.statusOf(id)))
	}
	return w
}

// resourcesOf returns the memory and disk use of the member with the given name.
func (n *Node) resourcesOf(name string) mesh.Resources {
	for _, id := range n.raft.Members() {
		if id.Node() == name {
			return n.statusOf(id).Resources
		}
	}
	return mesh.Resources{}
}

// clockWarnings names the members whose clocks are far off.
func (n *Node) clockWarnings() (w warning.List) {
	if d := n.logTime.Dispute(); d != nil {
		w.Add(warning.ClocksDisagree, d.Error())
		return w
	}
	if !n.logTime.Trusted() {
		return w
	}
	for _, s := range n.raft.Servers() {
		id := member.ID(s.ID)
		if ahead := n.clock.FarOff(id); ahead != 0 {
			w.Add(warning.ClockWrong, clockWarning(id.Node(), ahead, s.Suffrage == raft.Voter))
		}
	}
	return w
}

func clockWarning(name string, ahead time.Duration, votes bool) string {
	direction := "ahead of"
	if ahead < 0 {
		direction = "behind"
	}
	effect := ""
	if !votes {
		effect = ", so it does not become a voter"
	}
	return fmt.Sprintf("the clock of %s is %v %s the cluster's time%s: fix time synchronisation on that machine. "+
		"If the other clocks are the wrong ones, see docs/operations/clock-steps.md before you correct them",
		name, ahead.Abs().Round(time.Second), direction, effect)
}

func diskWarnings(name string, s mesh.Status) (w warning.List) {
	if s.DiskOld > 0 && (s.Lacks == fsm.OnDisk || s.Full) {
		w.Add(warning.OldData, name+" is short of disk space, and its "+diskspace.OldData(s.DiskOld))
	}
	if s.DiskRefuses {
		w.Add(warning.DiskRefuses, "the disk of "+name+" is full, although it reports free bytes: check its inodes (df -i) and its quota")
	}
	if files := s.Health.Damaged; len(files) > 0 {
		w.Add(warning.FilesDamaged, name+" could not restart, because of missing or damaged files: "+strings.Join(files, ", ")+
			". Keep it running. If it does not repair them, take a backup and see docs/operations/damaged-data.md#a-node-could-not-restart")
	}
	return w
}

func (n *Node) upgradeWarnings() []string {
	holders := n.versions.Holders()
	if len(holders) == 0 {
		return nil
	}
	rollback := "you can still roll back"
	for _, id := range n.raft.Peers() {
		if _, reached := n.mesh.View(id); !reached { // It may have recorded the new version just before it died.
			rollback = "you can roll back only if no attempt to finish it was interrupted"
		}
	}
	return []string{"the upgrade is held by " + strings.Join(holders, ", ") + ", so new features wait, and " + rollback + ": " +
		"when every node runs the new release, make it permanent with spoolraft cluster finish-upgrade"}
}

// joiners returns the nodes that are not members yet, which may include this node.
func (n *Node) joiners(members []Member) (joining []Member) {
	ids := n.membership.Applicants()
	if n.identity.Retired() == nil {
		ids = append(ids, n.self)
	}
	for _, id := range ids {
		if !slices.ContainsFunc(members, func(m Member) bool { return m.id() == id }) {
			m := n.member(id)
			m.Role, m.Reachable = RoleJoining, true
			joining = append(joining, m)
		}
	}
	return joining
}

// member returns what this node knows about a member.
func (n *Node) member(id member.ID) Member {
	m := Member{Name: id.Node(), Instance: id.Instance(), LastContactMs: -1, Reachable: n.mesh.Alive(id)}
	v, known := n.mesh.View(id)
	if id == n.self {
		v, known, m.LastContactMs = mesh.View{Status: n.peerStatus()}, true, 0
		v.Behind = mesh.JudgeProgress(&v.Status, n.dueIndex(time.Now()))
	} else if last := n.mesh.Contact(id).Heard; !last.IsZero() {
		m.LastContactMs = time.Since(last).Milliseconds()
	}
	m.PeerAddress, _ = n.discovery.Address(m.Name, m.Instance)
	if !known {
		return m
	}
	host, _, _ := net.SplitHostPort(m.PeerAddress)
	m.APIAddress, m.GossipAddress = reachableAt(v.API, host), reachableAt(v.Gossip, host)
	m.Version, m.AppliedIndex, m.CommitIndex, m.LagEntries = v.Version, v.Applied, v.Commit, v.Lag
	m.ClockOffsetMs, m.Diverged, m.DiskFull = v.Offset.Milliseconds(), v.Differs, v.Full
	m.Full, m.MemoryBytes, m.MemoryUsedBytes, m.DiskBytes, m.DiskFreeBytes = v.Lacks, v.Memory, v.MemoryUsed, v.Disk, v.DiskFree
	m.MissingPayloadBytes, m.Behind, m.BehindDetail = v.MissingBytes, v.Behind.Reason, v.Behind.Detail
	m.Outdated = id != n.self && n.mesh.Contact(id).Knows < n.versions.LogVersion()
	if len(v.Hashes) > 0 {
		latest := v.Hashes[len(v.Hashes)-1]
		m.StateIndex, m.StateHash = latest.Index, fmt.Sprintf("%016x", latest.Hash)
	}
	return m
}

// reachableAt replaces the host of a wildcard listen address with the given host.
func reachableAt(address, host string) string {
	h, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(h); err == nil && (h == "" || (ip != nil && ip.IsUnspecified())) {
		return net.JoinHostPort(host, port)
	}
	return address
}

// watchMembers logs once when a member becomes unreachable, and once when it returns. It takes no
// other action, because it cannot distinguish a crash from a partition. It also logs members whose
// version cannot read the log.
func (n *Node) watchMembers(stop <-chan struct{}) {
	tick := time.NewTicker(n.cfg.tuning.pingInterval)
	defer tick.Stop()
	logged, outdated := make(map[member.ID]bool), make(map[member.ID]bool)
	for {
		select {
		case <-tick.C:
		case <-stop:
			return
		}
		for _, id := range n.raft.Peers() {
			is := n.member(id).Outdated || slices.Contains(n.mesh.TooOld(), id) && !n.versions.BelowFloor()
			if is && !outdated[id] {
				n.log.Warn("a member runs a version that cannot read the cluster's log, so it receives no entries and does not count toward the quorum: start it with the version of the other nodes", "peer", id)
			}
			outdated[id] = is
		}
		missing, tooOld := n.mesh.Missing(), n.mesh.TooOld()
		for _, id := range missing {
			if !logged[id] && !slices.Contains(tooOld, id) {
				logged[id] = true
				n.log.Warn("a member of the cluster is unreachable. It stays a member. Bring it back on its data directory. If that is lost and the cluster has a leader, "+
					"replace it as docs/operations/recovery.md says, or remove it with: spoolraft cluster remove "+id.Node(), "peer", id, "for", n.cfg.tuning.goneAfter.String(), "error", n.mesh.Contact(id).Failure)
			}
		}
		for id := range logged {
			if !slices.Contains(missing, id) {
				delete(logged, id)
				if n.raft.IsPeer(id) {
					n.log.Info("a member of the cluster is reachable again", "peer", id)
				}
			}
		}
	}
}

// Missing returns the names of the members that have been unreachable for a while.
func (n *Node) Missing() (names []string) {
	if n.raft.Instance() == nil {
		return nil
	}
	for _, id := range n.mesh.Missing() {
		names = append(names, id.Node())
	}
	return names
}
