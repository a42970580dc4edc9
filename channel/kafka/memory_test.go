package kafka

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// smallBudget is a budget of 8 MiB, which the test can declare used up or critical.
type smallBudget struct{ usedUp, critical atomic.Bool }

const smallLimit = 8 << 20

func (*smallBudget) Share(part, most int64) int64 { return min(smallLimit/part, most) }

func (b *smallBudget) Headroom() int64 {
	if b.usedUp.Load() {
		return 0
	}
	return smallLimit
}

func (b *smallBudget) Critical() bool { return b.critical.Load() }

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// batcher returns a function that appends one batch to a partition. Each key is the partition's number.
func (w *world) batcher(codec kgo.CompressionCodec) func(partition int32, records, valueBytes int) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(w.config.Brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(),
		kgo.ProducerBatchCompression(codec), kgo.UnknownTopicRetries(-1))
	w.must(err)
	w.Cleanup(producer.Close)
	return func(partition int32, records, valueBytes int) {
		produced := kgo.AbortingFirstErrPromise(producer)
		for range records {
			producer.Produce(w.Context(), &kgo.Record{Topic: w.topic, Partition: partition, Key: []byte{byte(partition)}, Value: make([]byte, valueBytes)}, produced.Promise())
		}
		w.must(producer.Flush(w.Context()))
		w.must(produced.Err())
	}
}

func TestABacklogOfAnyShapeIsReadInOrderWithinThePool(t *testing.T) {
	const partitions, batchBytes = 15, 100 << 10
	w := newWorld(t, partitions)
	w.memory = newMemory(&smallBudget{})
	for _, codec := range codecs {
		random, batch := rand.New(rand.NewPCG(1, 2)), w.batcher(codec)
		for p := range int32(partitions) {
			records := 1 << random.IntN(7)
			batch(p, records, random.IntN(batchBytes/records))
		}
	}
	var mu sync.Mutex
	var next [partitions]int64
	i, _ := w.consume(func(_ context.Context, d *channel.Delivery) ([]byte, error) {
		mu.Lock()
		defer mu.Unlock()
		p := d.Record.Key[0]
		if d.Record.Offset != next[p] {
			t.Errorf("partition %d delivers offset %d, want %d", p, d.Record.Offset, next[p])
		}
		next[p] = d.Record.Offset + 1
		if used := w.memory.records.used.Load(); used < int64(len(d.Body)) || used > w.memory.records.size()+4*batchBytes {
			t.Errorf("%d bytes are charged during a delivery of %d", used, len(d.Body))
		}
		return nil, nil
	})
	w.awaitAllCommitted()
	i.Stop(t.Context())
	if m := w.memory; m.records.used.Load() != 0 || m.responses.used.Load() != 0 || m.partitions.Load() != 0 {
		t.Errorf("%d bytes of records, %d of responses and %d partitions stay charged", m.records.used.Load(), m.responses.used.Load(), m.partitions.Load())
	}
}

// Each partition's batch alone exceeds the pool, so a partition that kept it would stop all the others.
func TestStuckPartitionsLeaveMemoryForOtherChannels(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		records int
		hangs   bool
	}{"a step that hangs": {600, true}, "refused records": {600, false}, "one large refused record": {1, false}} {
		t.Run(name, func(t *testing.T) {
			const partitions = 6
			w := newWorld(t, partitions)
			w.memory = newMemory(&smallBudget{})
			batch := w.batcher(kgo.ZstdCompression())
			for p := range int32(partitions) {
				batch(p, c.records, 600_000/c.records)
			}
			var begun atomic.Int32
			q := newQueue(w)
			q.steps, q.noRetry = true, true
			q.consume(func(in *channel.Intake) {
				in.Deliver = func(ctx context.Context, _ *channel.Delivery) ([]byte, error) {
					if begun.Add(1); c.hangs {
						<-ctx.Done()
					}
					return nil, &channel.Refusal{Status: 503, Kind: channel.KindStoreDown, RetryAfter: time.Second}
				}
			})
			await.Until(w, "a delivery from each partition", func() bool { return begun.Load() == partitions })
			other := newQueue(newTopic(t, 1, w.config.Brokers))
			other.memory = w.memory
			other.produce(0, "a")
			other.consume()
			other.awaitStored("a")
		})
	}
}

