package kafka

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// bodies returns a delivery function and a Go channel that receives the body of each delivery.
func bodies() (chan string, deliver) {
	all := make(chan string, 100)
	return all, func(_ context.Context, d *channel.Delivery) ([]byte, error) {
		all <- string(d.Body)
		return nil, nil
	}
}

func (w *world) expect(got <-chan string, want ...string) {
	w.Helper()
	for _, body := range want {
		await.Until(w, body, func() bool { return len(got) > 0 })
		if b := <-got; b != body {
			w.Errorf("processed %q, want %q", b, body)
		}
	}
}

func TestARunningSessionReadsARecreatedTopic(t *testing.T) {
	w := newWorld(t, 1)
	got, deliver := bodies()
	w.consume(deliver)
	w.produce(0, "a", "b")
	w.expect(got, "value of a", "value of b")
	w.awaitCommitted(0, 2)
	w.recreate()
	w.produce(0, "c")
	w.expect(got, "value of c")
	w.awaitCommitted(0, 1)
}

func TestARebuiltKafkaClusterIsRead(t *testing.T) {
	t.Parallel()
	address, port := freePort(t)
	broker := newFake(t, kfake.Ports(port), kfake.ClusterID("one"))
	w := newTopic(t, 1, []string{address})
	got, deliver := bodies()
	i, _ := w.consume(deliver)
	w.produce(0, "a")
	w.expect(got, "value of a")
	w.awaitCommitted(0, 1)
	broker.Close()
	newFake(t, kfake.Ports(port), kfake.ClusterID("two"))
	w.client.PurgeTopicsFromClient(w.topic)
	w.create(w.topic, 1, nil)
	w.produce(0, "b")
	w.expect(got, "value of b")
	if name := i.session.Load().cluster; name != "two" {
		t.Errorf("the cluster is taken for %s", name)
	}
}

func TestCommitsPassTransactionMarkers(t *testing.T) {
	w := newWorld(t, 1)
	producer, err := kgo.NewClient(kgo.SeedBrokers(w.config.Brokers...), kgo.TransactionalID(w.topic), kgo.UnknownTopicRetries(-1))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: w.topic, Value: fmt.Append(nil, end)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := producer.EndTransaction(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
	got, deliver := bodies()
	w.consume(deliver)
	w.awaitCommitted(0, 4) // Offset 4 follows two records and their two transaction markers. Wait for it, because a broker may write a marker after EndTransaction has returned.
	w.expect(got, fmt.Sprint(kgo.TryCommit))
	if len(got) > 0 {
		t.Errorf("processed %q too", <-got)
	}
}

// The channel's offset in the deleted topic must not be used for the recreated topic.
func TestATopicRecreatedDuringADeliveryIsReadFromItsBeginning(t *testing.T) {
	w := newWorld(t, 1)
	w.produce(0, "a", "b")
	got, deliver := bodies()
	anew := make(chan struct{})
	w.consume(func(ctx context.Context, d *channel.Delivery) ([]byte, error) {
		if string(d.Body) == "value of b" {
			<-anew
		}
		return deliver(ctx, d)
	})
	w.expect(got, "value of a")
	w.recreate()
	w.produce(0, "c", "d", "e")
	close(anew)
	w.expect(got, "value of b", "value of c", "value of d", "value of e")
	w.awaitCommitted(0, 3)
}

func TestPartitionsFollowTheirLeadersWithoutAJump(t *testing.T) {
	t.Parallel()
	q, brokers := fakeQueue(t, 1, kfake.NumBrokers(3))
	i, stored := q.consume(), "a"
	q.produce(0, "a")
	q.awaitStored(stored)
	for leader := range int32(2) {
		q.must(brokers.MoveTopicPartition(q.topic, 0, leader))
		q.produce(0, fmt.Sprint(leader))
		stored += fmt.Sprint(" ", leader)
		q.awaitStored(stored)
	}
	q.expectJumps(i)
}
