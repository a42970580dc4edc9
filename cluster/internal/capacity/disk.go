package capacity

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/disk/diskspace"
)

// DiskConfig describes the disk of a data directory.
type DiskConfig struct {
	Dir          string
	LogPath      string // the path of the Raft log
	MinFreeBytes uint64 // the free space below which the disk is full
	Log          *slog.Logger

	Space    func(path string) (free, size uint64, err error) // measures the file system that holds a path
	Borrowed func() int64                                     // returns the bytes that compaction occupies temporarily; see [backlog.Compactor.Borrowed]
	Written  func() int64                                     // returns the bytes of the snapshot that is being written
	Refuses  func() bool                                      // see [storage.Directory.RefusesWrites]; may be nil
}

// Disk watches the free disk space, so that the leader can reject writes before the disk is full. A log
// write that fails halfway would leave its outcome unknown. When free space is low, the leader rejects
// only the commands that grow the state, because other commands, such as acks, can free space. When the
// disk is full, the leader hands over if it can, and otherwise accepts only commands that carry no data.
type Disk struct {
	cfg DiskConfig

	expected  atomic.Pointer[Expected]
	unwritten atomic.Int64 // the payloads in memory, which a snapshot or a payload file will have to hold
	full, low atomic.Bool
	refuses   atomic.Bool // the disk reports free bytes that the node cannot use

	spent    atomic.Int64  // the total cost of the commands that this process has applied
	measured atomic.Int64  // the part of spent that the last check saw
	due      chan struct{} // asks for an early check
	shrunk   chan struct{} // signals that an early check has ended

	// These values are from the last check, so that a metrics scrape never waits for the disk.
	space    atomic.Pointer[diskSpace]
	oldBytes atomic.Uint64
	logBytes atomic.Int64
}

// NewDisk returns a Disk that has taken its first measurement.
func NewDisk(cfg DiskConfig) *Disk {
	d := &Disk{cfg: cfg, due: make(chan struct{}, 1), shrunk: make(chan struct{}, 1)}
	d.space.Store(new(diskSpace))
	d.expected.Store(new(Expected))
	d.measureOldData()
	if old := d.OldBytes(); old > 0 {
		cfg.Log.Info("this node's "+diskspace.OldData(old), "dir", cfg.Dir)
	}
	d.Check()
	return d
}

// Full reports whether the free space is below MinFreeBytes.
func (d *Disk) Full() bool { return d.full.Load() }

// Low reports whether the free space has dropped to the disk reserve. The reserve is the space that a node
// needs for a compaction step and a snapshot, which it must write before it can delete old files.
func (d *Disk) Low() bool { return d.low.Load() }

// FreeBytes returns the free space at the last check.
func (d *Disk) FreeBytes() uint64 { return d.space.Load().free }

// ReservedBytes returns the size of the disk reserve (see [Disk.Low]) at the last check.
func (d *Disk) ReservedBytes() uint64 { return d.space.Load().kept }

// LogBytes returns the size of the Raft log at the last check.
func (d *Disk) LogBytes() int64 { return d.logBytes.Load() }

// OldBytes returns the space that the old data in the directory took at the last measurement.
func (d *Disk) OldBytes() uint64 { return d.oldBytes.Load() }

// checksPerOldData is the number of periodic checks for each measurement of the old data, which lists its files.
const checksPerOldData = 5

func (d *Disk) measureOldData() { d.oldBytes.Store(storage.OldBytes(d.cfg.Dir)) }

// MeasureFree returns the free space now. It may wait for the disk.
func (d *Disk) MeasureFree() (uint64, error) {
	free, _, err := d.cfg.Space(d.cfg.Dir)
	return free, err
}

// Expect makes the disk reserve large enough for what the node is about to write.
func (d *Disk) Expect(e Expected) { d.expected.Store(&e) }

// NextSnapshotBytes returns the size of the next snapshot, as it was last passed to Expect.
func (d *Disk) NextSnapshotBytes() int64 { return d.expected.Load().Snapshot }

// expectedNow is what was last passed to Expect, with a snapshot that holds at least the payloads that are in memory now.
func (d *Disk) expectedNow() Expected {
	e := *d.expected.Load()
	e.Snapshot = max(e.Snapshot, d.unwritten.Load())
	return e
}

// spend records the cost of applied commands. It asks for a check once they may have used a quarter of the
// space above the reserve, so measurements become more frequent as the disk fills.
func (d *Disk) spend(bytes int64) {
	free, kept := int64(d.FreeBytes()), int64(d.ReservedBytes())
	if d.spent.Add(bytes)-d.measured.Load() > max((free-kept)/4, kept/16, minCheckBytes) {
		signal(d.due)
	}
}

