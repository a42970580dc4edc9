package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// metadata describes a Kafka cluster and some of its topics.
type metadata struct {
	cluster string
	brokers []int32
	topics  kadm.TopicDetails
}

// describe returns metadata that is at most [metadataPause] old, with a separate error for each topic. It
// does not use package kadm, whose request fails as a whole if one topic is forbidden.
func (i *ingress) describe(ctx context.Context, topics ...string) (metadata, error) {
	return i.describeWithin(ctx, metadataPause, topics...)
}

// describeWithin is like describe, for metadata of at most the given age.
func (i *ingress) describeWithin(ctx context.Context, age time.Duration, topics ...string) (metadata, error) {
	request := kmsg.NewPtrMetadataRequest()
	m := metadata{topics: kadm.TopicDetails{}}
	for _, name := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		m.topics[name] = kadm.TopicDetail{Topic: name, Err: errors.New("the broker's response omits the topic")}
	}
	response, err := i.client.RequestCachedMetadata(ctx, request, age)
	if err != nil {
		return metadata{}, err
	}
	if response.ClusterID != nil {
		m.cluster = *response.ClusterID
	}
	for _, b := range response.Brokers {
		m.brokers = append(m.brokers, b.NodeID)
	}
	for _, t := range response.Topics {
		if t.Topic == nil {
			continue
		}
		partitions := kadm.PartitionDetails{}
		for _, p := range t.Partitions {
			partitions[p.Partition] = kadm.PartitionDetail{Topic: *t.Topic, Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas}
		}
		m.topics[*t.Topic] = kadm.TopicDetail{Topic: *t.Topic, ID: t.TopicID, Partitions: partitions, Err: kerr.ErrorForCode(t.ErrorCode)}
	}
	return m, nil
}

func missing(err error) bool   { return errors.Is(err, kerr.UnknownTopicOrPartition) }
func forbidden(err error) bool { return errors.Is(err, kerr.TopicAuthorizationFailed) }

// available returns the names of the topics that have no error.
func (m metadata) available() []string {
	return m.where(func(err error) bool { return err == nil })
}

// where returns the sorted names of the topics t for which matches(t.Err) is true.
func (m metadata) where(matches func(error) bool) (names []string) {
	for _, t := range m.topics.Sorted() {
		if matches(t.Err) {
			names = append(names, t.Topic)
		}
	}
	return names
}

// listing holds the offsets that the brokers returned, by partition.
type listing struct {
	offsets kadm.ListedOffsets
	err     error // why the offsets of some partitions are missing
}

// list calls one of kadm's functions that list offsets, for the available topics.
func (m metadata) list(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error)) (l listing) {
	if topics := m.available(); len(topics) > 0 { // kadm treats an empty list as all topics
		l.offsets, l.err = list(ctx, topics...)
	}
	return l
}

// of returns a partition's offset, with the leader epoch that the broker gave for it.
func (l listing) of(at place) (position, error) {
	listed, ok := l.offsets.Lookup(at.topic, at.partition)
	switch {
	case ok && listed.Err == nil:
		return position{Offset: listed.Offset, Epoch: listed.LeaderEpoch}, nil
	case ok:
		return nowhere, fmt.Errorf("%v: %w", at, listed.Err)
	case l.err != nil:
		return nowhere, fmt.Errorf("%v: %w", at, l.err)
	default:
		return nowhere, fmt.Errorf("%v: %w", at, errNoPartition)
	}
}
