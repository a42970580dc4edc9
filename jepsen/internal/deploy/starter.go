package deploy

import (
	"os/exec"
	"runtime"
	"sync"
)

// starter returns a channel of functions to run on a thread that never exits. Children must be
// started from that thread, because the kernel sends Pdeathsig when the parent thread exits,
// even if its process is still running.
var starter = sync.OnceValue(func() chan<- func() {
	work := make(chan func())
	go func() {
		runtime.LockOSThread()
		for f := range work {
			f()
		}
	}()
	return work
})

// onStarterThread runs f on the starter thread. All node processes are started from that thread, so none
// can start while f runs.
func onStarterThread(f func() error) error {
	result := make(chan error)
	starter() <- func() { result <- f() }
	return <-result
}

// startPinned starts the command from the starter thread.
func startPinned(cmd *exec.Cmd) error { return onStarterThread(cmd.Start) }
