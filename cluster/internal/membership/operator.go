package membership

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file carries out an operator's requests on the leader.

// An operator's request fails with a *[Refusal] or with one of these errors.
var (
	// ErrRetry means that the request has not been completed here, and should be repeated at the
	// current leader.
	ErrRetry = errors.New("the request must be repeated at the current leader")
	// ErrHandedOver is like ErrRetry, but this node has given up its leadership for the request.
	ErrHandedOver = errors.New("the request must be repeated at the next leader")
	// errUnknown means that the request may still take effect.
	errUnknown = errors.New("the outcome of the request is unknown")
)

// Find returns the members that have the given node id, non-voters first.
func (m *Manager) Find(ctx context.Context, node string) (ids []member.ID, err error) {
	if !m.cfg.Confirmer.Await(ctx) {
		return nil, ErrRetry
	}
	var voters []member.ID
	for _, s := range m.cfg.Raft.Committed().Servers {
		switch id := member.ID(s.ID); {
		case id.Node() != node:
		case s.Suffrage == raft.Voter:
			voters = append(voters, id)
		default:
			ids = append(ids, id)
		}
	}
	return append(ids, voters...), nil
}

// exclusively runs an operator's request while no other membership or leadership change is in progress.
func (m *Manager) exclusively(ctx context.Context, request func() error) error {
	select {
	case m.changing <- struct{}{}:
		defer func() { <-m.changing }()
	case <-ctx.Done():
		return ErrRetry
	}
	m.cfg.Mesh.RefreshLagging(ctx)
	return request()
}

// Remove removes the given members, which all have the same node id. If some of them are unreachable,
// Remove keeps the reachable ones, because they have joined as replacements for the others.
func (m *Manager) Remove(ctx context.Context, ids []member.ID) error {
	return m.exclusively(ctx, func() error {
		if ids = m.withoutReplacements(ids); len(ids) == 0 {
			return ErrRetry
		}
		for _, id := range ids {
			if err := m.remove(ctx, id, ids); err != nil {
				return err
			}
		}
		return nil
	})
}

// withoutReplacements selects which of several members with the same node id to remove. If all of them are
// reachable, it selects all. Otherwise a reachable member is the replacement for an unreachable one, so it
// selects only the members that have left or are [Manager.Gone]. The result is empty while no member has
// been unreachable for long enough.
func (m *Manager) withoutReplacements(ids []member.ID) []member.ID {
	current := m.cfg.Raft.Leadership()
	if len(ids) < 2 || current == nil || !slices.ContainsFunc(ids, func(id member.ID) bool { return !m.cfg.Mesh.Alive(id) }) {
		return ids
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id member.ID) bool { return !m.cfg.Raft.HasLeft(id) && !m.Gone(id, current) })
}

// remove removes the member with the given id. The last argument lists every member that the operator's
// request removes. If id is this node, remove only transfers leadership to a member outside that list, and
// the new leader carries out the removal.
func (m *Manager) remove(ctx context.Context, id member.ID, all []member.ID) error {
	current := m.cfg.Raft.Leadership()
	if current == nil || !m.cfg.Confirmer.Await(ctx) {
		return ErrRetry
	}
	if m.cfg.Raft.HasLeft(id) {
		return nil
	}
	servers, index := m.survey(current, nil)
	if r := removalRefusal(servers, id); r != nil {
		return r
	}
	if id == m.cfg.Raft.Self() {
		return m.handOver(ctx, func(id member.ID, v mesh.View) bool { return !slices.Contains(all, id) && mesh.UpToDate(id, v) })
	}
	m.cfg.Log.Info("removing a member of the cluster at an operator's request", "peer", id)
	err := m.Apply(ctx, Change{ChangeRemove, id}, index)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fsm.ErrNotApplied):
		return ErrRetry
	}
	m.cfg.Log.Warn("the outcome of a member's removal is unknown", "peer", id, "error", err)
	return errUnknown
}

// Transfer moves leadership from one member to another. If the argument "to" is empty, any up-to-date
// voter may take over, and the request is complete once the member "from" no longer leads. After a
// successful transfer, Transfer returns [ErrHandedOver]. The caller then repeats the request at the new leader,
// where Transfer returns nil.
func (m *Manager) Transfer(ctx context.Context, from, to member.ID) error {
	return m.exclusively(ctx, func() error {
		if self := m.cfg.Raft.Self(); to == self || (to == "" && from != self) {
			return nil
		}
		current := m.cfg.Raft.Leadership()
		if current == nil || !m.cfg.Confirmer.Await(ctx) {
			return ErrRetry
		}
		if to == "" {
			return m.handOver(ctx, mesh.UpToDate)
		}
		servers, _ := m.survey(current, nil)
		if r := transferRefusal(servers, to); r != nil {
			return r
		}
		return m.handOver(ctx, mesh.OneOf(to))
	})
}

// handOver transfers leadership. After a success it returns [ErrHandedOver], because the operator's request
// must be repeated at the new leader.
func (m *Manager) handOver(ctx context.Context, eligible mesh.Eligibility) error {
	err := m.cfg.Leader.HandOver(ctx, eligible)
	switch self := m.cfg.Raft.Self().Node(); err {
	case nil:
		return ErrHandedOver
	case mesh.ErrNoSuccessor:
		return refusal(RefusedNoSuccessor, self,
			"%s is the leader, and no other voter is reachable and up to date. Nothing was changed. Bring another voter back first.", self)
	}
	m.cfg.Log.Warn("cannot transfer leadership", "error", err)
	return errUnknown
}
