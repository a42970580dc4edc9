package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"sync/atomic"
	"time"
)

const (
	testLease         = 24 * time.Hour // outlasts a session in a debugger without renewals
	testPollEvery     = 5 * time.Millisecond
	maxTestDeliveries = 100 // of one message, after which a drain is considered endless
)

// TestingT is the part of testing.TB that a [TestSpool] uses.
type TestingT interface {
	Cleanup(func())
	Context() context.Context
	Fatalf(format string, args ...any)
	Helper()
}

// TestSpool is one test's own spool on a real server. Its methods end the test if they fail, so call them
// from the test's goroutine.
type TestSpool struct {
	Client *Client // a client of this spool
	URL    string  // the server's address; it accepts any API key
	Name   string

	t TestingT
}

// NewTestSpool creates an empty spool, which is deleted when the test ends. Tests may run in parallel.
//
// The first call starts a server, which stops with the process. Its program is $SPOOLRAFT_BINARY, or else the
// tool spoolraft of the current module, or else spoolraft in PATH.
func NewTestSpool(t TestingT) *TestSpool {
	t.Helper()
	url, err := testServerURL()
	s := &TestSpool{URL: url, Name: "test-" + rand.Text(), t: t}
	s.must(err)
	s.Client, err = New(Config{Nodes: []string{url}, Key: "test", Spool: s.Name})
	s.must(err)
	_, err = s.Client.CreateSpool(t.Context(), s.Name, SpoolSettings{})
	s.must(err)
	t.Cleanup(s.remove)
	return s
}

func (s *TestSpool) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("spoolraft: %v", err)
	}
}

// remove keeps a large suite below the server's limits. It ignores errors, because no other test sees what is left.
func (s *TestSpool) remove() {
	ctx, cancel := context.WithTimeout(context.Background(), DefaultRetryFor)
	defer cancel()
	all := List{Limit: 1000}
	topics, _ := s.Client.Topics(ctx, all)
	for _, topic := range topics.Items {
		_ = s.Client.DeleteTopic(ctx, topic.Name, "")
	}
	queues, _ := s.Client.Queues(ctx, all)
	for _, queue := range queues.Items {
		_ = s.Client.DeleteQueue(ctx, queue.Name, "")
	}
	_ = s.Client.DeleteSpool(ctx, s.Name)
}

// Sent returns the messages that are in a queue, in any state and oldest first. It changes nothing.
func (s *TestSpool) Sent(queue string) (messages []Inspected) {
	s.t.Helper()
	listed, err := s.Client.allMessages(s.t.Context(), queue, MessageList{Handles: true})
	s.must(err)
	for _, item := range listed {
		if m, err := s.Client.Inspect(s.t.Context(), item.Handle); !errors.Is(err, StaleToken) {
			s.must(err)
			messages = append(messages, m)
		}
	}
	return messages
}

// RunNow makes the queue's delayed messages due, including those with a delivery time, so that
// [TestSpool.Drain] gets them.
func (s *TestSpool) RunNow(queue string) {
	s.t.Helper()
	listed, err := s.Client.allMessages(s.t.Context(), queue, MessageList{State: "delayed", Handles: true})
	s.must(err)
	for _, item := range listed {
		if err := s.Client.RunNow(s.t.Context(), item.Handle); !errors.Is(err, StaleToken) {
			s.must(err)
		}
	}
}

// DrainOptions are the options of [TestSpool.DrainWith].
type DrainOptions struct {
	Twice         bool // repeat each successful call of the handler, as if its ack had been lost
	AllowFailures bool // do not end the test if a message fails for good
}

// Attempt is one call of a handler by a [TestSpool].
type Attempt struct {
	Delivery *Delivery
	Err      error  // nil if the call succeeded
	Result   string // what a handler from [WithResult] returned, encoded; empty unless the queue keeps results
	Progress string // the call's last [Delivery.Report], encoded
}

// Drain calls a handler in this goroutine until the queue has nothing to deliver, and returns the calls. The
// handler's results are those of [Consumer.Handle], except that retries have no backoff and a panic is not
// recovered. Delayed messages stay. If a message fails for good, the test ends with its first error.
func (s *TestSpool) Drain(queue string, handle func(context.Context, *Delivery) error) []Attempt {
	s.t.Helper()
	return s.DrainWith(queue, handle, DrainOptions{})
}

