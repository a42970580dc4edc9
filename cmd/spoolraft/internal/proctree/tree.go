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
	parent, group, session int // only on Unix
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

// Cancel ends the command and all its descendants. If hurry ends, they get no time to clean up.
func (t *Tree) Cancel(hurry context.Context, cause error) {
	t.stop(hurry, cause.Error(), t.descendants, t.signalAll)
}

// Finish waits for up to linger for the processes that a command has left behind at its exit.
// It stops those that remain only if the command has failed, because nothing tells a slow step
// of the job from a helper that never ends. Finish reports false if ctx ended first.
func (t *Tree) Finish(ctx context.Context, linger time.Duration, failed bool) bool {
	// A sleep does no work. Scripts leave one behind whenever they kill a timer's subshell.
	isSleep := func(p process) bool { return p.name == "sleep" }
	var all []process
	working := awaitFor(ctx, linger, func() []process {
		all = t.members()
		return slices.DeleteFunc(slices.Clone(all), isSleep)
	})
	switch {
	case len(all) == 0:
	case len(working) == 0:
		t.stop(ctx, "the command has exited and left only sleep behind", func() []process {
			return slices.DeleteFunc(t.members(), func(p process) bool { return !isSleep(p) })
		}, t.signalEach)
	case ctx.Err() != nil:
		return false
	case failed:
		t.stop(ctx, "the command has failed and --linger is over", t.members, t.signalAll)
	default:
		t.log.Warn("the message is acked while processes of its command keep running; make the command wait for them or end them, or raise --linger",
			"processes", describe(all))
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

// awaitFor waits until the list is empty, the limit has passed or ctx ends, and returns what is left.
func awaitFor(ctx context.Context, limit time.Duration, list func() []process) []process {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for pause := firstPoll; ; pause = min(2*pause, slowestPoll) {
		left := list()
		if len(left) == 0 {
			left = list() // a listing can miss both a process that exits and the child that it has just started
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
