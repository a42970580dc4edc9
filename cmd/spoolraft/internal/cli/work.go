package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/proctree"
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

type workFlags struct {
	remote
	concurrency  int
	commandLimit seconds
	drain        seconds
	lease        seconds
	linger       seconds
	url          string
	headers      []string

	log            *slog.Logger
	outages        throttle.Log
	serviceOutages throttle.Log
	started        atomic.Int64 // how many commands or requests
}

func workCommand() *cobra.Command {
	w := &workFlags{drain: seconds(client.DefaultDrainFor), linger: seconds(5 * time.Second)}
	c := &cobra.Command{
		Use:        "work QUEUE (-- COMMAND [ARG...] | --url URL)",
		Short:      "Run a command or call an HTTP service for each message",
		GroupID:    groupMessages,
		SuggestFor: []string{"worker", "exec", "run"},
		Long: `Run a command for each message of a queue, until SIGINT or SIGTERM. The command gets the
payload on standard input. It is started directly, without a shell or a terminal to prompt
at, and the message's lease is renewed while it runs.

The command's exit code settles the message:
  0      ack: the message is removed
  65     fail: the message is not retried
  other  nack: the message is retried after a backoff, while it has retries left
The end of the command's standard error is stored as the failure reason.

The message is settled when the processes that the command started have ended too. On Linux,
output filters, like the gzip of "exec > >(gzip > FILE)", get as long as they need. Background
jobs that the command did not wait for are stopped after --linger, which is logged. To retry
the message instead, set --linger above --timeout.

These variables describe the message, and are empty if they do not apply:
  SPOOLER_SPOOL, SPOOLER_QUEUE, SPOOLER_MESSAGE_ID, SPOOLER_MESSAGE_RETRIES,
  SPOOLER_MESSAGE_CREATED_AT, SPOOLER_GROUP, SPOOLER_TENANT, SPOOLER_TOPIC,
  SPOOLER_PUBLISH_ID, SPOOLER_REASON, TRACEPARENT,
  SPOOLER_ATTRIBUTES (JSON), SPOOLER_ATTRIBUTES_OMITTED, SPOOLER_MOVED_FROM (JSON)
SPOOLER_STABLE_ID stays the same through retries and redrives, so use it to skip repeats.
It is unset if the delivery has none.

With --url, each message is posted to a service instead, and the status settles it:
  2xx    ack
  422    fail
  other  nack, with the delay in Retry-After if there is one
A refusal, such as 429, 503 or no connection, uses no retry, and many in a row slow the worker
to ten requests a second. While every request fails, other failures use retries only slowly.
Redirects are not followed. If SPOOLER_WEBHOOK_SECRET is set, requests are signed as Standard
Webhooks.

The first signal stops receiving and lets running jobs finish. A second signal, or the
end of --drain-timeout, stops them and releases their messages without counting a retry.

` + exitCodesHelp,
		Example: `  spoolraft work mails -- ./send-mail
  spoolraft work images --concurrency 4 --timeout 5m -- python3 resize.py --width 800
  spoolraft work orders -- sh -c 'cat > "orders/$SPOOLER_MESSAGE_ID"'
  spoolraft work orders --url https://shop.example.com/jobs --concurrency 16`,
		Args: cobra.MinimumNArgs(1),
	}
	f := c.Flags()
	f.IntVar(&w.concurrency, "concurrency", 1, "how many commands or requests run at a time")
	f.StringVar(&w.url, "url", "", "post each message to this `URL` instead of running a command")
	f.StringArrayVar(&w.headers, "header", nil, "add a `header`, like 'Name: value', to each request of --url; repeatable")
	f.Var(&w.drain, "drain-timeout", "how long running commands or requests may continue after the first signal")
	f.Var(&w.lease, "lease", "lease length, which is how long the messages of a killed worker wait (default: the queue's lease timeout)")
	f.Var(&w.linger, "linger", "how long background jobs may continue after their command has exited")
	c.PreRun = func(*cobra.Command, []string) {
		w.timeout, w.retryFor = seconds(client.DefaultTimeout), client.DefaultRetryFor
		w.onRetry = func(e *client.Error) { w.noteOutage(e) }
	}
	w.command(c, w.run)
	// Users expect --timeout to limit how long their command runs. For "spoolraft work", the flag therefore
	// sets that limit instead of the usual request timeout.
	timeout := f.Lookup("timeout")
	timeout.Value, timeout.DefValue = &w.commandLimit, "0"
	timeout.Usage = "stop a command or request that runs longer than this, and retry its message (default: no limit, or 5m with --url)"
	f.Lookup("json").Usage = "log in JSON"
	return c
}

