package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// beginNewest applies the channel setting "start": "newest", if it is configured. It records the start
// position of every topic before the node joins the consumer group, and skips the topics that the Kafka
// user may not read yet. It reports false if the ingress stops first.
func (i *ingress) beginNewest() bool {
	for wait := newBackoff(i.timers.outage); ; {
		err := i.beginTopics(i.working, i.config.Topics...)
		if err == nil || forbidden(err) { // for a topic that the Kafka user may not read yet, [session.tryLocate] records the start position later
			return true
		}
		// Do not log ErrReplaced, which means that another node has taken over recording a position. That is
		// normal here, because all nodes record the start positions at the same time.
		if i.working.Err() == nil && !errors.Is(err, channel.ErrReplaced) {
			i.warn(err, "cannot record where the Kafka topics end; retrying")
		}
		if !wait.pause(i.working, outageWait) {
			return false
		}
	}
}

// beginTopics records the current end offsets as the start position of each topic that the channel has not
// read before. It does so only for "start": "newest". Because the position is recorded, no node skips a
// record that arrives later, even if the topic is recreated or gains partitions. If the Kafka user may not
// read a topic, beginTopics finishes the other topics before it returns that error.
func (i *ingress) beginTopics(ctx context.Context, topics ...string) (refused error) {
	if !i.beginning.take(ctx) {
		return ctx.Err()
	}
	defer i.beginning.give()
	topics = slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return i.begun[topic] })
	if !i.config.Newest || len(topics) == 0 {
		return nil
	}
	m, err := i.describe(ctx, topics...)
	if err != nil {
		return err
	}
	// The end offsets become a topic's start position only if the consumer group has no commits for that
	// topic. List the offsets before fetching the commits. If the fetch finds no commits, there were none
	// during the listing either, so the offsets date from before any node began to read. ListCommittedOffsets
	// returns end offsets that exclude the records of open transactions.
	ends := m.list(ctx, i.admin.ListCommittedOffsets)
	commits, err := i.fetchCommits(ctx, i.config.Group)
	if err != nil {
		return err
	}
	for _, topic := range m.topics.Sorted() {
		if forbidden(topic.Err) {
			refused = topic.Err
			continue
		}
		if err := i.beginTopic(ctx, m.cluster, topic, ends, commits); err != nil {
			return err
		}
		i.begun[topic.Topic] = true
	}
	return refused
}

// unknownBrokers is a stored marker which says that a topic's start positions were recorded, but not for
// which brokers. [ingress.beginTopic] accepts it in place of any [ingress.brokersTag].
const unknownBrokers = 1

// brokersTag returns the hash with which [ingress.beginTopic] detects that the broker addresses have
// changed. It is always greater than [unknownBrokers], so the two cannot be confused.
func (i *ingress) brokersTag() int64 {
	sum := fsm.FingerprintOf(fmt.Sprintf("%q", slices.Sorted(slices.Values(i.config.Brokers))))
	return int64(binary.BigEndian.Uint64(sum[:])>>1 | 2)
}

// beginTopic stores the position at which the channel starts to read each partition of a topic. It stores
// no positions if it has already handled the topic for the same Kafka cluster id, or for the same broker
// addresses.
//
// If the addresses are the same but the cluster id differs, Kafka has been rebuilt and all of its records
// are new. Because beginTopic then stores no positions, the channel reads the new partitions from the
// beginning.
func (i *ingress) beginTopic(ctx context.Context, cluster string, topic kadm.TopicDetail, ends listing, commits kadm.OffsetResponses) error {
	starts, unlisted := i.startsOf(cluster, topic, ends, commits)
	atBrokers, err := i.take(ctx, fmt.Sprintf("begun %q %q", i.config.Group, topic.Topic))
	if err != nil {
		return err
	}
	inCluster, err := i.take(ctx, fmt.Sprintf("begun %q %q in %q", i.config.Group, topic.Topic, cluster))
	if err != nil {
		return err
	}
	if last := atBrokers.Next(); inCluster.Next() == 0 && last != unknownBrokers && last != i.brokersTag() {
		// Give up if a partition's end offset could not be listed. Without it as a start position, that
		// partition's old records would be read too.
		if unlisted != nil {
			return unlisted
		}
		for _, start := range starts.Sorted() {
			if err := i.storeStart(ctx, cluster, topic.ID, start); err != nil {
				return err
			}
		}
	}
	if err := set(ctx, inCluster, 1); err != nil {
		return err
	}
	return set(ctx, atBrokers, i.brokersTag())
}

// startsOf returns the offsets at which a channel with "start": "newest" begins to read a topic's
// partitions. If another spoolraft cluster has committed an offset for a partition, the partition starts
// at that offset. If the consumer group has no commits for the topic at all, each partition starts at its
// end. All other partitions are left out of the result.
func (i *ingress) startsOf(cluster string, topic kadm.TopicDetail, ends listing, commits kadm.OffsetResponses) (kadm.Offsets, error) {
	if topic.Err != nil && !missing(topic.Err) { // A topic that does not exist yet is no error, because it has no old records to skip.
		return nil, fmt.Errorf("%s: %w", topic.Topic, topic.Err)
	}
	starts := kadm.Offsets{}
	for n := range topic.Partitions {
		at := place{topic.Topic, n}
		if c := i.commitOf(commits, cluster, at, topic.ID); c.by == otherCluster {
			starts.AddOffset(at.topic, n, c.Offset, c.Epoch)
		} else if len(commits[at.topic]) == 0 {
			end, err := ends.of(at)
			if err != nil {
				return nil, err
			}
			starts.AddOffset(at.topic, n, end.Offset, end.Epoch)
		}
	}
	return starts, nil
}

// storeStart stores a partition's start position in the Raft log. It cannot commit the position to Kafka,
// because Kafka rejects a non-member's commit while the group has members. It does not overwrite a start
// that another node has already stored.
func (i *ingress) storeStart(ctx context.Context, cluster string, id kadm.TopicID, start kadm.Offset) error {
	offset, epoch, err := i.takeStart(ctx, cluster, id, place{start.Topic, start.Partition})
	if err != nil || offset.Next() > 0 {
		return err
	}
	if err := set(ctx, epoch, int64(max(start.LeaderEpoch, noEpoch))+1); err != nil {
		return err
	}
	return set(ctx, offset, start.At)
}

// takeStart makes this node the only writer of the two replicated counters that store where reading of a
// partition starts (see [ingress.take]). One counter holds the offset, and the other holds the Kafka
// leader epoch plus one.
func (i *ingress) takeStart(ctx context.Context, cluster string, id kadm.TopicID, at place) (offset, epoch *channel.Reading, err error) {
	source := fmt.Sprintf("start of %q %s", at.topic, sourceOf(cluster, i.config.Group, id, at.partition))
	if offset, err = i.take(ctx, source); err == nil {
		epoch, err = i.take(ctx, "epoch of the "+source)
	}
	return offset, epoch, err
}

// firstPosition returns where to begin reading a partition for which neither Kafka nor the Raft log has
// recorded any progress.
func (s *session) firstPosition(ctx context.Context, log *partitionLog) (position, error) {
	if !s.config.Newest {
		return nowhere, nil
	}
	offset, epoch, err := s.takeStart(ctx, s.cluster, log.topicID, log.at)
	if err != nil || offset.Next() == 0 {
		return nowhere, err
	}
	start, err := s.keepInHistory(ctx, log, position{Offset: offset.Next(), Epoch: int32(epoch.Next() - 1)})
	start.Epoch = noEpoch // Discard the stored epoch: it was the partition leader's epoch at the time, which can be later than the epoch of the last record.
	return start, err
}
