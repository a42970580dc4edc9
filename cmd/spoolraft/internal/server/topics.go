package server

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/filter"
)

// declareTopic creates the topic and the subscriptions that a file declares, if they are missing. It
// returns an error if the attempt must be repeated.
//
// The files in waiting could not be applied yet. A new topic waits for their queues. An existing one already
// takes publishes, so only the subscriptions of those queues wait, and only until the node is ready. From
// then on, what they miss must be counted.
func (d *declaring) declareTopic(ctx context.Context, file queuefile.File, waiting []queuefile.File, logger *slog.Logger) error {
	waits := func(s fsm.Subscriber) bool {
		return slices.ContainsFunc(waiting, func(f queuefile.File) bool {
			return f.Kind() == "queue" && (f.Name == s.Queue || f.Name == s.DeadLetterQueue)
		})
	}
	logger = logger.With("topic", file.Name, "file", file.Path)
	query := fsm.Query{Kind: fsm.QueryTopic, Spool: fsm.DefaultSpool, Topic: file.Name}
	found, err := d.Read(ctx, query)
	if err == nil && found.Code != fsm.CodeOK {
		if slices.ContainsFunc(file.Topic.Subscriptions, waits) {
			return errNoTarget
		}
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
		if waits(s) && !d.declared.Load() {
			pending = errNoTarget
			continue
		}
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

const warnQueueMissing = "a subscribed queue is missing or draining, so its copies are dead-lettered or skipped"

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
			logger.Warn(warnQueueMissing)
		}
		return nil
	}
	command := fsm.Command{Op: fsm.OpSubscribe, Spool: fsm.DefaultSpool, Topic: topic.Name, Queue: s.Queue, Subscription: &s.Subscription, Version: fsm.IfAbsent}
	made, err := d.Do(ctx, new(command))
	missing := made.Code == fsm.CodeQueueNotFound || made.Code == fsm.CodeQueueDeleting
	if command.AnyQueue = missing || made.Code == fsm.CodeTargetNotFound; command.AnyQueue {
		made, err = d.Do(ctx, &command)
	}
	switch {
	case err != nil:
		return err
	case made.Code == fsm.CodeVersionConflict, made.Code == fsm.CodeTopicNotFound:
		return errors.New("another request changed the topic first")
	case made.Code != fsm.CodeOK:
		return &refusal{"cannot subscribe a queue to a topic from its file", made}
	case missing:
		logger.Warn(warnQueueMissing)
	default:
		logger.Info("subscribed a queue to a topic from its file")
	}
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
