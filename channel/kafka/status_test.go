package kafka

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestTheStatusReportsProblems(t *testing.T) {
	w := newWorld(t, 2)
	w.config.Topics = append(w.config.Topics, w.topic+"-missing")
	w.produce(0, "a")
	w.produce(1, "b")
	i, _ := w.consume(fail)
	w.awaitAllCommitted()
	i.check()
	s := i.Status()
	if s.TopicLag != 0 || s.UnreadPartitions != 0 || s.BrokersAway != 0 || s.DeadLetters != 2 || s.PassedRecords != 2 || s.LastError == "" ||
		!slices.Equal(s.MissingTopics, w.config.Topics[1:]) {
		t.Errorf("the status is %+v", s)
	}
}

// Another program has joined the consumer group with a partition balancer that the nodes do not use, so
// Kafka does not let any node join. The status must report the unread records and an error.
func TestRecordsWithoutAReaderAreReported(t *testing.T) {
	w := newWorld(t, 1)
	outsider, err := kgo.NewClient(kgo.SeedBrokers(w.config.Brokers...), kgo.ConsumerGroup(w.config.Group), kgo.ConsumeTopics(w.topic), kgo.Balancers(kgo.RangeBalancer()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(outsider.CloseAllowingRebalance)
	await.Until(w, "the outsider", func() bool { return w.members() == 1 })
	w.produce(0, "a", "b")
	i, _ := w.consume(func(context.Context, *channel.Delivery) ([]byte, error) { return nil, nil })
	await.Until(w, "a status that says so", func() bool {
		i.check()
		s := i.Status()
		return s.TopicLag == 2 && s.Lag == 0 && s.LastError != ""
	})
}

// The test deletes unread records, as Kafka's retention would. The channel must report the loss.
func TestDeletedUnreadRecordsAreReported(t *testing.T) {
	w := newWorld(t, 1)
	w.produce(0, "read", "deleted", "there")
	committed, deleted := kadm.Offsets{}, kadm.Offsets{}
	committed.AddOffset(w.topic, 0, 1, -1)
	deleted.AddOffset(w.topic, 0, 2, -1)
	_, err := w.admin.DeleteRecords(t.Context(), deleted)
	if err = errors.Join(err, w.admin.CommitAllOffsets(t.Context(), w.config.Group, committed)); err != nil {
		t.Fatal(err)
	}
	i, _ := w.consume(func(ctx context.Context, _ *channel.Delivery) ([]byte, error) {
		<-ctx.Done() // nothing is committed while the delivery blocks
		return nil, ctx.Err()
	})
	await.Until(w, "a status that says so", func() bool {
		i.check()
		return strings.Contains(i.Status().LastError, "deleted records before they were read")
	})
	if n := i.Status().DeletedRecords; n != 1 {
		t.Errorf("%d deleted records are counted, want 1", n)
	}
}

func TestAnotherClusterInTheGroupIsReported(t *testing.T) {
	w := newWorld(t, 2)
	w.produce(0, "a")
	w.produce(1, "b")
	consume := func(cluster string) *ingress {
		q := newQueue(w)
		q.cluster = cluster
		in := q.intake()
		in.Deliver = fail
		i, err := start(w.config, in, w.memory, new(clock).timers())
		w.must(err)
		return i
	}
	production, drill := consume("production"), consume("drill")
	defer production.Stop(over())
	foreign := func(want int) func() bool {
		return func() bool {
			production.check()
			return production.Status().ForeignPartitions == want
		}
	}
	await.Until(w, "each cluster has a partition", func() bool { return w.members() == 2 })
	await.Until(w, "a status that says so", foreign(1))
	drill.Stop(over())
	await.Until(w, "the end of the warning", foreign(0))
}

func TestRecordsBehindAnOpenTransactionCountAsLag(t *testing.T) {
	w := newWorld(t, 1)
	producer, err := kgo.NewClient(kgo.SeedBrokers(w.config.Brokers...), kgo.TransactionalID(w.topic), kgo.TransactionTimeout(waitTimeout), kgo.UnknownTopicRetries(-1))
	w.must(err)
	defer producer.Close()
	w.must(producer.BeginTransaction())
	w.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: w.topic}).FirstErr())
	w.produce(0, "a", "b")
	i, _ := w.consume(func(context.Context, *channel.Delivery) ([]byte, error) { return nil, nil })
	hasLag := func(records int64) func() bool {
		return func() bool {
			i.check()
			return i.Status().TopicLag == records
		}
	}
	await.Until(w, "the lag of three records", hasLag(3))
	w.must(producer.EndTransaction(t.Context(), kgo.TryAbort))
	await.Until(w, "no lag", hasLag(0))
}
