package backlog

import (
	"math"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/fsm"
)

// diskPart limits the payloads in memory to 1/diskPart of the free disk space. A payload in a file takes its space
// once, but one in memory takes it in the last snapshot and again in the reserve for the next.
const diskPart = 16

// diskFit is the limit that the disk sets for the payloads in memory.
type diskFit struct {
	minFree uint64
	measure func() (free uint64, err error)
	most    atomic.Uint64 // the limit at the last measurement
}

// FitDisk makes the store keep fewer payloads in memory if its disk has little free space. That limit holds only while
// all of them could move and leave minFree bytes, because the log or the last snapshot still has a copy. FitDisk must
// be called before the store is used.
func (s *Store) FitDisk(minFree uint64, measure func() (free uint64, err error)) {
	s.disk = &diskFit{minFree: minFree, measure: measure}
}

func (d *diskFit) mayBeExceededBy(sizes fsm.PayloadSizes) bool {
	return d != nil && sizes.InMemory > d.most.Load()
}

// limit returns how many bytes of payloads may be in memory. It measures the disk only if they exceed the last limit.
func (d *diskFit) limit(sizes fsm.PayloadSizes) uint64 {
	if !d.mayBeExceededBy(sizes) {
		return math.MaxUint64
	}
	free, err := d.measure()
	if err != nil || free < d.minFree+sizes.InMemory {
		return math.MaxUint64
	}
	d.most.Store(free / diskPart)
	return free / diskPart
}
