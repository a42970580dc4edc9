package kafka

import (
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/spoolraft/spoolraft/channel"
)

// countDeleted counts and logs the offsets in the range [from, end), which Kafka deleted before the
// channel read them.
func (i *ingress) countDeleted(at place, from, end int64) {
	i.count(func(stats *channel.KafkaStatus) { stats.DeletedRecords += uint64(end - from) })
	i.noteJump(at, skipped(from, end, causeDeleted))
	i.warn(fmt.Errorf("offsets %d to %d of %v are gone", from, end-1, at),
		"Kafka deleted records before they were read", "topic", at.topic, "partition", at.partition, "records", end-from)
}

// partitionID identifies a partition. It includes the topic's ID, so it changes if the topic is
// recreated.
type partitionID struct {
	place
	topicID kadm.TopicID
}

// leftover is the range of offsets that were unread when this node stopped reading a partition. At that
// moment, it is unknown whether another node will read the records or they were deleted with their topic.
// [ingress.countLeftovers] determines that from later metadata.
type leftover struct {
	from, end int64
	since     time.Time
}

// noteLeftover remembers the offsets that are unread in a partition, or forgets them if there are none.
func (i *ingress) noteLeftover(id partitionID, from, end int64) {
	i.status.mu.Lock()
	defer i.status.mu.Unlock()
	delete(i.status.leftovers, id)
	if 0 <= from && from < end {
		i.status.leftovers[id] = leftover{from, end, time.Now()}
	}
}

// countLeftovers counts the unread records that were deleted together with their topic, according to the
// Kafka metadata m. It checks each leftover, which is the range of offsets that were unread when this node
// stopped reading a partition. If the topic still exists, countLeftovers forgets the range, but only once
// m is certainly newer than the range. Older metadata could miss a deletion.
func (i *ingress) countLeftovers(m metadata) {
	deleted := map[place]leftover{}
	i.status.mu.Lock()
	maps.DeleteFunc(i.status.leftovers, func(id partitionID, l leftover) bool {
		t := m.topics[id.topic]
		recreated := t.Err == nil && t.ID != id.topicID && id.topicID != noTopicID
		if missing(t.Err) || recreated {
			deleted[id.place] = l
			return true
		}
		return time.Since(l.since) > checkEvery/2
	})
	i.status.mu.Unlock()
	for at, l := range deleted {
		i.countDeleted(at, l.from, l.end)
	}
}
