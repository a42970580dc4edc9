package membership

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/leadership"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/versions"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// MaxMembers is the maximum number of members. A node that replaces a member may join even if the cluster
// is at this limit.
const MaxMembers = 16

const (
	maxPromoteLag = 64              // how many entries a non-voter may lag behind and still be promoted
	changeTimeout = 2 * time.Second // how long to wait for Raft to accept a configuration change
)

// Config holds what a [Manager] needs from its node.
type Config struct {
	Raft      *raftview.View
	Mesh      *mesh.Mesh
	Leader    *leadership.Role
	Confirmer *propose.Confirmer
	Versions  *versions.Gate
	Discovery discovery.Service
	Stop      <-chan struct{} // closed when the node shuts down
	Log       *slog.Logger

	PingInterval time.Duration
	GoneAfter    time.Duration // how long a member must be silent before it can be replaced
	PromoteAfter time.Duration // how long a new node must keep up with the log before it becomes a voter

	Payloads func(member.ID) mesh.PayloadStatus // reports whether a member lacks payloads
	ClockOff func(member.ID) bool               // reports whether a member's clock is far from the cluster's time
}

// Manager is the leader's side of the cluster's configuration. It admits, promotes and removes
// members, and carries out an operator's leadership transfer.
type Manager struct {
	cfg        Config
	applicants *applicants
	changing   chan struct{} // a lock that serializes changes, so that each decision sees the previous change
	vacated    string        // the name of the voter that the last change removed, or ""; only [Manager.Run] uses it
}

// NewManager returns a manager.
func NewManager(cfg Config) *Manager {
	return &Manager{cfg: cfg, applicants: newApplicants(), changing: make(chan struct{}, 1)}
}

// Applicants returns the nodes that are asking this node to add them to the cluster.
func (m *Manager) Applicants() []member.ID { return m.applicants.current() }

// Run changes the configuration one step at a time while this node leads.
func (m *Manager) Run(stop <-chan struct{}) {
	var last *raftview.Leadership
	keptUp := make(map[member.ID]time.Time) // for each non-voter, the time since which it has kept up with the log
	lifecycle.Every(min(joinRetryInterval, 2*m.cfg.PingInterval), stop, func() {
		current := m.cfg.Raft.Leadership()
		if current != last {
			clear(keptUp)
			m.applicants.clear()
		}
		last = current
		for current != nil && m.step(current, keptUp) && m.cfg.Raft.Leadership() == current {
		}
	})
}

// step makes the next configuration change, unless an operator's request is in progress. It reports
// whether it has removed a member. The caller then runs the next step at once, so that the member's
// replacement is promoted without delay.
func (m *Manager) step(current *raftview.Leadership, keptUp map[member.ID]time.Time) (removed bool) {
	select {
	case m.changing <- struct{}{}:
		defer func() { <-m.changing }()
	default:
		return false
	}
	committed := m.cfg.Raft.Committed()
	servers, index := m.survey(current, keptUp)
	for i := range servers {
		servers[i].heir = servers[i].id.Node() == m.vacated
	}
	c := nextChange(servers)
	if c.Kind == ChangeNone {
		return false
	}
	m.cfg.Log.Info("changing the members of the cluster", "change", c.Kind, "peer", c.ID)
	err := m.Apply(context.Background(), c, index)
	if err != nil {
		m.cfg.Log.Warn("cannot change the members of the cluster; retrying", "change", c.Kind, "peer", c.ID, "error", err)
	}
	removed = err == nil && c.Kind == ChangeRemove
	if removed && committed.Votes(c.ID) {
		m.vacated = c.ID.Node()
	} else if err == nil {
		m.vacated = ""
	}
	return removed
}

// survey describes the members of the committed configuration and the nodes that are asking to join, and
// returns that configuration's index. It also updates keptUp, which holds the time since which each
// non-voter has kept up with the log. If keptUp is nil, no member counts as caught up.
func (m *Manager) survey(current *raftview.Leadership, keptUp map[member.ID]time.Time) (servers []memberView, index uint64) {
	committed := m.cfg.Raft.Committed()
	for _, s := range committed.Servers {
		id := member.ID(s.ID)
		status, known := m.cfg.Mesh.View(id)
		v := memberView{id: id, voter: s.Suffrage == raft.Voter, alive: m.cfg.Mesh.Alive(id)}
		v.behind = id != m.cfg.Raft.Self() && (!known || status.Lags()) || m.cfg.Payloads(id).MissingBytes > 0
		v.lacksPayloads = m.cfg.Payloads(id).UnavailablePayloads > 0
		v.clockOff = m.cfg.ClockOff(id)
		v.gone = !v.alive && m.Gone(id, current)
		if !v.voter && keptUp != nil {
			if !known || !v.alive || !status.Settled || status.Lag > maxPromoteLag || status.Lags() {
				delete(keptUp, id)
			} else if _, already := keptUp[id]; !already {
				keptUp[id] = time.Now()
			}
			since, ok := keptUp[id]
			v.caughtUp = ok && time.Since(since) >= m.cfg.PromoteAfter && status.MissingBytes == 0
		}
		servers = append(servers, v)
	}
	for _, id := range m.applicants.current() {
		if !slices.ContainsFunc(servers, func(v memberView) bool { return v.id == id }) {
			servers = append(servers, memberView{id: id, joining: true, alive: true})
		}
	}
	return servers, committed.Index
}

