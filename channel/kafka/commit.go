package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// commitEvery is the interval between commits. It limits how many records are delivered again
// after a node dies.
const commitEvery = time.Second

// position is the offset of the next record to process, with the Kafka leader epoch of the record before
// it. Kafka reuses offsets after it truncates a partition, and the epoch tells the old records from the
// new ones. The epoch is [noEpoch] if it is unknown.
type position = kgo.EpochOffset

const noEpoch = -1

// nowhere represents an unknown position.
var nowhere = position{Offset: -1, Epoch: noEpoch}

// after returns the position that follows a record.
func after(r *kgo.Record) position { return position{Offset: r.Offset + 1, Epoch: r.LeaderEpoch} }

// author says who committed a consumer group's offset to Kafka.
type author uint8

const (
	noAuthor     author = iota // there is no commit, or it was made for an earlier topic of this name
	thisCluster                // the commit has this cluster's tag
	otherCluster               // the commit's metadata names another spoolraft cluster
	someCluster                // the commit's metadata is plainTag: a spoolraft cluster made it, but it does not say which
	outsider                   // the commit has no spoolraft metadata, like that of an operator or another program
)

// commit is a consumer group's committed position in a partition.
type commit struct {
	position
	by  author
	tag tag // zero unless the metadata is one

	mirrored     bool // the commit was made in another Kafka cluster, and a tool has translated its offset
	earlierTopic bool // a commit for an earlier topic of this name is ignored
	otherChannel bool // another channel of this spoolraft cluster made the commit
}

// commitOf interprets the commit that a Kafka cluster has stored for a partition of the topic with the
// given ID.
func (i *ingress) commitOf(all kadm.OffsetResponses, kafka string, at place, id kadm.TopicID) commit {
	stored, ok := all.Lookup(at.topic, at.partition)
	t, tagged := parseTag(stored.Metadata)
	own := i.tag(kafka, id)
	c := commit{position: position{Offset: stored.At, Epoch: stored.LeaderEpoch}, tag: t}
	if c.mirrored = t.kafka != "" && t.kafka != own.kafka; c.mirrored {
		c.Epoch = noEpoch // Leader epochs, like topic IDs, mean nothing in another Kafka cluster.
	}
	// Topics have no ID until Kafka is upgraded to 2.8, so a missing ID on either side counts as a match.
	otherTopic := t.topicID != id && t.topicID != noTopicID && id != noTopicID
	switch {
	case !ok, stored.At < 0:
		return commit{position: nowhere}
	case tagged && otherTopic && !c.mirrored:
		return commit{position: nowhere, tag: t, earlierTopic: true}
	case tagged && t.cluster == own.cluster:
		c.by, c.otherChannel = thisCluster, t.channel != "" && t.channel != own.channel
	case tagged:
		c.by = otherCluster
	case stored.Metadata == plainTag:
		c.by = someCluster
	default:
		c.by = outsider
	}
	return c
}

// commitFor fetches the group's commit for a partition that is being located.
func (s *session) commitFor(ctx context.Context, log *partitionLog) (commit, error) {
	all, err := s.fetchCommits(ctx, s.config.Group)
	c := s.commitOf(all, s.cluster, log.at, log.topicID)
	if err != nil || !c.earlierTopic {
		return c, err
	}
	stored, _ := all.Lookup(log.at.topic, log.at.partition)
	// If a commit of ours names no Kafka cluster but was made in this one, its topic has a mark here.
	if c.tag.kafka == "" && c.tag.cluster == s.tag(s.cluster, log.topicID).cluster {
		earlier, err := s.takeMark(ctx, s.cluster, s.config.Group, &partitionLog{at: log.at, topicID: c.tag.topicID})
		if err != nil {
			return c, err
		}
		if earlier != nil && earlier.position() == nowhere {
			return commit{position: position{Offset: stored.At, Epoch: noEpoch}, by: thisCluster, mirrored: true}, nil
		}
	}
	s.in.Logger.Warn("ignoring a Kafka offset that was committed for an earlier topic of the same name",
		"topic", log.at.topic, "partition", log.at.partition, "offset", stored.At)
	return c, nil
}

// ignoredFor reports whether another spoolraft cluster processed the records up to the commit, so that the
// cluster with this mark does not have the resulting messages.
func (c commit) ignoredFor(m *mark) bool {
	foreign := c.by == otherCluster && m != nil
	afterBackup := m.restored() && c.by != thisCluster && c.Offset > m.position().Offset
	return foreign || afterBackup
}

// unverifiedFor reports whether the commit lies beyond a mark, and neither says which spoolraft cluster wrote it.
func (c commit) unverifiedFor(m *mark) bool {
	beyondMark := m.position() != nowhere && c.Offset > m.position().Offset
	return beyondMark && c.by == someCluster && m.owner() == 0
}

// fetchCommits returns a group's commits. A group that does not exist has none.
func (i *ingress) fetchCommits(ctx context.Context, group string) (kadm.OffsetResponses, error) {
	all, err := i.admin.FetchOffsets(ctx, group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	if err == nil {
		err = all.Error()
	}
	return all, err
}

// keepCommitting commits the positions that have moved, until the session ends. It retries a
// failed commit at the next tick. Until then, the uncommitted records count as lag.
func (s *session) keepCommitting() {
	ticker := time.NewTicker(commitEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			_ = s.commit(s.active, (*partition).moved)
		case <-s.active.Done():
			return
		}
	}
}

// commit commits the positions of the selected partitions. Commits run one at a time, so that
// an older position never overwrites a newer one.
func (s *session) commit(ctx context.Context, selected func(*partition) bool) error {
	if !s.committing.take(ctx) {
		return ctx.Err()
	}
	defer s.committing.give()
	sent, tags := map[*partition]position{}, map[place]string{}
	offsets := map[string]map[int32]position{}
	s.mu.Lock()
	for at, p := range s.partitions {
		if p.position == nowhere || !selected(p) {
			continue
		}
		if offsets[at.topic] == nil {
			offsets[at.topic] = map[int32]position{}
		}
		t := s.tag(s.cluster, s.topicIDs[at.topic])
		releasedCleanly := p.leaving && p.run == nil && !p.interrupted
		t.open = p.atLeastOnce && !releasedCleanly
		tags[at] = t.String()
		sent[p], offsets[at.topic][at.partition] = p.position, p.position
	}
	s.mu.Unlock()
	if err := commitAs(ctx, s.member, offsets, tags); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, at := range sent {
		p.committed = at
	}
	return nil
}

// commitAs commits offsets as a member of a group, with metadata for each partition.
func commitAs(ctx context.Context, member *kgo.Client, offsets map[string]map[int32]position, tags map[place]string) (err error) {
	ctx = kgo.PreCommitFnContext(ctx, func(request *kmsg.OffsetCommitRequest) error {
		for _, t := range request.Topics {
			for n := range t.Partitions {
				t.Partitions[n].Metadata = kmsg.StringPtr(tags[place{t.Topic, t.Partitions[n].Partition}])
			}
		}
		return nil
	})
	member.CommitOffsetsSync(ctx, offsets, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, failure error) {
		if err = failure; err != nil {
			return
		}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					err = kerr.ErrorForCode(p.ErrorCode)
				}
			}
		}
	})
	return err
}
