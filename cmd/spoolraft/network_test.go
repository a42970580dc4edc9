package main

import (
	"maps"
	"runtime"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/proxy"
)

// peerNetwork relays the connections between members, and can cut one off.
type peerNetwork struct {
	*proxy.Mesh
	addresses map[*member]string

	mu  sync.Mutex
	ids map[int]string // by process id
}

func newPeerNetwork(t *testing.T) *peerNetwork {
	if runtime.GOOS != "linux" {
		t.Skip("the relay can tell the nodes apart only on Linux")
	}
	n := &peerNetwork{Mesh: proxy.New(1), addresses: map[*member]string{}, ids: map[int]string{}}
	t.Cleanup(n.Close)
	return n
}

// start starts or restarts members behind the relay, and waits until all members that it knows are ready.
func (n *peerNetwork) start(t testing.TB, members []*member, flags ...string) {
	t.Helper()
	for _, m := range members {
		n.startOne(t, m, flags)
	}
	for m := range n.addresses {
		m.awaitReady()
	}
}

// startOne holds the lock, so that the relay knows the process before it identifies its first connection.
func (n *peerNetwork) startOne(t testing.TB, m *member, flags []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.addresses[m] == "" {
		address, err := n.Listen(m.id, m.id, m.peer, proxy.ByOwner(n.processes))
		if err != nil {
			t.Fatal(err)
		}
		n.addresses[m] = address
	}
	m.start(append([]string{"--advertise", n.addresses[m]}, flags...)...)
	n.ids[m.proc.cmd.Process.Pid] = m.id
}

func (n *peerNetwork) processes() map[int]string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.ids)
}

// isolate applies a fault to all traffic from and to a member, until Clear is called.
func (n *peerNetwork) isolate(m *member, fault proxy.Condition) {
	for other := range n.addresses {
		n.Set(proxy.Link{From: m.id, To: other.id}, fault)
		n.Set(proxy.Link{From: other.id, To: m.id}, fault)
		n.Set(proxy.Link{From: "", To: other.id}, fault) // A caller that the relay could not identify may be m.
	}
}
