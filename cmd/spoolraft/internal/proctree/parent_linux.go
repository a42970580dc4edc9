package proctree

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// parentDeathSignal is the signal that the process gets when its parent ends, or 0. Only the main thread has that
// setting, and variables are initialized there.
var parentDeathSignal = func() (signal int32) {
	_, _, _ = unix.RawSyscall(unix.SYS_PRCTL, unix.PR_GET_PDEATHSIG, uintptr(unsafe.Pointer(&signal)), 0) // It stays 0 after an error.
	return signal
}()

// KeepParentDeathSignal gives the main thread's setting to the calling thread, which alone survives its call of exec.
func KeepParentDeathSignal() error {
	return unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(parentDeathSignal), 0, 0, 0)
}
