package cli

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/faulttest"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

const (
	maxAttemptTimeout = 80 * time.Second
	// hangMargin is how much longer than --attempt-timeout a producer may store nothing by default.
	hangMargin = 30 * time.Second
	// leastPatience outlasts the retries of our own clients, with their last attempt.
	leastPatience = client.DefaultRetryFor + 15*time.Second
)

// trialFlags are the flags of "faults test".
type trialFlags struct {
	remote
	shared  faultTestFlags
	test    faulttest.Producer
	sqs     string
	reports string
}

func faultsTestCommand() *cobra.Command {
	var t trialFlags
	t.shared = faultTestFlags{options: &t.test.Options, role: "producer", cases: faulttest.ProducerCases()}
	c := &cobra.Command{
		Use:   "test --sent FILE -- COMMAND [ARG...]",
		Short: "Test whether a producer is safe to retry",
		Long: `Test whether a producer is safe to retry. This starts a temporary three-node cluster and
runs COMMAND without faults, then once for each fault, with all together, across a killed
leader, and through outages. Each case reports what was lost or repeated, and the mistake
that this shows.

COMMAND gets the lines of FILE on standard input, except blank ones. It must send each as
one message, unchanged or inside JSON or base64, and exit with 0 only if all are stored.
If it prints a failure instead, give that wording to --reports. For another format, give
--decode a command that prints the line. The producer's environment says where to send:

  SPOOLER_API       the addresses of all nodes, separated by commas
  SPOOLER_KEY       the API key
  SPOOLER_SPOOL     the spool
  SPOOLER_QUEUE     the queue, which is new in each case
  SPOOLER_SEND_URL  the URL for a send to that queue at the first node
  SQS_QUEUE_URL     the queue for an SQS producer; the AWS_ variables are set too

With --topic, it publishes to SPOOLER_TOPIC, SPOOLER_PUBLISH_URL or SNS_TOPIC_ARN.

--parallel runs eight cases at a time, each in a cluster of its own. SPOOLER_TEST_PROCESS
is then a number from 0 to 7 that no other running copy of COMMAND has. Derive the
producer's port or database from it.

--api or --context selects a running cluster that has --faults; SPOOLER_API does not. The
test then removes its own queues and rules afterwards, and kills no node. The cases
"refuse" and "all" close a node's port for every client.

The exit code is 0 if every case that applies has passed, and 1 otherwise.`,
		Example: `  spoolraft faults test --sent orders.txt -- python3 producer.py
  spoolraft faults test --sent orders.txt --parallel --junit faults.xml -- ./producer
  spoolraft faults test --sent orders.txt --case drop --seed 7 -- ./producer
  spoolraft faults test --sent orders.txt --api http://127.0.0.1:8081 --key dev -- ./producer`,
		Args: cobra.ArbitraryArgs,
		RunE: t.run,
	}
	f := c.Flags()
	t.shared.register(f)
	outage := f.Lookup("outage")
	outage.DefValue, outage.Usage = "0", "fixed length of an outage (default: until the producer gives up; see --hang-after)"
	f.StringVar(&t.reports, "reports", "", "regular expression `pattern` for a line of output that reports a failed send")
	f.BoolVar(&t.test.Parallel, "parallel", false, "run cases side by side, for a producer of which several copies can run at once")
	f.BoolVar(&t.test.Topic, "topic", false, "test publishes to a topic instead of sends to a queue")
	f.DurationVar(&t.test.AttemptTimeout, "attempt-timeout", 30*time.Second, "longest time that the producer may wait for one response, up to 80s")
	f.DurationVar(&t.test.HangAfter, "hang-after", 0, "stop a producer that stores nothing new for this long; raise it to lengthen the outages (default: 30s more than --attempt-timeout)")
	f.StringVar(&t.api, "api", "", "addresses of a running cluster, separated by commas (default: a temporary cluster)")
	f.StringVar(&t.context, "context", "", "saved context of a running cluster (see spoolraft context)")
	f.StringVar(&t.key, "key", "", "API key of the running cluster, with all scopes; prefer SPOOLER_KEY, which does not show in the process list")
	f.StringVar(&t.spool, "spool", "default", "spool of the running cluster (env SPOOLER_SPOOL)")
	f.StringVar(&t.sqs, "sqs", "", "`URL` of the running cluster's SQS API, at one of the nodes in --api")
	t.timeout, t.retryFor = term.Seconds(30*time.Second), longestRefusal
	return c
}

