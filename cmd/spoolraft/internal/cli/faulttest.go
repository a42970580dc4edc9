package cli

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const (
	maxAttemptTimeout = 80 * time.Second
	// hangMargin is how much longer than --attempt-timeout a producer may store nothing by default.
	hangMargin = 30 * time.Second
)

// trialFlags are the flags of "faults test".
type trialFlags struct {
	remote
	sent, only, sqs           string
	seed                      uint32
	fifo                      bool
	attemptTimeout, hangAfter time.Duration
}

func faultsTestCommand() *cobra.Command {
	var t trialFlags
	c := &cobra.Command{
		Use:   "test --sent FILE -- COMMAND [ARG...]",
		Short: "Test whether a producer is safe to retry",
		Long: `Test whether a producer is safe to retry. This starts a temporary three-node cluster and
runs COMMAND without faults, then once for each fault, with all together, and across a
killed leader. Each case reports what was lost or repeated, and the mistake that this shows.

COMMAND gets the lines of FILE on standard input, except blank ones. It must send each
unchanged as one message, and exit with 0. Its environment says where to send:

  SPOOLER_API       the addresses of all nodes, separated by commas
  SPOOLER_KEY       the API key
  SPOOLER_SPOOL     the spool
  SPOOLER_QUEUE     the queue, which is new in each case
  SPOOLER_SEND_URL  the URL for a send to that queue at the first node
  SQS_QUEUE_URL     the queue for an SQS producer; the AWS_ variables are set too

--api or --context selects a running cluster that has --faults; SPOOLER_API does not. The
test then removes its own queues and rules afterwards, and leaves out the killed leader.

The exit code is 0 if every case that applies has passed, and 1 otherwise.`,
		Example: `  spoolraft faults test --sent orders.txt -- python3 producer.py
  spoolraft faults test --sent orders.txt --case drop --seed 7 -- ./producer
  spoolraft faults test --sent orders.txt --api http://127.0.0.1:8081 --key dev -- ./producer`,
		Args: cobra.ArbitraryArgs,
		RunE: t.run,
	}
	f := c.Flags()
	f.SetInterspersed(false)
	f.StringVar(&t.sent, "sent", "", "file that lists the payloads to send, one per line; - is standard input")
	f.StringVar(&t.only, "case", "", "run only this case, and show the producer's output: "+caseNames())
	f.Uint32Var(&t.seed, "seed", 0, "random seed; the same seed selects the same requests (default: random)")
	f.BoolVar(&t.fifo, "fifo", false, "use FIFO queues, for an SQS producer that sets message groups")
	f.DurationVar(&t.attemptTimeout, "attempt-timeout", 30*time.Second, "longest time that the producer may wait for one response, up to 80s")
	f.DurationVar(&t.hangAfter, "hang-after", 0, "stop a producer that stores nothing new for this long (default: 30s more than --attempt-timeout)")
	f.BoolVar(&t.json, "json", false, "print JSON at the end, and the progress to standard error")
	f.StringVar(&t.api, "api", "", "addresses of a running cluster, separated by commas (default: a temporary cluster)")
	f.StringVar(&t.context, "context", "", "saved context of a running cluster (see spoolraft context)")
	f.StringVar(&t.key, "key", "", "API key of the running cluster, with all scopes; prefer SPOOLER_KEY, which does not show in the process list")
	f.StringVar(&t.spool, "spool", "default", "spool of the running cluster (env SPOOLER_SPOOL)")
	f.StringVar(&t.sqs, "sqs", "", "`URL` of the running cluster's SQS API, at one of the nodes in --api")
	t.timeout, t.retryFor = seconds(30*time.Second), longestRefusal
	return c
}

func caseNames() string {
	var names []string
	for _, c := range faultCases(0) {
		names = append(names, c.name)
	}
	return strings.Join(names, ", ")
}

func (t *trialFlags) usesRunningCluster() bool { return t.api != "" || t.context != "" }

// complete applies the defaults, rejects invalid arguments, and returns the cases to run.
func (t *trialFlags) complete(f *pflag.FlagSet, argv []string) ([]faultCase, error) {
	if !f.Changed("seed") {
		t.seed = rand.Uint32N(1_000_000)
	}
	if !f.Changed("hang-after") {
		t.hangAfter = t.attemptTimeout + hangMargin
	}
	cases := slices.DeleteFunc(faultCases(t.attemptTimeout), func(c faultCase) bool { return t.only != "" && c.name != t.only })
	switch {
	case len(argv) == 0:
		return nil, usagef("the producer is missing: put its command after --")
	case t.sent == "":
		return nil, usagef("--sent is required before the command: it names the file that lists the payloads to send")
	case len(cases) == 0:
		return nil, usagef("--case must be one of %s", caseNames())
	case !wholeMillis(t.attemptTimeout) || t.attemptTimeout > maxAttemptTimeout:
		return nil, usagef("--attempt-timeout must be whole milliseconds up to 80s, like 500ms or 10s")
	case t.hangAfter <= t.attemptTimeout+delayMargin:
		return nil, usagef("--hang-after must be longer than the injected delay, which is %v", t.attemptTimeout+delayMargin)
	case !t.usesRunningCluster() && slices.ContainsFunc([]string{"key", "spool", "sqs"}, f.Changed):
		return nil, usagef("--key, --spool and --sqs describe a running cluster, so they need --api or --context")
	case t.sqs != "" && !strings.HasPrefix(t.sqs, "http://") && !strings.HasPrefix(t.sqs, "https://"):
		return nil, usagef("--sqs must be a URL, like http://127.0.0.1:9324")
	}
	if _, err := exec.LookPath(argv[0]); err != nil {
		return nil, usagef("the producer cannot be run: %v", err)
	}
	return cases, nil
}

