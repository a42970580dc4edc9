package peer

import (
	"net"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// maxPooled is how many idle connections the Raft library keeps for each member.
const maxPooled = 4

// snapshotBytesPerTimeout makes the library's deadline for a snapshot so long that only [Transport.watchSnapshot]
// ends a transfer. The deadline overflows at three terabytes.
const snapshotBytesPerTimeout = 1 << 10

// pools has one of the library's transports for the requests to each member. Such a transport can only drop all
// its idle connections at once. If the members shared one, each removed member would leave descriptors and
// buffers in it for ever.
type pools struct {
	config raft.NetworkTransportConfig

	mu       sync.Mutex
	closed   bool
	byMember map[member.ID]*raft.NetworkTransport
}

func newPools(config raft.NetworkTransportConfig) *pools {
	return &pools{config: config, byMember: make(map[member.ID]*raft.NetworkTransport)}
}

// to returns the transport for requests to a member.
func (p *pools) to(id raft.ServerID) *raft.NetworkTransport {
	p.mu.Lock()
	defer p.mu.Unlock()
	pool := p.byMember[member.ID(id)]
	if pool == nil {
		config := p.config
		config.Stream, config.MaxPool = dialOnly{config.Stream, make(chan struct{})}, maxPooled
		pool = raft.NewNetworkTransportWithConfig(&config)
		pool.TimeoutScale = snapshotBytesPerTimeout
		p.byMember[member.ID(id)] = pool
	}
	if p.closed {
		pool.Close() // A late request must leave no goroutine or connection behind.
	}
	return pool
}

// keep closes the pools of all but the given members. A request in flight finishes, and then closes its connection.
func (p *pools) keep(members []member.ID) {
	p.mu.Lock()
	var unused []*raft.NetworkTransport
	for id, pool := range p.byMember {
		if !slices.Contains(members, id) {
			unused = append(unused, pool)
			delete(p.byMember, id)
		}
	}
	p.mu.Unlock()
	for _, pool := range unused { // Closing a TLS connection can block, and heartbeats need the lock.
		pool.Close()
		pool.CloseStreams()
	}
}

func (p *pools) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.keep(nil)
}

// dialOnly is a stream layer that accepts no connections.
type dialOnly struct {
	raft.StreamLayer
	closed chan struct{}
}

// Accept implements net.Listener.
func (d dialOnly) Accept() (net.Conn, error) {
	<-d.closed
	return nil, net.ErrClosed
}

// Close implements net.Listener. The library calls it only once.
func (d dialOnly) Close() error {
	close(d.closed)
	return nil
}
