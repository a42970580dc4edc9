package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	maxMembers    = 16
	maxPromoteLag = 64              // entries that a non-voter may lag and still be promoted
	changeTimeout = 2 * time.Second // how long to wait for Raft to accept a configuration change
)

// membership is the leader's side of the cluster's configuration: it admits, promotes and
// removes members, and carries out an operator's leadership transfer.
type membership struct {
	raft      *raftView
	mesh      *mesh
	leader    *leaderRole
	confirmer *confirmer
	copies    *copyDetector
	versions  *versionGate
	payloads  func(member.ID) payloadStatus
	discovery discovery.Service
	tuning    *tuning
	stop      <-chan struct{}
	log       *slog.Logger

	applicants *applicants
	changing   chan struct{} // a lock, so that each change is decided on the result of the last
}

// run changes the configuration one step at a time while this node leads.
func (m *membership) run(stop <-chan struct{}) {
	var last *leadership
	keptUp := make(map[member.ID]time.Time) // since when each non-voter has kept up with the log
	every(min(joinRetryInterval, 2*m.tuning.pingInterval), stop, func() {
		current := m.raft.leadership.Load()
		if current != last {
			clear(keptUp)
			m.applicants.clear()
		}
		last = current
		for current != nil && m.step(current, keptUp) && m.raft.leadership.Load() == current {
		}
	})
}

// step makes the next change, unless an operator's request is in progress. It reports whether it
// has removed a member, whose replacement should then get its vote at once.
func (m *membership) step(current *leadership, keptUp map[member.ID]time.Time) (removed bool) {
	select {
	case m.changing <- struct{}{}:
		defer func() { <-m.changing }()
	default:
		return false
	}
	servers, index := m.survey(current, keptUp)
	c := nextChange(servers)
	if c.kind == changeNone {
		return false
	}
	m.log.Info("changing the members of the cluster", "change", c.kind, "peer", c.id)
	err := m.apply(context.Background(), c, index)
	if err != nil {
		m.log.Warn("cannot change the members of the cluster; retrying", "change", c.kind, "peer", c.id, "error", err)
	}
	return err == nil && c.kind == changeRemove
}

// survey describes the members of the committed configuration and the applicants, and returns
// that configuration's index. It updates keptUp; if that is nil, no member counts as caught up.
func (m *membership) survey(current *leadership, keptUp map[member.ID]time.Time) (servers []memberView, index uint64) {
	committed := m.raft.committed.Load()
	for _, s := range committed.servers {
		id := member.ID(s.ID)
		status, known := m.mesh.view(id)
		v := memberView{id: id, voter: s.Suffrage == raft.Voter, alive: m.mesh.alive(id)}
		v.behind = id != m.raft.self && (!known || status.lags()) || m.payloads(id).MissingBytes > 0
		v.lacksPayloads = m.payloads(id).UnavailablePayloads > 0
		v.gone = !v.alive && m.gone(id, current)
		if !v.voter && keptUp != nil {
			if !known || !v.alive || !status.Settled || status.lag > maxPromoteLag || status.lags() {
				delete(keptUp, id)
			} else if _, already := keptUp[id]; !already {
				keptUp[id] = time.Now()
			}
			since, ok := keptUp[id]
			v.caughtUp = ok && time.Since(since) >= m.tuning.promoteAfter && status.MissingBytes == 0
		}
		servers = append(servers, v)
	}
	for _, id := range m.applicants.current() {
		if !slices.ContainsFunc(servers, func(v memberView) bool { return v.id == id }) {
			servers = append(servers, memberView{id: id, joining: true, alive: true})
		}
	}
	return servers, committed.index
}

// gone reports whether a member has been unreachable for long enough, within the current leadership.
func (m *membership) gone(id member.ID, current *leadership) bool {
	return id != m.raft.self && min(m.mesh.silence(id), time.Since(current.since)) > m.tuning.goneAfter
}

var errNoConfiguration error = fsm.NotAppliedError("the leader does not know its members yet")

