package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// consumeOne runs a consumer for one message, and returns the errors that it reported.
func (s spool) consumeOne(consumer client.Consumer) error {
	s.t.Helper()
	s.send(client.Message{})
	ctx, stop := context.WithCancel(s.t.Context())
	defer stop()
	reports := make(chan error, 100)
	handle := consumer.Handle
	consumer.Client, consumer.Queue = s.Client, "q"
	consumer.OnDeliveryError = func(_ *client.Delivery, err error) { reports <- err }
	consumer.Handle = func(ctx context.Context, d *client.Delivery) error {
		stop()
		return handle(ctx, d)
	}
	must(s.t, consumer.Run(ctx))
	close(reports)
	var all error
	for err := range reports {
		all = errors.Join(all, err)
	}
	return all
}

// For each way in which a handler can fail, its message gets the right state and reason.
func TestHandlerFailures(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		handle           func(context.Context) error
		failedBy, reason string
		reported         string
	}{
		"error":     {func(context.Context) error { return errors.New("no stock") }, "nack", "no stock", "no stock"},
		"permanent": {func(context.Context) error { return fmt.Errorf("order: %w", client.Permanent(errors.New("invalid"))) }, "fail", "order: invalid", "invalid"},
		"panic":     {func(context.Context) error { panic("oops") }, "nack", "panic: oops", "handler_test.go"},
		"goexit":    {func(context.Context) error { runtime.Goexit(); return nil }, "nack", "the handler exited its goroutine without returning", "exited"},
		"timeout":   {func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, "nack", "the handler timed out after 2s: context deadline exceeded", "timed out"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSpool(t, address, client.Settings{MaxRetries: new(0)})
			reported := s.consumeOne(client.Consumer{Timeout: 2 * time.Second, Handle: func(ctx context.Context, _ *client.Delivery) error { return tt.handle(ctx) }})
			if m := s.messages()[0]; m.FailedBy != tt.failedBy || m.Reason != tt.reason || !strings.Contains(fmt.Sprint(reported), tt.reported) {
				t.Errorf("the message is %+v, and the consumer reported %v", m, reported)
			}
		})
	}
}

// This test is not parallel, because it replaces the output of the standard logger.
func TestAConsumerWithoutCallbacksLogsItsErrors(t *testing.T) {
	defer log.SetOutput(log.Writer())
	for name, tt := range map[string]struct {
		handle func(spool) error
		text   string
	}{
		"error":      {func(spool) error { return errors.New("no stock") }, "no stock"},
		"permanent":  {func(spool) error { return client.Permanent(errors.New("invalid")) }, "invalid"},
		"panic":      {func(spool) error { panic("oops") }, "panic: oops"},
		"failed-ack": {func(s spool) error { return s.DeleteQueue(t.Context(), "q", "") }, client.ErrLeaseLost.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSpool(t, address, client.Settings{})
			s.send(client.Message{})
			want := "spoolraft: queue q: message " + s.messages()[0].ID + ": " + tt.text
			var logged strings.Builder
			log.SetOutput(&logged)
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			consumer := client.Consumer{Client: s.Client, Queue: "q", Handle: func(context.Context, *client.Delivery) error {
				stop()
				return tt.handle(s)
			}}
			must(t, consumer.Run(ctx))
			if strings.Count(logged.String(), want) != 1 {
				t.Errorf("the log has %q, want %q once", &logged, want)
			}
		})
	}
}

// The message of a cancelled handler stays leased while the handler cleans up.
func TestAbandonAfter(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{MaxRetries: new(0)})
	cancelled, defaultPassed := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(defaultPassed)
		<-cancelled
		// Let the default AbandonAfter pass, by waiting until a second consumer with that default has abandoned a
		// handler.
		_ = s.consumeOne(client.Consumer{Timeout: time.Millisecond, Handle: func(context.Context, *client.Delivery) error {
			<-defaultPassed
			return nil
		}})
	}()
	_ = s.consumeOne(client.Consumer{Timeout: time.Millisecond, AbandonAfter: time.Hour, Handle: func(ctx context.Context, _ *client.Delivery) error {
		<-ctx.Done()
		close(cancelled)
		<-defaultPassed
		return errors.New("cleaned up")
	}})
	<-defaultPassed
	if m := s.messages()[0]; !strings.HasSuffix(m.Reason, "cleaned up") {
		t.Errorf("the message is %+v", m)
	}
}

