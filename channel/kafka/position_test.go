package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// eachKind runs a test in four variants. If steps is false, the channel processes each Kafka record
// exactly once. If steps is true, the test simulates a channel without that guarantee, which gets its
// records one by one. Both modes run with and without a backlog of Kafka records that wait to be stored
// (see [queue.hold]).
func eachKind(t *testing.T, test func(t *testing.T, steps, backlog bool)) {
	t.Parallel()
	for _, steps := range []bool{false, true} {
		for _, backlog := range []bool{false, true} {
			t.Run(fmt.Sprintf("steps=%t,backlog=%t", steps, backlog), func(t *testing.T) {
				t.Parallel()
				test(t, steps, backlog)
			})
		}
	}
}

// fakeQueue returns a fake spoolraft cluster (a [queue]) that reads a topic of a fake Kafka broker. Like
// Kafka 4.1, that broker applies offset commits by topic name and not by topic ID.
func fakeQueue(t *testing.T, partitions int32, options ...kfake.Opt) (*queue, *kfake.Cluster) {
	t.Helper()
	broker := newFake(t, append(options, kfake.MaxVersions(kversion.V4_0_0()))...)
	return newQueue(newTopic(t, partitions, broker.ListenAddrs())), broker
}

// hold makes Kafka records pile up unstored, if the parameter backlog is true. Once the queue has the
// given number of messages, further deliveries block until the returned function is called.
func (q *queue) hold(backlog bool, capacity int) (release func()) {
	if !backlog {
		return func() {}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	unblock := make(chan struct{})
	q.capacity, q.unblock = capacity, unblock
	return func() { close(unblock) }
}

func (q *queue) awaitCapacity(ctx context.Context) {
	q.mu.Lock()
	capacity, unblock := q.capacity, q.unblock
	q.mu.Unlock()
	if unblock != nil && len(q.stored()) >= capacity {
		select {
		case <-unblock:
		case <-ctx.Done():
		}
	}
}

// awaitBegun waits until the consumer has got as far as it can with the records "a" to "d", which the test
// has produced. If backlog is true, [queue.hold] lets only "a" and "b" be stored. Otherwise awaitBegun
// waits until both Kafka's committed offset and the cluster's stored position (the mark) are past all four
// records.
func (q *queue) awaitBegun(backlog bool) {
	q.Helper()
	if backlog {
		q.awaitStored("a b")
		return
	}
	q.awaitCommitted(0, 4)
	q.awaitMark(4)
}

func (q *queue) awaitMark(offset uint64) {
	q.Helper()
	await.Until(q, fmt.Sprint("a mark at ", offset), func() bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		for ch := range q.m.Image().Channels() {
			for m := range ch.Marks() {
				if m.Next == offset {
					return true
				}
			}
		}
		return false
	})
}

// backup simulates restoring a backup. It returns a queue in a new cluster, with a copy of q's current
// state.
func (q *queue) backup() *queue {
	q.mu.Lock()
	defer q.mu.Unlock()
	restored := &queue{world: q.world, m: fsm.New(), steps: q.steps, cluster: q.cluster + " restored"}
	for _, c := range q.commands {
		restored.do(c)
	}
	return restored
}

// recreate deletes the topic, creates it again, and waits until the broker uses the new topic. Until then,
// the broker still adds records to the old topic.
func (w *world) recreate() {
	w.Helper()
	if _, err := w.admin.DeleteTopic(w.Context(), w.topic); err != nil {
		w.Fatal(err)
	}
	w.create(w.topic, 1, nil)
	await.UntilState(w, "an empty topic", func() (bool, error) {
		w.client.PurgeTopicsFromClient(w.topic)
		end, err := (&partitionLog{client: w.client, at: place{w.topic, 0}, leaderEpoch: noEpoch}).offset(w.Context(), logEnd)
		return err == nil && end == 0, err
	})
}

func (w *world) commitWith(metadata string, offset int64) {
	w.Helper()
	to := kadm.Offsets{}
	to.Add(kadm.Offset{Topic: w.topic, At: offset, LeaderEpoch: -1, Metadata: metadata})
	await.Until(w, "an outsider's commit", func() bool { return w.admin.CommitAllOffsets(w.Context(), w.config.Group, to) == nil })
}

func (w *world) metadata() string {
	all, _ := w.admin.FetchOffsets(w.Context(), w.config.Group)
	commit, _ := all.Lookup(w.topic, 0)
	return commit.Metadata
}

