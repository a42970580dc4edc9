package cluster

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file carries out an operator's membership requests on the leader.

// find returns the members with a node id, non-voters first.
func (m *membership) find(ctx context.Context, node string) adminAnswer {
	if !m.confirmer.await(ctx) {
		return adminAnswer{Verdict: adminElsewhere}
	}
	a := adminAnswer{Verdict: adminDone, Leader: m.raft.self}
	var voters []member.ID
	for _, s := range m.raft.committed.Load().servers {
		switch id := member.ID(s.ID); {
		case id.Node() != node:
		case s.Suffrage == raft.Voter:
			voters = append(voters, id)
		default:
			a.IDs = append(a.IDs, id)
		}
	}
	a.IDs = append(a.IDs, voters...)
	return a
}

// administer carries out a removal or a leadership transfer, one at a time.
func (m *membership) administer(ctx context.Context, r adminRequest) adminAnswer {
	select {
	case m.changing <- struct{}{}:
		defer func() { <-m.changing }()
	case <-ctx.Done():
		return adminAnswer{Verdict: adminElsewhere}
	}
	m.mesh.refreshLagging(ctx)
	switch r.Op {
	case adminRemove:
		return m.removeAll(ctx, r.IDs)
	case adminTransfer:
		return m.transfer(ctx, r.From, r.To)
	}
	return adminAnswer{Verdict: adminElsewhere}
}

func (m *membership) removeAll(ctx context.Context, ids []member.ID) adminAnswer {
	if ids = m.withoutReplacements(ids); len(ids) == 0 {
		return adminAnswer{Verdict: adminElsewhere}
	}
	for _, id := range ids {
		if a := m.remove(ctx, id, ids); a.Verdict != adminDone {
			return a
		}
	}
	return adminAnswer{Verdict: adminDone}
}

// withoutReplacements spares a reachable member if another with the same name is unreachable,
// because the reachable one is its replacement. It returns no ids until this leader can tell
// which member is gone.
func (m *membership) withoutReplacements(ids []member.ID) []member.ID {
	current := m.raft.leadership.Load()
	if len(ids) < 2 || current == nil || !slices.ContainsFunc(ids, func(id member.ID) bool { return !m.mesh.alive(id) }) {
		return ids
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id member.ID) bool { return !m.raft.hasLeft(id) && !m.gone(id, current) })
}

// remove removes one of the members in all. If that is this node, it transfers leadership and
// leaves the removal to its successor.
func (m *membership) remove(ctx context.Context, id member.ID, all []member.ID) adminAnswer {
	current := m.raft.leadership.Load()
	if current == nil || !m.confirmer.await(ctx) {
		return adminAnswer{Verdict: adminElsewhere}
	}
	if m.raft.hasLeft(id) {
		return adminAnswer{Verdict: adminDone}
	}
	servers, index := m.survey(current, nil)
	if r := removalRefusal(servers, id); r != nil {
		return adminAnswer{Verdict: adminRefused, Refusal: r}
	}
	if id == m.raft.self {
		return m.handOver(ctx, func(id member.ID, v peerView) bool { return !slices.Contains(all, id) && upToDate(id, v) })
	}
	m.log.Info("removing a member of the cluster at an operator's request", "peer", id)
	err := m.apply(ctx, change{changeRemove, id}, index)
	switch {
	case err == nil:
		return adminAnswer{Verdict: adminDone}
	case errors.Is(err, fsm.ErrNotApplied):
		return adminAnswer{Verdict: adminElsewhere}
	}
	m.log.Warn("the outcome of a member's removal is unknown", "peer", id, "error", err)
	return adminAnswer{Verdict: adminUnknown}
}

// transfer moves leadership to the member to or, if that is "", away from the member from. The
// request is done only when it is repeated at the new leader.
func (m *membership) transfer(ctx context.Context, from, to member.ID) adminAnswer {
	if self := m.raft.self; to == self || (to == "" && from != self) {
		return adminAnswer{Verdict: adminDone, Leader: self}
	}
	current := m.raft.leadership.Load()
	if current == nil || !m.confirmer.await(ctx) {
		return adminAnswer{Verdict: adminElsewhere}
	}
	if to == "" {
		return m.handOver(ctx, upToDate)
	}
	servers, _ := m.survey(current, nil)
	if r := transferRefusal(servers, to); r != nil {
		return adminAnswer{Verdict: adminRefused, Refusal: r}
	}
	return m.handOver(ctx, func(id member.ID, _ peerView) bool { return id == to })
}

// handOver calls [leaderRole.handOver] and converts its outcome to a response.
func (m *membership) handOver(ctx context.Context, eligible eligibility) adminAnswer {
	err := m.leader.handOver(ctx, eligible)
	switch self := m.raft.self.Node(); err {
	case nil:
		return adminAnswer{Verdict: adminElsewhere}
	case errNoSuccessor:
		return adminAnswer{Verdict: adminRefused, Refusal: refusal(RefusedNoSuccessor, self,
			"%s is the leader, and no other voter is reachable and up to date. Nothing was changed. Bring another voter back first.", self)}
	}
	m.log.Warn("cannot transfer leadership", "error", err)
	return adminAnswer{Verdict: adminUnknown}
}
