package faulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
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
	Admin *client.Client
	Nodes []Node
}

// Producer is the test of a producer. Each case has its own queue and rules.
type Producer struct {
	Options
	Target         *Target // nil selects a temporary cluster
	Topic          bool    // whether the producer publishes
	AttemptTimeout time.Duration
	Hurry          context.Context // once it ends, a stopped producer gets no time to clean up

	cluster *tempCluster // nil if the user's cluster is used
	routine *printed     // see routineOutput
}

// NewReport returns the test's empty report.
func (t *Producer) NewReport() *Report {
	return &Report{Seed: t.Seed, role: "producer", width: 12, Heading: fmt.Sprintf("Sending %s in each case, with --seed %d.", howMany(len(t.Lines), "line"), t.Seed)}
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
		if t.Only != "" && c.name != t.Only {
			continue
		}
		if lacksKey { // Such a producer repeats messages under most faults, which is not their own mistake.
			c.repeats = mistakeNoKey
		}
		result, err := t.runCase(ctx, c)
		if err == nil && c.mayGiveUp && result.Outcome == outcomeLost {
			result, err = t.excuseIfLogged(ctx, c, result)
		}
		if err != nil {
			return fmt.Errorf("the case %s could not be run: %w", c.name, err)
		}
		lacksKey = lacksKey || c.name == caseDrop && result.Outcome == outcomeRepeated
		if err := t.Report(result); err != nil || c.name == caseNone && result.failed() {
			return err
		}
	}
	return nil
}

// excuseIfLogged judges a loss again if the producer's output reports it.
func (t *Producer) excuseIfLogged(ctx context.Context, c producerCase, lost Result) (Result, error) {
	if lost.printed == (printed{}) {
		return lost, nil
	}
	routine, err := t.routineOutput(ctx)
	if routine == nil {
		return lost, err
	}
	return c.judge(lost.Verdict, nil, lost.printed.reportOf(lost.Lost, *routine, t.Lines), t.AttemptTimeout), nil
}

// routineOutput returns what the producer prints while it sends and retries with success, or nil if it fails
// even without faults. It makes its own runs, so that a case has the same verdict alone as in the whole test.
func (t *Producer) routineOutput(ctx context.Context) (*printed, error) {
	if t.routine != nil {
		return t.routine, nil
	}
	quiet, routine := *t, new(printed)
	quiet.Output = nil
	for _, c := range producerCases(t.AttemptTimeout, t.Seed) {
		if c.name != caseNone && c.name != caseNoLeader {
			continue
		}
		result, err := quiet.runCase(ctx, c)
		if err != nil || c.name == caseNone && result.failed() {
			return nil, err
		}
		if result.Passed {
			*routine = routine.plus(result.printed)
		}
	}
	t.routine = routine
	return routine, nil
}

// producerRun is a case in progress.
type producerRun struct {
	*Producer
	producerCase
	queue, topic string
	topicUID     string // set once the topic is created
	script       script
	done         chan struct{} // closed when the producer has ended
	killed       bool          // whether nodes were killed while it ran
}

func (t *Producer) runCase(ctx context.Context, c producerCase) (result Result, err error) {
	if kills := c.kind == killsLeader || c.kind == killsQuorum; kills && t.cluster == nil {
		return leftOut(c.name, "It kills a node, so it runs only without --api."), nil
	}
	r := &producerRun{Producer: t, producerCase: c, queue: t.queueName(c.name), done: make(chan struct{})}
	scope := client.FaultRule{Spool: t.Target.Spool, Queue: r.queue}
	if t.Topic {
		r.topic, scope.Topic, scope.Queue = r.queue, r.queue, ""
	}
	r.script = script{nodes: t.Target.Nodes, scope: scope, seed: t.Seed, steps: c.steps}
	if _, err := t.Target.Admin.Queue(ctx, r.queue); err == nil {
		return result, fmt.Errorf("the queue %s exists: delete it and its fault rules if an earlier test left it behind, or choose another --seed", r.queue)
	}
	defer func() { err = errors.Join(err, r.cleanUp(ctx)) }()
	if err := r.createDestination(ctx); err != nil {
		return result, err
	}
	err = r.script.arm(ctx)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusBadRequest && t.cluster == nil {
		return leftOut(c.name, "A node runs a release without this fault. Upgrade it, or omit --api."), nil
	}
	if err != nil {
		return result, err
	}
	return r.produce(ctx)
}

func (r *producerRun) createDestination(ctx context.Context) error {
	admin, window := r.Target.Admin, new(int(time.Hour/time.Second))
	if _, err := admin.CreateQueue(ctx, r.queue, client.Settings{DedupWindowSeconds: window}); err != nil || !r.Topic {
		return err
	}
	topic, err := admin.CreateTopic(ctx, r.topic, client.TopicSettings{DedupWindowSeconds: window})
	if err != nil {
		return err
	}
	r.topicUID = topic.UID
	_, err = admin.Subscribe(ctx, r.topic, r.queue, client.SubscribeOptions{})
	return err
}

