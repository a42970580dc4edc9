package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

const (
	watchPause    = 10 * time.Millisecond
	progressPause = 250 * time.Millisecond
)

// trial runs the cases of "faults test" against one cluster. Each case has its own queue and rules.
type trial struct {
	*trialFlags
	producer producer
	admin    *client.Client
	set      faultSet
	cluster  *tempCluster // nil if the user's cluster is used
}

// queueFor names a case's queue. The name is the same in each run with one seed, because the random choices
// of a rule depend on it.
func (t *trial) queueFor(c faultCase) string {
	name := fmt.Sprintf("faults-test-%s-%d", c.name, t.seed)
	if t.fifo {
		name += ":fifo"
	}
	return name
}

// runCase runs one case. It returns an error only if the test itself failed.
func (t *trial) runCase(ctx context.Context, c faultCase) (result caseResult, err error) {
	if c.killsLeader && t.cluster == nil {
		return leftOut(c, "It kills a node, so it runs only without --api."), nil
	}
	queue := t.queueFor(c)
	if _, err := t.admin.Queue(ctx, queue); err == nil {
		return result, fmt.Errorf("the queue %s exists: delete it and its fault rules if an earlier test left it behind, or choose another --seed", queue)
	}
	defer func() { err = errors.Join(err, t.cleanUp(ctx, queue)) }()
	if err := t.prepare(ctx, c, queue); err != nil {
		return result, err
	}

	running, stop := context.WithCancelCause(ctx)
	run := t.producer.start(running, t.environment(queue))
	killed, err := t.watch(ctx, c, queue, run, func() { stop(errHung) })
	stop(err)
	<-run.done
	if _, exited := errors.AsType[*exec.ExitError](run.err); err == nil && !exited && run.err != errHung {
		err = run.err
	}
	if err != nil {
		return result, err
	}

	v, err := t.compare(ctx, c, queue)
	if killed {
		v.Injected++
	}
	return judge(c, v, run, t.attemptTimeout), err
}

func (t *trial) prepare(ctx context.Context, c faultCase, queue string) error {
	if _, err := t.admin.CreateQueue(ctx, queue, client.Settings{DedupWindowSeconds: new(int(time.Hour / time.Second))}); err != nil {
		return err
	}
	for _, rule := range c.rulesFor(queue, t.seed) {
		rule.Spool = t.spool
		if _, err := t.set.add(ctx, rule, t.set.nodes); err != nil {
			return err
		}
	}
	return nil
}

// environment tells the producer where to send. It replaces the user's AWS settings, so that an SQS
// producer reaches this cluster instead of Amazon.
func (t *trial) environment(queue string) []string {
	first := strings.TrimSuffix(strings.TrimRight(t.set.nodes[0].address, "/"), "/v1")
	env := append(environWithout("AWS_PROFILE=", "AWS_DEFAULT_PROFILE=", "SQS_QUEUE_URL="),
		"SPOOLER_API="+strings.Join(t.addresses(), ","), "SPOOLER_KEY="+t.key, "SPOOLER_SPOOL="+t.spool, "SPOOLER_QUEUE="+queue,
		"SPOOLER_SEND_URL="+first+"/v1/spools/"+url.PathEscape(t.spool)+"/queues/"+queue+"/send")
	if t.sqs == "" {
		return env
	}
	endpoint := strings.TrimRight(t.sqs, "/")
	return append(env, "SQS_QUEUE_URL="+endpoint+"/"+sqsAccountOf(t.spool)+"/"+strings.Replace(queue, ":fifo", ".fifo", 1),
		"AWS_ENDPOINT_URL_SQS="+endpoint, "AWS_REGION=us-east-1", "AWS_DEFAULT_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_SESSION_TOKEN="+t.key)
}

// sqsAccountOf returns what stands for a spool in the URL of an SQS queue.
func sqsAccountOf(spool string) string {
	if spool == client.DefaultSpool {
		return "000000000000"
	}
	return url.PathEscape(spool)
}

// watch follows a run of the producer until it is over. It acts on the case's first strike, and calls hung
// if the queue stops growing. It reports whether it killed the leader during the run.
func (t *trial) watch(ctx context.Context, c faultCase, queue string, run *producerRun, hung func()) (killed bool, err error) {
	awaitsStrike, stored, progress := c.once, int64(0), time.Now()
	for {
		pause := progressPause
		if awaitsStrike {
			pause = watchPause
		}
		select {
		case <-run.done:
			return killed, nil
		case <-time.After(pause):
		}
		if awaitsStrike {
			struck, err := t.struckNode(ctx, queue)
			if err == nil && struck != nil {
				killed, err = t.strike(ctx, c, queue, struck, run)
				awaitsStrike, progress = false, time.Now()
			}
			if err != nil {
				return false, err
			}
		}
		counts, err := t.admin.QueueCounts(ctx, queue)
		if err != nil {
			return false, err
		}
		// Repeats are no progress, because a producer may make them without end.
		if now := min(counts.Stats.Total, int64(len(t.producer.lines))); now > stored {
			stored, progress = now, time.Now()
		} else if time.Since(progress) > t.hangAfter {
			hung()
		}
	}
}

