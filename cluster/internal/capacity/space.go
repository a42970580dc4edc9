package capacity

// Expected is what a node is about to write, in bytes.
type Expected struct {
	Snapshot int64 // the size of the next one
	Growth   int64 // how much fuller the disk will be once that has replaced the last snapshot and the log
	Step     int64 // what one step of the compaction of payload files should be able to write
}

// snapshotSpace returns the size of the next snapshot, with room for an error of the estimate.
func (e Expected) snapshotSpace() int64 { return e.Snapshot + e.Snapshot/4 }

// diskSpace is one measurement of a member's disk, with what that member must still write to it.
type diskSpace struct {
	free, size uint64
	minFree    uint64 // see [DiskConfig.MinFreeBytes]
	kept       uint64 // the size of the disk reserve
	snapshot   int64  // see [Expected]
	written    int64  // the part of that snapshot that is on the disk already
}

// A node must write a snapshot or compact its payload files before it can delete old files, so it keeps
// some disk space free for those writes. This reserve is at least keptBytes, or 1/keptPart of the disk if
// that is smaller.
const (
	keptBytes = 1 << 30
	keptPart  = 4
	// On a small disk, the reserve exceeds the minimum by at least 1/marginPart of the disk, for the small queues.
	marginPart = 16
	stepPart   = 16 // At most 1/stepPart of the disk is reserved for a step and the log that is written meanwhile.
)

// newDiskSpace returns a measurement whose reserve covers log entries and all that is expected.
func newDiskSpace(free, size, minFree uint64, e Expected) diskSpace {
	s := diskSpace{free: free, size: size, minFree: minFree, snapshot: e.Snapshot}
	forStep := min(uint64(2*e.Step), size/stepPart)
	s.kept = max(s.leastKept(), minFree+uint64(e.snapshotSpace())+forStep) + uint64(e.Growth)
	return s
}

// leastKept returns the smallest reserve, which has no room for growth, compaction or an error of the estimate.
func (s diskSpace) leastKept() uint64 {
	bySize := min(keptBytes, max(s.size/keptPart, s.minFree+s.size/marginPart))
	return max(bySize, s.minFree+uint64(s.snapshot))
}

// room returns how much the commands under way may take. They must leave the space for a snapshot, and half of the
// rest of [diskSpace.leastKept].
func (s diskSpace) room() int64 {
	return int64(s.free) + s.written - (int64(s.leastKept())+s.snapshot)/2
}

// untilCeiling is like [diskSpace.room], but also stops where a small disk is full.
func (s diskSpace) untilCeiling() int64 { return min(s.room(), int64(s.free)-int64(s.minFree)) }

// margin returns the margin, which begins where the disk becomes low.
func (s diskSpace) margin() margin {
	whenLow := s
	whenLow.free = s.kept
	whenLow.written = 0
	return newMargin(whenLow.untilCeiling(), s.untilCeiling())
}