const minCheckBytes = 1 << 20

func signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Spare returns the free space minus twice the disk reserve (see [Disk.Low]). The result may be negative.
// Old log entries that the node retains for a lagging member must fit into this spare space.
func (d *Disk) Spare() int64 { return int64(d.FreeBytes()) - 2*int64(d.ReservedBytes()) }

// Tight reports whether the disk is full enough that freeing space is worth extra work.
func (d *Disk) Tight() bool { return d.Spare() < 0 || d.FreeBytes() < d.space.Load().size/4 }

// minStepBytes is how much a compaction step may write even if the free space then briefly drops below
// MinFreeBytes. Otherwise a disk with only MinFreeBytes left could never be compacted.
const minStepBytes = 16 << 20

// CompactionStep returns the limits for a compaction step that begins now. A step copies the live payloads
// out of partly unused files.
//
// The step shares the disk reserve (the space kept free for what the node must write before it can free
// any) with the next snapshot and the log. After setting aside the snapshot's space and MinFreeBytes, the
// step may write half of what is still free in the reserve. The other half is left for the log. On a
// nearly full disk, the step may also use part of MinFreeBytes (see minStepBytes).
//
// The fuller the disk, the more live data a file may hold and still be compacted: 50%, 75% or 95%.
func (d *Disk) CompactionStep() backlog.Step {
	free, kept := d.FreeBytes(), d.ReservedBytes()
	space := int64(min(free, kept)) - d.expectedNow().snapshotSpace()
	step := backlog.Step{LivePercent: 50, Bytes: max((space-int64(d.cfg.MinFreeBytes))/2, min(space/2, minStepBytes))}
	switch {
	case free < kept+kept/4:
		step.LivePercent = 95
	case d.Tight():
		step.LivePercent = 75
	}
	return step
}

// Check measures the disk, and decides whether it is low or full.
func (d *Disk) Check() {
	defer d.measured.Store(d.spent.Load())
	written := d.cfg.Written()
	free, size, err := d.cfg.Space(d.cfg.Dir)
	if err != nil {
		d.cfg.Log.Warn("cannot measure the free disk space", "dir", d.cfg.Dir, "error", err)
		return
	}
	refuses := free >= d.cfg.MinFreeBytes && d.cfg.Refuses != nil && d.cfg.Refuses()
	if refused := d.refuses.Swap(refuses); refuses && !refused {
		d.cfg.Log.Error("the disk refuses writes, although it reports free bytes: check its inodes (df -i) and its quota", "dir", d.cfg.Dir, "freeBytes", free)
	}
	if refuses {
		free = 0
	}
	space := newDiskSpace(free, size, d.cfg.MinFreeBytes, d.expectedNow())
	space.written = min(written, space.snapshot)
	d.space.Store(&space)
	d.logBytes.Store(storage.DiskTaken(d.cfg.LogPath))
	kept := space.kept
	if d.low.Load() {
		d.low.Store(free < kept+kept/10) // The margin prevents flapping as log files are created and deleted.
	} else {
		// Compaction briefly keeps two copies of some payloads. Count the space of the extra copies (Borrowed) as
		// free, so that compaction itself does not cause the disk to be reported as low on space.
		d.low.Store(free+uint64(d.cfg.Borrowed()) < kept)
	}
	full := free < d.cfg.MinFreeBytes
	if d.full.Swap(full) == full {
		return
	}
	if full {
		d.cfg.Log.Error("the disk is full: consume, purge or delete queues, or enlarge the disk"+orPrune(d.OldBytes()), "dir", d.cfg.Dir, "freeBytes", free, "neededBytes", d.cfg.MinFreeBytes)
	} else {
		d.cfg.Log.Info("there is disk space again", "dir", d.cfg.Dir, "freeBytes", free)
	}
}

// orPrune returns the end of a warning about a disk with this much old data.
func orPrune(oldBytes uint64) string {
	if oldBytes == 0 {
		return ""
	}
	return "; its " + diskspace.OldData(oldBytes)
}

// Run checks the disk every second, and when [Disk.spend] asks for it, until stop is closed.
func (d *Disk) Run(stop <-chan struct{}) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for checks := 0; ; {
		select {
		case <-tick.C:
			if checks++; checks%checksPerOldData == 0 {
				d.measureOldData()
			}
			d.Check()
		case <-d.due:
			d.Check()
			signal(d.shrunk)
		case <-stop:
			return
		}
	}
}
