package capacity

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// Config holds what a [Monitor] needs from its node.
type Config struct {
	Disk     *Disk
	Memory   *budget.Memory // nil means no limit
	Replica  *replica.Replica
	Raft     *raftview.View
	Mesh     *mesh.Mesh
	Interval time.Duration // how often [Monitor.Run] calls Update if nothing has changed
	Log      *slog.Logger

	MemoryLimit func(member.ID) int64 // returns the limit that a member last reported, or 0
}

// Monitor tracks the memory and disk of all members, and decides whether the cluster can store
// more.
type Monitor struct {
	cfg Config

	critical  atomic.Bool
	exhausted atomic.Bool
	reserved  atomic.Int64 // the bytes that [Monitor.reserve] has set aside in the memory budget

	limits    atomic.Pointer[limits]
	keyBytes  atomic.Int64 // the memory that deduplication keys took when they were last counted
	uncounted atomic.Int64 // how much the state has grown since then

	censusMu sync.Mutex
	census   census
	feeders  feeders
	peaks    peakFilter
	pacer    pacer
}

// NewMonitor returns a monitor that reports no shortage until its first update.
func NewMonitor(cfg Config) *Monitor {
	c := &Monitor{cfg: cfg}
	c.limits.Store(&limits{disk: unlimitedDisk, memory: unlimited, keys: unlimited})
	return c
}

// Full returns a member whose lack of memory or disk space makes the cluster reject its largest holders, or nil.
func (c *Monitor) Full() *fsm.FullNode { return c.limits.Load().firstFull() }

func (l *limits) firstFull() *fsm.FullNode {
	if len(l.full) == 0 {
		return nil
	}
	return &l.full[0]
}

// Critical reports whether a member has almost no memory left.
func (c *Monitor) Critical() bool { return c.critical.Load() }

// Exhausted reports whether a member has almost no memory left. Unlike [Monitor.Critical], it does not
// count the memory that is only set aside in case stored messages are later leased, delayed or failed; see
// [Monitor.reserve].
func (c *Monitor) Exhausted() bool { return c.exhausted.Load() }

// lacks returns the resource that this node has exhausted, or "".
func (c *Monitor) lacks() string {
	switch {
	case c.cfg.Memory.Full():
		return fsm.OnMemory
	case c.cfg.Disk.low.Load():
		return fsm.OnDisk
	}
	return ""
}

// Resources returns this node's memory and disk use, for its peers.
func (c *Monitor) Resources() mesh.Resources {
	disk := c.cfg.Disk.space.Load()
	return mesh.Resources{
		Lacks: c.lacks(), Memory: c.cfg.Memory.Limit(), MemoryUsed: c.cfg.Memory.Used(), MemoryClients: c.cfg.Memory.Clients(),
		Disk: disk.size, DiskFree: disk.free, DiskReserve: disk.kept, DiskSnapshot: disk.snapshot, DiskWritten: disk.written,
		DiskOld: c.cfg.Disk.OldBytes(), DiskRefuses: c.cfg.Disk.refuses.Load(),
	}
}

// Run calls Update periodically and whenever the memory budget changes. As soon as this node becomes full,
// Run reports that to the other members with a ping. Under heavy load, the node would otherwise run out of
// capacity before the next periodic ping.
func (c *Monitor) Run(stop <-chan struct{}) {
	tick := time.NewTicker(c.cfg.Interval)
	defer tick.Stop()
	for reported := ""; ; {
		changed := c.cfg.Memory.Changed()
		if now := c.lacks(); now != reported {
			reported = now
			c.cfg.Mesh.PingAll()
		}
		c.Update()
		select {
		case <-tick.C:
		case <-changed:
		case <-c.cfg.Disk.shrunk:
			c.cfg.Mesh.PingAll()
		case <-stop:
			c.cfg.Memory.Reserve(-c.reserved.Swap(0)) // Return the memory that this node has set aside, because other nodes in the process may share the budget.
			return
		}
	}
}

// Update decides whether the cluster has the memory and disk space to store more.
func (c *Monitor) Update() {
	// Recompute the memory set aside for future leases and retries of stored messages, because a snapshot may
	// have replaced the state.
	c.reserve()
	c.countKeys()
	c.pacer.forget(time.Now())
	measured := c.measureLimits()
	now := measured.firstFull()
	was := c.limits.Swap(measured).firstFull()
	if now == nil {
		c.feeders.forgetAll()
	}
	c.critical.Store(c.isCritical(0))
	c.exhausted.Store(c.isCritical(c.reserved.Load()))
	switch {
	case now != nil && (was == nil || *was != *now):
		c.cfg.Log.Warn("a node is full: sends to the largest queues are rejected until messages are removed or the node gets more capacity"+orPrune(c.OldBytes(now)), "full", now.Name, "on", now.On)
	case now == nil && was != nil:
		c.cfg.Log.Info("the cluster has capacity again and accepts sends")
	}
}

// isCritical reports whether a member has almost no memory left, after subtracting the given number of
// bytes from each member's usage.
func (c *Monitor) isCritical(except int64) bool {
	return budget.IsCritical(c.cfg.Memory.Used()-except, c.cfg.Memory.Limit()) || slices.ContainsFunc(c.cfg.Raft.Peers(), func(id member.ID) bool {
		v, ok := c.cfg.Mesh.View(id)
		return ok && v.Memory > 0 && budget.IsCritical(v.MemoryUsed-except, v.Memory)
	})
}

