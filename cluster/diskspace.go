package cluster

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// diskGuard watches the free disk space, so that the leader can reject writes before the disk
// is full. A log write that fails halfway would leave its outcome unknown. The leader rejects
// commands that grow the state much earlier than the others, which free space.
type diskGuard struct {
	dir      string
	logPath  string // the path of the Raft log
	min      uint64 // with fewer free bytes, all writes are rejected
	space    func(string) (free, size uint64, err error)
	snapshot atomic.Int64 // an upper bound on the next snapshot's size
	step     atomic.Int64 // bytes that a compaction step should be able to write
	borrowed func() int64 // see [backlog.Compactor.Borrowed]
	log      *slog.Logger
	full     atomic.Bool // whether the free space is below min
	low      atomic.Bool // whether only the reserve is left

	// These values are from the last check, so that a metrics scrape never waits for the disk.
	freeBytes, sizeBytes, keptBytes atomic.Uint64
	logBytes                        atomic.Int64
}

// The basic disk reserve is keptBytes, or 1/keptPart of a small disk.
const (
	keptBytes = 1 << 30
	keptPart  = 4
)

// kept returns the size of the disk reserve. To free space, a node must first write log
// entries, a compaction step and a snapshot.
func (g *diskGuard) kept(size uint64) uint64 {
	return max(min(keptBytes, size/keptPart), g.min+uint64(g.snapshotRoom()+2*g.step.Load()))
}

// snapshotRoom is the space that is set aside for the next snapshot.
func (g *diskGuard) snapshotRoom() int64 {
	next := g.snapshot.Load()
	return next + next/4
}

// spare returns the free space beyond twice the reserve. Only this space may hold log entries
// for a lagging member.
func (g *diskGuard) spare() int64 { return int64(g.freeBytes.Load()) - 2*int64(g.keptBytes.Load()) }

// tight reports whether the disk is full enough that freeing space is worth extra work.
func (g *diskGuard) tight() bool { return g.spare() < 0 || g.freeBytes.Load() < g.sizeBytes.Load()/4 }

// minStepBytes is how much a compaction step may write even if that briefly takes the disk
// below its minimum. Otherwise a disk at its minimum could never recover.
const minStepBytes = 16 << 20

// compactionStep returns the limits for a step that begins now. The step gets half of the
// reserve that remains after the next snapshot and the minimum, and the log gets the other
// half. The fuller the disk, the more a step may copy for each byte that it frees: 1, 3 or 19
// bytes.
func (g *diskGuard) compactionStep() backlog.Step {
	free, kept := g.freeBytes.Load(), g.keptBytes.Load()
	room := int64(min(free, kept)) - g.snapshotRoom()
	step := backlog.Step{LivePercent: 50, Bytes: max((room-int64(g.min))/2, min(room/2, minStepBytes))}
	switch {
	case free < kept+kept/4:
		step.LivePercent = 95
	case g.tight():
		step.LivePercent = 75
	}
	return step
}

func (g *diskGuard) check() {
	free, size, err := g.space(g.dir)
	if err != nil {
		g.log.Warn("cannot measure the free disk space", "dir", g.dir, "error", err)
		return
	}
	g.freeBytes.Store(free)
	g.sizeBytes.Store(size)
	g.logBytes.Store(storage.DiskTaken(g.logPath))
	kept := g.kept(size)
	g.keptBytes.Store(kept)
	if g.low.Load() {
		g.low.Store(free < kept+kept/10) // The margin prevents flapping as log files are created and deleted.
	} else {
		g.low.Store(free+uint64(g.borrowed()) < kept) // Compaction may use the reserve without making the disk count as low.
	}
	full := free < g.min
	if g.full.Swap(full) == full {
		return
	}
	if full {
		g.log.Error("the disk is full: all writes are rejected until there is space", "dir", g.dir, "freeBytes", free, "neededBytes", g.min)
	} else {
		g.log.Info("there is disk space again", "dir", g.dir, "freeBytes", free)
	}
}

func (g *diskGuard) run(stop <-chan struct{}) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			g.check()
		case <-stop:
			return
		}
	}
}
