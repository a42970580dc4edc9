package peer

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

const (
	// maxVoteTime is how long a candidate waits for a voter that is reachable. It covers the three writes
	// of a vote on two nodes whose disks are just fast enough not to count as stalled.
	maxVoteTime = 30 * time.Second
	// campaignPoll is how often a candidate checks whether its election still makes progress.
	campaignPoll = 10 * time.Millisecond
)

// campaign keeps an election from timing out or being disturbed while it makes progress. DESIGN.md gives
// the reasons, under "Slow elections".
type campaign struct {
	config *TransportConfig

	mu       sync.Mutex
	open     map[*ballot]struct{}
	watching bool      // whether [campaign.watch] runs
	extended bool      // whether Raft's election timeout is extended
	active   time.Time // when the election was last seen to make progress

	candidate member.ID // the node that last asked for this node's vote
	asked     time.Time
}

// ballot is a request for a vote or a pre-vote that has no response yet.
type ballot struct {
	voter   member.ID
	preVote *raft.RequestPreVoteRequest // nil for a vote
}

// ask runs the request of a ballot.
func (c *campaign) ask(b *ballot, request func() error) error {
	c.mu.Lock()
	c.open[b] = struct{}{}
	c.extend()
	c.mu.Unlock()
	err := request()
	c.mu.Lock()
	defer c.mu.Unlock()
	if delete(c.open, b); err == nil {
		c.extend() // The response may make Raft store its own vote, for which it first restarts the timer.
	}
	return err
}

// extend suspends the election timeout for as long as the election makes progress. The caller holds the
// lock.
func (c *campaign) extend() {
	if c.active = time.Now(); !c.extended {
		c.extended = true
		c.config.ExtendElections(maxVoteTime)
	}
	if !c.watching {
		c.watching = true
		go c.watch()
	}
}

// watch restores the election timeout while this node waits neither for its disk nor for a voter. It continues while
// ballots are open, because a slow voter becomes worth waiting for if a fast one falls silent.
func (c *campaign) watch() {
	for watching := true; watching; {
		select {
		case <-time.After(campaignPoll):
		case <-c.config.Stop:
			return
		}
		c.mu.Lock()
		if c.config.Voting() || c.awaits(func(*ballot) bool { return true }) {
			c.extend()
		} else if c.extended && time.Since(c.active) >= campaignPoll {
			c.extended = false
			c.config.ExtendElections(0)
		}
		watching = c.extended || len(c.open) > 0
		c.watching = watching
		c.mu.Unlock()
	}
}

// awaits reports whether this node is a candidate, and a reachable voter has yet to respond to a matching
// ballot. The caller holds the lock.
func (c *campaign) awaits(match func(*ballot) bool) bool {
	for b := range c.open {
		if match(b) && c.isCandidate() && c.config.MayVote(b.voter) {
			return true
		}
	}
	return false
}

func (c *campaign) isCandidate() bool {
	r := c.config.Raft.Load()
	return r != nil && r.State() == raft.Candidate
}

// onVoteRequest records that a candidate has asked for this node's vote.
func (c *campaign) onVoteRequest(candidate member.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.candidate, c.asked = candidate, time.Now()
}

// awaitsCandidate reports whether a distant candidate may still be collecting this node's vote, or sending its
// first heartbeat. Both can need a new connection. The caller holds the lock.
func (c *campaign) awaitsCandidate() bool {
	grace := c.config.Grace(c.candidate)
	return grace > 0 && time.Since(c.asked) < c.config.Timeout+grace && c.config.MayVote(c.candidate)
}

// opposes reports whether to refuse a rival's pre-vote, because this node is part of an election that the
// rival would spoil.
func (c *campaign) opposes(rival *raft.RequestPreVoteRequest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.config.Voting() {
		// This node is storing a term or a vote, so an election is making progress.
		return true
	}
	if member.ID(rival.Addr) != c.candidate && c.awaitsCandidate() {
		// Another candidate may have won already, and its first heartbeat is still on the way.
		return true
	}
	return c.awaits(func(b *ballot) bool { return c.precedes(b, rival) })
}

// precedes reports whether one of this node's open ballots goes ahead of a rival's pre-vote.
func (c *campaign) precedes(b *ballot, rival *raft.RequestPreVoteRequest) bool {
	own := b.preVote
	if own == nil {
		// This node is already collecting votes, which a new term would void.
		return true
	}
	// Two equal nodes that grant each other's pre-votes would split the vote, so the smaller id goes ahead.
	askedEachOther := b.voter == member.ID(rival.Addr) && own.Term == rival.Term
	equalLogs := own.LastLogTerm == rival.LastLogTerm && own.LastLogIndex == rival.LastLogIndex
	smallerID := member.ID(c.config.Self) < b.voter
	return askedEachOther && equalLogs && smallerID
}
