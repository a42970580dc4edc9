package exit

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

const (
	// StopGrace is how long an interrupted command may take to finish its current work, such as a request in
	// flight.
	StopGrace = 5 * time.Second

	// sameRequest is the period after a first signal in which further signals count as the same
	// stop request. One request can cause several signals: timeout(1) signals both the process and
	// its group, and systemd can send SIGHUP along with SIGTERM.
	sameRequest = 500 * time.Millisecond
)

// Interruption is the cancellation cause of a context that a signal canceled. If a command returns it,
// the program raises the signal again after the command's cleanup. The calling shell then sees that the signal
// killed the process, and aborts its script.
type Interruption struct{ signal syscall.Signal }

func (i Interruption) Error() string { return fmt.Sprintf("stopped by a signal (%v)", i.signal) }

// ExitCode follows the shell's convention for a process that a signal ended.
func (i Interruption) ExitCode() int { return 128 + int(i.signal) }

// Raise ends the process by sending it the signal. It returns only if the system cannot deliver the
// signal, or if the process was started with the signal ignored.
func (i Interruption) Raise() {
	signal.Reset(i.signal)
	if self, err := os.FindProcess(os.Getpid()); err == nil && self.Signal(i.signal) == nil {
		time.Sleep(100 * time.Millisecond) // The signal is delivered asynchronously.
	}
}

// SurviveClosedPipes makes a write to a closed pipe return an error instead of killing the process with SIGPIPE,
// until the caller calls restore.
func SurviveClosedPipes() (restore func()) {
	pipes := make(chan os.Signal, 1)
	signal.Notify(pipes, syscall.SIGPIPE) // Use Notify instead of Ignore, because child processes would inherit an ignored signal.
	return func() { signal.Stop(pipes) }
}

// UntilSignal returns a context that is canceled by the first stop signal. A second signal ends the
// process. Until the caller calls the returned function, writing to a closed pipe returns an error instead
// of killing the process with SIGPIPE.
func UntilSignal(parent context.Context) (ctx context.Context, stop context.CancelFunc) {
	return UntilSignalThen(parent, func() {})
}

// UntilSignalThen is like [UntilSignal], but calls beforeExit before a second signal ends the process.
// beforeExit must return quickly.
func UntilSignalThen(parent context.Context, beforeExit func()) (ctx context.Context, stop context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	signals, restorePipes := make(chan os.Signal, 2), SurviveClosedPipes()
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // Under nohup, SIGHUP must stay ignored.
		signal.Notify(signals, syscall.SIGHUP)
	}
	go func() {
		if second, ok := awaitTwoRequests(signals, cancel, func() { time.Sleep(sameRequest) }); ok {
			beforeExit()
			second.Raise()
			os.Exit(second.ExitCode())
		}
	}()
	return ctx, sync.OnceFunc(func() {
		restorePipes()
		signal.Stop(signals)
		close(signals)
		cancel(nil)
	})
}

// awaitTwoRequests waits for two separate requests to stop. On the first signal, it calls cancel and then
// settle, which should pause briefly. It ignores signals during that pause, because one request can cause
// several signals. It then waits for another signal and returns it. It reports false if the channel is
// closed first.
func awaitTwoRequests(signals <-chan os.Signal, cancel context.CancelCauseFunc, settle func()) (Interruption, bool) {
	if first, ok := (<-signals).(syscall.Signal); ok {
		cancel(Interruption{first})
		settle()
	}
	for len(signals) > 0 {
		<-signals
	}
	second, ok := (<-signals).(syscall.Signal)
	return Interruption{second}, ok
}

// Outlive returns a context that is canceled after parent is canceled, with the given grace period as the
// delay.
func Outlive(parent context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	detach := context.AfterFunc(parent, func() { time.AfterFunc(grace, cancel) })
	return ctx, func() {
		detach()
		cancel()
	}
}
