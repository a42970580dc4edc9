package server

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/proctree"
)

const (
	// timerSlackNs is how long the kernel may delay the process's timers in order to coalesce
	// them.
	timerSlackNs = 1_000_000
	// timersVariable is set in the environment once relaxTimers has re-executed the program.
	timersVariable = "SPOOLRAFT_TIMERS"
)

// relaxTimers increases the process's timer slack, so that Go's monitor thread wakes less often. Under
// load, that thread otherwise wakes every 20 µs and uses a seventh of a node's CPU time.
//
// A thread inherits its slack from the thread that creates it, and the monitor thread starts before main.
// relaxTimers therefore sets the slack and then re-executes the program in the same process. If that is
// not permitted, the program continues unchanged.
func relaxTimers() {
	self, err := os.Executable()
	if err != nil || os.Getenv(timersVariable) != "" {
		return
	}
	runtime.LockOSThread() // Timer slack is set per thread, so Prctl and Exec must run on the same thread.
	defer runtime.UnlockOSThread()
	err = proctree.KeepParentDeathSignal()
	if err == nil && unix.Prctl(unix.PR_SET_TIMERSLACK, timerSlackNs, 0, 0, 0) == nil {
		_ = unix.Exec(self, os.Args, append(os.Environ(), timersVariable+"=relaxed"))
	}
}
