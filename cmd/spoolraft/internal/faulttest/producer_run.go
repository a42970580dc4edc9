package faulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// cleanUpFor is how long a case may take to clean up after a signal.
const cleanUpFor = 2 * refusalTime

// producerRun is a case in progress.
type producerRun struct {
	*Producer
	producerCase
	queue, topic string
	topicUID     string // set once the topic is created
	script       script
	done         chan struct{} // closed when the producer has ended
	killed       bool          // whether nodes were killed while it ran
	outlasted    bool          // whether it was still running when a lasting fault ended
	metQuota     bool          // whether a send has arrived at the quota
	quota        int64         // the spool's limit on messages, or 0 if the case has set none
}

func (t *Producer) runCase(ctx context.Context, c producerCase) (result Result, err error) {
	killsNodes := c.kind == killsLeader || c.kind == killsQuorum || c.kind == killsAll
	if killsNodes && t.cluster == nil {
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
	if c.kind == partial {
		if err := r.leaveRoomForOne(ctx); err != nil {
			return result, err
		}
	}
	if err := r.script.arm(ctx); err != nil {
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
	env := append(r.Target.environment(r.Target.Nodes[0].Address, r.queue, r.topic), processVariable(r.lane))
	both := &outputTail{forward: r.Output}
	stdout, stderr := &transcript{forward: both}, &transcript{forward: both}
	pipe, closePipe, err := pipeTo(stdout)
	if err != nil {
		return Result{}, err
	}
	if r.kind == killsAll {
		r.cluster.killAllBut("")
		r.killed = true
	}
	p, err := command{argv: r.Command, env: env, input: inputOf(r.Lines), stdout: pipe, stderr: stderr}.start()
	if err != nil {
		closePipe()
		return Result{}, fmt.Errorf("the producer could not be started: %w", err)
	}
	running, stop := context.WithCancelCause(ctx)
	var failure error
	go func() {
		defer close(r.done)
		failure = p.finish(running, r.Hurry)
	}()
	err = r.watch(ctx)
	stop(err)
	<-r.done
	closePipe()
	if err != nil && err != errHung {
		return Result{}, err
	}
	v, err := r.compare(ctx)
	output := stdout.String() + "\n" + stderr.String()
	result := r.judge(v, ending{exit: failure, report: r.reportIn(output), outlasted: r.outlasted && r.Patience > 0, sawRecovery: r.outlasted && r.Patience == 0}, r.AttemptTimeout)
	result.keepOutput(both)
	if failure != nil {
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
	if r.kind == killsAll {
		r.awaitSurrender(ctx)
		if err := r.cluster.revive(ctx); err != nil {
			return err
		}
	}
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
		r.awaitSurrender(ctx)
		return r.script.end(ctx)
	case partial:
		return r.moveQuota(ctx, now)
	default:
		return r.script.advance(ctx, now)
	}
}

// awaitSurrender keeps a lasting fault until the producer has ended, or the time is up. One that moves on looks like one
// that sends several lines at a time, so it gets the whole time, and its missing lines then show what it did.
func (r *producerRun) awaitSurrender(ctx context.Context) {
	length := cmp.Or(r.Patience, r.Outage)
	if r.name == caseFull {
		length = cmp.Or(r.FullPatience, FullOutages*r.Outage)
	}
	for until := time.Now().Add(length); time.Now().Before(until); {
		if r.endsWithin(progressPause) || r.name == caseUnknown && r.storedTooMany(ctx) {
			return
		}
	}
	r.outlasted = true
}

// storedTooMany reports whether the queue has more messages than there are lines, which more time cannot change.
func (r *producerRun) storedTooMany(ctx context.Context) bool {
	counts, err := r.Target.Admin.QueueCounts(ctx, r.queue)
	return err == nil && counts.Stats.Total > int64(len(r.Lines))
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
	if r.kind == killsLeader {
		err = cmp.Or(r.script.apply(ctx, Node.EndFault, held, isWaiting), r.cluster.killAsLeader(ctx, holder))
		r.killed = !isClosed(r.done)
	} else {
		r.cluster.killAllBut(holder)
		r.killed = !isClosed(r.done)
		err = r.script.apply(ctx, Node.EndFault, held, isActive)
	}
	if err != nil {
		return err
	}
	if r.kind == killsLeader {
		r.endsWithin(downtime)
	} else if r.awaitSurrender(ctx); isClosed(r.done) {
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
	v = rules.count()
	if r.killed || r.metQuota {
		v.Injected++
	}
	messages, err := inspectQueue(ctx, r.Target.Admin, r.queue)
	if err != nil {
		return v, err
	}
	var stored []string
	var changed []content
	for _, m := range messages {
		c := r.payloads.read(ctx, m.Payload)
		stored = append(stored, c.lines...)
		if len(c.lines) == 0 {
			stored = append(stored, c.text)
			changed = append(changed, c)
		}
	}
	v.Compare(slices.Clone(r.Lines), stored)
	if len(changed) > 0 {
		v.change = describeChange(changed[0], r.Lines)
	}
	return v, context.Cause(ctx)
}

// cleanUp removes a case's rules, topic and queue, even after a signal. It may have to wait for a closed port.
func (r *producerRun) cleanUp(ctx context.Context) error {
	if r.cluster != nil && ctx.Err() != nil {
		return nil // The whole cluster is about to be removed.
	}
	cleaning, cancel := exit.Outlive(ctx, cleanUpFor)
	defer cancel()

	admin, err := r.Target.Admin, r.script.remove(cleaning)
	if r.quota > 0 {
		err = errors.Join(err, r.setQuota(cleaning, 0))
	}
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