// DrainWith is [TestSpool.Drain] with options.
func (s *TestSpool) DrainWith(queue string, handle func(context.Context, *Delivery) error, o DrainOptions) (attempts []Attempt) {
	s.t.Helper()
	deliveries, latest := map[string]int{}, map[string]error{}
	for d := s.next(queue); d != nil; d = s.next(queue) {
		if deliveries[d.ID]++; deliveries[d.ID] == maxTestDeliveries {
			s.t.Fatalf("spoolraft: message %s was delivered %d times, so the queue would never be empty; last error: %v", d.ID, maxTestDeliveries, latest[d.ID])
		}
		lease, settled := &keptLease{delivery: d, cancel: func(error) {}}, false
		s.Client.kept.Store(d.Lease, lease)
		call := func() error {
			own := *d
			own.Payload, own.Attributes = bytes.Clone(d.Payload), maps.Clone(d.Attributes)
			own.kept = lease
			var progress atomic.Value
			own.OnReport = func(report []byte) { progress.Store(string(report)) }
			lease.result.Store(nil)
			err := handle(context.WithValue(s.t.Context(), leaseKey{}, lease), &own)
			if errors.Is(err, ErrSettled) || settled && errors.Is(err, StaleToken) {
				settled, err = true, nil
			} else if isDuplicate(d, err) {
				err = nil
			}
			settled = settled || lease.settledByHandler()
			lastReport, _ := progress.Load().(string)
			attempts = append(attempts, Attempt{Delivery: d, Err: err, Result: string(*orEmpty(lease.result.Load())), Progress: lastReport})
			return err
		}
		err := call()
		if err == nil && o.Twice {
			err = call()
		}
		s.Client.kept.Delete(d.Lease)
		latest[d.ID] = err
		later, postpones := errors.AsType[*notNowError](err)
		switch {
		case settled:
		case postpones:
			latest[d.ID] = nil
			s.must(s.Client.Postpone(s.t.Context(), d.Lease, later.delay, failureReason(err)))
		default:
			s.settle(lease, err)
		}
	}
	for _, a := range attempts {
		if a.Err != nil && latest[a.Delivery.ID] != nil && !o.AllowFailures {
			s.t.Fatalf("spoolraft: message %s of queue %s failed: %v", a.Delivery.ID, queue, a.Err)
		}
	}
	return attempts
}

// next leases a message, or returns nil if none is deliverable and all dead letters have moved.
func (s *TestSpool) next(queue string) *Delivery {
	s.t.Helper()
	if d := s.receive(queue); d != nil {
		return d
	}
	s.awaitDeadLetters(queue)
	return s.receive(queue) // A move may have unblocked an ordered group.
}

// awaitDeadLetters waits for the server, which moves failed messages in the background.
func (s *TestSpool) awaitDeadLetters(queue string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), DefaultRetryFor)
	defer cancel()
	for ; ctx.Err() == nil; sleep(ctx, testPollEvery) {
		q, err := s.Client.QueueCounts(s.t.Context(), queue)
		if s.must(err); q.Stats.Failed == 0 || q.Settings.DeadLetterQueue == "" {
			return
		}
		target, err := s.Client.QueueCounts(s.t.Context(), q.Settings.DeadLetterQueue)
		if errors.Is(err, QueueNotFound) {
			return
		}
		if s.must(err); target.State != "active" {
			return
		}
	}
	s.t.Fatalf("spoolraft: the failed messages of queue %s did not move to its dead-letter queue", queue)
}

func (s *TestSpool) receive(queue string) *Delivery {
	s.t.Helper()
	ctx := s.t.Context()
	for {
		d, err := s.Client.ReceiveWith(ctx, queue, ReceiveOptions{LeaseFor: testLease})
		limit, _ := errors.AsType[*Error](err)
		if !errors.Is(err, RateLimited) {
			s.must(err)
		}
		if d != nil {
			return d
		}
		q, err := s.Client.QueueCounts(ctx, queue)
		s.must(err)
		if q.Settings.Paused {
			s.t.Fatalf("spoolraft: queue %s is paused, so it cannot be drained", queue)
		}
		if limit == nil || q.Stats.Visible == 0 { // An empty queue reports its rate limit too.
			return nil
		}
		sleep(ctx, cmp.Or(limit.RetryAfter, errorPause))
	}
}

func (s *TestSpool) settle(l *keptLease, failure error) {
	s.t.Helper()
	settle := l.ack()
	if _, permanent := errors.AsType[permanentError](failure); permanent {
		settle = Settle{Lease: settle.Lease, Op: OpFail, Reason: failureReason(failure)}
	} else if failure != nil {
		settle = Settle{Lease: settle.Lease, Op: OpNack, Reason: failureReason(failure), Backoff: new(time.Duration)}
	}
	s.must(s.Client.Settle(s.t.Context(), settle))
}
