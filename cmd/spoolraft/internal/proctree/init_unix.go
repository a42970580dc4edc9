//go:build !windows

package proctree

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// RunAsInit makes this process act as an init process if its pid is 1, and otherwise returns nil at once.
// Process 1 inherits every orphan in its container and must reap them. RunAsInit therefore runs the
// program again as a child, forwards stop signals to it, reaps all children, and exits with the child's
// status.
//
// A separate process is needed because reaping waits for any child. In a single process, that would steal
// the exit statuses that os/exec is waiting for.
func RunAsInit() error {
	if os.Getpid() != 1 {
		return nil
	}
	self, err := os.Executable()
	if err != nil { // This happens if /proc is not mounted.
		if self, err = exec.LookPath(os.Args[0]); err != nil {
			return err
		}
	}
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(signals, syscall.SIGHUP)
	}
	child, err := os.StartProcess(self, os.Args, &os.ProcAttr{Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}})
	if err != nil {
		return err
	}
	go func() {
		for s := range signals {
			_ = child.Signal(s) // The child may have exited already.
		}
	}()
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case err != nil && !errors.Is(err, syscall.EINTR):
			return err
		case pid != child.Pid:
		case status.Signaled():
			os.Exit(128 + int(status.Signal()))
		default:
			os.Exit(status.ExitStatus())
		}
	}
}
