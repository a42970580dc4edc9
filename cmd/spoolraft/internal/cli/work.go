package cli

import (
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/proctree"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/push"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/worker"
	"github.com/spoolraft/spoolraft/internal/nearmiss"
)

type workFlags struct {
	remote
	concurrency  int
	noPrefetch   bool
	commandLimit term.Seconds
	drain        term.Seconds
	lease        term.Seconds
	linger       term.Seconds
	url          string
	urlFile      string
	headers      []string
	headerFile   string

	worker worker.Worker
}

func workCommand() *cobra.Command {
	w := &workFlags{drain: term.Seconds(client.DefaultDrainFor), linger: term.Seconds(5 * time.Second)}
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

If the queue keeps results, the command's standard output is stored with the ack as the result,
and is printed only if the command fails. With --url, the result is the body of a 2xx response.
A result that exceeds the limit of a payload fails the message without a retry.

The message is settled when the processes that the command started have ended too. Background
jobs that the command did not wait for are stopped after --linger, and an exit with 0 then
counts like 65.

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
A refusal, such as 429, 503 or no connection, uses no retry. If SPOOLER_WEBHOOK_SECRET is set,
requests are signed as Standard Webhooks. See docs/guides/http-workers.md.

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
	f.BoolVar(&w.noPrefetch, "no-prefetch", false, "lease a message only when it can start, even if jobs are fast")
	f.StringVar(&w.url, "url", "", "post each message to this `URL` instead of running a command")
	f.StringArrayVar(&w.headers, "header", nil, "add a `header`, like 'Name: value', to each request of --url; repeatable")
	f.StringVar(&w.urlFile, "url-file", "", "like --url, but read the URL from this `file`, which keeps its secrets out of the process list")
	f.StringVar(&w.headerFile, "header-file", "", "like --header, but read one header from each line of this `file`, which keeps them out of the process list")
	c.MarkFlagsMutuallyExclusive("url", "url-file")
	f.Var(&w.drain, "drain-timeout", "how long running commands or requests may continue after the first signal")
	f.Var(&w.lease, "lease", "lease length, which is how long the messages of a killed worker wait (default: the queue's lease timeout)")
	f.Var(&w.linger, "linger", "how long background jobs may continue after their command has exited, before they are stopped and the message fails")
	c.PreRun = func(*cobra.Command, []string) {
		w.timeout, w.retryFor = term.Seconds(client.DefaultTimeout), client.DefaultRetryFor
		w.onRetry = w.worker.NoteRetry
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
		err = exit.Usagef("--concurrency must be at least 1")
	case c.Flags().Changed("url"), c.Flags().Changed("url-file"):
		service, err = w.newService(c, args)
	default:
		err = w.prepareCommand(c, args)
	}
	if err != nil {
		return err
	}

	w.worker.Config = worker.Config{
		Spool: w.spool, Queue: args[0], Command: args[1:], Service: service, Concurrency: w.concurrency, NoPrefetch: w.noPrefetch,
		Lease: time.Duration(w.lease), Drain: time.Duration(w.drain), Timeout: time.Duration(w.commandLimit),
		Linger: time.Duration(w.linger),
		Stdout: c.OutOrStdout(), Stderr: c.ErrOrStderr(), JSON: w.json,
	}
	return w.worker.Run(c.Context(), api)
}

// prepareCommand checks the arguments of "spoolraft work -- COMMAND", and prepares this process for children.
func (w *workFlags) prepareCommand(c *cobra.Command, args []string) error {
	switch {
	case len(args) == 1:
		return exit.Usagef("name a command or a service, as in: spoolraft work QUEUE -- COMMAND, or: spoolraft work QUEUE --url URL")
	case c.ArgsLenAtDash() != 1:
		return exit.Usagef("put -- between the queue and the command, as in: spoolraft work QUEUE -- COMMAND")
	case len(w.headers) > 0:
		return exit.Usagef("--header requires --url")
	case c.Flags().Changed("header-file"):
		return exit.Usagef("--header-file requires --url")
	}
	if _, err := exec.LookPath(args[1]); err != nil {
		return exit.Usagef("the command cannot be run, so no message was received: %v. No shell interprets it; for one, use: -- sh -c 'SCRIPT'", err)
	}
	if err := proctree.RunAsInit(); err != nil {
		return exit.Failure{Err: fmt.Errorf("the worker cannot run as process 1; start it with an init process, such as docker run --init: %w", err)}
	}
	return nil
}

// defaultPostTimeout keeps a service that never responds from holding messages forever.
const defaultPostTimeout = 5 * time.Minute

// newService checks the arguments of "spoolraft work --url".
func (w *workFlags) newService(c *cobra.Command, args []string) (service *push.Service, err error) {
	if len(args) > 1 || c.Flags().Changed("linger") {
		return nil, exit.Usagef("--url cannot be combined with a command or --linger")
	}
	config := push.Config{URL: w.url, Headers: w.headers, Timeout: defaultPostTimeout, Concurrency: w.concurrency, Spool: w.spool, Queue: args[0]}
	if c.Flags().Changed("url-file") {
		config.URL, err = readSecret(c.InOrStdin(), "url-file", w.urlFile)
		if err != nil {
			return nil, err
		}
	}
	if c.Flags().Changed("header-file") {
		headers, err := readSecretLines(c.InOrStdin(), "header-file", w.headerFile)
		if err != nil {
			return nil, err
		}
		config.Headers = append(config.Headers, headers...)
	}
	if c.Flags().Changed("timeout") {
		config.Timeout = time.Duration(w.commandLimit)
	}
	if _, err := nearmiss.Getenv(push.SecretVariable); err != nil {
		return nil, exit.UsageError{Text: err.Error()}
	}
	if secrets, set := os.LookupEnv(push.SecretVariable); set {
		if config.Keys, err = push.ParseSecrets(secrets); err != nil {
			return nil, exit.UsageError{Text: err.Error()}
		}
	}
	if service, err = push.New(config); err != nil {
		return nil, exit.UsageError{Text: err.Error()}
	}
	return service, nil
}
