package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/filter"
)

// declareTopic creates the topic and the subscriptions that a file declares, if they are missing. It
// returns an error if the attempt must be repeated. A new topic waits for all its queues. In an existing one,
// each subscription waits for its own.
func (d *declaring) declareTopic(ctx context.Context, file queuefile.File, logger *slog.Logger) error {
	logger = logger.With("topic", file.Name, "file", file.Path)
	query := fsm.Query{Kind: fsm.QueryTopic, Spool: fsm.DefaultSpool, Topic: file.Name}
	found, err := d.Read(ctx, query)
	if err == nil && found.Code != fsm.CodeOK {
		if err = d.createTopic(ctx, file, logger); err == nil {
			found, err = d.Read(ctx, query)
		}
	}
	if err != nil || found.Code != fsm.CodeOK {
		return err
	}
	topic := &found.Topics[0]
	if other := topicDifferences(file.Topic.Settings, topic.Settings); len(other) > 0 {
		logger.Warn("an existing topic differs from its file and was left unchanged", "settings", other)
	}
	var pending error // If one subscription must wait, still add the others.
	for _, s := range file.Topic.Subscriptions {
		switch err := d.declareSubscription(ctx, topic, s, logger.With("queue", s.Queue)); {
		case needsOperator(err):
			pending = err
		case err != nil:
			return err
		}
	}
	return pending
}

// createTopic creates a topic and its subscriptions in one command, so that no publish comes between them.
func (d *declaring) createTopic(ctx context.Context, file queuefile.File, logger *slog.Logger) error {
	for _, s := range file.Topic.Subscriptions {
		if err := d.checkQueues(ctx, s); err != nil {
			return err
		}
	}
	sorted := slices.Clone(file.Topic.Subscriptions)
	slices.SortFunc(sorted, func(a, b fsm.Subscriber) int { return strings.Compare(a.Queue, b.Queue) })
	made, err := d.Do(ctx, &fsm.Command{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: file.Name, TopicPatch: &file.Topic.Settings, Subscribers: &sorted})
	switch {
	case err != nil, made.Code == fsm.CodeDuplicate, made.Code == fsm.CodeTopicExists:
	case made.Code == fsm.CodeOK:
		logger.Info("created a topic from its file")
	default:
		return &refusal{"cannot create a topic from its file", made}
	}
	return err
}

// checkQueues returns an error that wraps [errNoTarget] if a queue that a subscription names is not active.
func (d *declaring) checkQueues(ctx context.Context, s fsm.Subscriber) error {
	for _, name := range []string{s.Queue, s.DeadLetterQueue} {
		if name == "" {
			continue
		}
		found, err := d.Read(ctx, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: name})
		if err != nil {
			return err
		}
		if found.Code != fsm.CodeOK || found.Queues[0].State != fsm.QueueActive {
			return fmt.Errorf("%w: %s", errNoTarget, name)
		}
	}
	return nil
}

func (d *declaring) declareSubscription(ctx context.Context, topic *fsm.TopicStats, s fsm.Subscriber, logger *slog.Logger) error {
	if f, err := filter.Parse(s.Filter, filter.ScopeOf(s.FilterOnPayload)); err == nil && len(f.Warnings()) > 0 {
		logger.Warn("a filter in a topic's file may never match", "warnings", f.Warnings())
	}
	if i := slices.IndexFunc(topic.Subscriptions, func(e fsm.SubscriptionInfo) bool { return e.Queue == s.Queue }); i >= 0 {
		now := topic.Subscriptions[i]
		if filter.Equal(now.Filter, s.Filter) {
			now.Filter = s.Filter
		}
		if now.Subscription != s.Subscription {
			logger.Warn("an existing subscription differs from its file and was left unchanged")
		}
		if now.State != fsm.SubscriptionActive {
			logger.Warn("a subscribed queue is missing or draining, so its copies are dead-lettered or skipped")
		}
		return nil
	}
	if err := d.checkQueues(ctx, s); err != nil {
		return err
	}
	made, err := d.Do(ctx, &fsm.Command{Op: fsm.OpSubscribe, Spool: fsm.DefaultSpool, Topic: topic.Name, Queue: s.Queue, Subscription: &s.Subscription, Version: fsm.IfAbsent})
	switch {
	case err != nil:
		return err
	case made.Code == fsm.CodeVersionConflict, made.Code == fsm.CodeTopicNotFound:
		return errors.New("another request changed the topic first")
	case made.Code != fsm.CodeOK:
		return &refusal{"cannot subscribe a queue to a topic from its file", made}
	}
	logger.Info("subscribed a queue to a topic from its file")
	return nil
}

// topicDifferences returns the names of the settings in which a topic differs from its file.
func topicDifferences(file fsm.TopicPatch, current fsm.TopicSettings) (names []string) {
	if file.DedupWindowSeconds != nil && *file.DedupWindowSeconds != current.DedupWindowSeconds {
		names = append(names, "dedupWindowSeconds")
	}
	if file.RequireMatch != nil && *file.RequireMatch != current.RequireMatch {
		names = append(names, "requireMatch")
	}
	return names
}