// The consumer's Backoff function takes precedence over the queue's backoff, which takes
// precedence over the default.
func TestBackoffPrecedence(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		backoff        func(*client.Delivery, error) time.Duration
		atLeast, below time.Duration
	}{
		"queue":    {nil, 30 * time.Minute, 2 * time.Hour},
		"consumer": {func(*client.Delivery, error) time.Duration { return 3 * time.Hour }, 3 * time.Hour, 4 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSpool(t, address, client.Settings{RetryBackoff: &client.RetryBackoff{InitialSeconds: 3600, MaxSeconds: 3600}})
			_ = s.consumeOne(client.Consumer{Backoff: tt.backoff, Handle: func(context.Context, *client.Delivery) error { return errors.New("no") }})
			m := s.messages()[0]
			if delay := m.VisibleAt.Sub(m.CreatedAt); delay < tt.atLeast || delay >= tt.below {
				t.Errorf("the retry is due after %v", delay)
			}
		})
	}
}

// A handler's panic is reported even if the lease was lost.
func TestPanicAfterLostLease(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	reported := s.consumeOne(client.Consumer{LeaseFor: 2 * time.Second, Handle: func(ctx context.Context, d *client.Delivery) error {
		_ = s.Discard(t.Context(), d.Lease) // Discard fails only if the lease has expired, so the lease is lost either way.
		<-ctx.Done()
		panic("oops")
	}})
	if !errors.Is(reported, client.ErrLeaseLost) || !strings.Contains(reported.Error(), "panic: oops") {
		t.Errorf("the consumer reported %v", reported)
	}
}

// A shutdown releases the messages that were leased by a receive whose response never arrived.
func TestShutdownDuringLostReceive(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	s.send(make([]client.Message, 6)...)
	var polls atomic.Int32
	c := newClient(t, func(c *client.Config) {
		c.Spool = s.name
		c.Transport = transportFunc(func(r *http.Request) (*http.Response, error) {
			res, err := http.DefaultTransport.RoundTrip(r)
			isPoll := strings.Contains(r.URL.Path, "/recv") && !r.URL.Query().Has("leasesOnly")
			if err != nil || !isPoll || polls.Add(1) == 1 { // The first receive is not a batch.
				return res, err
			}
			res.Body.Close()
			<-r.Context().Done() // The response never arrives.
			return nil, r.Context().Err()
		})
	})
	consume(t, client.Consumer{Client: c, Queue: "q", Workers: 5, Handle: succeed}, func(s client.Stats) bool { return s.AckedTotal == 1 && s.Pending >= 4 })
	if stats := s.stats(); stats.Visible != 5 || stats.ReleasedTotal < 4 {
		t.Errorf("the queue is %+v", stats)
	}
}

// An error callback that blocks does not keep the message from being settled.
func TestBlockedCallback(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	s.send(client.Message{})
	unblock := make(chan struct{})
	consume(t, client.Consumer{
		Client: s.Client, Queue: "q", OnError: func(error) { <-unblock },
		Handle: func(context.Context, *client.Delivery) error { return client.Permanent(errors.New("no")) },
	}, func(s client.Stats) bool {
		if s.Failed == 1 {
			close(unblock)
		}
		return s.Failed == 1
	})
}

// A duplicate input is acked if its handler passes on the error which says that its successor is stored.
func TestKnownSuccessor(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	s.create("bills", client.Settings{})
	for range 2 {
		must(t, s.consumeOne(client.Consumer{Handle: func(ctx context.Context, d *client.Delivery) error {
			if _, err := s.AckAndSend(ctx, d.Lease, "bills", client.Message{Key: "bill"}); err != nil {
				return err
			}
			return client.ErrSettled
		}}))
	}
	if q, err := s.QueueCounts(t.Context(), "q"); err != nil || q.Stats.AckedTotal != 2 {
		t.Errorf("the queue is %+v, %v", q.Stats, err)
	}
}