func (t *trialFlags) usesRunningCluster() bool { return t.api != "" || t.context != "" }

func (t *trialFlags) run(c *cobra.Command, argv []string) (err error) {
	f := c.Flags()
	if !f.Changed("hang-after") {
		t.test.HangAfter = t.test.AttemptTimeout + hangMargin
	}
	switch {
	case !wholeMillis(t.test.AttemptTimeout) || t.test.AttemptTimeout > maxAttemptTimeout:
		return exit.Usagef("--attempt-timeout must be whole milliseconds up to 80s, like 500ms or 10s")
	case t.test.HangAfter <= t.test.AttemptTimeout+faulttest.DelayMargin:
		return exit.Usagef("--hang-after must be longer than the injected delay, which is %v", t.test.AttemptTimeout+faulttest.DelayMargin)
	case !t.usesRunningCluster() && slices.ContainsFunc([]string{"key", "spool", "sqs"}, f.Changed):
		return exit.Usagef("--key, --spool and --sqs describe a running cluster, so they need --api or --context")
	case t.usesRunningCluster() && t.test.Parallel:
		return exit.Usagef("--parallel needs temporary clusters, because cases would disturb each other in one: omit --api and --context")
	case t.sqs != "" && !strings.HasPrefix(t.sqs, "http://") && !strings.HasPrefix(t.sqs, "https://"):
		return exit.Usagef("--sqs must be a URL, like http://127.0.0.1:9324")
	}
	if err := t.parseReports(f); err != nil {
		return err
	}
	t.setPatience(f)
	if err := t.shared.complete(c, argv); err != nil {
		return err
	}
	if t.usesRunningCluster() {
		if t.test.Target, err = t.connect(c); err != nil {
			return err
		}
	}
	return t.shared.runTest(c, t.test.NewReport(), func(ctx, hurry context.Context) error {
		t.test.Hurry = hurry
		return t.test.Run(ctx)
	})
}

func (t *trialFlags) parseReports(f *pflag.FlagSet) (err error) {
	if !f.Changed("reports") {
		return nil
	}
	if t.test.Reports, err = regexp.Compile(t.reports); err != nil {
		return exit.Usagef("--reports must be a regular expression: %v", err)
	}
	if t.test.Reports.MatchString("") {
		return exit.Usagef("--reports matches even an empty line, so it would excuse any loss: make it match only a failure")
	}
	return nil
}

// setPatience decides how long a lasting fault waits for the producer to give up.
func (t *trialFlags) setPatience(f *pflag.FlagSet) {
	if f.Changed("outage") {
		return
	}
	least := leastPatience
	if f.Changed("hang-after") {
		least = t.test.Outage
	}
	t.test.Patience, t.test.FullPatience = max(t.test.HangAfter, least), max(t.test.HangAfter, faulttest.FullOutages*t.test.Outage)
}

// connect finds the nodes of the running cluster.
func (t *trialFlags) connect(c *cobra.Command) (*faulttest.Target, error) {
	admin, err := t.client(c.Flags())
	if err != nil {
		return nil, err
	}
	// The cases retry, because they close ports. A node that is down already should not be waited for.
	t.retryFor = 0
	set, err := t.faultSet(c.Context(), c.ErrOrStderr(), "it gets no faults")
	if err != nil {
		return nil, err
	}
	t.retryFor = longestRefusal
	target := &faulttest.Target{Admin: admin, Endpoints: faulttest.Endpoints{API: t.addresses(), SQS: t.sqs, Key: t.key, Spool: t.spool}}
	target.AdminOf = func(spool string) (*client.Client, error) {
		t.spool = spool
		return t.clientOf(target.API)
	}
	for _, n := range set.nodes {
		if err := n.refresh(c.Context()); err != nil {
			return nil, set.at(n, err)
		}
		if len(n.state.Items) > 0 {
			term.Notef(c.ErrOrStderr(), "warning: %s has other fault rules, which may change the results", n.address)
		}
		api, err := t.clientOf([]string{n.address})
		if err != nil {
			return nil, err
		}
		target.Nodes = append(target.Nodes, faulttest.Node{Client: api, Address: n.address})
	}
	return target, nil
}
