package capacity

// diskSpace is one measurement of a member's disk, with what that member must still write to it.
type diskSpace struct {
	free, size uint64
	minFree    uint64 // see [DiskConfig.MinFreeBytes]
	snapshot   int64  // the space that is set aside for the next snapshot
	step       int64  // what one step of the compaction of payload files should be able to write
}

// A node must write a snapshot or compact its payload files before it can delete old files, so it keeps
// some disk space free for those writes. This reserve is at least keptBytes, or 1/keptPart of the disk if
// that is smaller.
const (
	keptBytes = 1 << 30
	keptPart  = 4
	// On a small disk, the reserve exceeds the minimum by at least 1/marginPart of the disk, for the small queues.
	marginPart = 16
)

// kept returns the size of the disk reserve. It covers log entries, one step of the compaction of payload files, and
// a snapshot.
func (s diskSpace) kept() uint64 {
	bySize := min(keptBytes, max(s.size/keptPart, s.minFree+s.size/marginPart))
	return max(bySize, s.minFree+uint64(s.snapshot+2*s.step))
}

// room returns how much the commands under way may take. They must leave the space for a snapshot, and half of the
// rest of the reserve.
func (s diskSpace) room() int64 { return int64(s.free) - (int64(s.kept())+s.snapshot)/2 }

// untilCeiling is like [diskSpace.room], but also stops where a small disk is full.
func (s diskSpace) untilCeiling() int64 { return min(s.room(), int64(s.free)-int64(s.minFree)) }

// margin returns the margin, which begins where the disk becomes low.
func (s diskSpace) margin() margin {
	whenLow := s
	whenLow.free = s.kept()
	return newMargin(whenLow.untilCeiling(), s.untilCeiling())
}
