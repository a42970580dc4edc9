package cluster

import (
	"bytes"
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/test/await"
)

// joinCounter is a network that counts the requests to join that one node sends.
type joinCounter struct {
	Network

	mu       sync.Mutex
	requests map[string]int // by the receiver's address
}

// countJoins makes a node count its requests to join.
func countJoins(cfg *Config) *joinCounter {
	c := &joinCounter{Network: cfg.Network, requests: map[string]int{}}
	cfg.Network = c
	return c
}

func (c *joinCounter) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &joinCountingConn{conn, c, address}, nil
}

// attempts returns how often the node has tried to join. The node asks each member at most once per
// attempt, so this is the highest number of requests to any one member.
func (c *joinCounter) attempts() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Max(append(slices.Collect(maps.Values(c.requests)), 0))
}

// awaitAttempts waits until the node has kept trying to join for at least the given period.
func (c *joinCounter) awaitAttempts(t *testing.T, period time.Duration) {
	t.Helper()
	// The extra three attempts are a margin. The first attempt may begin at once, and the division rounds
	// down, so two extra attempts are needed to be sure that one began after the period. Once the third extra
	// attempt begins, that late attempt has finished.
	want := c.attempts() + int(period/membership.BootstrapInterval) + 3
	await.Until(t, "the node has tried to join again and again", func() bool { return c.attempts() >= want })
}

type joinCountingConn struct {
	net.Conn
	counter *joinCounter
	address string
}

// Write counts the requests to join. It decodes only the first frame in data, because a request to join is
// the only frame on its connection.
func (c *joinCountingConn) Write(data []byte) (int, error) {
	if f, err := peer.ReadFrame(bytes.NewReader(data)); err == nil && f.Type == peer.FrameJoin {
		c.counter.mu.Lock()
		c.counter.requests[c.address]++
		c.counter.mu.Unlock()
	}
	return c.Conn.Write(data)
}
