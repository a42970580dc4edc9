package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/push"
	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/internal/throttle"
)

const (
	// abortFor is how long the worker has to release its messages after a second signal. It is long enough for
	// a receive in flight to finish, so that the worker can also release the messages that this receive
	// leases.
	abortFor = 3 * time.Second
	// stopJobWithin is how long the consumer waits for a canceled command to stop before it ends the message's
	// lease anyway. The message must not return to the queue while the command's processes are still running.
	// The limit is therefore far longer than stopping those processes takes, even on an overloaded machine.
	stopJobWithin = time.Minute
	// sharedSignalWait is how long the worker waits after a stop signal has ended one of its commands, to see
	// whether the worker gets that signal too. A supervisor may be signaling both processes.
	sharedSignalWait = 500 * time.Millisecond
	// outageLogEvery is the minimum interval between log lines about failed requests.
	outageLogEvery = 10 * time.Second
)

// Config holds the checked arguments of "spoolraft work", whose help describes them.
type Config struct {
	Spool, Queue string
	Service      *push.Service // nil if the worker runs Command
	Concurrency  int
	NoPrefetch   bool
	Lease, Drain time.Duration

	Command         []string
	Timeout, Linger time.Duration // of Command

	Stdout, Stderr io.Writer
	JSON           bool // whether to log in JSON
}

// Worker processes the messages of one queue.
type Worker struct {
	Config

	log            *slog.Logger
	outages        throttle.Log
	serviceOutages throttle.Log
	started        atomic.Int64 // how many commands or requests
}

// Run processes messages until a signal stops it, or until no message can succeed.
func (w *Worker) Run(ctx context.Context, api *client.Client) error {
	aborted, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	finished := make(chan struct{})
	signaled, stop := exit.UntilSignalThen(ctx, func() {
		abort()
		select {
		case <-finished:
		case <-time.After(abortFor):
		}
	})
	defer stop()
	receiving, giveUp := context.WithCancelCause(signaled)
	defer giveUp(nil)

	log := newBackgroundLog(w.Stderr)
	defer log.close()
	w.log = slog.New(slog.NewTextHandler(log, nil))
	if w.JSON {
		w.log = slog.New(slog.NewJSONHandler(log, nil))
	}

	consumer := client.Consumer{
		Client: api, Queue: w.Queue, Workers: w.Concurrency, NoPrefetch: w.NoPrefetch,
		LeaseFor:        w.Lease,
		DrainFor:        max(w.Drain, time.Nanosecond), // Zero would select the default.
		AbandonAfter:    stopJobWithin,
		OnError:         w.noteOutage,
		OnDeliveryError: w.noteFailure,
		Logger:          w.log,
	}
	jobs, done := "commands", "commands run"
	if w.Service != nil {
		jobs, done = "requests", "requests made"
		consumer.Handle = w.postTo(signaled, aborted, w.Service, api)
	} else {
		job := workJob{
			argv: w.Command, spool: w.Spool, queue: w.Queue, stdout: w.Stdout, stderr: w.Stderr,
			linger: w.Linger, log: w.log, aborted: aborted,
		}
		consumer.Handle, consumer.Timeout = w.runJob(signaled, job, api, giveUp), w.Timeout
	}
	w.log.Info("waiting for messages", "spool", w.Spool, "queue", w.Queue, "concurrency", w.Concurrency)
	defer context.AfterFunc(signaled, func() {
		w.log.Info("stopping after the running " + jobs + " finish; signal again to stop them now")
	})()
	err := consumer.Run(receiving)
	close(finished)
	if aborted.Err() != nil {
		return context.Cause(signaled)
	}
	if failure, ok := errors.AsType[exit.Failure](context.Cause(receiving)); ok {
		err = failure
	}
	return exit.AfterSome(err, int(w.started.Load()), done)
}

// runJob returns the handler of "spoolraft work -- COMMAND". It calls giveUp if no message can succeed.
func (w *Worker) runJob(signaled context.Context, job workJob, api *client.Client, giveUp func(error)) func(context.Context, *client.Delivery) error {
	return client.WithResult(func(ctx context.Context, d *client.Delivery) ([]byte, error) {
		result, err := job.result(ctx, d)
		if failure, ok := errors.AsType[exit.Failure](err); ok {
			if errors.Is(err, errOutputClosed) {
				w.started.Add(1)
			}
			giveUp(failure)
			return nil, releaseDelivery(ctx, api, d)
		}
		w.started.Add(1)
		// Some supervisors signal every process of a service, so wait briefly to see whether the worker gets the
		// signal too. If it does, the message is released below.
		if errors.Is(err, errStopSignal) {
			sleep.For(signaled, sharedSignalWait)
		}
		if errors.Is(err, errAborted) || errors.Is(err, errStopSignal) && signaled.Err() != nil {
			return nil, releaseDelivery(ctx, api, d)
		}
		return result, err
	})
}

func (w *Worker) noteFailure(d *client.Delivery, err error) {
	w.log.Warn("processing failed", "id", d.ID, "retries", d.Retries, "error", err.Error())
}

func releaseDelivery(ctx context.Context, api *client.Client, d *client.Delivery) error {
	hurried := api.WithRetries(abortFor, abortFor/3, nil) // A silent node must leave time for another.
	if err := hurried.Release(ctx, d.Lease, 0); err != nil {
		return fmt.Errorf("the message was not processed and could not be released: %w", err)
	}
	return client.ErrSettled
}

// noteOutage logs err. If err is only a failed request, it is logged only if no other failed request was
// logged within outageLogEvery. Rate limit errors are never logged.
func (w *Worker) noteOutage(err error) {
	if _, ofRequest := err.(*client.Error); !ofRequest {
		w.log.Warn(err.Error())
		return
	}
	if !errors.Is(err, client.RateLimited) && w.outages.Allow(outageLogEvery) {
		w.log.Warn("a request to the cluster failed", "error", err.Error())
	}
}

// NoteRetry logs a request that the client of a running worker is about to repeat.
func (w *Worker) NoteRetry(e *client.Error) { w.noteOutage(e) }