// Gone reports whether a member has been unreachable for longer than [Config.GoneAfter]. Only the time
// since the current leadership began counts.
func (m *Manager) Gone(id member.ID, current *raftview.Leadership) bool {
	return id != m.cfg.Raft.Self() && min(m.cfg.Mesh.Silence(id), time.Since(current.Since)) > m.cfg.GoneAfter
}

var errNoConfiguration error = fsm.NotAppliedError("the leader does not know its members yet")

// Apply asks Raft to make a change, provided that the configuration still has the given index.
// If ctx ends first, the change may still be made.
func (m *Manager) Apply(ctx context.Context, c Change, index uint64) error {
	if index == 0 {
		return errNoConfiguration // Raft would treat the index 0 as matching any configuration.
	}
	r := m.cfg.Raft.Instance()
	id, address := raft.ServerID(c.ID), raft.ServerAddress(c.ID)
	var f raft.IndexFuture
	switch c.Kind {
	case ChangeAdd:
		f = r.AddNonvoter(id, address, index, changeTimeout)
	case ChangeRemove:
		f = r.RemoveServer(id, index, changeTimeout)
	case ChangePromote:
		f = r.AddVoter(id, address, index, changeTimeout)
	}
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return propose.Translate(err)
	case <-ctx.Done():
		return propose.Translate(context.Cause(ctx))
	case <-m.cfg.Stop: // Raft may never complete the future.
		return propose.Translate(raft.ErrRaftShutdown)
	}
}

// OnRemoved forgets a member whose removal has been committed.
func (m *Manager) OnRemoved(id member.ID) {
	m.applicants.drop(id)
	m.cfg.Mesh.Checker().Forget(id)
	m.cfg.Discovery.Forget(id.Node(), id.Instance())
}

// Admit responds to a join request. It does not change the configuration: [Manager.Run] adds the node
// later.
func (m *Manager) Admit(a JoinRequest) JoinResponse {
	if _, tookPart := m.cfg.Mesh.Checker().Record(a.ID()); tookPart && !a.Running {
		m.logRejection(a.ID(), mesh.StaleCopyText(a.NodeID))
		return JoinResponse{Why: storage.RetiredOlder.Error(), Warn: true, Lapse: mesh.LapseOlder}
	}
	current, isMember := m.cfg.Raft.Leadership(), slices.Contains(m.cfg.Raft.Members(), a.ID())
	if current == nil {
		if leader := m.cfg.Raft.RemoteLeader(); leader != "" {
			return JoinResponse{Leader: leader, Why: "the leader is being asked"}
		}
		if isMember { // The node may be an initial member that started late. Accept it even without a leader, because an election may need its vote.
			return JoinResponse{Welcome: true, Why: "waiting for a leader"}
		}
		why := m.describeNoQuorum()
		m.logRejection(a.ID(), why)
		return JoinResponse{Why: why, Warn: true}
	}
	response := JoinResponse{Leader: m.cfg.Raft.Self()}
	switch why, warn := m.objection(a.ID(), current); {
	case isMember: // The node is an initial member that started late, or it has just been added.
		response.Welcome, response.Why = true, "waiting for the leader's log"
	case a.Version != peer.ProtocolVersion:
		response.Why, response.Warn = "it uses another version of the peer protocol than this node", true
	case a.LastOp < m.cfg.Versions.LogVersion():
		response.Why, response.Warn = "its version cannot read the cluster's log: start it with the version of the other nodes", true
	case why != "":
		response.Why, response.Warn = why, warn
		if warn {
			m.logRejection(a.ID(), why)
		}
	case !a.Running:
		response.Welcome = true
	default:
		response.Welcome, response.Why = true, "waiting to be added"
		m.cfg.Discovery.Heard(a.Peer)
		m.applicants.add(a.ID())
	}
	return response
}

// objection returns the reason why a node cannot join now, or "". The second result is true if waiting
// will not help, so that the operator must be warned.
func (m *Manager) objection(id member.ID, current *raftview.Leadership) (why string, warn bool) {
	members, replaces := m.cfg.Raft.Members(), false
	for _, old := range members {
		if old == id || old.Node() != id.Node() {
			continue
		}
		switch {
		case m.cfg.Mesh.Alive(old):
			return fmt.Sprintf("another node of the cluster has the node id %q and is alive: give this one an id of its own", id.Node()), true
		case !m.Gone(old, current):
			return fmt.Sprintf("it will replace the previous node with the id %q once that has been unreachable for %v", id.Node(), m.cfg.GoneAfter), false
		}
		replaces = true
	}
	if len(members) >= MaxMembers && !replaces {
		return fmt.Sprintf("the cluster already has the maximum of %d members", len(members)), true
	}
	return "", false
}

func (m *Manager) logRejection(id member.ID, why string) {
	if m.applicants.shouldLogRejection(id) {
		m.cfg.Log.Warn("rejected a node that asked to join", "peer", id, "because", why)
	}
}

// describeNoQuorum explains to a node why a cluster without a leader cannot add it.
func (m *Manager) describeNoQuorum() string {
	reached, voters := []string{m.cfg.Raft.Self().Node()}, m.cfg.Raft.PeerVoters()
	for _, id := range voters {
		if m.cfg.Mesh.Link(id) != nil {
			reached = append(reached, id.Node())
		}
	}
	slices.Sort(reached)
	return fmt.Sprintf("the cluster has no leader and cannot add nodes: %d of its %d voters respond %v. If this lasts, start the other voters "+
		"on their own data directories; a node on a new directory does not count toward the quorum", len(reached), len(voters)+1, reached)
}
