package client

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"
)

// A follower forwards each write to the leader, which costs a round trip. When responses say that they
// come from a follower, the client probes its other addresses in the background to find the leader. It
// then sends writes directly to the leader. This file calls that route the shortcut.
//
// The shortcut does not change the client's current node, which is the address that failover has selected.
// Retries, reads and long polls still go to that node, even if it is a follower. The reason is that a
// follower notices within seconds that its leader hangs, whereas a long poll sent directly to that leader
// would keep waiting.
//
// Probes are separate requests. The client never uses the caller's requests to search for the leader.

const (
	headerLeader = "Spooler-Leader"

	// searchAfter is the number of consecutive forwarded writes after which the client searches for the
	// leader. A program that makes fewer writes would exit before it could benefit from a search.
	searchAfter = 3
	// The client pauses between its searches for the leader. The pause doubles after each search, and is reset
	// when a write goes directly to the leader. Searching often would be wasteful if the client lacks the
	// leader's address or seldom writes.
	firstSearchPause, maxSearchPause = time.Second, time.Minute
	// avoidFor is how long the client's search for the leader skips an address after a request that went
	// directly to it has failed. A node that fails requests may still respond to probes, so the search could
	// otherwise choose it again.
	avoidFor = 30 * time.Second
	// shortcutTimeout is the timeout of a probe that asks whether a node is the leader, and of a retriable
	// request that goes directly to the leader. It exceeds the time that the other nodes need to replace a
	// hung leader, so a retry can reach the new leader.
	shortcutTimeout = 3 * time.Second
	// freshFor applies to writes that cannot be retried. Such a write goes directly to the leader only if the
	// leader has responded within this time. The leader may still have hung since then, but the direct route
	// is no worse in that case: followers take longer than freshFor to notice a hang, so they would forward
	// the write to the same leader.
	freshFor = time.Second
)

// shortcut holds the state that lets a client send writes directly to the leader instead of through a
// follower.
type shortcut struct {
	mu        sync.Mutex
	off       bool
	leader    string    // the leader's address; "" if there is no shortcut
	heard     time.Time // when the leader last responded
	forwarded int       // the number of consecutive writes that went to a follower
	searching bool
	notBefore time.Time
	pause     time.Duration
	avoided   map[string]time.Time // for each address, the time until which searches skip it
}

// suitsShortcut reports whether a request may go directly to the leader. That is the case if it changes
// messages and is not a long poll.
func (k call) suitsShortcut() bool {
	return k.method == http.MethodPost && k.effect != reads && k.wait == 0 && strings.HasPrefix(k.path, "/v1/spools/")
}

// mayCutShort reports whether the client can safely give up on a request that it sends directly to the
// leader after shortcutTimeout, and then retry it. The request must be idempotent and have no timeout of
// its own, and RetryFor must leave time for the retry.
func (c *Client) mayCutShort(k call) bool {
	return k.effect == once && k.timeout == 0 && c.config.RetryFor > 2*shortcutTimeout
}

// endsSoon reports whether a context's deadline would leave too little time for a retry if a request that
// goes directly to the leader timed out after shortcutTimeout.
func endsSoon(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) < 2*shortcutTimeout
}

// address returns the leader's address, or "" if a write must not go directly to the leader. A write that
// is not retriable may go there only if the leader has responded within freshFor.
func (s *shortcut) address(retriable bool) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.off || !retriable && time.Since(s.heard) > freshFor {
		return ""
	}
	return s.leader
}

// stop permanently stops sending writes directly to the leader.
func (s *shortcut) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.off = true
}

// failed notes that a request to an address has failed. If that address is the known leader's, the client
// forgets the leader. For the duration avoidFor, it also skips that address when it looks for the leader.
func (s *shortcut) failed(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader == address {
		s.leader, s.avoided[address] = "", time.Now().Add(avoidFor)
	}
}

// noteLeader records whether the node that accepted a write is the leader.
func (c *Client) noteLeader(address string, header http.Header) {
	s := &c.shortcut
	s.mu.Lock()
	defer s.mu.Unlock()
	leads, now := header.Get(headerLeader), time.Now()
	switch {
	case s.leader != address:
	case leads == "true":
		s.heard, s.pause, s.notBefore = now, 0, time.Time{}
	default:
		s.leader = ""
	}
	if leads != "false" || s.off || s.leader != "" && now.Sub(s.heard) <= freshFor {
		s.forwarded = 0
		return
	}
	if s.forwarded++; s.forwarded < searchAfter || s.searching || now.Before(s.notBefore) {
		return
	}
	var candidates []string
	for _, other := range c.nodes {
		if other != address && !now.Before(s.avoided[other]) {
			candidates = append(candidates, other)
		}
	}
	if len(candidates) > 0 {
		s.searching = true
		go func() { s.searched(c.findLeader(candidates)) }()
	}
}

func (s *shortcut) searched(leader string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pause = min(max(2*s.pause, firstSearchPause), maxSearchPause)
	s.leader, s.heard = leader, time.Now()
	s.searching, s.notBefore = false, s.heard.Add(s.pause)
}

// findLeader returns the address of the candidate that is the leader, or "". It probes all candidates
// concurrently, so that a hung node does not delay the search.
func (c *Client) findLeader(candidates []string) string {
	probe := probeCall(min(c.config.StallTimeout, shortcutTimeout))
	results := make(chan string, len(candidates))
	for _, address := range candidates {
		go func() {
			if a, err := c.roundTrip(context.Background(), address, probe); err == nil && a.header.Get(headerLeader) == "true" {
				results <- address
			} else {
				results <- ""
			}
		}()
	}
	for range candidates {
		if leader := <-results; leader != "" {
			return leader
		}
	}
	return ""
}
