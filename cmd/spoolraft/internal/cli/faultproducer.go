package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// producerLinger is how long the background processes of a producer may outlive it.
const producerLinger = 5 * time.Second

var errHung = errors.New("the producer hung")

// producer is the user's command in "faults test".
type producer struct {
	argv   []string
	lines  []string
	output io.Writer       // receives what it prints; nil discards that
	hurry  context.Context // canceled by a second stop signal
}

// producerRun is a run of the producer. Its other fields may be read once done is closed.
type producerRun struct {
	done   chan struct{}
	err    error  // an [exec.ExitError], the reason why the run was stopped, or a failure to start
	stderr string // the last line of its standard error
}

// start runs the producer until it exits or ctx ends.
func (p producer) start(ctx context.Context, env []string) *producerRun {
	run := &producerRun{done: make(chan struct{})}
	go func() {
		defer close(run.done)
		runtime.LockOSThread() // See [workJob.run].
		defer runtime.UnlockOSThread()
		cmd := exec.Command(p.argv[0], p.argv[1:]...)
		cmd.Env = env
		tail := &stderrTail{copyTo: io.Discard, ended: make(chan struct{})}
		if p.output != nil {
			cmd.Stdout, cmd.WaitDelay, tail.copyTo = p.output, stderrWait, p.output
		}
		tree, err := startWithPipes(cmd, []byte(strings.Join(p.lines, "\n")+"\n"), tail, slog.New(slog.DiscardHandler))
		if err != nil {
			run.err = fmt.Errorf("the producer could not be started: %w", err)
			return
		}
		defer tree.Close()
		exited := make(chan error, 1)
		go func() { exited <- cmd.Wait() }()
		select {
		case run.err = <-exited:
			tree.Finish(ctx, producerLinger)
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			run.err = context.Cause(ctx)
			tree.Cancel(p.hurry, run.err)
		}
		tail.awaitEnd(func() bool { return ctx.Err() != nil })
		run.stderr = lastLine(tail.last(maxReasonBytes))
	}()
	return run
}

func (r *producerRun) isOver() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}
