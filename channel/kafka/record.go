package kafka

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// stalled is the state of a partition's next record after a delivery that did not settle it. It outlasts
// the run, because a waiting partition may have to drop the record and fetch it again.
type stalled struct {
	retry
	offset   int64
	reported bool
	failure  error    // why the record must become a dead letter; nil while it is still retried
	writing  *backoff // between the attempts to write the dead letter
}

// finish acts on the result of delivering the run's first record. It moves past the record if that was
// processed or is a duplicate, and otherwise prepares the next attempt. It reports false if the run must end.
func (s *session) finish(r *run, err error) bool {
	record := r.records[0]
	if !r.isStalled() {
		r.stalled = stalled{retry: s.newRetry(s.config.Attempts), offset: record.Offset}
	}
	switch v := r.stalled.judge(err); {
	case v == processed, v == duplicate:
		s.pass(r)
		return true
	case r.delivering.Err() != nil:
		return false
	case v == replaced: // One of the two readers is about to lose the partition.
		r.drop(s.ingress)
		r.stalled.wait.pause(r.working, firstWait)
		return false
	case v == giveUp:
		r.stalled.failure, r.stalled.writing = err, newBackoff(s.timers.outage)
		return true
	}
	return s.awaitRetry(r, err)
}

// awaitRetry waits until the run's first record is due again. It reports false if the run must end.
func (s *session) awaitRetry(r *run, err error) bool {
	origin := originOf(r.records[0])
	outcome, _ := channel.OutcomeOf(err)
	if routine := throttled(err) || outcome == channel.InFlightOther; !routine && !r.stalled.reported {
		s.warn(err, partitionWaits, "record", origin)
		r.waiting.Store(true)
		r.stalled.reported = true
	}
	r.shrink(s.ingress, 0)
	due := r.stalled.pause(r.working, err)
	if !due && r.working.Err() == nil {
		s.warn(err, partitionWaits, "record", origin)
	}
	return due
}

var notStalled = stalled{offset: -1}

// isStalled reports whether the run's first record has been delivered before.
func (r *run) isStalled() bool { return r.stalled.offset == r.records[0].Offset }

const partitionWaits = "a Kafka partition is waiting because its next record cannot be delivered yet; retrying"

// deliveries converts records of one partition to deliveries. The cluster and group arguments name the Kafka
// cluster and the consumer group through which the records were read.
func (i *ingress) deliveries(cluster, group string, records ...*kgo.Record) []*channel.Delivery {
	source := fmt.Appendf(nil, "%q %q %q %d ", cluster, group, records[0].Topic, records[0].Partition)
	source = slices.Grow(source, len("9223372036854775807"))
	all, deliveries, origins := make([]*channel.Delivery, len(records)), make([]channel.Delivery, len(records)), make([]channel.Record, len(records))
	for n, r := range records {
		identity := sha256.Sum256(strconv.AppendInt(source, r.Offset, 10))
		origins[n] = channel.Record{Key: i.keyOf(r), Owner: fsm.Owner(identity[:]), Offset: r.Offset, Topic: r.Topic}
		d := &deliveries[n]
		d.Header, d.Body, d.Record = passedOn(r, i.in.ForwardHeaders), r.Value, &origins[n]
		if i.config.KeyAsGroup {
			d.Record.Group = r.Key
		}
		if i.config.Envelope {
			d.Header.Set("Content-Type", "application/json")
			d.Record.Whole = envelop(r)
		}
		all[n] = d
	}
	return all
}

// keyOf returns a record's idempotency key, or nil if it has none.
func (i *ingress) keyOf(r *kgo.Record) []byte {
	if i.in.KeyHeader == "" {
		return nil
	}
	value, hasHeader := lastHeader(r, i.in.KeyHeader)
	switch {
	case hasHeader:
		return append([]byte{}, value...) // a header without a value gives an empty key, which is not nil
	case len(r.Key) == 0, i.config.Fallback == channel.NoFallback:
		return nil
	case i.config.Fallback == channel.KeyAlone:
		return r.Key
	}
	return digestOf(r)
}

// digestOf returns a hash of a record's topic, key and value, as text that a step can pass on. It must never change, because
// it is stored. A dead letter has the digest of its record.
func digestOf(r *kgo.Record) []byte {
	hash := sha256.New()
	isTombstone := r.Value == nil
	hash.Write(fmt.Appendf(nil, "%s %t %d ", firstTopicOf(r), isTombstone, len(r.Key)))
	hash.Write(r.Key)
	hash.Write(r.Value)
	return hex.AppendEncode(nil, hash.Sum(nil))
}

// firstTopicOf returns the topic that a record was produced to, also if it has since become a dead letter.
func firstTopicOf(r *kgo.Record) string {
	for _, h := range r.Headers {
		if h.Key == originHeader {
			topic, _, _ := strings.Cut(string(h.Value), "/")
			return topic
		}
	}
	return r.Topic
}

func lastHeader(r *kgo.Record, name string) (value []byte, ok bool) {
	for _, h := range slices.Backward(r.Headers) {
		if strings.EqualFold(h.Key, name) {
			return h.Value, true
		}
	}
	return nil, false
}

// passedOn returns a record's content type, its trace context and the headers to forward.
func passedOn(r *kgo.Record, forwarded []string) http.Header {
	headers := http.Header{}
	if len(r.Headers) == 0 {
		return headers
	}
	for _, name := range append([]string{"Content-Type", "Traceparent", "Tracestate"}, forwarded...) {
		if value, ok := lastHeader(r, name); ok {
			headers.Set(name, string(value))
		}
	}
	return headers
}

const (
	firstWait = time.Second
	lastWait  = time.Minute
	// outageWait is the longest pause between attempts while Kafka is unavailable.
	outageWait = 10 * time.Second
)

// timer has the signature of [time.After].
type timer = func(time.Duration) <-chan time.Time

// timers holds the timers of the backoffs, which tests replace.
type timers struct {
	delivery timer // between the deliveries of a record
	outage   timer // between the attempts of any other operation
}

// backoff waits for firstWait at first, and then doubles the wait each time, up to lastWait.
type backoff struct {
	after timer
	next  time.Duration
	last  time.Duration // the duration of the latest wait
}

func newBackoff(after timer) *backoff { return &backoff{after: after, next: firstWait} }

// pause waits for the next interval, but no longer than limit. It reports false if ctx ends
// first.
func (b *backoff) pause(ctx context.Context, limit time.Duration) bool {
	b.last = min(b.next, limit)
	b.next = min(2*b.next, lastWait)
	select {
	case <-b.after(b.last):
		return true
	case <-ctx.Done():
		return false
	}
}
