package sim

import (
	"slices"

	"github.com/spoolraft/spoolraft/cluster/storage"
)

// The "small-disk" step puts a node on a real file system that is small enough to fill up, so that any
// write can fail. The node's free-space thresholds assume a disk of realistic size, so the simulator
// reports sizes that are diskScale times the real ones.
const (
	smallDiskBytes = 2 << 20
	largeDiskBytes = 1 << 30
	diskScale      = 256
)

// needsMounts reports whether the schedule has steps that do nothing unless the simulator can mount
// file systems, which takes root on Linux.
func (s Schedule) needsMounts() bool {
	return slices.ContainsFunc(s.Steps, func(s Step) bool { return s.Verb == "small-disk" })
}

// shrinkDisk restarts a voter on a small disk. It does so only if the cluster has at least three voters,
// no membership change is in progress, no other disk is small, and the voter's data fits. The disk stays
// small until the end of the next [run.check], which heals all faults.
func shrinkDisk(m *machine, _ Step) {
	r := m.run
	if !r.mayMount || r.small != nil || m.role != voter || r.count(voter) < 3 || r.count(joining, replacing, leaving) > 0 {
		return
	}
	if m.start(); m.running() != nil && storage.DiskTaken(m.dir) < smallDiskBytes/2 {
		r.small = m
		m.diskFailed.Store(true)
		m.crash(false)
		m.start()
		r.report.Events["small-disk"]++
	}
}

// moveDir switches the machine to a new copy of its data directory.
func (m *machine) moveDir() {
	r, from := m.run, m.dir
	m.dir = r.newDir(m.name)
	if r.small == m {
		r.must(mountDisk(m.dir, largeDiskBytes))
	}
	r.must(copyDir(m.dir, from))
	if r.small == m {
		_ = resizeDisk(m.dir, smallDiskBytes) // This fails if the copied data does not fit, and the disk then stays large.
	}
}

// diskSpace returns the free space and the size of the disk as the node sees them.
func (p *process) diskSpace(dir string) (free, size uint64, err error) {
	free, size = p.machine.run.FreeMiB<<20, 1<<41
	if p.onSmallDisk {
		free, size, err = storage.DiskSpace(dir)
		free, size = free*diskScale, size*diskScale
	}
	if p.machine.conditions().looksFull {
		free = 0
	}
	return free, size, err
}

func (r *run) enlargeDisk() {
	if r.small != nil {
		r.must(resizeDisk(r.small.dir, largeDiskBytes))
		r.small = nil
	}
}
