package raftcontract

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestAVoteBelongsToTheAddress(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.start()
		preVote := &raft.RequestPreVoteRequest{RPCHeader: from("self", "new"), Term: 5, LastLogIndex: 1, LastLogTerm: 1}
		if !r.call(preVote).(*raft.RequestPreVoteResponse).Granted || !r.votesFor(from("self", "new")) {
			t.Error("an unknown candidate with a voter's ID was rejected")
		}
		if r.votesFor(from("self", "other")) {
			t.Error("two candidates with the same ID got a vote in one term")
		}
	})
}

func TestTheKeysOfAVote(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.start()
		before := len(r.keysWritten.all())
		if !r.votesFor(from("peer", "peer")) {
			t.Fatal(`the error "not found" prevented the first vote`)
		}
		if got, want := r.keysWritten.all()[before:], []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"}; !slices.Equal(got, want) {
			t.Errorf("a vote wrote %v, want %v", got, want)
		}
	})
}

func TestTimeoutNowNeedsNoTransfer(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.start()
		r.accepts(raft.AppendEntriesRequest{})
		r.call(&raft.TimeoutNowRequest{RPCHeader: from("self", "self")})
		if votes := r.votes.all(); len(votes) != 1 || !votes[0].LeadershipTransfer || r.preVotes.Load() > 0 {
			t.Errorf("the node asked for %d pre-votes and the votes %+v", r.preVotes.Load(), votes)
		}
	})
}

func TestALowerHeartbeatTimeoutRestartsTheTimers(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		reload := func(election time.Duration) {
			c := r.node.ReloadableConfig()
			c.ElectionTimeout = election
			for _, c.HeartbeatTimeout = range []time.Duration{timeout + 1, timeout} {
				r.must(r.node.ReloadConfig(c))
			}
			synctest.Wait()
		}
		r.deniesVotes.Store(true)
		r.start()
		if reload(timeout + 1); r.node.State() != raft.Candidate {
			t.Fatal("a follower that never had a leader did not start an election")
		}
		reload(100 * timeout)
		if pass(3 * timeout); r.preVotes.Load() != 1 {
			t.Fatal("the running election was not extended")
		}
		reload(timeout + 1)
		if pass(3 * timeout); r.preVotes.Load() == 1 {
			t.Error("the running election was not shortened")
		}
	})
}
