package raftcontract

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestAHeartbeatOnlyRenewsTheLease(t *testing.T) {
	for _, fails := range []bool{false, true} {
		run(t, func(t *testing.T, r *rig) {
			r.lead()
			r.deniesVotes.Store(true)
			r.losesEntries.Store(true)
			r.failsHeartbeats.Store(fails)
			r.node.Apply(nil, 0)
			if pass(3 * timeout); r.node.State() != raft.Leader || r.node.CommitIndex() != 2 {
				t.Errorf("after heartbeats with Success=%t, the node is a %v and has committed up to %d", !fails, r.node.State(), r.node.CommitIndex())
			}
		})
	}
}

func TestAnEmptyRequestChecksTheLogBeforeItCommits(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.start()
		r.accepts(raft.AppendEntriesRequest{PrevLogEntry: 1, PrevLogTerm: 1, Entries: commands(2, 3)})
		notice := func(index, term uint64) bool {
			return r.accepts(raft.AppendEntriesRequest{PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: index})
		}
		if notice(4, 5) || notice(2, 4) || r.node.CommitIndex() != 0 {
			t.Error("a request for an entry that the node lacks was accepted")
		}
		if !notice(2, 5) || !notice(1, 1) || r.node.CommitIndex() != 2 || r.node.LastIndex() != 3 {
			t.Errorf("the node has committed %d of %d entries, want 2 of 3", r.node.CommitIndex(), r.node.LastIndex())
		}
	})
}

// eagerPipeline sends more entries than it is given, returns no future, and responds when the test does.
type eagerPipeline struct {
	release   chan struct{}
	responses chan raft.AppendFuture
	firsts    record[uint64] // the first index of each request
}

const eagerEnd = 20

func (p *eagerPipeline) AppendEntries(a *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if len(a.Entries) > 0 {
		p.firsts.add(a.Entries[0].Index)
		<-p.release
		a.Entries = commands(eagerEnd, eagerEnd)
	}
	return nil, nil
}

func (p *eagerPipeline) Consumer() <-chan raft.AppendFuture { return p.responses }
func (p *eagerPipeline) Close() error                       { return nil }

// accepted is the response to a request that the library never made.
type accepted struct{ entries []*raft.Log }

func (accepted) Error() error     { return nil }
func (accepted) Start() time.Time { return time.Now() }

func (a accepted) Request() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{Term: 2, Entries: a.entries}
}

func (accepted) Response() *raft.AppendEntriesResponse {
	return &raft.AppendEntriesResponse{Term: 2, Success: true}
}

func TestAPipelineMayReplaceItsRequests(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		p := &eagerPipeline{release: make(chan struct{}), responses: make(chan raft.AppendFuture, 1)}
		r.pipeline = p
		r.lead()
		for r.node.LastIndex() <= eagerEnd {
			r.node.Apply(nil, 0)
			synctest.Wait()
		}
		close(p.release)
		if got, want := p.firsts.all(), []uint64{3, eagerEnd + 1}; !slices.Equal(got, want) {
			t.Errorf("the requests start at %v, want %v", got, want)
		}
		p.responses <- accepted{commands(15, 15)}
		if synctest.Wait(); r.node.CommitIndex() != 15 {
			t.Errorf("the response for entry 15 committed up to %d", r.node.CommitIndex())
		}
	})
}

func TestASingleRequestMayReplaceItsEntries(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		var firsts record[uint64]
		release := make(chan struct{})
		r.onSend = func(a *raft.AppendEntriesRequest) {
			if len(a.Entries) == 0 || a.Entries[0].Type != raft.LogCommand {
				return
			}
			firsts.add(a.Entries[0].Index)
			<-release
			a.Entries = []*raft.Log{{Index: eagerEnd, Term: a.Term}}
			r.losesEntries.Store(len(firsts.items) > 1)
		}
		r.lead()
		for r.node.LastIndex() <= eagerEnd {
			r.node.Apply(nil, 0)
			synctest.Wait()
		}
		close(release)
		if got, want := firsts.all(), []uint64{3, eagerEnd + 1}; !slices.Equal(got, want) || r.node.CommitIndex() != eagerEnd {
			t.Errorf("the requests start at %v, want %v, and %d entries are committed", got, want, r.node.CommitIndex())
		}
	})
}

func TestCommittedEntriesAreAppliedWhileMoreAreRead(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		const last = 2 + batchEntries
		applying := make(chan struct{}, last)
		r.onApply = func(*raft.Log) { applying <- struct{}{} }
		r.onRead = func(index uint64) {
			if index == last {
				select {
				case <-applying:
				case <-time.After(time.Second):
					t.Error("more than MaxAppendEntries were read before any was applied")
				}
			}
		}
		r.start()
		r.accepts(raft.AppendEntriesRequest{PrevLogEntry: 1, PrevLogTerm: 1, Entries: commands(2, last), LeaderCommitIndex: last})
	})
}

func TestAStartUsesNoCommandBeforeItSetsTheHeartbeatHandler(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.must(r.StoreLogs([]*raft.Log{{Index: 2, Term: 5}, {Index: 3, Term: 5}}))
		r.onLoaded = func() {
			if pass(3 * timeout); r.preVotes.Load() > 0 {
				t.Error("the node runs before it sets the handler")
			}
			r.must(r.StoreLogs(commands(2, 3))) // Only now do the commands have their data.
		}
		r.start()
		r.accepts(raft.AppendEntriesRequest{PrevLogEntry: 3, PrevLogTerm: 5, LeaderCommitIndex: 3})
		if got := r.applied.all(); len(got) != 2 || got[0].Data == nil || got[1].Data == nil {
			t.Errorf("the node did not read the commands again, and applied %+v", got)
		}
	})
}
