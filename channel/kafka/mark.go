package kafka

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// noTopicID is the topic ID that Kafka before 2.8 reports. Without IDs, a recreated topic cannot be
// distinguished from the old one, so the Raft log stores no read position ([mark]) for partitions with
// this ID.
var noTopicID kadm.TopicID

// sourceOf returns the name under which the Raft log stores a consumer group's position in a partition.
// Because these names are stored, they must not change.
func sourceOf(cluster, group string, id kadm.TopicID, partition int32) string {
	return fmt.Sprintf("%q %q %x %d", cluster, group, id[:], partition)
}

// take makes this node the only writer of a named counter in the replicated state, such as a
// partition's offset. A new counter is 0.
func (i *ingress) take(ctx context.Context, source string) (*channel.Reading, error) {
	return i.in.Mark(ctx, fsm.FingerprintOf(source))
}

// set stores value in r, a counter in the replicated state (see [ingress.take]), unless the counter has
// that value already.
func set(ctx context.Context, r *channel.Reading, value int64) error {
	if r.Next() == value {
		return nil
	}
	return r.MoveTo(ctx, value)
}

// mark is a partition's read position as it is stored in the Raft log. Unlike an offset that is committed
// to Kafka, it is part of every spoolraft backup.
type mark struct {
	offset *channel.Reading
	// origin packs two values into one counter. Its upper 31 bits identify the spoolraft cluster that last
	// read the partition. Its lower 32 bits are the offset's Kafka leader epoch plus one. In both parts, zero
	// means unknown.
	origin *channel.Reading
	// self is the number that identifies this spoolraft cluster in the upper bits of the origin field.
	self int64
}

const epochBits = 1<<32 - 1

// takeMark makes this node the only writer of a partition's mark, which is its read position as stored in
// the Raft log. The partition's previous reader can then no longer change the mark. takeMark returns nil
// if the partition cannot have a mark.
func (i *ingress) takeMark(ctx context.Context, cluster, group string, log *partitionLog) (*mark, error) {
	if log.topicID == noTopicID {
		return nil, nil
	}
	// Become the only writer of the origin counter, which holds the Kafka leader epoch, before doing the same
	// for the offset counter. Between the two steps, the partition's previous reader can still move the
	// offset, but can no longer record a new epoch. A reader always records an epoch before it moves the
	// offset into that epoch (see [mark.enter]). The offset that this node reads therefore never belongs to a
	// later epoch than the epoch that this node reads.
	source := sourceOf(cluster, group, log.topicID, log.at.partition)
	origin, err := i.take(ctx, "origin of "+source)
	if err != nil {
		return nil, err
	}
	offset, err := i.take(ctx, source)
	if err != nil {
		return nil, err
	}
	return &mark{
		offset: offset, origin: origin,
		self: int64(binary.BigEndian.Uint32(i.clusterTag())>>1|1) << 32,
	}, nil
}

func (m *mark) owner() int64 { return m.origin.Next() &^ epochBits }

// position returns the read position that the cluster has stored for the Kafka partition, or [nowhere] if
// the partition has never been read.
func (m *mark) position() position {
	if m == nil || m.offset.Next() == 0 && m.owner() == 0 {
		return nowhere
	}
	return position{Offset: m.offset.Next(), Epoch: int32(m.origin.Next()&epochBits - 1)}
}

// restored reports whether another cluster wrote this stored read position. If so, this cluster was
// restored from that cluster's backup.
func (m *mark) restored() bool { return m != nil && m.owner() != 0 && m.owner() != m.self }

// adopt records in the Raft log that this spoolraft cluster is the latest to read the Kafka partition. It
// keeps the stored leader epoch.
func (m *mark) adopt(ctx context.Context) error {
	if m == nil {
		return nil
	}
	return set(ctx, m.origin, m.self|m.origin.Next()&epochBits)
}

// enter stores a Kafka leader epoch as part of the partition's read position in the Raft log. Call it
// before moving the stored offset past records of that epoch.
func (m *mark) enter(ctx context.Context, epoch int32) error {
	return set(ctx, m.origin, m.owner()|(int64(max(epoch, noEpoch))+1))
}

func (m *mark) moveTo(ctx context.Context, to position) error {
	if m == nil {
		return nil
	}
	if err := m.enter(ctx, to.Epoch); err != nil {
		return err
	}
	return set(ctx, m.offset, to.Offset)
}