// apply asks Raft to make a change, provided that the configuration still has the given index.
// If ctx ends first, the change may still be made.
func (m *membership) apply(ctx context.Context, c change, index uint64) error {
	if index == 0 {
		return errNoConfiguration // To Raft, 0 means any configuration.
	}
	r := m.raft.Load()
	id, address := raft.ServerID(c.id), raft.ServerAddress(c.id)
	var f raft.IndexFuture
	switch c.kind {
	case changeAdd:
		f = r.AddNonvoter(id, address, index, changeTimeout)
	case changeRemove:
		f = r.RemoveServer(id, index, changeTimeout)
	case changePromote:
		f = r.AddVoter(id, address, index, changeTimeout)
	}
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return translate(err)
	case <-ctx.Done():
		return translate(context.Cause(ctx))
	case <-m.stop: // Raft may never complete the future.
		return translate(raft.ErrRaftShutdown)
	}
}

// onRemoved forgets a member whose removal has been committed.
func (m *membership) onRemoved(id member.ID) {
	m.applicants.drop(id)
	m.copies.forget(id)
	m.discovery.Forget(id.Node(), id.Instance())
}

// admit responds to a request to join. The node is added later, by run.
func (m *membership) admit(a joinRequest) joinResponse {
	if _, tookPart := m.copies.Record(a.ID()); tookPart && !a.Running {
		m.logRejection(a.ID(), staleCopyText(a.NodeID))
		return joinResponse{Why: storage.RetiredOlder.Error(), Warn: true, Lapse: lapseOlder}
	}
	current, isMember := m.raft.leadership.Load(), slices.Contains(m.raft.members(), a.ID())
	if current == nil {
		if leader := m.raft.remoteLeader(); leader != "" {
			return joinResponse{Leader: leader, Why: "the leader is being asked"}
		}
		if isMember { // An initial member that started late may have the vote that an election needs.
			return joinResponse{Welcome: true, Why: "waiting for a leader"}
		}
		why := m.describeNoQuorum()
		m.logRejection(a.ID(), why)
		return joinResponse{Why: why, Warn: true}
	}
	response := joinResponse{Leader: m.raft.self}
	switch why, warn := m.objection(a.ID(), current); {
	case isMember: // The node is an initial member that started late, or it has just been added.
		response.Welcome, response.Why = true, "waiting for the leader's log"
	case a.Version != peer.ProtocolVersion:
		response.Why, response.Warn = "it uses another version of the peer protocol than this node", true
	case known(a.LastOp) < m.versions.logVersion():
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
		m.discovery.Heard(a.Peer)
		m.applicants.add(a.ID())
	}
	return response
}

// objection says why a node cannot join now, or returns "". If warn is set, waiting will not help.
func (m *membership) objection(id member.ID, current *leadership) (why string, warn bool) {
	members, replaces := m.raft.members(), false
	for _, old := range members {
		if old == id || old.Node() != id.Node() {
			continue
		}
		switch {
		case m.mesh.alive(old):
			return fmt.Sprintf("another node of the cluster has the node id %q and is alive: give this one an id of its own", id.Node()), true
		case !m.gone(old, current):
			return fmt.Sprintf("it will replace the previous node with the id %q once that has been unreachable for %v", id.Node(), m.tuning.goneAfter), false
		}
		replaces = true
	}
	if len(members) >= maxMembers && !replaces {
		return fmt.Sprintf("the cluster already has the maximum of %d members", len(members)), true
	}
	return "", false
}

func (m *membership) logRejection(id member.ID, why string) {
	if m.applicants.shouldLogRejection(id) {
		m.log.Warn("rejected a node that asked to join", "peer", id, "because", why)
	}
}

// describeNoQuorum tells a node why a cluster without a leader cannot add it.
func (m *membership) describeNoQuorum() string {
	reached, voters := []string{m.raft.self.Node()}, m.raft.peerVoters()
	for _, id := range voters {
		if m.mesh.link(id) != nil {
			reached = append(reached, id.Node())
		}
	}
	slices.Sort(reached)
	return fmt.Sprintf("the cluster has no leader and cannot add nodes: %d of its %d voters respond %v. If this lasts, start the other voters "+
		"on their own data directories; a node on a new directory does not count toward the quorum", len(reached), len(voters)+1, reached)
}
