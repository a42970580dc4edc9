package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/filter"
)

// declareTopic creates the topic and the subscriptions that a file declares, if they are missing. It
// returns an error if the attempt must be repeated.
func (d *declaring) declareTopic(ctx context.Context, file declaration, logger *slog.Logger) error {
	logger = logger.With("topic", file.name, "file", file.path)
	found, err := d.Read(ctx, fsm.Query{Kind: fsm.QueryTopic, Spool: fsm.DefaultSpool, Topic: file.name})
	if err != nil {
		return err
	}
	var existing []fsm.SubscriptionInfo
	if found.Code == fsm.CodeOK {
		existing = found.Topics[0].Subscriptions
		if other := topicDifferences(file.topic.settings, found.Topics[0].Settings); len(other) > 0 {
			logger.Warn("an existing topic differs from its file and was left unchanged", "settings", other)
		}
	} else {
		made, err := d.Do(ctx, &fsm.Command{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: file.name, TopicPatch: &file.topic.settings})
		switch {
		case err != nil:
			return err
		case made.Code == fsm.CodeDuplicate, made.Code == fsm.CodeTopicExists:
			return errors.New("another node created the topic first")
		case made.Code != fsm.CodeOK:
			logger.Warn("cannot create a topic from its file", "code", fmt.Sprint(made.Code))
			return nil
		}
		logger.Info("created a topic from its file")
	}
	var missing error // If one queue is missing, still subscribe the other queues.
	for _, s := range file.topic.subscriptions {
		switch err := d.declareSubscription(ctx, file.name, s, existing, logger.With("queue", s.queue)); {
		case errors.Is(err, errNoTarget):
			missing = err
		case err != nil:
			return err
		}
	}
	return missing
}

func (d *declaring) declareSubscription(ctx context.Context, topic string, s declaredSubscription, existing []fsm.SubscriptionInfo, logger *slog.Logger) error {
	if i := slices.IndexFunc(existing, func(e fsm.SubscriptionInfo) bool { return e.Queue == s.queue }); i >= 0 {
		if now := existing[i]; !filter.Equal(now.Filter, s.fields.Filter) || now.FilterOnPayload != s.fields.FilterOnPayload || now.SNSEnvelope != s.fields.SNSEnvelope {
			logger.Warn("an existing subscription differs from its file and was left unchanged")
		}
		return nil
	}
	made, err := d.Do(ctx, &fsm.Command{Op: fsm.OpSubscribe, Spool: fsm.DefaultSpool, Topic: topic, Queue: s.queue, Subscription: &s.fields, Version: fsm.IfAbsent})
	switch {
	case err != nil:
		return err
	case made.Code == fsm.CodeVersionConflict, made.Code == fsm.CodeTopicNotFound:
		return errors.New("another request changed the topic first")
	case made.Code == fsm.CodeQueueNotFound, made.Code == fsm.CodeQueueDeleting:
		return fmt.Errorf("%w: %s", errNoTarget, s.queue)
	case made.Code == fsm.CodeOK:
		logger.Info("subscribed a queue to a topic from its file")
	default:
		logger.Warn("cannot subscribe a queue to a topic from its file", "code", fmt.Sprint(made.Code))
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
