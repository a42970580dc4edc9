package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
)

const (
	// replaySuffix is appended to the name of the channel's Kafka consumer group to name the consumer group
	// for replays. A replay reads the dead letters ("letters" for short) from the dead-letter topics and
	// delivers them to the channel again. The replay group records which letters were replayed, and divides
	// the partitions among concurrent replays.
	replaySuffix = ".replay"
	// replayWait is how long a replay waits for the next dead letter before it recounts the remaining letters.
	// The recount is needed because a concurrent replay may have taken the last letter.
	replayWait = time.Second
	// replayAttempts is how many deliveries of a letter may fail in one replay. The record has already used
	// up the channel's attempts, and the operator can repeat the replay.
	replayAttempts = 1
)

// replay is one pass over the dead letters that existed when the pass began. A letter that fails again is
// appended to its topic, but this pass does not read it again, so the pass always ends.
type replay struct {
	*ingress
	group    string
	metadata metadata
	ends     map[place]int64 // the end offset of each partition when the replay began; nil until they are listed
	left     int64           // how many dead letters remained to be replayed at the last count
	advanced bool            // whether this replay or a concurrent one has reduced the number of remaining dead letters
	result   channel.Replayed

	mu      sync.Mutex // guards the fields below, because the Kafka client calls [replay.assigned] in its own goroutine
	member  *kgo.Client
	marks   map[place]*mark
	refused map[string]error // the topics that the replay skips, each with the reason
}

// Replay implements [channel.Ingress].
func (i *ingress) Replay(ctx context.Context) channel.Replayed {
	i.replaying.RLock()
	defer i.replaying.RUnlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(i.working, cancel)()
	r := &replay{ingress: i, group: i.config.Group + replaySuffix, marks: map[place]*mark{}, refused: map[string]error{}}
	err := r.run(ctx)
	wasAdvancing := r.advanced && (pollEnded(err) || errors.Is(err, errStillWaiting))
	switch {
	case err == nil:
	case i.working.Err() != nil:
		err = errors.New("the channel was changed, or this node is stopping")
	case ctx.Err() != nil && (throttled(err) || wasAdvancing): // The caller continues with another replay.
		err = nil
	case err == ctx.Err():
		err = fmt.Errorf("no dead letter arrived in time; check the brokers, and the members of the consumer group %s", r.group)
	}
	r.result.Remaining = -1
	if r.ends != nil {
		counting, cancel := context.WithTimeout(context.WithoutCancel(ctx), produceTimeout)
		defer cancel()
		if uncounted := r.countLeft(counting); uncounted != nil {
			err = cmp.Or(err, uncounted)
		} else if r.left > 0 || len(r.refused) == 0 {
			r.result.Remaining = r.left
		} else {
			// An error would stop the caller from replaying the rest, so report unreadable topics only when no
			// other dead-lettered records are left.
			topics := slices.Sorted(maps.Keys(r.refused))
			err = cmp.Or(err, fmt.Errorf("cannot read the dead letters in %s: %w", strings.Join(topics, ", "), r.refused[topics[0]]))
		}
	}
	r.result.Stopped = err
	return r.result
}

// letterTopics returns the channel's dead-letter topics.
func (i *ingress) letterTopics() (topics []string) {
	for _, topic := range i.config.Topics {
		if letters := i.config.DeadLetterOf(topic); !slices.Contains(topics, letters) {
			topics = append(topics, letters)
		}
	}
	return topics
}

