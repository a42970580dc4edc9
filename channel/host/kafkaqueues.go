package host

import (
	"context"
	"slices"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// unconsumed implements [channel.Intake.Unconsumed]. Failed messages do not count, because no consumer takes them.
func (h *Host) unconsumed(ctx context.Context, name string) (messages int64, err error) {
	bySpool := map[string][]string{}
	for _, to := range h.destinations(name) {
		queues, err := h.queuesOf(ctx, to)
		if err != nil {
			return 0, err
		}
		if len(queues) > 0 { // A query without names would count every queue.
			bySpool[to.Spool] = append(bySpool[to.Spool], queues...)
		}
	}
	for spool, queues := range bySpool {
		a, err := h.config.Node.Read(ctx, fsm.Query{Kind: fsm.QueryQueues, Spool: spool, Names: queues, Limit: len(queues)})
		if err != nil {
			return 0, err
		}
		for _, q := range a.Queues {
			messages += int64(q.Stats.Total - q.Stats.Failed)
		}
	}
	return messages, nil
}

// destinations returns the steps that store messages, in a channel and in those that it calls.
func (h *Host) destinations(name string) (all []*channel.EnqueueStep) {
	channels, reached := h.table.Load().channels, []string{name}
	for n := 0; n < len(reached); n++ {
		x := channels[reached[n]]
		if x == nil || x.config == nil {
			continue
		}
		for _, step := range x.config.Steps {
			switch {
			case step.Enqueue != nil:
				all = append(all, step.Enqueue)
			case step.Call != nil && !slices.Contains(reached, step.Call.Channel):
				reached = append(reached, step.Call.Channel)
			}
		}
	}
	return all
}

// queuesOf returns a step's queue, or the subscribers of its topic.
func (h *Host) queuesOf(ctx context.Context, to *channel.EnqueueStep) (queues []string, err error) {
	if to.Topic == "" {
		return []string{to.Queue}, nil
	}
	a, err := h.config.Node.Read(ctx, fsm.Query{Kind: fsm.QueryTopic, Spool: to.Spool, Topic: to.Topic})
	for _, topic := range a.Topics {
		for _, s := range topic.Subscriptions {
			queues = append(queues, s.Queue)
		}
	}
	return queues, err
}