func TestARecreatedTopicIsReadFromItsBeginning(t *testing.T) {
	eachKind(t, func(t *testing.T, steps, backlog bool) {
		q, _ := fakeQueue(t, 1)
		q.steps = steps
		release := q.hold(backlog, 2)
		q.produce(0, "a", "b", "c", "d")
		q.consume()
		q.awaitBegun(backlog)
		q.recreate()
		q.produce(0, "1", "2", "3", "4", "5")
		release()
		q.awaitStored("a b c d 1 2 3 4 5")
		q.awaitCommitted(0, 5)
	})
}

// An offset that was committed for a deleted topic must not apply to a new topic of the same name. The
// test writes the outdated commit directly to the broker, because a consumer's Kafka client might reject
// it without sending it.
func TestACommitForAnEarlierTopicIsIgnored(t *testing.T) {
	eachTagForm(t, func(t *testing.T, form func(string) string) {
		q, _ := fakeQueue(t, 1)
		q.config.Newest = true
		first := q.consume()
		q.awaitLocated(first)
		first.Stop(t.Context())
		tag := form(q.metadata())
		q.recreate()
		q.produce(0, "a", "b", "c")
		q.commitWith(tag, 2)
		second := q.consume()
		q.awaitStored("a b c")
		q.expectJumps(second, uncertain(0, causeNewSource))
	})
}

// lossyBroker can lose the tail of its log, as Kafka does in a crash or an unclean election.
type lossyBroker struct {
	*queue
	broker       *kfake.Cluster
	dir, flushed string
	port         int
}

func newLossyBroker(t *testing.T) *lossyBroker {
	b := &lossyBroker{dir: t.TempDir(), flushed: filepath.Join(t.TempDir(), "flushed")}
	_, b.port = freePort(t)
	b.queue, b.broker = fakeQueue(t, 1, kfake.DataDir(b.dir), kfake.Ports(b.port))
	return b
}

// flush makes the existing records survive a crash.
func (b *lossyBroker) flush() {
	b.broker.Close()
	if err := os.CopyFS(b.flushed, os.DirFS(filepath.Join(b.dir, "partitions"))); err != nil {
		b.Fatal(err)
	}
	b.broker = newFake(b.T, kfake.DataDir(b.dir), kfake.Ports(b.port))
}

// crash discards the records that were written since the last call of flush. It then appends records with
// the given keys before any consumer can connect.
func (b *lossyBroker) crash(newEpoch bool, keys ...string) {
	b.broker.Close()
	partitions := filepath.Join(b.dir, "partitions")
	if err := errors.Join(os.RemoveAll(partitions), os.Rename(b.flushed, partitions)); err != nil {
		b.Fatal(err)
	}
	hidden := newFake(b.T, kfake.DataDir(b.dir))
	if newEpoch {
		hidden.ShufflePartitionLeaders()
	}
	producer := newTopic(b.T, 1, hidden.ListenAddrs())
	producer.topic = b.topic
	producer.produce(0, keys...)
	hidden.Close()
	b.broker = newFake(b.T, kfake.DataDir(b.dir), kfake.Ports(b.port))
}

func TestRecordsThatReplaceATruncatedTailAreRead(t *testing.T) {
	eachKind(t, func(t *testing.T, steps, backlog bool) {
		b := newLossyBroker(t)
		b.steps = steps
		release := b.hold(backlog, 2)
		b.produce(0, "a")
		b.flush()
		b.produce(0, "b", "c", "d")
		i := b.consume()
		b.awaitBegun(backlog)
		if steps && backlog {
			b.awaitCommitted(0, 2) // Such a channel may repeat an uncommitted record after an outage of Kafka.
		}
		b.crash(true, "1", "2", "3", "4", "5")
		release()
		await.Until(b, "the last record", func() bool { return slices.Contains(b.stored(), "5") })
		// The broker has lost the records "c" and "d". The node may have stored them in the queue before it
		// noticed the loss.
		if got := strings.Join(b.stored(), " "); !slices.Contains([]string{"a b 1 2 3 4 5", "a b c 1 2 3 4 5", "a b c d 1 2 3 4 5"}, got) {
			t.Errorf("the queue holds %s; status %+v", got, i.Status())
		}
	})
}

