package faulttest

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// Consumer is the test of a consumer. All cases share a queue, but each has its own lines and processes, so
// that the effects of one case cannot hide a loss in another.
type Consumer struct {
	Options
	// These are shell commands. Effects prints a line for each effect. The others are optional: Reset removes
	// the effects of earlier tests, and Producer turns the lines into messages.
	Effects, Reset, Producer string
	KillFor                  time.Duration // how long the case "kill" samples timings

	cluster   *tempCluster
	endpoints Endpoints
	queue     string
	lineSet   lineSet
	messages  map[string]client.Message // by line
	advised   map[string]advice         // by outcome; see firstAdvice

	ackTimes   []time.Duration // from a first delivery to its ack
	effectTime time.Duration   // the longest from a delivery until its effect was seen
}

// NewReport returns the test's empty report.
func (t *Consumer) NewReport() *Report {
	return &Report{Seed: t.Seed, Cases: []Result{}, NotRun: ConsumerCases(), role: "consumer", width: 14, Heading: fmt.Sprintf("Dividing %d lines among the cases, with --seed %d.", len(t.Lines), t.Seed)}
}

// CheckLines returns an error unless each case can have lines of its own.
func (t *Consumer) CheckLines() error {
	seen := make(map[string]bool)
	for _, line := range t.Lines {
		if seen[line] {
			return fmt.Errorf("--sent has the line %.40q twice, so its effects could not be told apart: make all lines different", line)
		}
		seen[line] = true
	}
	if len(t.Lines) < minConsumerLines {
		return fmt.Errorf("--sent has %s, but each case needs its own: list at least %d, and preferably 100", howMany(len(t.Lines), "line"), minConsumerLines)
	}
	return nil
}

// Run runs the cases. It returns an error only if the test itself failed.
func (t *Consumer) Run(ctx context.Context) error {
	t.advised = make(map[string]advice)
	return withTempCluster(ctx, t.Warn, func(cluster *tempCluster) error {
		t.cluster, t.endpoints, t.queue, t.lineSet = cluster, cluster.endpoints(), t.queueName("consumer"), newLineSet(t.Lines)
		if err := t.prepare(ctx); err != nil {
			return err
		}
		unused := t.Lines
		for _, c := range consumerCases(len(t.Lines)) {
			lines := unused[:c.lines]
			unused = unused[c.lines:]
			if !t.selects(c.name) && c.name != caseNone { // That case always runs, because it times the handler.
				continue
			}
			result, err := t.runCase(ctx, c, lines)
			if err != nil {
				return fmt.Errorf("the case %s could not be run: %w", c.name, err)
			}
			result.isCheck = !t.selects(c.name) && !result.failed()
			err = t.Report(result)
			if err != nil || c.name == caseNone && result.failed() {
				return err
			}
		}
		return nil
	})
}

// prepare creates the queue and the messages, and checks that no line has an effect yet.
func (t *Consumer) prepare(ctx context.Context) error {
	settings := client.Settings{DedupWindowSeconds: new(int(time.Hour / time.Second)), UnlimitedRetries: new(true)}
	if _, err := t.cluster.admin.CreateQueue(ctx, t.queue, settings); err != nil {
		return err
	}
	if t.Reset != "" {
		if _, err := t.shell(ctx, "--reset", t.Reset, t.asUser()); err != nil {
			return err
		}
	}
	if err := t.makeMessages(ctx); err != nil {
		return err
	}
	old, err := t.effectsOf(ctx, t.Lines)
	if len(old.lines) > 0 {
		return fmt.Errorf("the line %.40q has an effect already, which could hide a loss: use new lines, or give --reset a command that removes the effects and the consumer's records of them", old.lines[0])
	}
	if err != nil && ctx.Err() == nil { // The consumer may be the one that creates its file or table.
		t.Warn("assuming that there are no effects yet, because " + err.Error())
	}
	return nil
}

// makeMessages decides what to send for each line. The messages of the user's producer are taken out of the
// queue again, so that the cases can send them one by one.
func (t *Consumer) makeMessages(ctx context.Context) error {
	t.messages = make(map[string]client.Message)
	if t.Producer == "" {
		for i, line := range t.Lines {
			m := client.Message{Payload: []byte(line)}
			if t.FIFO {
				m.Group = strconv.Itoa(i)
			}
			t.messages[line] = m
		}
		return nil
	}
	env := t.endpoints.environment(t.endpoints.API[0], t.queue, "")
	if _, err := t.shell(ctx, "--producer", t.Producer, command{env: env, input: inputOf(t.Lines)}); err != nil {
		return err
	}
	stored, err := inspectQueue(ctx, t.cluster.admin, t.queue)
	if err != nil {
		return err
	}
	reader := newPayloadReader(&t.Options)
	for _, m := range stored {
		content := reader.read(ctx, m.Payload)
		if content.failure != nil {
			return content.failure
		}
		if len(content.lines) == 1 {
			t.messages[content.lines[0]] = client.Message{Payload: m.Payload, Attributes: m.Attributes, Group: m.Group, Tenant: m.Tenant}
		}
	}
	for _, line := range t.Lines {
		if _, ok := t.messages[line]; !ok {
			return fmt.Errorf("--producer stored no message of its own for the line %.40q: send each line to SPOOLER_QUEUE, unchanged or inside JSON or base64, or give --decode a command that prints it", line)
		}
	}
	return t.emptyQueue(ctx)
}

// effectsOf runs the effects command, and returns what it says about the lines.
func (t *Consumer) effectsOf(ctx context.Context, lines []string) (effectList, error) {
	output, err := t.shell(ctx, "--effects", t.Effects, t.asUser())
	return t.lineSet.readEffects(output, lines), err
}

// asUser returns a command that gets the test's cluster but keeps the user's AWS identity, because effects may be in DynamoDB or S3.
func (t *Consumer) asUser() command {
	return command{env: t.endpoints.addresses(t.endpoints.API[0], t.queue, "")}
}

// handlerTime is the median time from a delivery to its ack.
func (t *Consumer) handlerTime() time.Duration {
	if len(t.ackTimes) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(t.ackTimes))[(len(t.ackTimes)-1)/2]
}

// grace is ample time for a handler to finish.
func (t *Consumer) grace() time.Duration { return 2*time.Second + 3*t.effectTime }
