package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// assigned is called when the consumer group assigns partitions of dead-letter topics to the replay. It
// replaces each partition's offset with the position at which the replay continues. It omits the
// partitions of topics that the Kafka user may not read.
func (r *replay) assigned(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic, numbers := range offsets {
		for n := range numbers {
			to, err := r.locate(ctx, place{topic, n})
			if forbidden(err) {
				r.refused[topic] = err
				delete(offsets, topic)
				break
			}
			if err != nil {
				return nil, fmt.Errorf("%v: %w", place{topic, n}, err)
			}
			numbers[n] = kgo.NewOffset().At(to.Offset).WithEpoch(to.Epoch)
		}
	}
	return offsets, nil
}

// locate returns the position at which a replay continues in a partition. If an operator has reset the
// group's offset, the replay continues there. Otherwise it continues at the later of Kafka's committed
// offset and the mark, which is the position that the spoolraft cluster stores. The mark is needed because
// Kafka expires the offsets of a group without members, and the replay group has no members between
// replays.
func (r *replay) locate(ctx context.Context, at place) (position, error) {
	log, err := r.logOf(ctx, at)
	if err != nil {
		return nowhere, err
	}
	mark, err := r.takeMark(ctx, r.metadata.cluster, r.group, log)
	if err != nil {
		return nowhere, err
	}
	commits, err := r.fetchCommits(ctx, r.group)
	if err != nil {
		return nowhere, err
	}
	c := r.commitOf(commits, r.metadata.cluster, at, log.topicID)
	to := c.position
	if c.by != outsider && mark.position().Offset > to.Offset {
		to = mark.position()
	}
	if to, err = r.keepInHistory(ctx, log, to); err != nil {
		return nowhere, err
	}
	chosen := max(to.Offset, 0)
	if to, err = r.anchor(ctx, log, to, true); err != nil {
		return nowhere, err
	}
	r.noteJump(at, skipped(chosen, to.Offset, causeDeleted))
	if c.by == outsider {
		r.noteJump(at, placement{commit: c, marked: mark.position().Offset, to: to.Offset}.jump())
	}
	if err := mark.moveTo(ctx, to); err != nil {
		return nowhere, err
	}
	r.marks[at] = mark
	// Overwrite any offset that an operator committed, or the next replay would reset its position to that
	// offset again.
	return to, r.commit(ctx, at, to)
}

// logOf returns a partition's log with its current leader epoch.
func (r *replay) logOf(ctx context.Context, at place) (*partitionLog, error) {
	m, err := r.describe(ctx, at.topic)
	if err != nil {
		return nil, err
	}
	return r.partitionLog(m, at)
}

func (r *replay) commit(ctx context.Context, at place, to position) error {
	return commitAs(ctx, r.member, map[string]map[int32]position{at.topic: {at.partition: to}}, map[place]string{at: plainTag})
}

// saveReplayed copies the committed offsets of the consumer group that replays dead-lettered records into
// the read positions that this cluster stores, before Kafka expires those offsets. An offset can be ahead
// of the stored position if a replay only committed, or if the channel was deleted and
// recreated. saveReplayed reports false if the caller must try again.
func (i *ingress) saveReplayed(ctx context.Context) bool {
	group := i.config.Group + replaySuffix
	commits, err := i.fetchCommits(ctx, group)
	if len(commits) == 0 || err != nil {
		return err == nil || errors.Is(err, kerr.GroupAuthorizationFailed)
	}
	// Try again later if a replay is running. The replay's stored read position allows only one writer, and
	// the call of takeMark below takes it over. A running replay could then no longer advance that position,
	// and would stop.
	if !i.replaying.TryLock() {
		return false
	}
	defer i.replaying.Unlock()
	m, err := i.describe(ctx, i.letterTopics()...)
	if described, undescribed := i.describeGroup(ctx, group); err != nil || undescribed != nil || len(described.Members) > 0 {
		return false
	}
	for _, stored := range commits.Sorted() {
		log, err := i.partitionLog(m, place{stored.Topic, stored.Partition})
		if err != nil { // not a dead-letter topic that the channel can replay
			continue
		}
		mark, err := i.takeMark(ctx, m.cluster, group, log)
		if c := i.commitOf(commits, m.cluster, log.at, log.topicID); err == nil && c.Offset > mark.position().Offset {
			err = mark.moveTo(ctx, c.position)
		}
		if err != nil {
			return false
		}
	}
	return true
}