// A cluster that was restored from a backup ignores the offset committed in Kafka, because the old cluster
// committed it. The restored cluster must still detect that Kafka has truncated the partition. To do so,
// it must use the Kafka leader epoch that is saved with its own stored read position (the mark).
func TestARestoredMarkIsCheckedAgainstTheLogsHistory(t *testing.T) {
	t.Parallel()
	b := newLossyBroker(t)
	b.produce(0, "a")
	b.flush()
	b.produce(0, "b", "c", "d")
	old := b.consume()
	b.awaitBegun(false)
	old.Stop(t.Context())
	restored := b.backup()
	b.crash(true, "1", "2", "3", "4", "5")
	i := restored.consume()
	restored.awaitStored("a b c d 1 2 3 4 5")
	if lastError := i.Status().LastError; !strings.Contains(lastError, "Kafka lost records") {
		t.Errorf("the last error is %q", lastError)
	}
}

func TestALogThatShrinksWithoutANewEpochIsReadAgain(t *testing.T) {
	t.Parallel()
	b := newLossyBroker(t)
	b.produce(0, "a")
	b.flush()
	b.produce(0, "b", "c", "d")
	i := b.consume()
	b.awaitBegun(false)
	b.crash(false, "1")
	b.awaitStored("a b c d a 1")
	b.expectJumps(i, repeated(0, 4, causeRestarted))
}

func TestARestoredClusterContinuesAtItsBackup(t *testing.T) {
	eachKind(t, func(t *testing.T, steps, backlog bool) {
		q, _ := fakeQueue(t, 1)
		q.steps = steps
		release := q.hold(backlog, 2)
		q.produce(0, "a", "b")
		old := q.consume()
		q.awaitMark(2)
		q.produce(0, "c", "d")
		q.awaitBegun(backlog)
		restored := q.backup()
		release()
		q.produce(0, "e")
		q.awaitCommitted(0, 5)
		old.Stop(t.Context())
		restored.consume()
		restored.awaitStored("a b c d e") // the restored cluster catches up although no new record arrives
	})
}

func TestAfterARestoreOnlyALaterResetSkipsRecords(t *testing.T) {
	t.Parallel()
	q, _ := fakeQueue(t, 1)
	q.produce(0, "a")
	old := q.consume()
	q.awaitCommitted(0, 1)
	old.Stop(t.Context())
	restored := q.backup()
	q.produce(0, "b", "c")
	// Simulate an operator's reset before the restored cluster first reads. The cluster must ignore this
	// offset, which would skip "b".
	q.commit(2)
	first := restored.consume()
	restored.awaitStored("a b c")
	q.expectJumps(first, repeated(1, 2, causeIgnored))
	first.Stop(t.Context())
	q.produce(0, "skipped", "d")
	q.commit(4)
	restored.consume()
	restored.awaitStored("a b c d")
}

// A stored commit may have metadata that names no cluster. Taking it for a reset would store records twice.
func TestACommitWithPlainMetadataIsTheChannelsOwn(t *testing.T) {
	t.Parallel()
	const plain = "spoolraft: the cluster's log has the position"
	q, broker := fakeQueue(t, 1)
	q.produce(0, "stored", "stored", "a")
	m, err := q.admin.Metadata(t.Context(), q.topic)
	if err != nil {
		t.Fatal(err)
	}
	take := fsm.Command{Op: fsm.OpMoveMark, Name: "in", Source: fsm.FingerprintOf(fmt.Sprintf("%q %q %x 0", m.Cluster, q.config.Group, broker.TopicInfo(q.topic).TopicID))}
	take.Generation, take.Offset = q.do(take).Version, 2
	q.do(take)
	q.commitWith(plain, 1) // The offset committed to Kafka (1) is behind the read position in the Raft log (2), as after a crash.
	first := q.consume()
	q.awaitCommitted(0, 3)
	first.Stop(t.Context())
	q.produce(0, "dead letter", "b")
	q.commitWith(plain, 4) // The committed offset is ahead of the cluster's stored position.
	q.consume()
	q.awaitStored("a b")
	await.Until(q, "a commit that names its topic", func() bool { return strings.HasPrefix(q.metadata(), tagPrefix) })
	q.produce(0, "c")
	q.awaitStored("a b c")
}

