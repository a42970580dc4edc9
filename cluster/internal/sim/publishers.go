package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// The topic and its queues have their own spool, so that they do not affect the simulation's other
// clients.
const (
	topicSpool = "fanout"
	topicName  = "events"

	filteredQueue  = "filtered"  // The filter of this queue's subscription keeps changing.
	sometimesQueue = "sometimes" // This queue is alternately subscribed and unsubscribed.
)

// steadyQueues are always subscribed, without a filter.
var steadyQueues = []string{"a", "b", "c"}

var subscribers = append(slices.Clip(steadyQueues), filteredQueue, sometimesQueue)

// ensureTopic creates the topic and its subscribers. It does so only the first time that the run pauses to
// check the cluster.
func (r *run) ensureTopic() error {
	if r.Publishers == 0 || r.checks > 0 {
		return nil
	}
	commands := []fsm.Command{
		{Op: fsm.OpCreateSpool, Spool: topicSpool},
		{Op: fsm.OpCreateTopic, Spool: topicSpool, Topic: topicName, TopicPatch: &fsm.TopicPatch{DedupWindowSeconds: new(uint32(1800))}},
	}
	for _, queue := range subscribers {
		commands = append(commands, fsm.Command{Op: fsm.OpCreateQueue, Spool: topicSpool, Queue: queue})
	}
	for _, queue := range append(slices.Clip(steadyQueues), filteredQueue) {
		commands = append(commands, subscription(queue, everything, fsm.IfAbsent))
	}
	done := []fsm.Code{fsm.CodeOK, fsm.CodeSpoolExists, fsm.CodeDuplicate, fsm.CodeQueueExists, fsm.CodeVersionConflict}
	outcomes := (&client{run: r}).do(commands...)
	for _, out := range outcomes {
		if out.Err != nil || !slices.Contains(done, out.Result.Code) {
			return fmt.Errorf("the topic cannot be set up: code %d (error: %v)", out.Result.Code, out.Err)
		}
	}
	r.fanout.histories[filteredQueue].revision = outcomes[len(outcomes)-1].Result.Version
	return nil
}

// subscription returns the command that sets which events a queue subscribes to. The command applies
// only if the subscription still has the given revision.
func subscription(queue string, to interest, revision uint64) fsm.Command {
	c := fsm.Command{Op: fsm.OpSubscribe, Spool: topicSpool, Topic: topicName, Queue: queue, Version: revision}
	switch to {
	case nothing:
		c.Op = fsm.OpUnsubscribe
	case everything:
		c.Subscription = &fsm.Subscription{}
	default:
		c.Subscription = &fsm.Subscription{Filter: fmt.Sprintf(`{"color":[%q]}`, to), FilterOnPayload: true}
	}
	return c
}

// publish publishes a few events, and retries the keyed events until they are acknowledged. Sometimes it
// then publishes the keyed events again.
func (c *client) publish() {
	events := make([]*publication, 1+c.dice.below(3))
	for i := range events {
		events[i] = c.run.fanout.newPublication(oneOf(c.dice, red, blue), !c.dice.oneIn(3))
	}
	for open := events; len(open) > 0; {
		if open = c.publishOnce(open); len(open) > 0 {
			time.Sleep(retryPause)
		}
	}
	if keyed := slices.DeleteFunc(events, func(p *publication) bool { return !p.keyed }); len(keyed) > 0 && c.dice.oneIn(4) {
		c.publishOnce(keyed)
	}
}

// publishOnce makes one attempt to publish the events, and returns the events that must be retried.
func (c *client) publishOnce(events []*publication) (open []*publication) {
	commands := make([]fsm.Command, len(events))
	for i, p := range events {
		commands[i] = fsm.Command{Op: fsm.OpSend, Spool: topicSpool, Topic: topicName, Payload: p.payload, Keyed: p.keyed}
		if p.keyed {
			commands[i].Key = fsm.FingerprintOf(p.payload)
		}
	}
	for i, out := range c.do(commands...) {
		if c.run.fanout.published(events[i], out) {
			open = append(open, events[i])
		}
	}
	return open
}

// resubscribe changes one subscription, and retries until it knows that the change is applied.
// Only one client does this. Its commands are conditional, so that an attempt which arrives late
// cannot undo a later change.
func (c *client) resubscribe() {
	h, to := c.run.fanout.histories[filteredQueue], oneOf(c.dice, red, blue, red, blue, everything)
	if c.dice.oneIn(3) {
		if h, to = c.run.fanout.histories[sometimesQueue], nothing; h.revision == fsm.IfAbsent {
			to = everything
		}
	}
	c.run.fanout.changing(h, to)
	for !c.run.fanout.changed(h, c.do(subscription(h.queue, to, h.revision))[0]) {
		time.Sleep(retryPause)
	}
}

// auditTopic receives all messages from the subscribed queues and checks them against the run's record of
// publishes and subscription changes. The clients must have stopped.
func (c *client) auditTopic() error {
	if c.run.Publishers == 0 {
		return nil
	}
	copies := map[string][]fsm.Delivery{}
	for _, queue := range subscribers {
		for page := 0; ; page++ {
			// Give each receive an idempotency key (ReceiveKey), so that a repeated audit gets the same messages.
			out := c.do(fsm.Command{
				Op: fsm.OpReceiveMany, Spool: topicSpool, Queue: queue, Count: fsm.MaxReceiveCount, MaxBytes: 1 << 20,
				HasLease: true, LeaseSeconds: 3600, ReceiveKey: fsm.FingerprintOf(fmt.Sprint(page)),
			})[0]
			if out.Err != nil {
				return out.Err
			}
			if out.Result.Code != fsm.CodeOK {
				break
			}
			copies[queue] = append(copies[queue], out.Result.Deliveries...)
		}
	}
	a, err := c.last.Read(context.Background(), fsm.Query{Kind: fsm.QueryTopic, Spool: topicSpool, Topic: topicName})
	if err != nil || a.Code != fsm.CodeOK {
		return errors.Join(err, fmt.Errorf("the topic cannot be read: code %d", a.Code))
	}
	c.run.fanout.close(copies, &a.Topics[0])
	return nil
}
