package cluster

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/budget"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// resources is a node's memory and disk use, as it reports them to its peers.
type resources struct {
	Lacks      string `json:",omitempty"` // the exhausted resource, if any; see [fsm.FullNode]
	Memory     int64  `json:",omitempty"` // the limit, in bytes
	MemoryUsed int64  `json:",omitempty"`
	Disk       uint64 `json:",omitempty"` // the size of the data disk, in bytes
	DiskFree   uint64 `json:",omitempty"`
}

// capacity tracks the memory and disk of all members, and decides whether the cluster can
// store more.
type capacity struct {
	disk        *diskGuard
	memory      *budget.Memory
	memoryLimit func(member.ID) int64 // returns the limit that a member last reported, or 0
	replica     *replica
	raft        *raftView
	mesh        *mesh
	interval    time.Duration
	log         *slog.Logger

	full      atomic.Pointer[fsm.FullNode] // the member for which sends are rejected, or nil
	critical  atomic.Bool                  // a member has almost no memory left
	exhausted atomic.Bool                  // memory is critical even without the reserve for message growth
	reserved  atomic.Int64                 // the bytes that this node has reserved in the memory budget
}

// lacks returns the resource that this node has exhausted, or "".
func (c *capacity) lacks() string {
	switch {
	case c.memory.Full():
		return fsm.OnMemory
	case c.disk.low.Load():
		return fsm.OnDisk
	}
	return ""
}

func (c *capacity) resources() resources {
	return resources{
		Lacks: c.lacks(), Memory: c.memory.Limit(), MemoryUsed: c.memory.Used(),
		Disk: c.disk.sizeBytes.Load(), DiskFree: c.disk.freeBytes.Load(),
	}
}

// run keeps the decision current. It notifies the other members as soon as this node becomes
// full, because at full load more messages than fit would arrive before the next ping.
func (c *capacity) run(stop <-chan struct{}) {
	tick := time.NewTicker(c.interval)
	defer tick.Stop()
	for reported := ""; ; {
		changed := c.memory.Changed()
		if now := c.lacks(); now != reported {
			reported = now
			c.mesh.pingAll()
		}
		c.update()
		select {
		case <-tick.C:
		case <-changed:
		case <-stop:
			c.memory.Reserve(-c.reserved.Swap(0)) // Other nodes in the process may share the budget.
			return
		}
	}
}

// update decides whether the cluster can store more.
func (c *capacity) update() {
	c.reserve() // A snapshot may have replaced the state.
	now := c.fullNode()
	was := c.full.Swap(now)
	c.critical.Store(c.isCritical(0))
	c.exhausted.Store(c.isCritical(c.reserved.Load()))
	switch {
	case now != nil && (was == nil || *was != *now):
		c.log.Warn("a node is full: sends are rejected until messages are removed or the node gets more capacity", "full", now.Name, "on", now.On)
	case now == nil && was != nil:
		c.log.Info("the cluster has capacity again and accepts sends")
	}
}

// isCritical reports whether a member has almost no memory left. It does not count except bytes
// of each member's usage.
func (c *capacity) isCritical(except int64) bool {
	return budget.IsCritical(c.memory.Used()-except, c.memory.Limit()) || slices.ContainsFunc(c.raft.peers(), func(id member.ID) bool {
		v, ok := c.mesh.view(id)
		return ok && v.Memory > 0 && budget.IsCritical(v.MemoryUsed-except, v.Memory)
	})
}

// fullNode returns a member for which sends must be rejected, or nil. Any member without
// memory counts, because it has to apply whatever is committed.
func (c *capacity) fullNode() *fsm.FullNode {
	if c.memory.Full() {
		return &fsm.FullNode{Name: c.raft.self.Node(), On: fsm.OnMemory}
	}
	for _, id := range c.raft.peers() {
		if c.lacksMemory(id) {
			return &fsm.FullNode{Name: id.Node(), On: fsm.OnMemory}
		}
	}
	return c.fullDisk()
}

// lacksMemory reports whether a member's memory is full. A member that is down will have to
// hold what this node holds.
func (c *capacity) lacksMemory(id member.ID) bool {
	if v, up := c.mesh.view(id); up {
		return v.Lacks == fsm.OnMemory
	}
	limit, was := c.memoryLimit(id), c.full.Load()
	return limit > 0 && budget.IsFull(c.memory.Used(), limit, was != nil && was.Name == id.Node())
}

// fullDisk returns a voter with a nearly full disk, if the voters with free space are not a
// quorum. Otherwise that voter merely falls behind when its disk fills.
func (c *capacity) fullDisk() (full *fsm.FullNode) {
	voters, withSpace := c.raft.peerVoters(), 0
	count := func(id member.ID, low bool) {
		if low {
			full = &fsm.FullNode{Name: id.Node(), On: fsm.OnDisk}
		} else {
			withSpace++
		}
	}
	for _, id := range voters {
		if v, up := c.mesh.view(id); up {
			count(id, v.Lacks == fsm.OnDisk)
		}
	}
	count(c.raft.self, c.disk.low.Load())
	if withSpace > (len(voters)+1)/2 {
		return nil
	}
	return full
}

// onApplied adds a batch's estimated memory to the budget.
func (c *capacity) onApplied(b *fsm.Batch, results []fsm.Result) {
	bytes := 0
	for i := range b.Commands {
		bytes += b.Commands[i].Footprint() * max(len(results[i].Targets), 1)
	}
	c.memory.Add(int64(bytes))
	c.reserve()
}

// reserve updates the memory that the budget reserves for the growth of stored messages.
func (c *capacity) reserve() {
	c.replica.mu.RLock()
	defer c.replica.mu.RUnlock()
	bytes := c.replica.m.Reserve()
	c.memory.Reserve(bytes - c.reserved.Swap(bytes))
}