// produce runs the producer, and judges it.
func (r *producerRun) produce(ctx context.Context) (Result, error) {
	env := r.Target.environment(r.Target.Nodes[0].Address, r.queue, r.topic)
	stdout, stderr := &transcript{forward: r.Output}, &transcript{forward: r.Output}
	pipe, closePipe, err := stdout.pipe()
	if err != nil {
		return Result{}, err
	}
	written := watchFiles(".")
	p, err := command{argv: r.Command, env: env, input: r.Lines, stdout: pipe, stderr: stderr}.start()
	if err != nil {
		closePipe()
		return Result{}, fmt.Errorf("the producer could not be started: %w", err)
	}
	running, stop := context.WithCancelCause(ctx)
	var exit error
	go func() {
		defer close(r.done)
		exit = p.finish(running, r.Hurry)
	}()
	err = r.watch(ctx)
	stop(err)
	<-r.done
	closePipe()
	if err != nil && err != errHung {
		return Result{}, err
	}
	v, err := r.compare(ctx)
	result := r.judge(v, exit, "", r.AttemptTimeout)
	result.printed = printed{stdout.String(), stderr.String(), written()}
	if r.Output != nil {
		result.printed.dropRedirected()
	}
	if exit != nil {
		result.Stderr = p.complaint()
	}
	return result, err
}

// endsWithin waits for the producer to end, but not for longer than d.
func (r *producerRun) endsWithin(d time.Duration) bool {
	select {
	case <-r.done:
		return true
	case <-time.After(d):
		return false
	}
}

// watch acts on each held send until the producer has ended. It returns errHung if the queue stops growing.
func (r *producerRun) watch(ctx context.Context) error {
	stored, progressed, counted := int64(0), time.Now(), time.Now()
	for !r.endsWithin(watchPause) {
		if len(r.script.steps) > 0 {
			now, err := r.script.read(ctx)
			if err == nil && now.holder() >= 0 {
				err = r.strike(ctx, now)
				progressed = time.Now()
			}
			if err != nil {
				return err
			}
		}
		if time.Since(counted) < progressPause {
			continue
		}
		counts, err := r.Target.Admin.QueueCounts(ctx, r.queue)
		if err != nil {
			return err
		}
		counted = time.Now()
		// Repeats are no progress, because a producer may make them without end.
		if total := min(counts.Stats.Total, int64(len(r.Lines))); total > stored {
			stored, progressed = total, counted
		} else if counted.Sub(progressed) > r.HangAfter {
			return errHung
		}
	}
	return nil
}

// strike does what the case has planned for a held send.
func (r *producerRun) strike(ctx context.Context, now placed) error {
	switch r.kind {
	case killsLeader, killsQuorum:
		return r.killNodes(ctx, now)
	case lasting:
		if err := r.script.apply(ctx, Node.EndFault, now, isHold); err != nil {
			return err
		}
		r.endsWithin(time.Duration(r.outages) * r.Outage)
		return r.script.end(ctx)
	default:
		return r.script.advance(ctx, now)
	}
}

// killNodes kills the node that holds a send, or all others, and later restarts them.
func (r *producerRun) killNodes(ctx context.Context, now placed) error {
	at := now.holder()
	holder, held, elsewhere := r.Target.Nodes[at].Address, make(placed, len(now)), slices.Clone(now)
	held[at], elsewhere[at] = now[at], nil
	err := r.script.apply(ctx, Node.EndFault, elsewhere, isActive)
	if err != nil {
		return err
	}
	down := downtime
	if r.kind == killsLeader {
		err = cmp.Or(r.script.apply(ctx, Node.EndFault, held, isWaiting), r.cluster.killAsLeader(ctx, holder))
		r.killed = !isClosed(r.done)
	} else {
		r.cluster.killAllBut(holder)
		r.killed = !isClosed(r.done)
		down, err = r.Outage, r.script.apply(ctx, Node.EndFault, held, isActive)
	}
	if err != nil {
		return err
	}
	if r.endsWithin(down) && r.kind == killsQuorum {
		// Abandoned sends wait for a leader, so an early end of the outage would store them and hide their loss.
		if err := r.Target.Nodes[at].awaitSends(ctx); err != nil {
			return err
		}
	}
	r.script.steps = nil
	return r.cluster.revive(ctx)
}

// compare lets the delayed sends land, and compares the queue with the producer's input.
func (r *producerRun) compare(ctx context.Context) (v Verdict, err error) {
	if err := r.script.end(ctx); err != nil {
		return v, err
	}
	for _, n := range r.Target.Nodes {
		if err := n.awaitSends(ctx); err != nil {
			return v, err
		}
	}
	rules, err := r.script.read(ctx)
	if err != nil {
		return v, err
	}
	if v = rules.count(); r.killed {
		v.Injected++
	}
	stored, err := Payloads(ctx, r.Target.Admin, r.queue)
	v.Compare(slices.Clone(r.Lines), newLineSet(r.Lines).unwrap(stored))
	return v, err
}

// cleanUp removes a case's rules, topic and queue, even after a signal. It may have to wait for a closed port.
func (r *producerRun) cleanUp(ctx context.Context) error {
	if r.cluster != nil && ctx.Err() != nil {
		return nil // The whole cluster is about to be removed.
	}
	cleaning, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(2*refusalTime, cancel) })()

	admin, err := r.Target.Admin, r.script.remove(cleaning)
	if r.topicUID != "" {
		err = errors.Join(err, admin.DeleteTopic(cleaning, r.topic, r.topicUID))
	}
	created, failed := admin.Queue(cleaning, r.queue)
	if failed == nil {
		failed = admin.DeleteQueue(cleaning, r.queue, created.UID) // The uid makes the request safe to retry.
	}
	if !errors.Is(failed, client.QueueNotFound) {
		err = errors.Join(err, failed)
	}
	if err != nil {
		return fmt.Errorf("the queue %s, its topic or its fault rules may be left: %w", r.queue, err)
	}
	return nil
}
