package system

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Usage is the resource usage of a cluster's nodes.
type Usage struct {
	CPU       time.Duration
	Written   int64 // the bytes that the nodes gave the kernel to write to disk
	Peak      int64 // the most resident memory that any one node has had, in bytes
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
		written, err := procValue(p.Pid, "io", "write_bytes")
		if err != nil {
			return u, err
		}
		peakKiB, err := procValue(p.Pid, "status", "VmHWM")
		if err != nil {
			return u, err
		}
		u.Peak = max(u.Peak, peakKiB<<10)
		u.CPU += time.Duration(cpu.Nano())
		u.Written += written
	}
	return u, nil
}

func procValue(pid int, file, name string) (value int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), "\n"+name+":")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		return 0, fmt.Errorf("cannot read %s of process %d: %w", name, pid, err)
	}
	return value, nil
}

// WhileFree returns a context that ends once the site's disk has less than the given bytes free.
func (s *Site) WhileFree(ctx context.Context, bytes uint64) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			var disk unix.Statfs_t
			if unix.Statfs(s.dir, &disk) != nil || disk.Bavail*uint64(disk.Bsize) < bytes {
				return
			}
		}
	}()
	return ctx
}
