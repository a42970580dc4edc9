package cluster

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/simnet"
)

// virtual runs a test in virtual time, in parallel with other tests. DESIGN.md has the rules for such a test.
func virtual(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	inBubble(t, test)
}

// runVirtual runs a subtest as [virtual] does.
func runVirtual(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { virtual(t, test) })
}

// inBubble runs a part of a test in virtual time, and waits until all goroutines of that part have ended.
func inBubble(t *testing.T, part func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(30 * 365 * 24 * time.Hour)              // Virtual time starts in 2000, but the clock must be later than all test data.
		t.Cleanup(func() { time.Sleep(10 * testTimeout) }) // Time stops after the last cleanup, so let pending timeouts expire first.
		part(t)
	})
}

// newNetwork returns a network with the latency of a data center.
func newNetwork() *simnet.Network {
	return simnet.New(rand.NewPCG(rand.Uint64(), 0), 100*time.Microsecond)
}

// overTCP configures a node for a test that needs sockets, and therefore runs in real time. The timeouts are
// so long that a busy machine causes no election and no repeated request, so the test must keep its first leader.
func overTCP(_ string, cfg *Config) {
	cfg.Network = nil
	const patience = 10 * testTimeout
	t := &cfg.tuning
	t.heartbeat, t.lease, t.rpcTimeout, t.peerTimeout, t.confirmTimeout = patience, patience/2, patience, patience, patience
	t.leaderWait, t.callTimeout, t.StoreSlow, t.StoreDead = patience, patience, patience, patience
}

// gate stalls goroutines for a test. Unlike a mutex, it lets virtual time advance meanwhile.
type gate struct{ released atomic.Pointer[chan struct{}] }

// hold closes the gate until release is called or the test ends.
func (g *gate) hold(t *testing.T) (release func()) {
	released := make(chan struct{})
	g.released.Store(&released)
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	return release
}

// pass waits until the gate is open.
func (g *gate) pass() {
	if released := g.released.Load(); released != nil {
		<-*released
	}
}