func (t *trialFlags) run(c *cobra.Command, argv []string) error {
	cases, err := t.complete(c.Flags(), argv)
	if err != nil {
		return err
	}
	lines, err := readLines(c.InOrStdin(), t.sent)
	if err != nil {
		return err
	}
	if lines = slices.DeleteFunc(lines, blank); len(lines) == 0 {
		return usagef("--sent has no lines, so there is nothing to send")
	}

	hurry, abort := context.WithCancel(context.Background())
	defer abort()
	cleaned := make(chan struct{})
	ctx, stop := untilSignalThen(c.Context(), func() {
		abort()
		select {
		case <-cleaned:
		case <-time.After(time.Second):
		}
	})
	defer stop()
	defer close(cleaned)

	trial := &trial{trialFlags: t, producer: producer{argv: argv, lines: lines, hurry: hurry}}
	if t.only != "" {
		trial.producer.output = c.ErrOrStderr()
	}
	if !t.usesRunningCluster() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		trial.cluster = new(tempCluster)
		defer func() {
			if err := trial.cluster.remove(); err != nil {
				notef(c.ErrOrStderr(), "warning: the temporary data could not be removed: %v", err)
			}
		}()
	}
	if err = trial.connect(ctx, c); err == nil {
		err = trial.runAll(ctx, c, cases)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// connect starts the temporary cluster, if there is one, and finds the nodes.
func (t *trial) connect(ctx context.Context, c *cobra.Command) (err error) {
	if t.cluster == nil {
		t.admin, err = t.client(c.Flags())
	} else if err = t.startCluster(ctx); err != nil {
		return Failure{fmt.Errorf("the temporary cluster did not start: %w", err)}
	}
	if err != nil {
		return err
	}
	// The cases retry, because they close ports. A node that is down already should not be waited for.
	t.retryFor = 0
	if t.set, err = t.faultSet(ctx, c.ErrOrStderr(), "it gets no faults"); err != nil {
		return err
	}
	t.retryFor = longestRefusal
	for _, n := range t.set.nodes {
		if err := n.refresh(ctx); err != nil {
			return t.set.at(n, err)
		}
		if n.state.NextID == "" {
			return Failure{fmt.Errorf("%s runs a release without faults test: upgrade it, or omit --api", n.address)}
		}
		if len(n.state.Items) > 0 {
			notef(c.ErrOrStderr(), "warning: %s has other fault rules, which may change the results", n.address)
		}
		if n.Client, err = t.clientOf([]string{n.address}); err != nil {
			return err
		}
	}
	return nil
}

func (t *trial) startCluster(ctx context.Context) (err error) {
	if err := t.cluster.start(ctx); err != nil {
		return err
	}
	t.api, t.key, t.sqs = strings.Join(t.cluster.addresses(), ","), "test", "http://"+t.cluster.nodes[0].sqs
	if t.admin, err = t.clientOf(t.addresses()); err != nil {
		return err
	}
	return t.cluster.awaitHealthy(ctx, t.admin)
}

func (t *trial) runAll(ctx context.Context, c *cobra.Command, cases []faultCase) error {
	progress := c.OutOrStdout()
	if t.json {
		progress = c.ErrOrStderr()
	}
	report := trialReport{Seed: t.seed}
	fmt.Fprintf(progress, "Sending %s in each case, with --seed %d.\n\n", howMany(len(t.producer.lines), "line"), t.seed)
	for _, one := range cases {
		result, err := t.runCase(ctx, one)
		if err != nil {
			return Failure{fmt.Errorf("the case %s could not be run: %w", one.name, err)}
		}
		result.Repeat = t.repeatCommand(c, one)
		if err := report.add(progress, result); err != nil {
			return err
		}
		if one.name == caseNone && result.failed() {
			break // The other cases would blame their faults for this failure.
		}
	}
	err := report.conclude(progress)
	if t.json {
		err = errors.Join(err, printJSON(c.OutOrStdout(), report))
	}
	return err
}

// repeatCommand returns the command line that runs one case again. It omits the API key.
func (t *trial) repeatCommand(c *cobra.Command, one faultCase) string {
	words := strings.Fields(c.CommandPath())
	c.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains([]string{"case", "seed", "json", "key"}, f.Name) {
			words = append(words, "--"+f.Name+"="+f.Value.String())
		}
	})
	return shellLine(slices.Concat(words, []string{"--case=" + one.name, "--seed=" + count(t.seed), "--"}, t.producer.argv))
}
