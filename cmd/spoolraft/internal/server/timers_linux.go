package server

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

const (
	// timerSlackNs is how long the kernel may delay the process's timers in order to coalesce
	// them.
	timerSlackNs = 1_000_000
	// timersVariable is set in the environment once relaxTimers has re-executed the program.
	timersVariable = "SPOOLRAFT_TIMERS"
)

// relaxTimers increases the process's timer slack. Under load, Go's monitor thread wakes every
// 20 µs, which takes a seventh of a node's CPU time. A thread inherits its slack from its
// creator, and the monitor starts before main. The program therefore sets the slack and
// re-executes itself in the same process. If that is not permitted, it continues unchanged.
func relaxTimers() {
	self, err := os.Executable()
	if err != nil || os.Getenv(timersVariable) != "" {
		return
	}
	runtime.LockOSThread() // The slack belongs to this thread, so exec must run on it too.
	defer runtime.UnlockOSThread()
	if unix.Prctl(unix.PR_SET_TIMERSLACK, timerSlackNs, 0, 0, 0) == nil {
		_ = unix.Exec(self, os.Args, append(os.Environ(), timersVariable+"=relaxed"))
	}
}