func TestStepsThatHangOnLargeRecordsLeaveMemoryForOtherChannels(t *testing.T) {
	const partitions, recordBytes = 16, 50_000 // Together, they exceed the pool.
	w := newWorld(t, partitions)
	w.memory = newMemory(&smallBudget{})
	batch := w.batcher(kgo.ZstdCompression())
	for p := range int32(partitions) {
		batch(p, 1, recordBytes)
	}
	hanging, release := context.WithCancel(t.Context())
	defer release()
	slow, _ := w.consume(func(context.Context, *channel.Delivery) ([]byte, error) {
		<-hanging.Done()
		return nil, nil
	})
	await.Until(w, "records in most of the pool", func() bool { return w.memory.records.used.Load() > w.memory.records.size()/4*3 })
	other := newQueue(newTopic(t, 1, w.config.Brokers))
	other.memory = w.memory
	other.produce(0, "a")
	other.consume()
	other.awaitStored("a")
	release()
	w.awaitAllCommitted()
	await.Until(w, "the release of all records", func() bool { return slow.holding.Load() == 0 })
}

func TestADroppedRecordKeepsItsAttempts(t *testing.T) {
	w := newWorld(t, 1)
	w.memory = newMemory(&smallBudget{})
	w.batcher(kgo.ZstdCompression())(0, 1, 600_000)
	_, clock := w.consume(func(context.Context, *channel.Delivery) ([]byte, error) {
		return nil, &channel.Refusal{Status: 502, Kind: channel.KindStepFailed}
	})
	w.awaitCommitted(0, 1)
	if letter := w.deadLetters(1)[0]; len(letter.Value) != 600_000 || clock.waited() != "1s 2s" {
		t.Errorf("the dead letter has %d bytes, after waits of %s", len(letter.Value), clock.waited())
	}
}

func TestIngestPausesWhileMemoryIsCriticalAndResumesWithoutHeadroom(t *testing.T) {
	q, budget := newQueue(newWorld(t, 1)), &smallBudget{}
	q.memory = newMemory(budget)
	budget.usedUp.Store(true)
	budget.critical.Store(true)
	q.produce(0, "a")
	i := q.consume()
	await.UntilState(q, "a report of the pause", func() (bool, channel.KafkaStatus) {
		i.check()
		s := i.Status()
		return s.WaitingPartitions == 1 && strings.Contains(s.LastError, "short of memory"), s
	})
	q.awaitStored("")
	budget.critical.Store(false)
	q.awaitStored("a")
}

func TestWithoutHeadroomABacklogWaitsOnlyForItsConsumers(t *testing.T) {
	t.Parallel()
	const batches, each = 5, 200
	for name, steps := range map[string]bool{"exactly once": false, "at least once": true} {
		for _, relief := range []string{"headroom", "consumers"} {
			t.Run(name+"/"+relief, func(t *testing.T) {
				q, budget := newQueue(newWorld(t, 1)), &smallBudget{}
				budget.usedUp.Store(true)
				q.memory, q.steps = newMemory(budget), steps
				batch := q.batcher(kgo.ZstdCompression())
				for range batches {
					batch(0, each, 1)
				}
				var consuming atomic.Bool
				i := q.consume(func(in *channel.Intake) {
					in.Unconsumed = func(context.Context) (int64, error) {
						if consuming.Load() {
							return 0, nil
						}
						return int64(len(q.stored())), nil
					}
				})
				await.Until(q, "a report of the pause", func() bool { return strings.Contains(i.Status().LastError, "short of memory") })
				if n := len(q.stored()); n > each {
					t.Errorf("%d records are stored without headroom", n)
				}
				if relief == "headroom" {
					budget.usedUp.Store(false)
				} else {
					consuming.Store(true)
				}
				await.Until(q, "all records", func() bool { return len(q.stored()) == batches*each })
			})
		}
	}
}

