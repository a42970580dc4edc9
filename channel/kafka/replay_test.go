package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// mendable is a channel that fails records with certain bodies until the test repairs it.
type mendable struct {
	mu     sync.Mutex
	fails  []string
	err    error
	bodies []string // the bodies of the successful deliveries
}

func (m *mendable) deliver(_ context.Context, d *channel.Delivery) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.Contains(m.fails, string(d.Body)) {
		return nil, m.err
	}
	m.bodies = append(m.bodies, string(d.Record.Key)+" "+string(d.Body))
	return nil, nil
}

func (m *mendable) mend(still []string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fails, m.err = still, err
}

func (m *mendable) replays(t *testing.T, i *ingress, want string) {
	t.Helper()
	r := i.Replay(t.Context())
	if got := fmt.Sprint(r.Processed, r.Repeats, r.Failed, r.Remaining, r.Stopped != nil); got != want {
		t.Fatalf("a replay gives %s (%v), want %s", got, r.Stopped, want)
	}
}

func TestDeadLettersAreReplayedOnce(t *testing.T) {
	w := newWorld(t, 1)
	m := &mendable{}
	broken := &channel.Refusal{Status: 400, Kind: channel.KindBadKey, Message: "for good"}
	m.mend([]string{"value of a", "value of b", "value of c"}, broken)
	i, _ := w.consume(m.deliver)
	w.produce(0, "good")
	w.awaitCommitted(0, 1)
	m.replays(t, i, "0 0 0 0 false") // processed, repeats, failed, remaining, stopped; the dead-letter topic does not exist yet
	w.create(w.config.DeadLetterOf(w.topic), 1, nil)
	w.produce(0, "a", "b", "c")
	w.awaitCommitted(0, 4)

	m.mend([]string{"value of b"}, &channel.Refusal{Status: 503, Kind: channel.KindOverloaded}) // An overloaded channel stops the replay, so "b" is left for the next one.
	m.replays(t, i, "1 0 0 2 true")
	m.mend([]string{"value of b"}, broken)
	m.replays(t, i, "1 0 1 0 false")
	m.replays(t, i, "0 0 1 0 false") // the dead letter fails again, and the replay still ends
	m.mend([]string{"value of b"}, &channel.Refusal{Status: 409, Kind: channel.KindDuplicate})
	m.replays(t, i, "0 1 0 0 false")
	m.replays(t, i, "0 0 0 0 false")
	if want := []string{"good value of good", "a value of a", "c value of c"}; !slices.Equal(m.bodies, want) {
		t.Errorf("processed were %q, want %q", m.bodies, want)
	}
	if last := w.deadLetters(5)[4]; headerOf(last, originHeader) != w.topic+"/0/2" || headerOf(last, errorHeader) != broken.Error() {
		t.Errorf("the last dead letter has %v", last.Headers)
	}
}

func TestADeadLetterWithoutItsBodyIsNotReplayed(t *testing.T) {
	w := newWorld(t, 1)
	letters := w.config.DeadLetterOf(w.topic)
	w.create(letters, 1, nil)
	m := &mendable{}
	i, _ := w.consume(m.deliver)
	record := &kgo.Record{Topic: w.topic, Key: []byte("k"), Value: []byte("lost")}
	if err := w.client.ProduceSync(t.Context(), i.letterOf(letters, record, errors.New("too large"), dropBody)).FirstErr(); err != nil {
		t.Fatal(err)
	}
	m.replays(t, i, "0 0 1 0 false")
	if letter := w.deadLetters(2)[1]; headerOf(letter, droppedHeader) != dropBody || len(m.bodies) != 0 {
		t.Errorf("the dead letter has %v, and processed was %q", letter.Headers, m.bodies)
	}
}

