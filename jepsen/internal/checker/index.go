package checker

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// never is later than every time of a run.
const never = int64(math.MaxInt64)

// roundingMs is the tolerance for the rounding of log time to whole milliseconds. Log time is the
// cluster's clock, which the timestamps of its log entries define.
const roundingMs = 2

// index groups the operations of a history by message, key, lease and queue.
type index struct {
	h         *history.History
	tolerance int64 // the allowed difference between real time and log time, in nanoseconds
	drained   bool  // whether the harness received all messages at the end

	messages  map[string]*message // keyed by message id
	ordered   []*message          // the messages, in the order of their first operation
	attempts  map[string]*attempt // keyed by payload
	keys      map[keyName]*key
	orderKeys []keyName
	leases    map[int64]*lease // keyed by the id of the receive operation
	queues    map[string]*queue
	faults    []history.Fault // sorted by start time
}

// keyName identifies a deduplication key within a queue.
type keyName struct{ queue, key string }

// message holds the operations on one message id.
type message struct {
	id         string
	generation int // the queue's number, which changes when the queue is recreated
	number     int
	queue      string
	seen       []*history.Op // the operations whose responses contained the message's id, in order
	sends      []*history.Op // the sends that returned 201
	deliveries []*lease      // sorted in log order
	byHandle   []*history.Op // the discards, recovers and inspects that used a handle (a token that identifies a message without leasing it)
	existsBy   int64         // a time by which the message had certainly been appended
}

// attempt is one send or ack-and-send.
type attempt struct {
	op    *history.Op
	found []*message // the messages that were seen with the attempt's payload
}

// lease holds one delivery and the operations that used its token.
type lease struct {
	recv    *history.Op
	message *message
	settles []*history.Op // sorted by start time
	granted int64         // when the lease began, by the cluster's clock; 0 if unknown
	expires int64         // when the lease expires, by the same clock, or never
}

// key holds the sends that used one deduplication key.
type key struct {
	name     keyName
	attempts []*history.Op
}

// queue holds the settings and operations of one queue name.
type queue struct {
	name         string
	leaseSeconds int // -1 if the lease timeout is unknown
	maxRetries   int
	window       int64       // the initial deduplication window, in nanoseconds
	retention    int64       // the initial retention, in nanoseconds; 0 if it outlasts the run
	created      *history.Op // the first successful create
	updates      []*history.Op
	deletes      []*history.Op // the deletes that may have taken effect
	unknownRecvs []*history.Op
	gets         []*history.Op
}

func newIndex(h *history.History) *index {
	x := &index{
		h: h, tolerance: (h.Header.ClockToleranceMs + roundingMs) * int64(time.Millisecond),
		messages: map[string]*message{}, attempts: map[string]*attempt{},
		keys: map[keyName]*key{}, leases: map[int64]*lease{}, queues: map[string]*queue{},
	}
	_, x.drained = h.PhaseStart(history.PhaseEnd)
	x.faults = slices.SortedFunc(slices.Values(h.Faults), func(a, b history.Fault) int { return cmp.Compare(a.Start, b.Start) })
	for _, o := range h.Ops {
		x.addQueueOp(o)
		x.addMessageOp(o)
	}
	for _, o := range h.Ops {
		x.addObservation(o)
	}
	for _, m := range x.ordered {
		slices.SortStableFunc(m.deliveries, func(a, b *lease) int { return cmp.Compare(a.expires, b.expires) })
	}
	x.setExistsBy()
	return x
}

// setExistsBy computes each message's existsBy field, the time by which the message certainly existed. A
// message must have been stored before the first response that contains its id. A queue numbers its
// messages in order, so a response with the id of a later message of the same queue also proves that the
// message exists.
func (x *index) setExistsBy() {
	by := map[int]int64{} // keyed by generation
	for _, m := range slices.Backward(x.inLogOrder()) {
		at, later := by[m.generation]
		if !later {
			at = never
		}
		for _, o := range m.seen {
			at = min(at, o.End)
		}
		m.existsBy, by[m.generation] = at, at
	}
}

// inLogOrder returns all messages, sorted by queue and then in the order in which they were
// appended.
func (x *index) inLogOrder() []*message {
	return slices.SortedStableFunc(slices.Values(x.ordered), func(a, b *message) int {
		return cmp.Or(cmp.Compare(a.generation, b.generation), cmp.Compare(a.number, b.number))
	})
}

func (x *index) queue(name string) *queue {
	q := x.queues[name]
	if q == nil {
		q = &queue{name: name, leaseSeconds: -1, maxRetries: -1}
		x.queues[name] = q
	}
	return q
}

func (x *index) addQueueOp(o *history.Op) {
	if o.Queue == "" {
		return
	}
	q := x.queue(o.Queue)
	switch o.Kind {
	case history.QueueCreate:
		if q.created == nil && o.Outcome == history.OK {
			q.created = o
		}
		if s := o.Settings; s != nil && q.leaseSeconds < 0 && s.LeaseTimeoutSeconds != nil {
			q.leaseSeconds = *s.LeaseTimeoutSeconds
			if s.MaxRetries != nil {
				q.maxRetries = *s.MaxRetries
			}
			if s.DedupWindowSeconds != nil {
				q.window = int64(*s.DedupWindowSeconds) * int64(time.Second)
			}
			if s.RetentionSeconds != nil {
				q.retention = int64(*s.RetentionSeconds) * int64(time.Second)
			}
		}
	case history.QueueUpdate:
		if o.Applied() {
			q.updates = append(q.updates, o)
		}
	case history.QueueDelete:
		if o.Applied() {
			q.deletes = append(q.deletes, o)
		}
	case history.QueueGet:
		q.gets = append(q.gets, o)
	case history.Recv:
		if o.Outcome == history.Unknown {
			q.unknownRecvs = append(q.unknownRecvs, o)
		}
	}
}

