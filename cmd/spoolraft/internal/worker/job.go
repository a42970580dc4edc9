package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/proctree"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

const (
	// exitPermanent is the exit code with which a command fails its message without retries. It equals
	// EX_DATAERR in sysexits.h.
	exitPermanent = 65

	maxReasonBytes = 256 // the longest failure reason that the server stores
	// maxAttributesVariable is the maximum size of SPOOLER_ATTRIBUTES. It is below every operating system's
	// limit on one environment variable.
	maxAttributesVariable = 30_000
)

var (
	errAborted    = errors.New("a second signal stopped the worker")
	errDrained    = errors.New("the command was stopped at the drain timeout")
	errStopSignal = errors.New("the command was stopped")

	errOutputClosed = errors.New("a command failed and nothing reads standard output any more, so its message was released")
)

// workJob runs the user's command for "spoolraft work".
type workJob struct {
	argv           []string
	spool, queue   string
	stdout, stderr io.Writer
	linger         time.Duration
	log            *slog.Logger
	aborted        context.Context // canceled by the second stop signal that the worker receives
}

// result runs the command, and returns its standard output if the queue keeps results.
func (j workJob) result(ctx context.Context, d *client.Delivery) ([]byte, error) {
	if d.MaxResultBytes == 0 {
		return nil, j.run(ctx, d)
	}
	out, err := newOutput(d.MaxResultBytes)
	if err != nil {
		return nil, notStarted(err)
	}
	defer out.pipe.Close()
	collecting := j
	collecting.stdout = out.pipe
	failure := collecting.run(ctx, d)
	written, err := out.end()
	if failure != nil {
		_, _ = j.stdout.Write(written) // Many programs explain their failures there. The job has failed either way.
		return nil, failure
	}
	return written, err
}

func notStarted(err error) error {
	return exit.Failure{Err: fmt.Errorf("the command could not be started, so its message was released: %w", err)}
}

// run runs the command for one message, and waits for all processes that the command started. It returns a
// [exit.Failure] for an error that would affect every other message too.
func (j workJob) run(ctx context.Context, d *client.Delivery) error {
	// Stay on this thread until the command has ended. Linux sends the command its parent-death signal as soon
	// as the thread that started it exits.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(j.aborted, func() { cancel(errAborted) })()

	cmd := exec.Command(j.argv[0], j.argv[1:]...)
	cmd.Env, cmd.Stdout = append(environWithStableID(d), j.environment(d)...), j.stdout
	tail := proctree.NewStderrTail(j.stderr)
	tree, err := proctree.StartWithPipes(cmd, d.Payload, tail, j.log.With("id", d.ID))
	if err != nil {
		return notStarted(err)
	}
	defer tree.Close()
	exited, stopped, finished := make(chan error, 1), "", false
	go func() { exited <- cmd.Wait() }()
	select {
	case err = <-exited:
		stopped, finished = tree.Finish(ctx, j.linger)
	case <-ctx.Done():
	}
	if !finished {
		cause := context.Cause(ctx)
		if errors.Is(cause, context.Canceled) {
			cause = errDrained
		}
		tree.Cancel(j.aborted, cause)
		err = cmp.Or(err, cause) // A canceled command has not done its work, even if it exits with 0.
	}
	if err == nil && stopped != "" {
		// A retry would repeat the command's work, and would leave the same processes behind.
		err = client.Permanent(fmt.Errorf("the command exited with 0, but processes outlasted --linger and were stopped; make it wait for them: %s", stopped))
	}
	tail.AwaitEnd(func() bool { return ctx.Err() != nil })
	if ended, ok := errors.AsType[*exec.ExitError](err); ok && ended.ExitCode() != exitPermanent && readerIsGone(j.stdout) {
		return exit.Failure{Err: errOutputClosed}
	}
	return commandError(err, tail)
}

// commandError turns a command's error into the failure reason of its message. It appends as much of the
// end of standard error as fits in maxReasonBytes.
func commandError(err error, tail *proctree.StderrTail) error {
	if err == nil {
		return nil
	}
	if ended, ok := errors.AsType[*exec.ExitError](err); ok {
		status, _ := ended.Sys().(syscall.WaitStatus)
		if ended.ExitCode() == exitPermanent {
			err = client.Permanent(err)
		} else if isStopSignal(status.Signal()) || isStopSignal(syscall.Signal(ended.ExitCode()-128)) { // Shells report signal N as exit code 128+N.
			err = fmt.Errorf("%w (%w)", errStopSignal, err)
		}
	}
	if end := tail.Last(maxReasonBytes - len(err.Error()) - len(": ")); end != "" {
		return fmt.Errorf("%w: %s", err, end)
	}
	return err
}

func isStopSignal(s syscall.Signal) bool { return s == syscall.SIGTERM || s == syscall.SIGINT }

// environWithStableID returns this process's environment with the stable id of d. If the cluster sent none,
// the variable is unset, because an empty or inherited id would make all messages look like duplicates.
func environWithStableID(d *client.Delivery) []string {
	const prefix = "SPOOLER_STABLE_ID="
	environ := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, prefix) })
	if id, err := d.StableID(); err == nil {
		environ = append(environ, prefix+id)
	}
	return environ
}

// environment returns the environment variables that describe a message to the command. It also sets the
// variables whose values are empty. This worker may itself be the command of another worker, and its
// command would otherwise inherit the values for that other worker's message.
func (j workJob) environment(d *client.Delivery) []string {
	attributes, movedFrom, omitted := []byte("{}"), []byte(nil), ""
	if len(d.Attributes) > 0 {
		attributes, _ = json.Marshal(d.Attributes) // Strings always encode.
	}
	if d.AttributesOmitted || len(attributes) > maxAttributesVariable {
		attributes, omitted = nil, "true"
	}
	if d.MovedFrom.Queue != "" {
		movedFrom, _ = json.Marshal(d.MovedFrom) // The value was decoded from JSON, so it encodes.
	}
	return []string{
		"SPOOLER_SPOOL=" + j.spool,
		"SPOOLER_QUEUE=" + j.queue,
		"SPOOLER_MESSAGE_ID=" + d.ID,
		"SPOOLER_MESSAGE_RETRIES=" + strconv.Itoa(d.Retries),
		"SPOOLER_MESSAGE_CREATED_AT=" + term.Instant(d.CreatedAt, ""),
		"SPOOLER_GROUP=" + d.Group,
		"SPOOLER_TENANT=" + d.Tenant,
		"SPOOLER_TOPIC=" + d.Topic,
		"SPOOLER_PUBLISH_ID=" + d.PublishID,
		"SPOOLER_REASON=" + strings.ReplaceAll(d.Reason, "\x00", "\uFFFD"), // An environment variable cannot hold a NUL.
		"SPOOLER_ATTRIBUTES=" + string(attributes),
		"SPOOLER_ATTRIBUTES_OMITTED=" + omitted,
		"SPOOLER_MOVED_FROM=" + string(movedFrom),
		"TRACEPARENT=" + d.Traceparent,
	}
}
