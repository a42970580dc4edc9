package server

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
)

// refusal is the error of a queue file or topic file that the cluster has refused.
type refusal struct {
	action string // the log message
	result fsm.Result
}

func (r *refusal) Error() string {
	if full := r.result.FullNode(); full != nil {
		return full.String()
	}
	switch limit := r.result.Max; r.result.Code {
	case fsm.CodeQueueLimit:
		return fmt.Sprintf("the default spool has reached its quota of %d queues", limit)
	case fsm.CodeRetentionLimit:
		return fmt.Sprintf("the default spool allows a retention of at most %d seconds", limit)
	case fsm.CodeTopicLimit:
		return fmt.Sprintf("the limit of %d topics has been reached", limit)
	case fsm.CodeSubscriptionLimit:
		return fmt.Sprintf("the topic has reached its limit of %d subscriptions", limit)
	case fsm.CodeSpoolSuspended:
		return "the default spool is suspended"
	case fsm.CodeSpoolFull:
		return "the default spool has reached a quota"
	}
	return "the cluster does not accept the file's settings"
}

// heldTopics has an error for each topic of the default spool that must accept no publish, because a queue that
// its file subscribes is missing. A producer can repeat a publish, but nothing brings back a missed copy.
type heldTopics map[string]error

// allTopics holds every declared topic, or returns nil if there are none.
func allTopics(files []queuefile.File) *heldTopics {
	held := heldTopics{}
	for _, file := range files {
		if file.Topic != nil {
			held[file.Name] = fsm.NotAppliedError(errDeclaring.Error())
		}
	}
	return held.orNil()
}

func (h heldTopics) orNil() *heldTopics {
	if len(h) == 0 {
		return nil
	}
	return &h
}

// topicsToHold returns the declared topics that wait for a queue, or nil if there are
// none. causes[i] is the reason why the file waiting[i] could not be applied.
func topicsToHold(all, waiting []queuefile.File, causes []error) *heldTopics {
	missing := map[string]*refusal{}
	for range waiting { // Each pass follows the chains of dead-letter queues one step further.
		for i, q := range waiting {
			refused, ok := errors.AsType[*refusal](causes[i])
			if !ok {
				refused = missing[q.Settings.To.DeadLetterQueue]
			}
			if refused != nil && q.Kind() == "queue" {
				missing[q.Name] = refused
			}
		}
	}
	held := heldTopics{}
	for i, file := range waiting {
		if file.Topic != nil && errors.Is(causes[i], errNoTarget) {
			held[file.Name] = fsm.NotAppliedError(fmt.Sprintf("the topic is declared in a file, and %v; "+
				"create that queue, or remove its subscription from the file and restart this node", causes[i]))
		}
	}
	for _, file := range all { // A refusal is the more exact cause, and also holds a topic that has its subscriptions.
		if file.Topic == nil {
			continue
		}
		if i := slices.IndexFunc(file.Topic.Subscriptions, func(s fsm.Subscriber) bool { return missing[s.Queue] != nil }); i >= 0 {
			queue := file.Topic.Subscriptions[i].Queue
			held[file.Name] = fsm.NotAppliedError(fmt.Sprintf("the topic's queue %s could not be created from its file: %v; "+
				"remove that cause, or remove the queue's file and its subscription, and restart this node", queue, missing[queue]))
		}
	}
	return held.orNil()
}

// errorOf returns the error of a command that publishes to a held topic, and nil for any other command.
func (h *heldTopics) errorOf(c *fsm.Command) error {
	if h == nil || c.Spool != fsm.DefaultSpool {
		return nil
	}
	switch c.Op {
	case fsm.OpSend, fsm.OpSendInOrder, fsm.OpAckAndSend, fsm.OpClaimAndSend, fsm.OpMarkAndSend:
		return (*h)[c.Topic]
	}
	return nil
}

// refusalOf returns the error of a publish to a held topic. At a node that has just started, it first waits for
// the first round of files, which usually releases the topic.
func (d *declaring) refusalOf(ctx context.Context, c *fsm.Command) error {
	if d.held.Load().errorOf(c) == nil {
		return nil
	}
	select {
	case <-d.firstRound:
	case <-ctx.Done():
	}
	return d.held.Load().errorOf(c)
}

// Held implements [schedule.Holder]. It ignores the brief hold of all topics at the start.
func (d *declaring) Held(c *fsm.Command) error {
	if !d.declared.Load() {
		return nil
	}
	return d.held.Load().errorOf(c)
}

// Do is like [cluster.Node.Do], but refuses a publish to a held topic.
func (d *declaring) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	if d.held.Load() == nil {
		return d.Node.Do(ctx, c)
	}
	waiting, cancel := context.WithTimeout(ctx, declareWait)
	defer cancel()
	if err := d.refusalOf(waiting, c); err != nil {
		return fsm.Result{}, err
	}
	return d.Node.Do(ctx, c)
}

// DoAll is like [cluster.Node.DoAll], but refuses the publishes to held topics.
func (d *declaring) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	if d.held.Load() == nil {
		return d.Node.DoAll(ctx, cs)
	}
	waiting, cancel := context.WithTimeout(ctx, declareWait)
	defer cancel()
	outcomes := make([]fsm.Outcome, len(cs))
	var allowed []fsm.Command
	for i := range cs {
		if outcomes[i].Err = d.refusalOf(waiting, &cs[i]); outcomes[i].Err == nil {
			allowed = append(allowed, cs[i])
		}
	}
	others := d.Node.DoAll(ctx, allowed)
	for i := range outcomes {
		if outcomes[i].Err == nil {
			outcomes[i], others = others[0], others[1:]
		}
	}
	return outcomes
}