func (c *Monitor) fullNodes() (all []fsm.FullNode) {
	for _, full := range [...]*fsm.FullNode{c.fullMemory(), c.fullDisk()} {
		if full != nil {
			all = append(all, *full)
		}
	}
	return all
}

// fullMemory returns a member that is out of memory, or nil. A single one is enough, because every member has to
// apply every committed entry.
func (c *Monitor) fullMemory() *fsm.FullNode {
	if c.cfg.Memory.Full() {
		return &fsm.FullNode{Name: c.cfg.Raft.Self().Node(), On: fsm.OnMemory}
	}
	for _, id := range c.cfg.Raft.Peers() {
		if c.lacksMemory(id) {
			return &fsm.FullNode{Name: id.Node(), On: fsm.OnMemory}
		}
	}
	return nil
}

// lacksMemory reports whether a member's memory is full. For a member that is down, it compares this
// node's usage with that member's last known limit, because the member must hold the same state when
// it returns.
func (c *Monitor) lacksMemory(id member.ID) bool {
	if v, up := c.cfg.Mesh.View(id); up {
		return v.Lacks == fsm.OnMemory
	}
	limit, was := c.cfg.MemoryLimit(id), c.Full()
	return limit > 0 && budget.IsFull(c.cfg.Memory.Used(), limit, was != nil && was.Name == id.Node())
}

// fullDisk returns a voter that is low on disk space, but only if the voters with enough space are too few
// for a quorum. Otherwise it returns nil, because a voter whose disk fills up then merely falls behind.
func (c *Monitor) fullDisk() (full *fsm.FullNode) {
	voters, withSpace := c.cfg.Raft.PeerVoters(), 0
	count := func(id member.ID, low bool) {
		if low {
			full = &fsm.FullNode{Name: id.Node(), On: fsm.OnDisk}
		} else {
			withSpace++
		}
	}
	for _, id := range voters {
		if v, up := c.cfg.Mesh.View(id); up {
			count(id, v.Lacks == fsm.OnDisk)
		}
	}
	count(c.cfg.Raft.Self(), c.cfg.Disk.low.Load())
	if withSpace > (len(voters)+1)/2 {
		return nil
	}
	return full
}

// OldBytes returns the space that old data takes on a full node, or 0 if the node does not lack disk space.
func (c *Monitor) OldBytes(full *fsm.FullNode) uint64 {
	if full.On != fsm.OnDisk {
		return 0
	}
	if full.Name == c.cfg.Raft.Self().Node() {
		return c.cfg.Disk.OldBytes()
	}
	for _, id := range c.cfg.Raft.Peers() {
		if v, up := c.cfg.Mesh.View(id); up && id.Node() == full.Name {
			return v.DiskOld
		}
	}
	return 0
}

// OnApplied estimates the memory that an applied batch has added, and counts it against this node's memory
// limit. It also updates the memory that is set aside because stored messages grow when they are leased,
// delayed or failed, and counts the batch against the disk's last measurement.
func (c *Monitor) OnApplied(b *fsm.Batch, results []fsm.Result) {
	added := footprint(b, results)
	c.cfg.Memory.Add(added)
	c.peaks.stored.Add(added)
	c.reserve()
	var cost propose.Cost
	for i := range b.Commands {
		cost = cost.Plus(c.Cost(&b.Commands[i], max(len(results[i].Targets), 1)))
	}
	c.cfg.Disk.spend(cost.Disk)
	if c.uncounted.Add(cost.Memory) >= recountBytes {
		c.countKeys()
	}
}

// footprint estimates the memory that a batch has added. A published message counts once for each queue
// that it was copied to.
func footprint(b *fsm.Batch, results []fsm.Result) (bytes int64) {
	for i := range b.Commands {
		bytes += int64(b.Commands[i].Footprint() * max(len(results[i].Targets), 1))
	}
	return bytes
}

// reserve updates how much memory the budget sets aside for the messages that are already stored. A
// message needs more memory once it is leased, retried, delayed or failed; see [fsm.Machine.Reserve]. It
// also sets disk space aside for the payloads in memory.
func (c *Monitor) reserve() {
	c.cfg.Disk.unwritten.Store(int64(c.cfg.Replica.Shared().PayloadSizes().InMemory))
	c.cfg.Replica.WithReserve(func(bytes int64) { c.cfg.Memory.Reserve(bytes - c.reserved.Swap(bytes)) })
}

// Crowded reports whether this node's current state and the state in the leader's snapshot might not fit
// into memory together. In that case the caller drops the current state before it installs the snapshot.
// Holding both could make the node report itself as full, and the cluster would then reject sends.
func (c *Monitor) Crowded() bool {
	memory := c.cfg.Memory
	incoming := memory.Used()
	for _, id := range c.cfg.Raft.Peers() {
		if v, ok := c.cfg.Mesh.View(id); ok {
			incoming = max(incoming, v.MemoryUsed)
		}
	}
	return memory.Used()+incoming > memory.Limit()/5*3
}
