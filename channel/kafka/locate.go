package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/spoolraft/spoolraft/channel"
)

// errRecreated means that a topic was deleted and created again. The session must then end, because a
// Kafka client that has read the old topic never reads the new one.
var errRecreated = errors.New("the topic no longer has the ID that this node was reading")

const unverifiedCommit = "continuing at a Kafka offset that an earlier release committed beyond the last stored record; " +
	"this is normal after an upgrade, but after a restore it skips records: reset the consumer group to stored_offset"

// locate decides at which position to continue reading a partition. It stores that position in the Raft
// log and in Kafka before any record is processed. It retries until it succeeds or r, the partition's
// background task, is told to stop.
func (s *session) locate(r *run) {
	for wait := newBackoff(s.timers.outage); ; {
		err := s.tryLocate(r.working, r.partition)
		r.unlocated.Store(err != nil)
		switch {
		case err == nil, r.working.Err() != nil:
			return
		case errors.Is(err, errRecreated), errors.Is(err, kerr.UnknownTopicID):
			s.topicDeleted(err, r.at.topic)
			return
		case !errors.Is(err, channel.ErrReplaced) && !errors.Is(err, kerr.RebalanceInProgress): // both are normal in a rebalance
			s.warn(err, "cannot determine where a Kafka partition continues; retrying", "topic", r.at.topic, "partition", r.at.partition)
		}
		if !wait.pause(r.working, outageWait) {
			return
		}
	}
}

// tryLocate makes one attempt to decide at which position to continue reading a Kafka partition, and to
// store that position. It is safe to interrupt at any point, because the next attempt reaches the same
// decision, on this node or another.
func (s *session) tryLocate(ctx context.Context, p *partition) error {
	log, err := s.logOf(ctx, p.at, metadataPause)
	if err != nil {
		return err
	}
	if err := s.beginTopics(ctx, p.at.topic); err != nil {
		return err
	}
	only := func(other *partition) bool { return other == p }
	// Commit the progress so far. The commit fails if Kafka has reassigned the partition and this node has not
	// noticed yet.
	if err := s.commit(ctx, only); err != nil {
		return err
	}
	if p.mark, err = s.takeMark(ctx, s.cluster, s.config.Group, log); err != nil {
		return err
	}
	// Fetch the group's committed offsets from Kafka only after takeMark has made this node the only writer of
	// the partition's stored read position. Until then, another node could still store this partition's
	// records and commit a later offset.
	c, err := s.commitFor(ctx, log)
	if err != nil {
		return err
	}
	chosen, err := s.choose(ctx, log, c, p.mark)
	if err != nil {
		return err
	}
	to, err := s.anchor(ctx, log, chosen, p.outOfRange.Load())
	if err != nil {
		return err
	}
	if from := max(chosen.Offset, p.reportedUpTo); chosen != nowhere && from < to.Offset {
		p.reportedUpTo = to.Offset
		s.countDeleted(p.at, from, to.Offset)
	}
	if err := s.notePlacement(ctx, p, log, c, to); err != nil {
		return err
	}
	if err := p.mark.moveTo(ctx, to); err != nil {
		return err
	}
	s.advance(p, to)
	s.mu.Lock()
	p.log, p.emptyUpTo, p.stalled, p.atLeastOnce = log, 0, notStalled, !s.readsOnce(p.mark)
	s.mu.Unlock()
	s.noteLeftover(partitionID{p.at, log.topicID}, 0, 0)
	// An operator can reset the read position by committing an offset to Kafka, which overrides the position
	// in the Raft log. Overwrite any such commit with this node's own. Otherwise the next call of this
	// function would apply the same reset again.
	if err := s.commit(ctx, only); err != nil {
		return err
	}
	return p.mark.adopt(ctx)
}

// choose returns the position at which to continue reading a partition. The candidates are c, the commit
// in Kafka, and m, the position in the Raft log (the [mark]). If Kafka has truncated its log below the
// chosen position, choose returns the point of truncation instead. It returns [nowhere] for the beginning
// of the partition.
func (s *session) choose(ctx context.Context, log *partitionLog, c commit, m *mark) (position, error) {
	marked := m.position()
	switch {
	case c.by == noAuthor:
	case c.ignoredFor(m):
		s.in.Logger.Warn("ignoring a Kafka offset that was committed for another spoolraft cluster",
			"topic", log.at.topic, "partition", log.at.partition, "offset", c.Offset)
	default:
		if c.unverifiedFor(m) {
			// Neither the commit in Kafka nor the position stored in the Raft log (marked) says which spoolraft
			// cluster wrote it, so the commit may come from another cluster. The commit's offset is about to replace
			// the stored offset. Log the stored offset, so that an operator can reset the consumer group to it.
			s.in.Logger.Warn(unverifiedCommit, "topic", log.at.topic, "partition", log.at.partition, "offset", c.Offset, "stored_offset", marked.Offset)
		}
		// Check whether Kafka has truncated its log below the committed offset, even if the stored position is
		// further ahead. The check needs a Kafka leader epoch, and a stored position may have
		// none. In that case, only the committed offset can reveal the truncation.
		to, err := s.keepInHistory(ctx, log, c.position)
		markIsBetter := marked.Offset > c.Offset || marked.Offset == c.Offset && c.Epoch == noEpoch
		resetOrTruncated := c.by == outsider || to != c.position
		if err != nil || resetOrTruncated || !markIsBetter {
			return to, err
		}
	}
	if marked == nowhere {
		return s.firstPosition(ctx, log)
	}
	return s.keepInHistory(ctx, log, marked)
}

// logOf returns a client that queries a partition's leader about the partition's log. It fails with
// [errRecreated] if the topic was recreated, or the Kafka cluster was replaced, since the session began to
// read. It accepts metadata up to the given age.
func (s *session) logOf(ctx context.Context, at place, age time.Duration) (*partitionLog, error) {
	m, err := s.describeWithin(ctx, age, at.topic)
	if err != nil {
		return nil, err
	}
	if topic := m.topics[at.topic]; topic.Err == nil && (m.cluster != s.cluster || !s.isTopic(at.topic, topic.ID)) {
		return nil, errRecreated
	}
	return s.partitionLog(m, at)
}

// isTopic reports whether a topic has the ID with which the session first saw it.
func (s *session) isTopic(name string, id kadm.TopicID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, seen := s.topicIDs[name]; !seen {
		s.topicIDs[name] = id
	}
	return s.topicIDs[name] == id
}

// topicDeleted logs the deletion and ends the session. The next session reads the topic if it
// exists again.
func (s *session) topicDeleted(err error, topic string) {
	s.warn(err, "Kafka topic was deleted; if it is recreated, it is read from its beginning", "topic", topic)
	s.end()
}
