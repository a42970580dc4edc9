package peer

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A commit notice tells a follower that an entry is committed as soon as that follower has stored it. The
// follower can then apply the entry one round trip sooner than if it waited for the leader's commit index
// to advance. The notice is an AppendEntries request without entries, whose commit index is the index of
// that entry.
//
// The leader sends a notice only for an entry of its own term that it has fsynced, and only if the leader
// and this follower form a quorum. The follower's Raft accepts the notice only if the follower has stored
// that entry too. A quorum then has the entry, so the entry is committed.

// notify sends a commit notice after the request a. The notice is an empty AppendEntries request that lets
// the follower treat the entries of a as committed once it has stored them. notify sends one only if that
// is safe and some follower is waiting for one of those entries. A follower waits for the entries that
// contain commands that it forwarded to the leader. Only such entries have Extensions.
func (p *pipeline) notify(a *raft.AppendEntriesRequest) error {
	index, term := lastOf(a)
	awaited := slices.ContainsFunc(a.Entries, func(e *raft.Log) bool { return len(e.Extensions) > 0 })
	if !awaited || term != a.Term || index <= a.LeaderCommitIndex || !p.t.isQuorumWith(p.follower, term) {
		return nil
	}
	if p.t.config.FsyncedUpTo(index) < index {
		p.t.config.AwaitFsync()
	}
	p.t.notices.add(p, term, index)
	writeAppend(p.w, &raft.AppendEntriesRequest{RPCHeader: a.RPCHeader, Term: term, PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: index}, true)
	return p.w.Flush()
}

// isQuorumWith reports whether this node and one follower form a quorum of the latest configuration. After
// reading the configuration, it checks that the term is still current. If the term has changed, the
// configuration may be that of a later leader.
func (t *Transport) isQuorumWith(follower raft.ServerID, term uint64) bool {
	r, voters, agreeing := t.config.Raft.Load(), 0, 0
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		if voters++; s.ID == follower || s.Address == t.config.Self {
			agreeing++
		}
	}
	return 2*agreeing > voters && r.CurrentTerm() == term
}

// notices remembers the highest index that a follower may have committed because of a commit notice. Such
// a notice tells a follower to treat an entry as committed as soon as the follower has stored it (see
// [pipeline.notify]). The leader's own commit index may still be lower.
type notices struct {
	furthest atomic.Pointer[notice]

	mu   sync.Mutex
	term uint64
	upTo map[raft.ServerID]noticesTo
}

// noticesTo holds the highest indexes that the leader has sent to one follower in commit notices.
type noticesTo struct {
	pipeline *pipeline // the follower's latest pipeline
	latest   uint64    // the highest index in a notice on that pipeline
	earlier  uint64    // the highest index in a notice on earlier pipelines
}

type notice struct{ term, index uint64 }

// add records that p's follower is about to be sent a commit notice for the entries up to index. Reads at
// the leader wait for the recorded entries, so call add before sending the notice.
func (n *notices) add(p *pipeline, term, index uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if term > n.term {
		n.term, n.upTo = term, make(map[raft.ServerID]noticesTo)
	}
	if term == n.term && !p.rejected {
		sent := n.upTo[p.follower]
		if sent.pipeline != p {
			sent = noticesTo{pipeline: p, earlier: max(sent.earlier, sent.latest)}
		}
		sent.latest = max(sent.latest, index)
		n.upTo[p.follower] = sent
		n.publish()
	}
}

// retract forgets the commit notices that were sent after a rejected request on the same pipeline, because
// the follower discards them. A commit notice lets a follower apply an entry before the leader does.
//
// A read at the leader therefore waits until the leader has applied every entry that a remembered notice
// covers. Without retract, a follower that rejects entries, for example because its disk is full, would
// make reads wait for entries that it cannot have applied.
func (n *notices) retract(p *pipeline, rejected *raft.AppendEntriesRequest) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p.rejected = true
	if sent := n.upTo[p.follower]; sent.pipeline == p {
		sent.latest = min(sent.latest, rejected.PrevLogEntry)
		n.upTo[p.follower] = sent
		n.publish()
	}
}

func (n *notices) publish() {
	furthest := notice{term: n.term}
	for _, sent := range n.upTo {
		furthest.index = max(furthest.index, sent.earlier, sent.latest)
	}
	n.furthest.Store(&furthest)
}

// Noticed returns the index of the last entry that a follower may have applied ahead of the leader because
// of a commit notice in the given term, or 0 if there is none. A commit notice tells a follower that an
// entry is committed as soon as that follower has stored it.
func (t *Transport) Noticed(term uint64) uint64 {
	if n := t.notices.furthest.Load(); n != nil && n.term == term {
		return n.index
	}
	return 0
}
