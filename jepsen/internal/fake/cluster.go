package fake

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"
)

// Cluster is one in-memory state that several HTTP front ends share.
type Cluster struct {
	mu     sync.Mutex
	wake   *sync.Cond // signaled when a message may have become visible or a node has changed
	state  *state
	nodes  []*node
	leader int
}

// node is one front end.
type node struct {
	name   string
	addr   string
	server *http.Server // nil if the node is not running
	paused bool
	cut    bool // whether the node is isolated from the others
}

// New starts a fake cluster of n nodes, which are HTTP servers on loopback that share one in-memory state.
// The cluster simulates the given bug, if any.
func New(n int, seed uint64, bug Bug) (*Cluster, error) {
	c := &Cluster{state: &state{
		bug: bug, dice: rand.New(rand.NewPCG(seed, 1)),
		queues: map[string]*queue{}, ghosts: map[string][]*message{},
	}}
	c.wake = sync.NewCond(&c.mu)
	for i := range n {
		c.nodes = append(c.nodes, &node{name: fmt.Sprintf("n%d", i+1)})
		if err := c.Start(i); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// Start starts the HTTP server of fake node i. A restarted node reuses its previous address.
func (c *Cluster) Start(i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[i]
	if n.server != nil {
		return nil
	}
	addr := n.addr
	if addr == "" {
		addr = "127.0.0.1:0"
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	n.addr = l.Addr().String()
	server := &http.Server{Handler: c.handler(n), ReadHeaderTimeout: 10 * time.Second}
	n.server = server
	go func() { _ = server.Serve(l) }() // Serve returns when the server is closed.
	return nil
}

// Kill stops the HTTP server of fake node i and closes all of its connections. Requests in progress may or
// may not have taken effect.
func (c *Cluster) Kill(i int) error {
	c.mu.Lock()
	n := c.nodes[i]
	server := n.server
	n.server, n.paused = nil, false
	if c.leader == i {
		c.elect()
	}
	c.wake.Broadcast()
	c.mu.Unlock()
	if server == nil {
		return nil
	}
	return server.Close()
}

// elect transfers leadership to the next running node. The caller must hold c.mu.
func (c *Cluster) elect() {
	for step := 1; step <= len(c.nodes); step++ {
		next := (c.leader + step) % len(c.nodes)
		if n := c.nodes[next]; n.server != nil && !n.paused && !n.cut {
			c.leader = next
			break
		}
	}
	c.state.failover()
}

// Pause suspends or resumes the HTTP server of fake node i. A suspended node does not respond.
func (c *Cluster) Pause(i int, paused bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[i].paused = paused
	if paused && c.leader == i {
		c.elect()
	}
	c.wake.Broadcast()
}

// Cut isolates a front end from the others, or reconnects it.
func (c *Cluster) Cut(i int, cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[i].cut = cut
	if cut && c.leader == i {
		c.elect()
	}
	c.wake.Broadcast()
}

// Node returns the name and URL of a front end.
func (c *Cluster) Node(i int) (name, url string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[i].name, "http://" + c.nodes[i].addr
}

// Running reports whether the front end is up.
func (c *Cluster) Running(i int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[i].server != nil
}

// Leader returns the index of the leader.
func (c *Cluster) Leader() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leader
}

// Len returns the number of front ends.
func (c *Cluster) Len() int { return len(c.nodes) }

// Close stops all front ends.
func (c *Cluster) Close() {
	for i := range c.nodes {
		c.Pause(i, false)
		_ = c.Kill(i) // The listener is closed even if Kill fails.
	}
}

// errStopped means that a fake node was stopped while a request to it was waiting.
var errStopped = errors.New("stopped")

// ready blocks while the node is paused, and returns errStopped if the node is down. The caller
// must hold c.mu.
func (c *Cluster) ready(n *node) error {
	for n.paused {
		c.wake.Wait()
	}
	if n.server == nil {
		return errStopped
	}
	return nil
}

func nowMs() int64 { return time.Now().UnixMilli() }
