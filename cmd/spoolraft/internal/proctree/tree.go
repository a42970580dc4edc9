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
	// killWait limits the wait after SIGKILL, which cannot end a process of another user or one
	// that is stuck in the kernel.
	killWait = time.Second

	firstPoll, slowestPoll = 2 * time.Millisecond, 100 * time.Millisecond
)

// process is a running process of a tree.
type process struct {
	pid                    int
	name                   string
	parent, group, session int  // only on Unix
	filter                 bool // whether it or an ancestor reads a pipe; only on Linux
	marked                 bool // whether its environment shows that the command started it; only on Linux
}

// Tree is a command and its descendants. It is not safe for concurrent use.
type Tree struct {
	system
	log *slog.Logger
}

// Start starts a command. The caller waits for the command itself, and closes the tree.
func Start(cmd *exec.Cmd, log *slog.Logger) (*Tree, error) {
	t := &Tree{log: log}
	return t, t.start(cmd)
}

// Cancel ends the command and all its descendants. If the context hurry ends, it kills them
// without time to clean up.
func (t *Tree) Cancel(hurry context.Context, cause error) {
	t.stop(hurry, cause.Error(), t.descendants, t.signalAll)
}

// Finish waits for the processes that a command has left behind at its exit. Output filters,
// such as the gzip of "exec > >(gzip > FILE)", get as long as they need. Other processes are
// stopped after linger. Finish reports false if ctx ended first.
func (t *Tree) Finish(ctx context.Context, linger time.Duration) bool {
	without := func(skip func(process) bool) func() []process {
		return func() []process { return slices.DeleteFunc(t.members(), skip) }
	}
	var (
		background = without(func(p process) bool { return p.filter })
		filters    = without(func(p process) bool { return !p.filter })
	)
	// A script often starts a timer in a subshell. Killing that subshell leaves its sleep process
	// behind. Do not wait for such a process, or for an output filter whose pipe it may hold open.
	idle := func(p process) bool { return p.name == "sleep" && !p.filter }
	working := func() []process {
		all := t.members()
		if !slices.ContainsFunc(all, idle) {
			return all
		}
		return slices.DeleteFunc(all, func(p process) bool { return idle(p) || p.filter })
	}
	for len(awaitFor(ctx, 0, t.members)) > 0 {
		if awaitFor(ctx, linger, working); ctx.Err() != nil {
			return false
		}
		// Stop background processes first, because one of them may hold a filter's pipe open.
		t.stop(ctx, "the command has exited without waiting for them; see --linger", background, t.signalEach)
		left := filters()
		if len(left) == 0 {
			break
		}
		t.log.Info("the command has exited, but its output is still being processed", "processes", describe(left))
		await(ctx, filters)
	}
	return true
}

// stop ends the listed processes, including those that appear meanwhile.
func (t *Tree) stop(hurry context.Context, why string, list func() []process, signal func(all []process, kill bool)) {
	left := list()
	if len(left) > 0 && hurry.Err() == nil {
		signal(left, false)
		t.log.Warn("stopping processes", "processes", describe(left), "reason", why)
		left = awaitFor(hurry, killAfter, list)
	}
	if len(left) == 0 {
		return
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
}

// awaitFor is await with a time limit.
func awaitFor(ctx context.Context, limit time.Duration, list func() []process) []process {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return await(ctx, list)
}

// await waits until the list is empty or ctx ends, and returns what is left.
func await(ctx context.Context, list func() []process) []process {
	for pause := firstPoll; ; pause = min(2*pause, slowestPoll) {
		left := list()
		if len(left) == 0 {
			left = list() // List again, because one listing can miss both a process that exits and the child that it has just started.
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