func (r *replay) run(ctx context.Context) error {
	if err := r.listEnds(ctx); err != nil {
		return fmt.Errorf("cannot list the dead letters: %w", err)
	}
	if err := r.countLeft(ctx); err != nil || r.left == 0 {
		return err
	}
	if err := r.join(); err != nil {
		return err
	}
	defer r.member.CloseAllowingRebalance()
	for r.left > 0 {
		if err := r.awaitMemory(ctx); err != nil {
			return err
		}
		passed, err := r.next(ctx)
		if passed {
			r.left--
			r.advanced = true
		}
		if err == nil && (!passed || r.left == 0) {
			err = r.countLeft(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitMemory waits for as long as a backlog of the remaining letters would.
func (r *replay) awaitMemory(ctx context.Context) error {
	left := func() int64 { return r.left }
	for wait := newBackoff(r.timers.delivery); r.mustYield(ctx, left); {
		if !wait.pause(ctx, yieldPause) {
			return fmt.Errorf("this node is short of memory for the next dead letter: %w; consume or purge messages, and replay again", errStillWaiting)
		}
	}
	return nil
}

func (r *replay) listEnds(ctx context.Context) (err error) {
	if r.metadata, err = r.describe(ctx, r.letterTopics()...); err != nil {
		return err
	}
	listed, ends := r.metadata.list(ctx, r.admin.ListEndOffsets), map[place]int64{}
	for _, topic := range r.metadata.topics {
		if topic.Err != nil && !missing(topic.Err) { // a dead-letter topic is missing until a record fails
			r.refused[topic.Topic] = topic.Err
		}
		for n := range topic.Partitions {
			end, err := listed.of(place{topic.Topic, n})
			if err != nil {
				return err
			}
			ends[place{topic.Topic, n}] = end.Offset
		}
	}
	r.ends = ends
	return nil
}

func (r *replay) join() (err error) {
	r.mu.Lock() // block [replay.assigned] until r.member is set
	defer r.mu.Unlock()
	r.member, err = kgo.NewClient(append(r.groupOptions(r.group, r.metadata.available()),
		kgo.FetchMaxWait(fetchWait), kgo.FetchMaxBytes(minFetchBytes), kgo.WithDecompressor(r.codecs), kgo.KeepControlRecords(),
		kgo.AdjustFetchOffsetsFn(r.assigned), kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
	return err
}

// countLeft sets r.left to the number of dead-lettered records that remain to be replayed: those between
// the replay group's committed offsets and the end offsets in r.ends.
func (r *replay) countLeft(ctx context.Context) error {
	// Locating a partition corrects its commit, so only commits that are read afterwards count as checked.
	r.mu.Lock()
	refused, located := maps.Clone(r.refused), maps.Clone(r.marks)
	r.mu.Unlock()
	commits, err := r.fetchCommits(ctx, r.group)
	if err != nil {
		return fmt.Errorf("cannot read the offsets of the consumer group %s: %w", r.group, err)
	}
	starts := r.metadata.list(ctx, r.admin.ListStartOffsets)
	var left int64
	for at, end := range r.ends {
		if refused[at.topic] != nil {
			continue
		}
		start, err := starts.of(at)
		next := r.commitOf(commits, r.metadata.cluster, at, r.metadata.topics[at.topic].ID).position
		// If Kafka has truncated the partition below the committed offset, new dead-lettered records reuse the
		// lost offsets. Count the records left to replay from the truncation point, so that those are included.
		if _, checked := located[at]; err == nil && !checked {
			var log *partitionLog
			if log, err = r.logOf(ctx, at); err == nil {
				next, err = r.keepInHistory(ctx, log, next)
			}
		}
		if err != nil {
			return fmt.Errorf("cannot count the dead letters in %s: %w", at.topic, err)
		}
		if next != nowhere {
			r.noteJump(at, skipped(next.Offset, start.Offset, causeDeleted))
		}
		left += max(0, end-max(start.Offset, next.Offset))
	}
	r.left, r.advanced = left, r.advanced || left < r.left
	return nil
}

// next replays the next dead-lettered record, if one arrives, and reports whether it moved the replay's
// read position past that record. A delivery that has begun is completed even if ctx ends.
func (r *replay) next(ctx context.Context) (passed bool, err error) {
	polling, cancel := context.WithTimeout(ctx, replayWait)
	defer cancel()
	defer r.member.AllowRebalance()
	fetches := r.member.PollRecords(polling, 1)
	for _, letter := range fetches.Records() {
		if letter.Offset >= r.ends[place{letter.Topic, letter.Partition}] {
			continue // the record was dead-lettered, or dead-lettered again, after this replay began
		}
		if err := r.pass(ctx, letter); err != nil {
			return false, fmt.Errorf("dead letter %s: %w", originOf(letter), err)
		}
		passed = true
	}
	for _, e := range fetches.Errors() {
		switch {
		case pollEnded(e.Err), errors.Is(e.Err, kerr.RebalanceInProgress), errors.Is(e.Err, kerr.IllegalGeneration): // not failures: the poll has ended, or another replay has joined the group
		case e.Topic == "":
			return passed, fmt.Errorf("cannot replay as a member of the consumer group %s: %w", r.group, e.Err)
		default:
			return passed, fmt.Errorf("cannot read the dead letters in %s: %w", e.Topic, e.Err)
		}
	}
	return passed, ctx.Err()
}

// pass replays a dead-lettered Kafka record if it belongs to this channel. Unless that fails, pass moves
// the replay's read position past the record.
func (r *replay) pass(ctx context.Context, letter *kgo.Record) error {
	at := place{letter.Topic, letter.Partition}
	r.mu.Lock()
	m := r.marks[at]
	r.mu.Unlock()
	if !letter.Attrs.IsControl() && r.isOurs(letter) {
		if err := r.redeliver(ctx, m, letter); err != nil {
			return err
		}
	}
	// Store the position after this dead-lettered record both in the Raft log (through m) and as the group's
	// committed offset in Kafka. Either is enough to keep the next replay from delivering the record again, so
	// attempt both writes even if one fails.
	ctx = context.WithoutCancel(ctx)
	if err := cmp.Or(m.moveTo(ctx, after(letter)), r.commit(ctx, at, after(letter))); err != nil {
		return fmt.Errorf("cannot store the position after it: %w", err)
	}
	return nil
}

// isOurs reports whether a dead-lettered record came from this channel's Kafka consumer group. Other
// groups may use the same dead-letter topic.
func (r *replay) isOurs(letter *kgo.Record) bool {
	if group, ok := lastHeader(letter, groupHeader); ok {
		return string(group) == r.config.Group
	}
	origin, ok := lastHeader(letter, originHeader) // for a dead letter without a group header, compare the source topic instead
	topic, _, _ := strings.Cut(string(origin), "/")
	return !ok || slices.Contains(r.config.Topics, topic)
}

var errStillWaiting = errors.New("it cannot be delivered yet, and stays in its topic")

// redeliver delivers a dead-lettered record to the channel again. The end of ctx interrupts its waits, but no
// delivery. An error means that the record must wait for a later replay.
func (r *replay) redeliver(ctx context.Context, m *mark, letter *kgo.Record) error {
	delivering := context.WithoutCancel(ctx)
	if dropped, ok := lastHeader(letter, droppedHeader); ok {
		return r.requeue(delivering, letter, fmt.Errorf("the dead letter cannot be replayed because it was stored without its %s", dropped))
	}
	if r.readsOnce(m) {
		if err := m.enter(delivering, letter.LeaderEpoch); err != nil {
			return err
		}
	}
	for rule := r.newRetry(replayAttempts); r.turns.take(r.working); {
		err := r.deliver(delivering, m, letter)
		r.turns.give()
		switch rule.judge(err) {
		case processed:
			r.result.Processed++
			return nil
		case duplicate:
			r.result.Repeats++
			return nil
		case giveUp:
			return r.requeue(delivering, letter, err)
		case replaced:
			return err
		case tryAgain:
			if !rule.pause(ctx, err) {
				return fmt.Errorf("%w: %w", errStillWaiting, err)
			}
		}
	}
	return r.working.Err()
}

func (r *replay) deliver(ctx context.Context, m *mark, letter *kgo.Record) error {
	ds := r.deliveries(r.metadata.cluster, r.group, letter)
	if r.readsOnce(m) {
		return r.in.DeliverAll(ctx, m.offset, ds)[0]
	}
	_, err := r.in.Deliver(ctx, ds[0])
	return err
}

// requeue appends a dead letter to its topic again. The copy's error header is replaced with the new
// error, unless that would make the copy too large.
func (r *replay) requeue(ctx context.Context, letter *kgo.Record, why error) error {
	headers := slices.Clone(letter.Headers)
	for n := range headers {
		if headers[n].Key == errorHeader {
			headers[n].Value = []byte(why.Error())
		}
	}
	var err error
	for _, headers := range [][]kgo.RecordHeader{headers, letter.Headers} {
		err = r.client.ProduceSync(ctx, &kgo.Record{Topic: letter.Topic, Key: letter.Key, Value: letter.Value, Headers: headers}).FirstErr()
		if !errors.Is(err, kerr.MessageTooLarge) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("it failed again and cannot be written back to its topic: %w", err)
	}
	r.result.Failed++
	return nil
}