func TestACommitBeyondAMarkWithoutAnOwnerIsLogged(t *testing.T) {
	t.Parallel()
	q, broker := fakeQueue(t, 1)
	q.produce(0, "stored", "skipped", "a")
	m, err := q.admin.Metadata(t.Context(), q.topic)
	if err != nil {
		t.Fatal(err)
	}
	take := fsm.Command{Op: fsm.OpMoveMark, Name: "in", Source: fsm.FingerprintOf(sourceOf(m.Cluster, q.config.Group, broker.TopicInfo(q.topic).TopicID, 0))}
	take.Generation, take.Offset = q.do(take).Version, 1
	q.do(take)
	q.commitWith(plainTag, 2)
	var logged strings.Builder
	i := q.consume(func(in *channel.Intake) { in.Logger = slog.New(slog.NewTextHandler(&logged, nil)) })
	q.awaitStored("a")
	i.Stop(t.Context())
	if !strings.Contains(logged.String(), "partition=0 offset=2 stored_offset=1") {
		t.Errorf("the log does not say where to reset the group: %s", &logged)
	}
}

func TestRecordsDeletedBehindABacklogAreCountedOnce(t *testing.T) {
	t.Parallel()
	q, broker := fakeQueue(t, 1)
	release := q.hold(true, 1)
	q.produce(0, "a", "b")
	i := q.consume()
	q.awaitStored("a")
	q.produce(0, "deleted", "deleted", "deleted", "c")
	if err := broker.DeleteRecords(q.topic, 0, 5); err != nil {
		t.Fatal(err)
	}
	release()
	q.awaitStored("a b c")
	q.expectJumps(i, skipped(2, 5, causeDeleted))
	if n := i.Status().DeletedRecords; n != 3 {
		t.Errorf("%d deleted records are counted, want 3", n)
	}
}

func TestANodeWithoutQuorumLeavesItsPartitionsAndReturns(t *testing.T) {
	t.Parallel()
	q, _ := fakeQueue(t, 2)
	var isolated atomic.Bool
	q.consume()
	i := q.consume(func(in *channel.Intake) {
		deliver := in.DeliverAll
		in.DeliverAll = func(ctx context.Context, r *channel.Reading, ds []*channel.Delivery) []error {
			if isolated.Load() {
				return []error{&channel.Refusal{Status: 503, Kind: channel.KindOverloaded}}
			}
			return deliver(ctx, r, ds)
		}
		in.Quorum = func(context.Context) error {
			if isolated.Load() {
				return fsm.ErrNotApplied
			}
			return nil
		}
	})
	await.Until(q, "two members", func() bool { return q.members() == 2 })
	isolated.Store(true)
	q.produce(0, "a")
	q.produce(1, "a")
	q.awaitStored("a a")
	// A partition that is still retrying can overwrite the first report. The node reports again while it waits for a quorum.
	await.UntilState(q, "the status reports the missing quorum", func() (bool, string) {
		lastError := i.Status().LastError
		return strings.Contains(lastError, "cannot reach a quorum"), lastError
	})
	isolated.Store(false)
	await.Until(q, "two members again", func() bool { return q.members() == 2 })
}

// With Newest set, a topic that is added to the configuration must be read from its end. In this test, a
// consumer with the previous configuration is still in the consumer group. The new consumer therefore
// cannot commit the added topic's start offset before it joins the group, because Kafka rejects commits
// from non-members while a group has members.
func TestAnAddedTopicBeginsAtItsEnd(t *testing.T) {
	t.Parallel()
	q, _ := fakeQueue(t, 1)
	q.config.Newest = true
	q.consume()
	await.Until(q, "a member", func() bool { return q.members() == 1 })
	added := *q.world
	added.topic += "-added"
	added.create(added.topic, 1, nil)
	added.produce(0, "old")
	q.config.Topics = []string{q.topic, added.topic}
	i := q.consume()
	await.Until(q, "a second member", func() bool { return i.session.Load() != nil })
	added.produce(0, "new")
	q.awaitStored("new")
}

func TestNewestDoesNotApplyToATopicRecreatedWhileNoNodeRan(t *testing.T) {
	t.Parallel()
	q, _ := fakeQueue(t, 1)
	q.config.Newest = true
	q.produce(0, "old")
	first := q.consume()
	q.awaitCommitted(0, 1)
	first.Stop(t.Context())
	q.recreate()
	q.produce(0, "a", "b")
	q.consume()
	q.awaitStored("a b")
}
