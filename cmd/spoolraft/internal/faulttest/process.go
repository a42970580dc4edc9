package faulttest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/proctree"
)

const (
	// linger is how long the background processes of a command may outlive it.
	linger = 5 * time.Second
	// outputWait is how long they may keep its standard output open.
	outputWait    = 500 * time.Millisecond
	maxErrorRunes = 256
)

// command is a program of the user.
type command struct {
	argv, env      []string
	input          []byte    // its standard input
	stdout, stderr io.Writer // nil discards the output
}

func inputOf(lines []string) []byte { return []byte(strings.Join(lines, "\n") + "\n") }

// shell runs the script of a flag with the environment and input of c, and returns its output.
func (o *Options) shell(ctx context.Context, flag, script string, c command) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, max(o.HangAfter, time.Minute), errors.New("it did not finish in time; see --hang-after"))
	defer cancel()
	var output bytes.Buffer
	c.argv, c.stdout, c.stderr = []string{"sh", "-c", script}, &output, o.Output
	p, err := c.start()
	if err != nil {
		return "", fmt.Errorf("the command of %s could not be started: %w", flag, err)
	}
	if err := p.finish(ctx, ctx); err != nil {
		return "", fmt.Errorf("the command of %s failed (%w): %s", flag, err, cmp.Or(p.complaint(), "it printed no error, but it must exit with 0"))
	}
	return output.String(), nil
}

// process is a run of a command. Its owner must call finish or kill.
type process struct {
	cmd    *exec.Cmd
	tree   *proctree.Tree
	tail   *proctree.StderrTail
	stderr *outputTail
	exited chan struct{}
	err    error // how it exited; it may be read once exited is closed
}

func (c command) start() (*process, error) {
	p := &process{cmd: exec.Command(c.argv[0], c.argv[1:]...), stderr: &outputTail{forward: c.stderr}, exited: make(chan struct{})}
	p.tail = proctree.NewStderrTail(p.stderr)
	p.cmd.Env, p.cmd.Stdout, p.cmd.WaitDelay = c.env, c.stdout, outputWait
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // Linux kills the command when the thread that started it ends.
		defer runtime.UnlockOSThread()
		var err error
		p.tree, err = proctree.StartWithPipes(p.cmd, c.input, p.tail, slog.New(slog.DiscardHandler))
		if started <- err; err != nil {
			return
		}
		if err := p.cmd.Wait(); !errors.Is(err, exec.ErrWaitDelay) {
			p.err = err
		}
		close(p.exited)
	}()
	return p, <-started
}

// finish waits for the command and its background processes, and returns how it exited. If ctx ends first, it
// stops them and returns the cause. Once hurry ends, they get no time to clean up.
func (p *process) finish(ctx, hurry context.Context) (err error) {
	defer p.tree.Close()
	select {
	case <-p.exited:
		err = p.err
		p.tree.Finish(ctx, linger)
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
		p.tree.Cancel(hurry, err)
	}
	p.tail.AwaitEnd(func() bool { return ctx.Err() != nil })
	return err
}

// kill ends the command and all its descendants without warning.
func (p *process) kill() {
	p.tree.Kill()
	p.tree.Close()
	p.tail.AwaitEnd(func() bool { return true })
}

// complaint returns the line of standard error that most likely says what went wrong.
func (p *process) complaint() string { return errorLine(p.stderr.String()) }

// uncaught matches the line with which Python, Node, Java or Go reports an uncaught error. Node puts a
// mark before an error that refers to itself.
var uncaught = regexp.MustCompile(`(?m)^(?:<ref \*\d+> )?((?:[\w.]*(?:Error|Exception)\b|panic: ).*)`)

var stackFrame = regexp.MustCompile(`(?m)^\s+at .*`)

// errorLine returns the last uncaught error, which a stack trace or a version may follow, or else the last line.
func errorLine(stderr string) string {
	line := lastLine(stackFrame.ReplaceAllString(stderr, ""))
	if found := uncaught.FindAllStringSubmatch(stderr, -1); found != nil {
		line = strings.TrimSpace(found[len(found)-1][1])
	}
	return fmt.Sprintf("%.*s", maxErrorRunes, line)
}

func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}