// Two consumer groups share one dead-letter topic. A replay must process only its own group's dead
// letters.
func TestAReplaySkipsTheLettersOfAnotherGroup(t *testing.T) {
	w := newWorld(t, 1)
	w.config.DeadLetter = w.topic + ".shared"
	w.create(w.config.DeadLetter, 1, nil)
	headers := func(pairs ...string) (all []kgo.RecordHeader) {
		for n := 0; n < len(pairs); n += 2 {
			all = append(all, kgo.RecordHeader{Key: pairs[n], Value: []byte(pairs[n+1])})
		}
		return all
	}
	for _, letter := range []kgo.Record{
		{Value: []byte("theirs"), Headers: headers(originHeader, w.topic+"/0/0", groupHeader, "other")},
		{Value: []byte("ours"), Headers: headers(originHeader, w.topic+"/0/0", groupHeader, w.config.Group)},
		{Value: []byte("theirs without a group"), Headers: headers(originHeader, "other/0/0")},
		{Value: []byte("ours without a group"), Headers: headers(originHeader, w.topic+"/0/1")},
	} {
		letter.Topic = w.config.DeadLetter
		if err := w.client.ProduceSync(t.Context(), &letter).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	m := &mendable{}
	i, _ := w.consume(m.deliver)
	m.replays(t, i, "2 0 0 0 false")
	if want := []string{" ours", " ours without a group"}; !slices.Equal(m.bodies, want) {
		t.Errorf("processed were %q, want %q", m.bodies, want)
	}
}

// The dead letters have no keys, so deduplication cannot prevent repeats. Each dead letter must still be
// stored only once, although some responses from the cluster are lost.
func TestADeadLetterIsStoredOnce(t *testing.T) {
	q := newQueue(newWorld(t, 1))
	letters := q.config.DeadLetterOf(q.topic)
	q.create(letters, 1, nil)
	const all = "a b c d e f g h"
	for _, body := range strings.Fields(all) {
		if err := q.client.ProduceSync(t.Context(), &kgo.Record{Topic: letters, Value: []byte(body)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	var lost atomic.Int32
	i := q.consume(func(in *channel.Intake) {
		in.DeliverAll = func(ctx context.Context, r *channel.Reading, ds []*channel.Delivery) []error {
			errs := r.Deliver(ctx, ds)
			if errs[0] != nil {
				lost.Add(1)
			}
			return errs
		}
	})
	q.flaky.Store(true)
	await.Until(q, "a replay of all", func() bool { return i.Replay(t.Context()).Remaining == 0 })
	q.awaitStored(all)
	if lost.Load() == 0 {
		t.Error("no answer got lost")
	}
	reset := kadm.Offsets{}
	reset.AddOffset(letters, 0, 6, -1)
	if err := q.admin.CommitAllOffsets(t.Context(), q.config.Group+replaySuffix, reset); err != nil {
		t.Fatal(err)
	}
	q.flaky.Store(false)
	i.Replay(t.Context())
	q.awaitStored(all + " g h")
}

// replayAll replays until no dead letter remains.
func (q *queue) replayAll(i *ingress) {
	q.Helper()
	if r := i.Replay(q.Context()); r.Stopped != nil || r.Remaining != 0 {
		q.Fatalf("the replay ends with %+v", r)
	}
}

// letters creates and returns the dead-letter topic.
func (q *queue) letters() *world {
	letters := *q.world
	letters.topic = q.config.DeadLetterOf(q.topic)
	letters.create(letters.topic, 1, nil)
	return &letters
}

// forgetReplays deletes the consumer group that dead-letter replays use, as Kafka does when that group's
// offsets expire.
func (q *queue) forgetReplays() {
	await.Until(q, "a deleted group", func() bool {
		_, err := q.admin.DeleteGroup(q.Context(), q.config.Group+replaySuffix)
		return err == nil
	})
}

func TestAReplayRepeatsNothingAfterKafkaForgotItsOffsets(t *testing.T) {
	for _, steps := range []bool{false, true} {
		t.Run(fmt.Sprint("steps=", steps), func(t *testing.T) {
			q := newQueue(newWorld(t, 1))
			q.steps = steps
			letters := q.letters()
			letters.produce(0, "replayed without a mark", "a")
			earlier := kadm.Offsets{}
			earlier.Add(kadm.Offset{Topic: letters.topic, At: 1, LeaderEpoch: noEpoch, Metadata: plainTag})
			await.Until(q, "a commit", func() bool { return q.admin.CommitAllOffsets(t.Context(), q.config.Group+replaySuffix, earlier) == nil })
			i := q.consume(withoutQuorum)
			q.awaitMark(1)
			q.forgetReplays()
			q.replayAll(i)
			q.forgetReplays()
			letters.produce(0, "b")
			q.replayAll(i)
			q.awaitStored("a b")
		})
	}
}

func TestLettersThatReplaceATruncatedTailAreReplayed(t *testing.T) {
	t.Parallel()
	b := newLossyBroker(t)
	b.config.Topics, b.config.DeadLetter = []string{"source"}, b.topic
	b.produce(0, "a")
	b.flush()
	b.produce(0, "b", "c", "d")
	first := b.consume(withoutQuorum)
	b.replayAll(first)
	first.Stop(t.Context())
	b.crash(true, "1", "2")
	b.replayAll(b.consume(withoutQuorum))
	b.awaitStored("a b c d 1 2")
}

func TestAReplayThatGetsNoLetterInTimeSaysSo(t *testing.T) {
	t.Parallel()
	q, broker := fakeQueue(t, 1)
	q.letters().produce(0, "a")
	ctx, timeIsUp := context.WithCancel(t.Context())
	broker.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
		broker.KeepControl()
		timeIsUp()
		return nil, nil, true // no response
	})
	if r := q.consume(withoutQuorum).Replay(ctx); r.Stopped == nil || r.Remaining != 1 {
		t.Errorf("the replay ends with %+v", r)
	}
}

func TestAReplayWaitsAsIngestDoes(t *testing.T) {
	t.Parallel()
	q, _ := fakeQueue(t, 1)
	q.letters().produce(0, "a", "b")
	limited := &channel.Refusal{Status: 429, Kind: channel.KindRateLimited, RetryAfter: 100 * time.Millisecond}
	down := &channel.Refusal{Status: 503, Kind: channel.KindStoreDown, RetryAfter: time.Second}
	results := []error{limited, limited, nil, down, down, nil}
	i, clock := q.world.consume(func(context.Context, *channel.Delivery) (_ []byte, err error) {
		err, results = results[0], results[1:]
		return nil, err
	})
	if r := i.Replay(t.Context()); r.Processed != 2 || r.Stopped != nil || clock.waited() != "100ms 100ms 1s 2s" {
		t.Errorf("the replay ends with %+v after waits of %s", r, clock.waited())
	}
}

func TestAReplayThatRunsOutOfTimeStopsOnlyInAnOutage(t *testing.T) {
	t.Parallel()
	for refusal, stops := range map[*channel.Refusal]bool{
		{Status: 429, Kind: channel.KindRateLimited, RetryAfter: time.Millisecond}: false,
		{Status: 503, Kind: channel.KindStoreDown}:                                 true,
	} {
		q, _ := fakeQueue(t, 1)
		q.letters().produce(0, "a")
		ctx, timeIsUp := context.WithCancel(t.Context())
		i, _ := q.world.consume(func(context.Context, *channel.Delivery) ([]byte, error) {
			timeIsUp()
			return nil, refusal
		})
		if r := i.Replay(ctx); r.Remaining != 1 || errors.Is(r.Stopped, refusal) != stops {
			t.Errorf("after %v, the replay ends with %+v", refusal, r)
		}
	}
}
