package proctree

import (
	"context"
	"fmt"
	"log/slog"
	"os/exec"
	"slices"
	"strings"
	"time"
)

const (
	// killAfter is the time between SIGTERM and SIGKILL.
	killAfter = time.Second
	// killWait limits how long to wait for processes to exit after SIGKILL. The signal cannot end a process
	// that belongs to another user or is stuck in the kernel.
	killWait = time.Second

	firstPoll, slowestPoll = 2 * time.Millisecond, 100 * time.Millisecond
)

// process is a running process of a tree.
type process struct {
	pid                    int
	name                   string
	parent, group, session int  // only on Unix
	filter                 bool // whether it is an output filter: its standard input, or an ancestor's, is a pipe other than the command's own input; only on Linux
	marked                 bool // whether its environment has the SPOOLER_RUN_ID that the command was given; only on Linux
}

// Tree is a command and its descendants. It is not safe for concurrent use.
type Tree struct {
	system
	log *slog.Logger
}

// Start starts a command and returns its tree. The caller must call cmd.Wait and must close the tree.
func Start(cmd *exec.Cmd, log *slog.Logger) (*Tree, error) {
	t := &Tree{log: log}
	return t, t.start(cmd)
}

// Cancel stops the command and all its descendants, first with SIGTERM and then with SIGKILL. Once the
// context hurry is canceled, Cancel kills them without giving them time to clean up.
func (t *Tree) Cancel(hurry context.Context, cause error) {
	t.stop(hurry, cause.Error(), t.descendants, t.signalAll)
}

// Kill ends the command and all its descendants at once, as the crash of their machine would.
func (t *Tree) Kill() {
	t.freeze()
	now, cancel := context.WithCancel(context.Background())
	cancel()
	t.stop(now, "the command is killed", t.descendants, t.signalAll)
}

// Finish waits for the processes that are still running after the command has exited. Output filters, such
// as gzip in "exec > >(gzip > FILE)", may run as long as they need. All other processes are stopped once
// the duration linger has passed, and stopped names them. If ctx is canceled first, ended is false.
func (t *Tree) Finish(ctx context.Context, linger time.Duration) (stopped string, ended bool) {
	without := func(skip func(process) bool) func() []process {
		return func() []process { return slices.DeleteFunc(t.members(), skip) }
	}
	var (
		background = without(func(p process) bool { return p.filter })
		filters    = without(func(p process) bool { return !p.filter })
		signaled   []process
	)
	for len(awaitFor(ctx, linger, t.members)) > 0 {
		if ctx.Err() != nil {
			return describe(signaled), false
		}
		// Stop background processes before waiting for the output filters (processes that read from a pipe). A
		// background process may hold a filter's input pipe open, and so keep the filter from ending.
		signaled = append(signaled, t.stop(ctx, "the command has exited without waiting for them; see --linger", background, t.signalEach)...)
		left := filters()
		if len(left) == 0 {
			break
		}
		t.log.Info("the command has exited, but its output is still being processed", "processes", describe(left))
		await(ctx, filters)
	}
	return describe(signaled), true
}

// stop ends the processes that the function list returns, including any that start in the meantime. It returns
// those that it found at first.
func (t *Tree) stop(hurry context.Context, why string, list func() []process, signal func(all []process, kill bool)) (found []process) {
	found = list()
	left := found
	if len(left) > 0 && hurry.Err() == nil {
		signal(left, false)
		t.log.Warn("stopping processes", "processes", describe(left), "reason", why)
		left = awaitFor(hurry, killAfter, list)
	}
	if len(left) == 0 {
		return found
	}
	t.log.Warn("killing processes", "processes", describe(left), "reason", why)
	left = awaitFor(context.Background(), killWait, func() []process {
		signal(left, true)
		left = list()
		return left
	})
	if len(left) > 0 {
		signal(left, true)
		t.log.Error("processes are still running after they were killed", "processes", describe(left))
	}
	return found
}

// awaitFor is like [await], but gives up after the given time limit.
func awaitFor(ctx context.Context, limit time.Duration, list func() []process) []process {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return await(ctx, list)
}

// await polls the function list until it returns no processes or ctx is canceled. It returns the processes
// that are still running.
func await(ctx context.Context, list func() []process) []process {
	for pause := firstPoll; ; pause = min(2*pause, slowestPoll) {
		left := list()
		if len(left) == 0 {
			left = list() // List again. If a process forks and exits during a listing, that listing can miss both it and its child.
		}
		if len(left) == 0 || ctx.Err() != nil {
			return left
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// describe names processes for the log. It leaves out their arguments, which may hold secrets.
func describe(all []process) string {
	const limit = 20
	var names []string
	for _, p := range all[:min(len(all), limit)] {
		names = append(names, fmt.Sprintf("%s[%d]", p.name, p.pid))
	}
	if len(all) > limit {
		names = append(names, fmt.Sprintf("and %d more", len(all)-limit))
	}
	return strings.Join(names, " ")
}
