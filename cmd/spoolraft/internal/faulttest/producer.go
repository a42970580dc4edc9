package faulttest

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

var (
	errHung = errors.New("the producer hung")
	// errSetupFailed ends a test whose case without faults has failed.
	errSetupFailed = errors.New("the producer fails even without faults")
)

// Node is a node that has fault rules of its own. Its client must outlast a closed port.
type Node struct {
	*client.Client
	Address string
}

// awaitSends waits until no request at the node can still store a message.
func (n Node) awaitSends(ctx context.Context) error {
	return awaitCluster(ctx, func() error {
		state, err := n.FaultState(ctx)
		if err == nil && state.PendingSends > 0 {
			return fmt.Errorf("%d sends are still in flight, so the result is not final: stop the cluster's other producers", state.PendingSends)
		}
		return err
	})
}

// Target is a cluster that has fault injection.
type Target struct {
	Endpoints
	Admin   *client.Client
	Nodes   []Node
	AdminOf func(spool string) (*client.Client, error) // nil in a temporary cluster
}

// Producer is the test of a producer. Each case has its own queue and rules.
type Producer struct {
	Options
	Target         *Target // nil selects a temporary cluster
	Topic          bool    // whether the producer publishes
	Parallel       bool    // whether cases run side by side, which needs temporary clusters
	AttemptTimeout time.Duration
	Hurry          context.Context // once it ends, a stopped producer gets no time to clean up

	Reports *regexp.Regexp // matches a line of output that reports a failure; may be nil
	// Patience is how long a lasting fault waits for the producer to give up, and FullPatience is the same for a full
	// spool. If they are zero, the length of such a fault follows from Outage.
	Patience, FullPatience time.Duration

	cluster  *tempCluster // nil if the user's cluster is used
	payloads *payloadReader
	lane     int // the number of the cluster
}

// NewReport returns the test's empty report.
func (t *Producer) NewReport() *Report {
	return &Report{Seed: t.Seed, Cases: []Result{}, NotRun: ProducerCases(), outlastRemedy: t.outlastRemedy(), role: "producer", width: 12, Heading: fmt.Sprintf("Sending %s in each case, with --seed %d.", howMany(len(t.Lines), "line"), t.Seed)}
}

func (t *Producer) outlastRemedy() string {
	if t.Patience == 0 {
		return "Omit --outage, or make it longer than the producer's retries."
	}
	return fmt.Sprintf("Make the producer give up and exit within %.0f seconds, or raise --hang-after beyond its retries.", t.Patience.Seconds())
}

// Run runs the cases. It returns an error only if the test itself failed.
func (t *Producer) Run(ctx context.Context) error {
	t.payloads = newPayloadReader(&t.Options)
	cases := t.plan()
	a := newAgenda(cases, t.Report)
	var err error
	switch {
	case t.Target != nil:
		err = t.runInTurn(ctx, a, cases)
	case t.Parallel:
		err = t.runSideBySide(ctx, a, cases)
	default:
		err = t.withLane(ctx, 0, func(lane *Producer) error { return lane.runInTurn(ctx, a, cases) })
	}
	if errors.Is(err, errSetupFailed) {
		err = nil
	}
	return errors.Join(err, a.reportRest())
}

// plan returns the selected cases, and the case without faults if another one depends on it.
func (t *Producer) plan() []producerCase {
	checksSetup := t.Reports != nil || t.selects(caseUnreachable) // There, any error looks like a report.
	return slices.DeleteFunc(producerCases(t.AttemptTimeout, t.Seed), func(c producerCase) bool {
		isCheck := c.name == caseNone && checksSetup
		return !t.selects(c.name) && !isCheck
	})
}

// withLane calls run with a copy of the test that has a temporary cluster of its own.
func (t *Producer) withLane(ctx context.Context, number int, run func(lane *Producer) error) error {
	return withTempCluster(ctx, t.Warn, func(cluster *tempCluster) (err error) {
		lane := *t
		lane.cluster = cluster
		lane.lane = number
		if lane.Target, err = cluster.target(); err != nil {
			return err
		}
		return run(&lane)
	})
}

// runInTurn runs the cases one after another.
func (t *Producer) runInTurn(ctx context.Context, a *agenda, cases []producerCase) error {
	for _, c := range cases {
		if err := t.complete(ctx, a, c); err != nil {
			return err
		}
	}
	return nil
}

// complete runs a case, and gives its result to the agenda.
func (t *Producer) complete(ctx context.Context, a *agenda, c producerCase) error {
	began := time.Now()
	result, err := t.runCase(ctx, c)
	if err == nil && c.name == caseItems && result.Passed {
		result, err = t.addPartialBatches(ctx, result)
	}
	if err != nil {
		return fmt.Errorf("the case %s could not be run: %w", c.name, err)
	}
	if c.name == caseNone && result.Passed && result.report != "" {
		return fmt.Errorf("--reports matches a run without faults, so it would excuse any loss: make it match only a failure, and not %q", result.report)
	}
	result.took(time.Since(began))
	result.isCheck = !t.selects(c.name) && result.Passed
	if err := a.finish(result); err != nil {
		return err
	}
	if c.name == caseNone && result.failed() {
		return errSetupFailed
	}
	return nil
}

// reportIn returns the last line of output that matches t.Reports, or "".
func (t *Producer) reportIn(output string) string {
	if t.Reports == nil {
		return ""
	}
	for _, line := range slices.Backward(strings.Split(output, "\n")) {
		if !blank(line) && t.Reports.MatchString(strings.TrimSuffix(line, "\r")) {
			return fmt.Sprintf("%.*s", maxErrorRunes, line)
		}
	}
	return ""
}
