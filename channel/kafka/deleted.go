package kafka

import (
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/spoolraft/spoolraft/channel"
)

// countDeleted reports offsets that Kafka deleted before the channel read them.
func (i *ingress) countDeleted(at place, from, end int64) {
	i.count(func(stats *channel.KafkaStatus) { stats.DeletedRecords += uint64(end - from) })
	i.warn(fmt.Errorf("offsets %d to %d of %v are gone", from, end-1, at),
		"Kafka deleted records before they were read", "topic", at.topic, "partition", at.partition, "records", end-from)
}

// partitionID identifies a partition. It includes the topic's ID, so it changes if the topic is
// recreated.
type partitionID struct {
	place
	topicID kadm.TopicID
}

// leftover is the range of offsets that were unread when this node stopped reading a partition.
// Only the next metadata shows whether another node continues there or the topic was deleted.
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

// countLeftovers counts the leftovers of deleted topics as deleted records. It forgets a leftover
// of any other topic once the metadata is certainly newer than the leftover, because that proves
// that the topic was not deleted.
func (i *ingress) countLeftovers(m metadata) {
	deleted := map[place]leftover{}
	i.status.mu.Lock()
	maps.DeleteFunc(i.status.leftovers, func(id partitionID, l leftover) bool {
		if t := m.topics[id.topic]; missing(t.Err) || t.Err == nil && t.ID != id.topicID && id.topicID != noTopicID {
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