// struckNode returns a node at which one of the queue's rules has fired, or nil.
func (t *trial) struckNode(ctx context.Context, queue string) (*faultNode, error) {
	for _, n := range t.set.nodes {
		if err := n.refresh(ctx); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(t.rulesAt(n, queue), func(r client.FaultRule) bool { return r.Injected > 0 }) {
			return n, nil
		}
	}
	return nil, nil
}

func (t *trial) rulesAt(n *faultNode, queue string) []client.FaultRule {
	return slices.DeleteFunc(slices.Clone(n.state.Items), func(r client.FaultRule) bool { return r.Queue != queue || r.Spool != t.spool })
}

// strike ends all rules but the delay that has fired at a node, so that a retry elsewhere succeeds. If that
// delay only holds the send, strike then kills the node or lets the send go on to its fault.
func (t *trial) strike(ctx context.Context, c faultCase, queue string, struck *faultNode, run *producerRun) (killed bool, err error) {
	if err := t.eachRule(ctx, queue, func(n *faultNode, r client.FaultRule) error {
		if n == struck && r.Fault == "delay" && r.Injected > 0 {
			return nil
		}
		return n.EndFault(ctx, r.ID)
	}); err != nil || !c.holds {
		return false, err
	}
	if !c.killsLeader {
		return false, t.endRules(ctx, queue)
	}
	node, err := t.cluster.killAsLeader(ctx, t.admin, struck.address)
	if err != nil {
		return false, err
	}
	return !run.isOver(), t.cluster.revive(ctx, node)
}

// eachRule calls do for each rule of the queue at each node. If a node fails, it continues with the others.
func (t *trial) eachRule(ctx context.Context, queue string, do func(*faultNode, client.FaultRule) error) (all error) {
	for _, n := range t.set.nodes {
		err := n.refresh(ctx)
		for _, r := range t.rulesAt(n, queue) {
			if err == nil {
				err = do(n, r)
			}
		}
		if err != nil {
			all = errors.Join(all, t.set.at(n, err))
		}
	}
	return all
}

func (t *trial) endRules(ctx context.Context, queue string) error {
	return t.eachRule(ctx, queue, func(n *faultNode, r client.FaultRule) error {
		if r.Ended {
			return nil
		}
		return n.EndFault(ctx, r.ID)
	})
}

// compare lets the delayed sends land, and compares the queue with the producer's input.
func (t *trial) compare(ctx context.Context, c faultCase, queue string) (v verdict, err error) {
	if err := t.endRules(ctx, queue); err != nil {
		return v, err
	}
	if err := t.set.awaitSends(ctx, clusterPatience, "stop the cluster's other producers"); err != nil {
		return v, err
	}
	v.count(slices.DeleteFunc(t.set.rules(), func(r *sharedRule) bool { return r.Queue != queue || c.holds && r.Fault == "delay" }))
	stored, err := payloads(ctx, t.admin, queue)
	v.compare(slices.Clone(t.producer.lines), stored)
	return v, err
}

// cleanUp removes a case's rules and queue, even after a signal. It may have to wait for a closed port.
func (t *trial) cleanUp(ctx context.Context, queue string) error {
	if t.cluster != nil && ctx.Err() != nil {
		return nil // The whole cluster is about to be removed.
	}
	ctx, cancel := outlive(ctx, 2*refusalTime)
	defer cancel()
	err := errors.Join(t.endRules(ctx, queue), t.eachRule(ctx, queue, func(n *faultNode, r client.FaultRule) error { return n.ClearFault(ctx, r.ID) }))
	created, failed := t.admin.Queue(ctx, queue)
	if failed == nil {
		failed = t.admin.DeleteQueue(ctx, queue, created.UID) // The uid makes the request safe to retry.
	}
	if !errors.Is(failed, client.QueueNotFound) {
		err = errors.Join(err, failed)
	}
	if err != nil {
		return fmt.Errorf("the queue %s or its fault rules may be left: %w", queue, err)
	}
	return nil
}
