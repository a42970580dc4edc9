package raftcontract

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestTheLeaderAppliesTheProposedSlice(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.lead()
		data := []byte("command")
		r.must(r.node.ApplyLog(raft.Log{Data: data}, 0).Error())
		if &r.applied.all()[0].Data[0] != &data[0] {
			t.Error("the state machine got a copy")
		}
	})
}

func TestARefusedProposalIsNotStored(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		var release func()
		r.onStore, release = r.hold()
		r.lead()
		r.losesEntries.Store(true)
		stored := r.node.Apply(nil, 0)
		synctest.Wait()
		late := r.node.Apply(nil, time.Second)
		release()
		synctest.Wait()
		r.accepts(raft.AppendEntriesRequest{})
		atFollower := r.node.Apply(nil, 0)

		if err := stored.Error(); !errors.Is(err, raft.ErrLeadershipLost) {
			t.Errorf("a stored entry of a deposed leader got %v", err)
		}
		if !errors.Is(late.Error(), raft.ErrEnqueueTimeout) || !errors.Is(atFollower.Error(), raft.ErrNotLeader) {
			t.Errorf("a busy leader returned %v, and a follower %v", late.Error(), atFollower.Error())
		}
		if last := r.node.LastIndex(); last != stored.Index() {
			t.Errorf("the log ends at %d instead of %d, so it has a refused entry", last, stored.Index())
		}
	})
}

func TestACommandActsOnlyThroughTheStateMachine(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.onApply, _ = r.hold()
		r.lead()
		before := len(r.keysWritten.all())
		if returns(r.node.Apply(nil, 0).Error) {
			t.Error("the proposal ended before it was applied")
		}
		if written := r.keysWritten.all()[before:]; r.node.CommitIndex() != 3 || len(written) > 0 {
			t.Errorf("committing up to %d wrote %v", r.node.CommitIndex(), written)
		}
	})
}

func TestALeaderStoresOnlyItsOwnEntries(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		var states record[raft.RaftState]
		r.onStore = func(l *raft.Log) {
			if l.Type == raft.LogCommand {
				states.add(r.node.State())
			}
		}
		r.lead()
		r.must(r.node.Apply(nil, 0).Error())
		r.accepts(raft.AppendEntriesRequest{PrevLogEntry: 3, PrevLogTerm: 2, Entries: commands(4, 4)})
		if got := states.all(); !slices.Equal(got, []raft.RaftState{raft.Leader, raft.Follower}) {
			t.Errorf("the node stored its own entry and its successor's as %v", got)
		}
	})
}

func TestASlowStateMachineDoesNotBlockTheLeader(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.onApply, _ = r.hold()
		r.lead()
		for range 128 {
			r.node.Apply(nil, time.Second)
			synctest.Wait()
		}
		if committed := r.node.CommitIndex() - 2; committed != 128 {
			t.Errorf("the leader stopped after %d entries", committed)
		}
	})
}

func TestTheConfigurationIsReadableDuringAWrite(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.onStore, _ = r.hold()
		r.lead()
		r.node.Apply(nil, 0)
		synctest.Wait()
		if !returns(func() error { return r.node.GetConfiguration().Error() }) {
			t.Error("GetConfiguration waits for the disk")
		}
	})
}
