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

var errHung = errors.New("the producer hung")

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
	AttemptTimeout time.Duration
	Hurry          context.Context // once it ends, a stopped producer gets no time to clean up

	Strict  bool           // whether only an exit with an error or a match of Reports excuses a loss
	Reports *regexp.Regexp // matches a line of output that reports a failure; may be nil
	// Patience is how long a lasting fault waits for the producer to give up, and FullPatience is the same for a full
	// spool. If they are zero, the length of such a fault follows from Outage.
	Patience, FullPatience time.Duration

	cluster *tempCluster // nil if the user's cluster is used
	routine *printed     // see routineOutput
}

// NewReport returns the test's empty report.
func (t *Producer) NewReport() *Report {
	return &Report{Seed: t.Seed, strict: t.Strict, role: "producer", width: 12, Heading: fmt.Sprintf("Sending %s in each case, with --seed %d.", howMany(len(t.Lines), "line"), t.Seed)}
}

// Run runs the cases. It returns an error only if the test itself failed.
func (t *Producer) Run(ctx context.Context) error {
	if t.Target != nil {
		return t.runAll(ctx)
	}
	return withTempCluster(ctx, t.Warn, func(cluster *tempCluster) (err error) {
		t.cluster = cluster
		if t.Target, err = cluster.target(); err != nil {
			return err
		}
		return t.runAll(ctx)
	})
}

func (t *Producer) runAll(ctx context.Context) error {
	lacksKey := false
	for _, c := range producerCases(t.AttemptTimeout, t.Seed) {
		selected := t.Only == "" || t.Only == c.name
		checksPattern := c.name == caseNone && t.Reports != nil
		checksSetup := c.name == caseNone && t.Only == caseUnreachable // There, any error looks like a report.
		if !selected && !checksPattern && !checksSetup {
			continue
		}
		if lacksKey { // Such a producer repeats messages under most faults, which is not their own mistake.
			c.repeats = mistakeNoKey
		}
		result, err := t.runAndGuess(ctx, c)
		if err == nil && c.name == caseItems && result.Passed {
			result, err = t.addPartialBatches(ctx, result)
		}
		if err != nil {
			return fmt.Errorf("the case %s could not be run: %w", c.name, err)
		}
		if checksPattern && result.Passed && result.report != "" {
			return fmt.Errorf("--reports matches a run without faults, so it would excuse any loss: make it match only a failure, and not %q", result.report)
		}
		if !selected && result.Passed {
			continue
		}
		lacksKey = lacksKey || c.name == caseDrop && result.Outcome == outcomeRepeated
		if err := t.Report(result); err != nil || c.name == caseNone && result.failed() {
			return err
		}
	}
	return nil
}

// runAndGuess runs a case. Unless the test is strict, it then guesses whether the producer has reported its loss.
func (t *Producer) runAndGuess(ctx context.Context, c producerCase) (Result, error) {
	result, err := t.runCase(ctx, c)
	if err == nil && !t.Strict && c.mayGiveUp && result.Outcome == outcomeLost {
		return t.excuseIfLogged(ctx, c, result)
	}
	return result, err
}

// reportIn returns the last line of output that matches t.Reports, or "".
func (t *Producer) reportIn(output printed) string {
	if t.Reports == nil {
		return ""
	}
	for _, line := range slices.Backward(strings.Split(output.all(), "\n")) {
		if !blank(line) && t.Reports.MatchString(strings.TrimSuffix(line, "\r")) {
			return fmt.Sprintf("%.*s", maxErrorRunes, line)
		}
	}
	return ""
}