// addMessageOp adds a send, receive or settlement to the index.
func (x *index) addMessageOp(o *history.Op) {
	switch o.Kind {
	case history.Send, history.AckAndSend:
		x.attempts[o.Payload] = &attempt{op: o}
		if o.Key != "" {
			x.addKey(o)
		}
		if o.Status == 201 && o.MessageID != "" {
			m := x.message(o.MessageID, o.Queue)
			m.sends = append(m.sends, o)
		}
	case history.Recv:
		if o.Outcome == history.OK && o.MessageID != "" {
			x.addLease(o)
		}
	}
	if o.TokenOp == 0 {
		return
	}
	if l := x.leases[o.TokenOp]; l != nil && !o.ByHandle {
		l.settles = append(l.settles, o)
	} else if o.ByHandle && o.TokenMessage != "" {
		m := x.message(o.TokenMessage, o.Queue)
		m.byHandle = append(m.byHandle, o)
	}
}

func (x *index) addKey(o *history.Op) {
	name := keyName{o.Queue, o.Key}
	k := x.keys[name]
	if k == nil {
		k = &key{name: name}
		x.keys[name] = k
		x.orderKeys = append(x.orderKeys, name)
	}
	k.attempts = append(k.attempts, o)
}

func (x *index) addLease(o *history.Op) {
	l := &lease{recv: o, message: x.message(o.MessageID, o.Queue), expires: never}
	if !o.LeaseExpiresAt.IsZero() {
		l.expires = int64(o.LeaseExpiresAt.Sub(x.h.Header.StartedAt))
		if t := x.queue(o.Queue).leaseSeconds; t > 0 {
			l.granted = l.expires - int64(t)*int64(time.Second)
		}
	}
	x.leases[o.ID] = l
	l.message.deliveries = append(l.message.deliveries, l)
}

// addObservation records the message ids that a response contains. If the response has a payload,
// addObservation also links the message to the attempt that sent that payload.
func (x *index) addObservation(o *history.Op) {
	if o.MessageID != "" {
		m := x.message(o.MessageID, o.Queue)
		m.seen = append(m.seen, o)
		if o.Kind == history.Recv || o.Kind == history.Inspect {
			if a := x.attempts[o.Payload]; a != nil && !slices.Contains(a.found, m) {
				a.found = append(a.found, m)
			}
		}
	}
	for _, it := range o.Items {
		m := x.message(it.ID, o.Queue)
		m.seen = append(m.seen, o)
	}
}

// message returns what the index knows about the message with the given id. It adds the message to the
// index if necessary.
func (x *index) message(id, queueName string) *message {
	m := x.messages[id]
	if m == nil {
		m = &message{id: id, queue: queueName}
		n, k, _ := strings.Cut(id, "-")
		m.generation, _ = strconv.Atoi(n) // An invalid id is treated as 0-0.
		m.number, _ = strconv.Atoi(k)
		x.messages[id] = m
		x.ordered = append(x.ordered, m)
	}
	return m
}

// attemptOf returns the send that appended the message, or nil if that send is unknown.
func (x *index) attemptOf(m *message) *history.Op {
	if len(m.sends) > 0 {
		return m.sends[0]
	}
	for _, l := range m.deliveries {
		if a := x.attempts[l.recv.Payload]; a != nil {
			return a.op
		}
	}
	for _, o := range m.seen {
		if o.Kind == history.Inspect {
			if a := x.attempts[o.Payload]; a != nil {
				return a.op
			}
		}
	}
	return nil
}

// keptUntil returns the earliest time at which the queue's retention may remove the message.
func (x *index) keptUntil(m *message) int64 {
	sent, q := x.attemptOf(m), x.queue(m.queue)
	if q.retention == 0 || sent == nil {
		return never
	}
	return sent.Start + q.retention - x.tolerance
}

// latestEffect returns the latest time at which the operation can have taken effect.
func latestEffect(o *history.Op) int64 {
	if o.Outcome == history.Unknown {
		return never
	}
	return o.End
}

// decideTime is how long an abandoned request may still take effect in a healthy cluster.
const decideTime = int64(2 * time.Second)

// decidedBy returns the time after which a request can no longer take effect. Any fault that
// overlaps the request extends this time, because it may delay the request.
func (x *index) decidedBy(o *history.Op) int64 {
	by := o.End + decideTime
	for _, f := range x.faults {
		if f.Start < by && f.End > o.Start {
			by = max(by, f.End+decideTime)
		}
	}
	return by
}

// mayBeDeleted reports whether the queue may have been deleted after the given time.
func (q *queue) mayBeDeleted(after int64) bool {
	return slices.ContainsFunc(q.deletes, func(o *history.Op) bool { return latestEffect(o) > after })
}

// isFinal reports whether an operation of this kind removes the message from its queue.
func isFinal(k history.Kind) bool {
	return k == history.Ack || k == history.Discard || k == history.AckAndSend
}

// ends reports whether an operation of this kind ends a lease.
func ends(k history.Kind) bool {
	return isFinal(k) || k == history.Nack || k == history.Release || k == history.Fail
}