func TestAReplayWaitsForMemory(t *testing.T) {
	w, budget, m := newWorld(t, 1), &smallBudget{}, &mendable{}
	w.memory = newMemory(budget)
	m.mend([]string{"value of a"}, &channel.Refusal{Status: 400, Kind: channel.KindBadKey})
	i, clock := w.consume(m.deliver)
	w.produce(0, "a")
	w.awaitCommitted(0, 1)
	m.mend(nil, nil)
	budget.critical.Store(true)
	clock.onWait(func(int) { budget.critical.Store(false) })
	m.replays(t, i, "1 0 0 0 false")
	if budget.critical.Load() {
		t.Error("the letter was delivered while memory was critical")
	}
}

func TestAnOversizedBatchIsReportedAndKept(t *testing.T) {
	t.Parallel()
	for name, codec := range codecs {
		for records, valueBytes := range map[int]int{2: 450_000, 6_000: 0} {
			t.Run(fmt.Sprint(name, "/", records), func(t *testing.T) {
				t.Parallel()
				q, _ := fakeQueue(t, 2)
				q.memory = newMemory(&smallBudget{})
				q.produce(0, "before")
				q.batcher(codec)(0, records, valueBytes)
				small := q.consume()
				await.UntilState(q, "a report of the batch", func() (bool, channel.KafkaStatus) {
					s := small.Status()
					return s.WaitingPartitions == 1 && mentions(s.LastError, "partition 0", fmt.Sprint("offsets 1 to ", records), "--memory"), s
				})
				q.produce(1, "beside")
				q.awaitStored("before beside")
				small.Stop(t.Context())
				q.memory = newMemory(noBudget{})
				q.consume()
				await.Until(q, "all records", func() bool { return len(q.stored()) == records+2 })
			})
		}
	}
}

func TestAnAbortedTransactionLargerThanThePoolIsPassed(t *testing.T) {
	q := newQueue(newWorld(t, 1))
	q.memory = newMemory(&smallBudget{})
	producer, err := kgo.NewClient(kgo.SeedBrokers(q.config.Brokers...), kgo.TransactionalID(q.topic), kgo.TransactionTimeout(waitTimeout), kgo.UnknownTopicRetries(-1))
	q.must(err)
	defer producer.Close()
	q.must(producer.BeginTransaction())
	for range 5 {
		q.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: q.topic, Value: make([]byte, 200_000)}).FirstErr())
	}
	q.must(producer.EndTransaction(t.Context(), kgo.TryAbort))
	q.must(producer.BeginTransaction())
	q.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: q.topic, Value: []byte("committed")}).FirstErr())
	q.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
	q.consume()
	q.awaitStored("committed")
}

func TestSeveralChannelsWithHangingStepsLeaveMemoryForOthers(t *testing.T) {
	t.Parallel()
	const slowChannels, partitions = 3, 4
	for _, recordBytes := range []int{100_000, 600_000} { // The larger record alone exceeds the pool.
		t.Run(fmt.Sprint(recordBytes), func(t *testing.T) {
			t.Parallel()
			brokers, shared := newFake(t).ListenAddrs(), newMemory(&smallBudget{})
			for range slowChannels {
				w := newTopic(t, partitions, brokers)
				w.memory = shared
				batch := w.batcher(kgo.ZstdCompression())
				for p := range int32(partitions) {
					batch(p, 1, recordBytes)
				}
				var begun atomic.Bool
				w.consume(func(ctx context.Context, _ *channel.Delivery) ([]byte, error) {
					begun.Store(true)
					<-ctx.Done()
					return nil, ctx.Err()
				})
				await.Until(w, "a delivery", begun.Load)
			}
			for _, steps := range []bool{false, true} {
				other := newQueue(newTopic(t, 1, brokers))
				other.memory, other.steps = shared, steps
				other.produce(0, "a")
				other.consume()
				other.awaitStored("a")
			}
			if used := shared.records.used.Load(); used > shared.records.size()+int64(slowChannels*recordBytes) {
				t.Errorf("the channels hold %d bytes, which exceeds the pool by more than a record each", used)
			}
		})
	}
}
