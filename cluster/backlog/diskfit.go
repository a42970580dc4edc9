package backlog

import "github.com/spoolraft/spoolraft/fsm"

// diskPart limits the payloads in memory to 1/diskPart of the disk. Every snapshot holds them, and the next one must
// fit into the disk reserve beside the room for small queues.
const diskPart = 16

// diskFit is the limit that the disk sets for the payloads in memory. The zero value sets none.
type diskFit struct {
	most, minFree uint64
	measure       *func() (free, size uint64, err error) // a pointer keeps Store comparable
}

// FitDisk makes the store keep fewer payloads in memory if its disk is small. That limit holds only while all of them
// could move and leave minFree bytes, because the log or the last snapshot still has a copy. FitDisk must be called
// before the store is used.
func (s *Store) FitDisk(minFree uint64, measure func() (free, size uint64, err error)) {
	if _, size, err := measure(); err == nil {
		s.disk = diskFit{size / diskPart, minFree, &measure}
	}
}

func (d diskFit) isExceededBy(sizes fsm.PayloadSizes) bool {
	return d.most > 0 && sizes.InMemory > d.most
}

func (d diskFit) hasRoomFor(sizes fsm.PayloadSizes) bool {
	free, _, err := (*d.measure)()
	return err == nil && free >= d.minFree+sizes.InMemory
}
