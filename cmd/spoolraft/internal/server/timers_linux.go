package server

import (
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// timerSlackNs is how long the kernel may delay the process's timers in order to coalesce
	// them.
	timerSlackNs = 1_000_000
	// timersVariable is set in the environment once relaxTimers has re-executed the program.
	timersVariable = "SPOOLRAFT_TIMERS"
)

// parentDeathSignal is the signal that the process gets when its parent ends, or 0. Only the main thread has that
// setting, and variables are initialized there.
var parentDeathSignal = func() (signal int32) {
	_, _, _ = unix.RawSyscall(unix.SYS_PRCTL, unix.PR_GET_PDEATHSIG, uintptr(unsafe.Pointer(&signal)), 0) // It stays 0 after an error.
	return signal
}()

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
	err = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(parentDeathSignal), 0, 0, 0) // Only this thread survives Exec.
	if err == nil && unix.Prctl(unix.PR_SET_TIMERSLACK, timerSlackNs, 0, 0, 0) == nil {
		_ = unix.Exec(self, os.Args, append(os.Environ(), timersVariable+"=relaxed"))
	}
}
