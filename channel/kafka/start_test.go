package kafka

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestANewGroupBeginsAtTheOldestRecordOrAfterTheNewest(t *testing.T) {
	for name, newest := range map[string]bool{"oldest": false, "newest": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			w.config.Newest = newest
			w.produce(0, "old")
			got, deliver := bodies()
			i, _ := w.consume(deliver)
			await.Until(w, "a member", func() bool { return i.session.Load() != nil })
			w.produce(0, "new")
			if !newest {
				w.expect(got, "value of old")
			}
			w.expect(got, "value of new")
		})
	}
}

// A channel that starts at the newest offset must skip old records, even if the partition's leader has
// just been elected and cannot report its end offset yet.
func TestNewestReadsNoOldRecords(t *testing.T) {
	t.Parallel()
	broker := newFake(t)
	w := newTopic(t, 1, broker.ListenAddrs())
	w.config.Newest = true
	w.produce(0, "old")
	var refusals atomic.Int32
	broker.ControlKey(kmsg.ListOffsets.Int16(), func(q kmsg.Request) (kmsg.Response, error, bool) {
		broker.KeepControl()
		asked := q.(*kmsg.ListOffsetsRequest)
		const end, committed = -1, 1
		if refusals.Load() == 3 || asked.IsolationLevel != committed || asked.Topics[0].Partitions[0].Timestamp != end {
			return nil, nil, false
		}
		refusals.Add(1)
		partition := kmsg.NewListOffsetsResponseTopicPartition()
		partition.ErrorCode = kerr.OffsetNotAvailable.Code
		topic := kmsg.NewListOffsetsResponseTopic()
		topic.Topic, topic.Partitions = w.topic, append(topic.Partitions, partition)
		response := asked.ResponseKind().(*kmsg.ListOffsetsResponse)
		response.Topics = append(response.Topics, topic)
		return response, nil, true
	})
	got, deliver := bodies()
	i, _ := w.consume(deliver)
	await.Until(w, "a member", func() bool { return i.session.Load() != nil })
	w.produce(0, "new")
	w.expect(got, "value of new")
	if refusals.Load() == 0 {
		t.Error("nobody asked where the topic ends")
	}
}

func TestAChannelReadsSeveralTopics(t *testing.T) {
	w := newWorld(t, 1)
	other := *w
	other.topic += "-2"
	other.create(other.topic, 1, nil)
	w.config.Topics = append(w.config.Topics, other.topic)
	w.consume(fail)
	w.produce(0, "a")
	other.produce(0, "b")
	w.awaitCommitted(0, 1)
	other.awaitCommitted(0, 1)
	if a, b := w.deadLetters(1)[0], other.deadLetters(1)[0]; string(a.Key) != "a" || string(b.Key) != "b" {
		t.Errorf("the dead letters are %s and %s", a.Key, b.Key)
	}
}

// join starts a node, and returns once the node has recorded the offsets at which it starts reading its
// topics.
func (q *queue) join() *ingress {
	q.Helper()
	i := q.consume()
	await.Until(q, "a member", func() bool { return i.session.Load() != nil })
	return i
}

func TestNewestBeginsBeforeAnOpenTransaction(t *testing.T) {
	q := newQueue(newWorld(t, 1))
	q.config.Newest = true
	q.produce(0, "old")
	producer, err := kgo.NewClient(kgo.SeedBrokers(q.config.Brokers...), kgo.TransactionalID(q.topic), kgo.TransactionTimeout(waitTimeout))
	q.must(err)
	defer producer.Close()
	q.must(producer.BeginTransaction())
	q.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: q.topic, Value: []byte("debit")}).FirstErr())
	q.join()
	q.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: q.topic, Value: []byte("credit")}).FirstErr())
	q.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
	q.awaitStored("debit credit")
}

func TestNewestAppliesAgainOnlyToAnotherClusterAtOtherBrokers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cluster     string
		sameBrokers bool
		want        string
	}{
		"another cluster":      {"two", false, "new"},
		"a rebuilt cluster":    {"two", true, "before new"},
		"a cluster that moved": {"one", false, "before new"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, port := freePort(t)
			q, broker := fakeQueue(t, 1, kfake.ClusterID("one"), kfake.Ports(port))
			q.config.Newest = true
			q.join().Stop(t.Context())
			q.client.Close()
			broker.Close()
			if !c.sameBrokers {
				_, port = freePort(t)
			}
			next := newTopic(t, 1, newFake(t, kfake.ClusterID(c.cluster), kfake.Ports(port), kfake.SeedTopics(1, q.topic)).ListenAddrs())
			q.client, q.config.Brokers = next.client, next.config.Brokers
			q.produce(0, "before")
			q.join()
			q.produce(0, "new")
			q.awaitStored(c.want)
		})
	}
}

// setMark sets the channel's stored position for the given source, as another node would. It returns the
// previous position.
func (q *queue) setMark(source string, value uint64) uint64 {
	take := fsm.Command{Op: fsm.OpMoveMark, Name: "in", Source: fsm.FingerprintOf(source)}
	taken := q.do(take)
	take.Generation, take.After, take.Offset = taken.Version, taken.Max, value
	q.do(take)
	return taken.Max
}

// Stored start positions may lack Kafka's leader epochs, and an empty partition may have none. The topic's
// "begun" flag, which says that its start positions were chosen, must stay set.
func TestStoredStartsWithoutEpochsAreRead(t *testing.T) {
	t.Parallel()
	for start, want := range []string{"a b c", "b c"} {
		t.Run(fmt.Sprint("start=", start), func(t *testing.T) {
			t.Parallel()
			q, broker := fakeQueue(t, 1, kfake.ClusterID("one"))
			q.config.Newest = true
			begun := fmt.Sprintf("begun %q %q", q.config.Group, q.topic)
			q.setMark(fmt.Sprintf(`start of %q "one" %q %x 0`, q.topic, q.config.Group, broker.TopicInfo(q.topic).TopicID), uint64(start))
			q.setMark(begun, 1)
			q.produce(0, "a", "b")
			q.join()
			q.produce(0, "c")
			q.awaitStored(want)
			if q.setMark(begun, 1) == 0 {
				t.Error("the topic no longer counts as begun")
			}
		})
	}
}
