package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/spoolraft/spoolraft/fsm"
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

// The metadata of a Kafka offset commit identifies who made the commit. It has one of these two forms.
// Both are stored in Kafka and must not change.
const (
	// tagPrefix begins the metadata of a Kafka offset commit that names a spoolraft cluster and a topic. It is
	// followed by a hash of the cluster's ID ([ingress.clusterTag]) and the topic's ID.
	tagPrefix = "spoolraft:2 "
	// plainTag is the form that names neither a cluster nor a topic. It exists for nodes that predate log
	// version [fsm.ChannelOptions], which recognize only this form. Such a node would mistake a commit with
	// any other metadata for an operator's reset of the consumer group. It would then move the read position
	// that is stored in the Raft log back to that commit's offset.
	plainTag = "spoolraft: the cluster's log has the position"
)

// tag returns the metadata string that this spoolraft cluster attaches to its Kafka offset commits for a
// topic. The string identifies the cluster and the topic.
func (i *ingress) tag(id kadm.TopicID) string {
	return fmt.Sprintf("%s%x %x", tagPrefix, i.clusterTag(), id[:])
}

// clusterTag identifies the spoolraft cluster. It is a hash of the cluster's ID. The ID itself must not be
// revealed, because peers use it to join the cluster.
func (i *ingress) clusterTag() []byte {
	sum := fsm.FingerprintOf("Kafka positions of " + i.in.ClusterID())
	return sum[:8]
}

// author says who committed a consumer group's offset to Kafka.
type author uint8

const (
	noAuthor     author = iota // there is no commit, or it was made for an earlier topic of this name
	thisCluster                // the commit has this cluster's tag
	otherCluster               // the commit's metadata names another spoolraft cluster
	someCluster                // the commit's metadata is plainTag: a spoolraft cluster made it, but it does not say which
	outsider                   // the commit is by an operator, another program, or an earlier release that stored no position in the Raft log
)

// commit is a consumer group's committed position in a partition.
type commit struct {
	position
	by author
}

// commitOf interprets the commit that Kafka has stored for a partition of the topic with the
// given ID.
func (i *ingress) commitOf(all kadm.OffsetResponses, at place, id kadm.TopicID) commit {
	stored, ok := all.Lookup(at.topic, at.partition)
	c := commit{position: position{Offset: stored.At, Epoch: stored.LeaderEpoch}}
	tagged := strings.HasPrefix(stored.Metadata, tagPrefix)
	switch {
	case !ok, stored.At < 0, tagged && !sameTopic(stored.Metadata, id):
		return commit{nowhere, noAuthor}
	case strings.HasPrefix(stored.Metadata, fmt.Sprintf("%s%x ", tagPrefix, i.clusterTag())):
		c.by = thisCluster
	case tagged:
		c.by = otherCluster
	case stored.Metadata == plainTag:
		c.by = someCluster
	default:
		c.by = outsider
	}
	return c
}

// sameTopic reports whether a Kafka offset commit may belong to the topic with the given ID. The tag is
// the commit's metadata string, which ends with a topic ID. Topics have no ID until Kafka is upgraded to
// 2.8, so a missing ID on either side counts as a match.
func sameTopic(tag string, id kadm.TopicID) bool {
	names := func(id kadm.TopicID) bool { return strings.HasSuffix(tag, fmt.Sprintf(" %x", id[:])) }
	return id == noTopicID || names(id) || names(noTopicID)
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
	plain := s.in.Read != nil && s.in.Rules() < fsm.ChannelOptions
	sent, tags := map[*partition]position{}, map[string]string{}
	offsets := map[string]map[int32]position{}
	s.mu.Lock()
	for at, p := range s.partitions {
		if p.position == nowhere || !selected(p) {
			continue
		}
		if offsets[at.topic] == nil {
			offsets[at.topic], tags[at.topic] = map[int32]position{}, plainTag
			if !plain {
				tags[at.topic] = s.tag(s.topicIDs[at.topic])
			}
		}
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

// commitAs commits offsets as a member of a group, with metadata for each topic.
func commitAs(ctx context.Context, member *kgo.Client, offsets map[string]map[int32]position, tags map[string]string) (err error) {
	ctx = kgo.PreCommitFnContext(ctx, func(request *kmsg.OffsetCommitRequest) error {
		for _, t := range request.Topics {
			for n := range t.Partitions {
				t.Partitions[n].Metadata = kmsg.StringPtr(tags[t.Topic])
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
