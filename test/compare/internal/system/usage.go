package system

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Usage is the total resource usage of a cluster's nodes.
type Usage struct {
	CPU       time.Duration
	Written   int64 // the bytes that the nodes gave the kernel to write to disk
	Snapshots int   // the number of snapshots taken; counted only for spoolraft
}

// usage asks the kernel about the nodes' processes.
func (s *Site) usage() (u Usage, err error) {
	for _, p := range s.started {
		const schedulerClock = 2
		var cpu unix.Timespec
		// Compute the id of the process's CPU-time clock in the same way as clock_getcpuclockid(3).
		if err := unix.ClockGettime(int32(^p.Pid<<3|schedulerClock), &cpu); err != nil {
			return u, fmt.Errorf("cannot read the CPU time of process %d: %w", p.Pid, err)
		}
		counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.Pid))
		if err != nil {
			return u, err
		}
		var written int64
		_, rest, _ := strings.Cut(string(counters), "\nwrite_bytes:")
		if _, err := fmt.Sscan(rest, &written); err != nil {
			return u, fmt.Errorf("cannot read the disk writes of process %d: %w", p.Pid, err)
		}
		u.CPU += time.Duration(cpu.Nano())
		u.Written += written
	}
	return u, nil
}
