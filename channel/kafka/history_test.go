package kafka

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// withoutQuorum makes a node's quorum check fail, so that the node does not join its Kafka consumer group.
func withoutQuorum(in *channel.Intake) {
	in.Quorum = func(context.Context) error { return fsm.ErrNotApplied }
}

// Each case makes the channel start at offset 4 in a different way, so that it has a position but has read
// no record. Kafka then loses all records except the first, and the channel must notice that truncation.
func TestATruncationIsNoticedBeforeAnyRecordWasRead(t *testing.T) {
	t.Parallel()
	locate := func(b *lossyBroker) {
		i := b.consume()
		await.Until(b, "a commit with an epoch", func() bool {
			all, _ := b.admin.FetchOffsets(b.Context(), b.config.Group)
			c := i.commitOf(all, "kfake", place{b.topic, 0}, noTopicID)
			return c.by == thisCluster && c.position == position{Offset: 4, Epoch: 0}
		})
		i.Stop(b.Context())
	}
	for name, arrive := range map[string]func(b *lossyBroker){
		"newest": func(b *lossyBroker) { b.config.Newest = true; locate(b) },
		"newest, not located yet": func(b *lossyBroker) {
			b.config.Newest = true
			i := b.consume(withoutQuorum)
			b.must(i.beginTopics(b.Context(), b.topic))
			i.Stop(b.Context())
		},
		"reset":        func(b *lossyBroker) { b.commit(4); locate(b) },
		"out of range": func(b *lossyBroker) { b.must(b.broker.DeleteRecords(b.topic, 0, 4)); locate(b) },
		"stored without an epoch": func(b *lossyBroker) {
			i, id := b.consume(withoutQuorum), b.broker.TopicInfo(b.topic).TopicID
			m, err := i.describe(b.Context(), b.topic)
			b.must(err)
			i.Stop(b.Context())
			b.setMark(sourceOf(m.cluster, b.config.Group, id, 0), 4)
			b.commitWith(i.tag("kfake", id).String(), 4)
			locate(b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newLossyBroker(t)
			b.produce(0, "a")
			b.flush()
			b.produce(0, "b", "c", "d")
			arrive(b)
			b.crash(true, "1", "2", "3", "4", "5")
			b.consume()
			await.Until(b, "the last record", func() bool { return strings.HasSuffix(strings.Join(b.stored(), " "), "5") })
			b.awaitStored("1 2 3 4 5")
		})
	}
}

func TestAPositionGetsTheEpochOfTheRecordBeforeIt(t *testing.T) {
	t.Parallel()
	q, broker := fakeQueue(t, 1)
	q.produce(0, "a", "b")
	for _, records := range [][]string{{}, {"c"}, {"d"}} { // produce these batches in leader epochs 1, 2 and 3
		broker.ShufflePartitionLeaders()
		q.produce(0, records...)
	}
	log := &partitionLog{client: q.client, at: place{q.topic, 0}, leaderEpoch: 3}
	for offset, want := range []int32{0, 0, 0, 2, 3} {
		if got, err := new(ingress).anchor(t.Context(), log, position{Offset: int64(offset), Epoch: noEpoch}, false); got.Epoch != want {
			t.Errorf("offset %d gets epoch %d (%v), want %d", offset, got.Epoch, err, want)
		}
	}
}

func TestAPartitionWaitsForAResetAfterKafkaWasRolledBack(t *testing.T) {
	t.Parallel()
	q, _ := fakeQueue(t, 1)
	q.produce(0, "a")
	i := q.consume()
	q.awaitCommitted(0, 1)
	s := i.session.Load()
	s.mu.Lock()
	p := s.partitions[place{q.topic, 0}]
	s.mu.Unlock()
	await.Until(q, "the end of the run", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		if p.run == nil {
			p.position.Epoch = 5 // as if the last record came from an epoch that Kafka has since forgotten
		}
		return p.run == nil
	})
	q.produce(0, "b")
	await.UntilState(q, "a waiting partition", func() (bool, any) {
		s := i.Status()
		return s.WaitingPartitions == 1 && strings.Contains(s.LastError, "reset the consumer group") && strings.Contains(s.LastError, q.topic), s
	})
	i.Stop(t.Context())
	q.awaitStored("a")
	q.commit(1)
	q.consume()
	q.awaitStored("a b")
}

func TestTheBacklogOfADeletedTopicIsCounted(t *testing.T) {
	t.Parallel()
	for _, backlog := range []int{0, 3} {
		t.Run(fmt.Sprint("backlog=", backlog), func(t *testing.T) {
			t.Parallel()
			q, _ := fakeQueue(t, 1)
			release := q.hold(true, 1)
			q.produce(0, "a", "b")
			i := q.consume()
			q.awaitStored("a")
			q.produce(0, make([]string, backlog)...)
			i.check()
			q.recreate()
			q.produce(0, "c")
			release()
			await.Until(q, "the new topic's record", func() bool { return strings.HasSuffix(strings.Join(q.stored(), " "), "c") })
			unread := 2 + backlog + 1 - len(q.stored())
			await.UntilState(q, fmt.Sprint(unread, " deleted records"), func() (bool, any) {
				i.check()
				return i.Status().DeletedRecords == uint64(unread), i.Status()
			})
		})
	}
}
