package sim

import (
	"hash/crc32"
	"sync"

	"github.com/hashicorp/raft"
)

// consensus checks Raft's own invariants against what the nodes store and apply. It outlives their
// processes, so it notices what a restart forgets.
type consensus struct {
	violate func(broken rule, format string, args ...any)

	mu        sync.Mutex
	voters    int // the minimum number of voters that the cluster can have now
	nodes     map[string]*promises
	ballots   map[ballot]int
	leaders   map[uint64]string // by term
	lastTerm  uint64            // the highest term that has had a leader
	entries   map[position]*content
	committed map[uint64]commit // by index; only entries with commands
	last      position          // the last entry that is committed
}

// promises are what a node must remember for as long as it keeps its data directory.
type promises struct {
	term  uint64
	vote  ballot
	named uint64 // the last term for which the node has stored a candidate
	held  uint64 // The log or a snapshot reaches at least this index.
}

type ballot struct {
	term      uint64
	candidate string
}

type position struct{ index, term uint64 }

type content struct {
	sum          uint32
	previousTerm uint64 // 0 if it is not known
}

type commit struct {
	term     uint64
	byTerm   uint64 // The entry was committed in this term or an earlier one.
	previous uint64 // the index of the previous entry with commands
}

func newConsensus(violate func(rule, string, ...any)) *consensus {
	return &consensus{
		violate: violate, nodes: map[string]*promises{}, ballots: map[ballot]int{}, leaders: map[uint64]string{},
		entries: map[position]*content{}, committed: map[uint64]commit{},
	}
}

func sumOf(e *raft.Log) uint32 { return crc32.Update(uint32(e.Type), crc32.IEEETable, e.Data) }

func (c *consensus) expectVoters(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.voters = n
}

func (c *consensus) wiped(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[node] = new(promises)
}

// restart forgets the cluster, because a new one takes its place.
func (c *consensus) restart() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for node := range c.nodes {
		c.nodes[node] = new(promises)
	}
	clear(c.ballots)
	clear(c.leaders)
	clear(c.entries)
	clear(c.committed)
	c.lastTerm, c.last = 0, position{}
}

func (c *consensus) storedTerm(node string, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[node]
	if term < n.term {
		c.violate(ruleRaft, "%s went back from term %d to %d", node, n.term, term)
	}
	n.term = term
}

// storedVoteTerm records the first half of a vote. That is also the whole vote if the candidate is the same
// as last time, because a node skips the write of an unchanged value.
func (c *consensus) storedVoteTerm(node string, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch n := c.nodes[node]; {
	case term < n.vote.term || term > n.term:
		c.violate(ruleRaft, "%s votes in term %d, but has stored term %d and a vote in term %d", node, term, n.term, n.vote.term)
	case term > n.vote.term:
		n.vote.term = term
		c.ballots[n.vote]++
	}
}

func (c *consensus) storedCandidate(node, candidate string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[node]
	if n.named == n.vote.term && n.vote.candidate != candidate {
		c.violate(ruleRaft, "%s votes for %s and for %s in term %d", node, n.vote.candidate, candidate, n.named)
	}
	c.ballots[n.vote]--
	n.vote.candidate, n.named = candidate, n.vote.term
	c.ballots[n.vote]++
}

// appending checks entries that a node is about to append to one of previousTerm, which is 0 if it is not known.
func (c *consensus) appending(node string, previousTerm uint64, entries []*raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range entries {
		at := position{e.Index, e.Term}
		switch known := c.entries[at]; {
		case e.Term > c.nodes[node].term || e.Term < previousTerm:
			c.violate(ruleRaft, "%s has stored term %d, and appends %+v to an entry of term %d", node, c.nodes[node].term, at, previousTerm)
		case known == nil:
			c.entries[at] = &content{sumOf(e), previousTerm}
			c.created(node, at)
		case known.sum != sumOf(e) || known.previousTerm != previousTerm && min(known.previousTerm, previousTerm) > 0:
			c.violate(ruleRaft, "the entry %+v or its predecessor differs between %s and another node", at, node)
		}
		previousTerm = e.Term
	}
}

// created checks that the first node to store an entry is the elected leader of its term.
func (c *consensus) created(node string, at position) {
	switch leader, votes := c.leaders[at.term], c.ballots[ballot{at.term, node}]; {
	case at.index == 1: // Each initial member writes the first entry by itself.
		return
	case leader != "" && leader != node:
		c.violate(ruleRaft, "%s and %s both lead term %d", leader, node, at.term)
	case leader == "" && votes <= c.voters/2:
		c.violate(ruleRaft, "%s leads term %d with the stored votes of %d of at least %d voters", node, at.term, votes, c.voters)
	case at.index <= c.last.index && at.term >= c.committed[c.last.index].byTerm:
		c.violate(ruleRaft, "%s creates the entry %+v, although %+v is committed", node, at, c.last)
	}
	c.leaders[at.term], c.lastTerm = node, max(c.lastTerm, at.term)
}

// appended records that a write to the log has returned. Only a leader may fsync its own entries later.
func (c *consensus) appended(node string, last *raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leaders[last.Term] != node {
		c.nodes[node].held = last.Index
	}
}

// removing checks the removal of an entry that no snapshot of the node covers. A node that has not heard of the
// term in which the entry was committed may remove it for a deposed leader.
func (c *consensus) removing(node string, e *raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[node]
	if known := c.committed[e.Index]; known.term == e.Term && n.term >= known.byTerm {
		c.violate(ruleRaft, "%s removes the committed entry %d, which is not in its snapshot", node, e.Index)
	}
	n.held = min(n.held, e.Index-1)
}

// applying checks an entry that a node applies after the one at previous, which is 0 after a start or a
// snapshot.
func (c *consensus) applying(node string, previous uint64, e *raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := position{e.Index, e.Term}
	if e.Index > c.last.index {
		c.committed[e.Index], c.last = commit{e.Term, c.lastTerm, c.last.index}, at
	}
	switch known := c.committed[e.Index]; {
	case known.term != e.Term || c.entries[at] == nil || c.entries[at].sum != sumOf(e):
		c.violate(ruleRaft, "%s applies an entry %+v that is not the committed one of term %d", node, at, known.term)
	case previous != 0 && previous != known.previous:
		c.violate(ruleRaft, "%s applies entry %d after %d instead of %d", node, e.Index, previous, known.previous)
	}
}

// started checks what a node has found in its data directory.
func (c *consensus) started(node string, term, lastIndex uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.nodes[node]; term < n.term || lastIndex < n.held {
		c.violate(ruleRaft, "%s starts with term %d and entry %d, but had stored term %d and entry %d", node, term, lastIndex, n.term, n.held)
	}
}

// progress returns the last committed index, and the highest term that has had a leader.
func (c *consensus) progress() (index, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last.index, c.lastTerm
}