func (w *workFlags) run(c *cobra.Command, api *client.Client, args []string) error {
	var service *push.Service
	var err error
	switch {
	case w.concurrency < 1:
		err = usagef("--concurrency must be at least 1")
	case c.Flags().Changed("url"):
		service, err = w.newService(c, args)
	default:
		err = w.prepareCommand(c, args)
	}
	if err != nil {
		return err
	}

	aborted, abort := context.WithCancel(context.WithoutCancel(c.Context()))
	defer abort()
	finished := make(chan struct{})
	signaled, stop := untilSignalThen(c.Context(), func() {
		abort()
		select {
		case <-finished:
		case <-time.After(abortFor):
		}
	})
	defer stop()
	receiving, giveUp := context.WithCancelCause(signaled)
	defer giveUp(nil)

	log := newBackgroundLog(c.ErrOrStderr())
	defer log.close()
	w.log = slog.New(slog.NewTextHandler(log, nil))
	if w.json {
		w.log = slog.New(slog.NewJSONHandler(log, nil))
	}

	consumer := client.Consumer{
		Client: api, Queue: args[0], Workers: w.concurrency,
		LeaseFor:        time.Duration(w.lease),
		DrainFor:        max(time.Duration(w.drain), time.Nanosecond), // Zero would select the default.
		AbandonAfter:    stopJobWithin,
		OnError:         w.noteOutage,
		OnDeliveryError: w.noteFailure,
	}
	jobs, done := "commands", "commands run"
	if service != nil {
		jobs, done = "requests", "requests made"
		consumer.Handle = w.postTo(signaled, aborted, service, api)
	} else {
		job := workJob{
			argv: args[1:], spool: w.spool, queue: args[0], stdout: c.OutOrStdout(), stderr: c.ErrOrStderr(),
			linger: time.Duration(w.linger), lingerIsSet: c.Flags().Changed("linger"), log: w.log, aborted: aborted,
		}
		consumer.Handle, consumer.Timeout = w.runJob(signaled, job, api, giveUp), time.Duration(w.commandLimit)
	}
	w.log.Info("waiting for messages", "spool", w.spool, "queue", args[0], "concurrency", w.concurrency)
	defer context.AfterFunc(signaled, func() {
		w.log.Info("stopping after the running " + jobs + " finish; signal again to stop them now")
	})()
	err = consumer.Run(receiving)
	close(finished)
	if aborted.Err() != nil {
		return context.Cause(signaled)
	}
	if failure, ok := errors.AsType[Failure](context.Cause(receiving)); ok {
		err = failure
	}
	return afterSome(err, int(w.started.Load()), done)
}

// prepareCommand checks the arguments of "spoolraft work -- COMMAND", and prepares this process for children.
func (w *workFlags) prepareCommand(c *cobra.Command, args []string) error {
	switch {
	case len(args) == 1:
		return usagef("name a command or a service, as in: spoolraft work QUEUE -- COMMAND, or: spoolraft work QUEUE --url URL")
	case c.ArgsLenAtDash() != 1:
		return usagef("put -- between the queue and the command, as in: spoolraft work QUEUE -- COMMAND")
	case len(w.headers) > 0:
		return usagef("--header requires --url")
	}
	if _, err := exec.LookPath(args[1]); err != nil {
		return usagef("the command cannot be run, so no message was received: %v. No shell interprets it; for one, use: -- sh -c 'SCRIPT'", err)
	}
	if err := proctree.RunAsInit(); err != nil {
		return Failure{fmt.Errorf("the worker cannot run as process 1; start it with an init process, such as docker run --init: %w", err)}
	}
	return nil
}

// runJob returns the handler of "spoolraft work -- COMMAND". It calls giveUp if no message can succeed.
func (w *workFlags) runJob(signaled context.Context, job workJob, api *client.Client, giveUp func(error)) func(context.Context, *client.Delivery) error {
	return func(ctx context.Context, d *client.Delivery) error {
		err := job.run(ctx, d)
		if failure, ok := errors.AsType[Failure](err); ok {
			if errors.Is(err, errOutputClosed) {
				w.started.Add(1)
			}
			giveUp(failure)
			return releaseDelivery(ctx, api, d)
		}
		w.started.Add(1)
		// Some supervisors signal every process of a service, so wait briefly to see whether the worker gets the
		// signal too. If it does, the message is released below.
		if errors.Is(err, errStopSignal) {
			sleep.For(signaled, sharedSignalWait)
		}
		if errors.Is(err, errAborted) || errors.Is(err, errStopSignal) && signaled.Err() != nil {
			return releaseDelivery(ctx, api, d)
		}
		return err
	}
}

func (w *workFlags) noteFailure(d *client.Delivery, err error) {
	w.log.Warn("processing failed", "id", d.ID, "retries", d.Retries, "error", err.Error())
}

func releaseDelivery(ctx context.Context, api *client.Client, d *client.Delivery) error {
	if err := hurried(api).Release(ctx, d.Lease, 0); err != nil {
		return fmt.Errorf("the message was not processed and could not be released: %w", err)
	}
	return client.ErrSettled
}

// noteOutage logs err. If err is only a failed request, it is logged only if no other failed request was
// logged within outageLogEvery. Rate limit errors are never logged.
func (w *workFlags) noteOutage(err error) {
	if _, ofRequest := err.(*client.Error); !ofRequest {
		w.log.Warn(err.Error())
		return
	}
	if !errors.Is(err, client.RateLimited) && w.outages.Allow(outageLogEvery) {
		w.log.Warn("a request to the cluster failed", "error", err.Error())
	}
}
