package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

func succeed(context.Context, *client.Delivery) error { return nil }

func sendOne(t *testing.T, c *client.Client, queue string) {
	t.Helper()
	if _, err := c.Send(t.Context(), queue, client.Message{Payload: []byte("x")}); err != nil {
		t.Fatal(err)
	}
}

// The consumer renews the lease, so a handler may run longer than the lease timeout.
func TestConsumerRenews(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	queue := newQueue(t, c, client.Settings{LeaseTimeoutSeconds: new(2)})
	sendOne(t, c, queue)
	consume(t, client.Consumer{Client: c, Queue: queue, Handle: func(ctx context.Context, d *client.Delivery) error {
		return eventually(ctx, func() error {
			page, err := c.Messages(ctx, queue, client.MessageList{})
			if err == nil && !page.Items[0].LeaseExpiresAt.After(d.LeaseExpiresAt.Add(time.Second)) {
				err = errors.New("the lease is as it was")
			}
			return err
		})
	}}, func(s client.Stats) bool { return s.AckedTotal == 1 })
}

// The handler's context is cancelled when the lease is lost, because another consumer may then receive the
// message.
func TestConsumerLosesLease(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	queue := newQueue(t, c, client.Settings{LeaseTimeoutSeconds: new(2)})
	sendOne(t, c, queue)
	told := make(chan error, 10)
	consume(t, client.Consumer{Client: c, Queue: queue, OnError: func(err error) { told <- err },
		Handle: func(ctx context.Context, d *client.Delivery) error {
			if err := c.Discard(t.Context(), d.Lease); err != nil {
				return err
			}
			<-ctx.Done()
			return context.Cause(ctx)
		}}, func(s client.Stats) bool { return s.DiscardedTotal == 1 })
	if err := <-told; !errors.Is(err, client.ErrLeaseLost) {
		t.Errorf("the consumer told of %v", err)
	}
}

// After a handler's own settlement, even a rejection of its lease neither cancels it nor is reported.
func TestHandlerOutlivesItsSettlement(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	for name, settle := range map[string]func(ctx context.Context, lease string) error{
		"ack": c.Ack, "fail": c.Fail, "discard": c.Discard, "another client": newClient(t).Ack,
		"another context": func(_ context.Context, lease string) error { return c.Ack(t.Context(), lease) },
		"postpone":        func(ctx context.Context, lease string) error { return c.Postpone(ctx, lease, time.Hour, "later") },
		"batch": func(ctx context.Context, lease string) error {
			_, err := c.SettleBatch(ctx, []client.Settle{{Lease: lease, Op: client.OpFail}})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			queue := newQueue(t, c, client.Settings{})
			sendOne(t, c, queue)
			running, stop := context.WithCancel(t.Context())
			defer stop()
			must(t, (&client.Consumer{Client: c, Queue: queue, OnError: func(err error) { t.Error(err) }, Handle: func(ctx context.Context, d *client.Delivery) error {
				defer stop()
				err := settle(ctx, d.Lease)
				if _, err := c.Renew(ctx, d.Lease); !errors.Is(err, client.StaleToken) {
					t.Errorf("the renewal got %v", err)
				}
				return errors.Join(err, context.Cause(ctx))
			}}).Run(running))
		})
	}
}

// The handler's result determines how the message is settled.
func TestConsumerSettles(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	queue := newQueue(t, c, client.Settings{MaxRetries: new(1)})
	sendOne(t, c, queue)
	consume(t, client.Consumer{Client: c, Queue: queue, Handle: func(context.Context, *client.Delivery) error {
		return errors.New("no")
	}}, func(s client.Stats) bool { return s.Failed == 1 && s.NackedTotal == 2 })
	sendOne(t, c, queue)
	consume(t, client.Consumer{Client: c, Queue: queue, Handle: func(ctx context.Context, d *client.Delivery) error {
		if err := c.Fail(ctx, d.Lease); err != nil {
			return err
		}
		return client.ErrSettled
	}}, func(s client.Stats) bool { return s.Failed == 2 && s.NackedTotal == 2 })
}

// At shutdown, a handler may finish its work. A handler that takes too long is cancelled, and
// its message is released without counting a retry.
func TestConsumerDrains(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	for name, tt := range map[string]struct {
		drain time.Duration
		want  client.Stats
	}{
		"finished": {time.Minute, client.Stats{AddedTotal: 1, AckedTotal: 1}},
		"cut":      {time.Millisecond, client.Stats{Total: 1, DataBytes: 1, Visible: 1, AddedTotal: 1, ReleasedTotal: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			queue := newQueue(t, c, client.Settings{})
			sendOne(t, c, queue)
			ctx, stop := context.WithCancel(t.Context())
			err := (&client.Consumer{Client: c, Queue: queue, DrainFor: tt.drain, Handle: func(work context.Context, _ *client.Delivery) error {
				stop()
				if tt.drain < time.Second {
					<-work.Done()
				}
				return work.Err()
			}}).Run(ctx)
			s, statsErr := c.Stats(t.Context(), client.List{}, queue)
			if err != nil || statsErr != nil || s.Queues.Items[0].Stats != tt.want {
				t.Errorf("it ended with %v, and the queue is %+v (%v), want %+v", err, s.Queues.Items, statsErr, tt.want)
			}
		})
	}
}

// The consumer stops with an error if its queue does not exist.
func TestConsumerStopsIfQueueIsMissing(t *testing.T) {
	t.Parallel()
	err := (&client.Consumer{Client: newClient(t), Queue: "nowhere", Workers: 3, Handle: succeed}).Run(t.Context())
	if !errors.Is(err, client.QueueNotFound) {
		t.Errorf("it ended with %v", err)
	}
}

// delivering returns a client of a fake server that delivers one message with the given lease
// length. The function settle handles every request that uses the lease. A lease below a second
// is offered again, because on a busy machine it can be in doubt before its handler starts.
func delivering(t *testing.T, lease time.Duration, settle http.HandlerFunc) *client.Client {
	var given atomic.Bool
	node, _ := scriptedServer(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // The server notices a disconnect only after it has read the body.
		switch {
		case !strings.Contains(r.URL.Path, "/recv"):
			settle(w, r)
		case given.Swap(true) && lease >= time.Second:
			<-r.Context().Done()
		default:
			response(200, "Spooler-Message-Id", "1-1", "Spooler-Lease", "l", "Spooler-Lease-Expires-At", "2026-01-02T03:04:35.678Z",
				"Spooler-Lease-Remaining-Ms", strconv.FormatInt(lease.Milliseconds(), 10))(w, r)
		}
	})
	return newClient(t, func(c *client.Config) { c.Nodes = []string{node} })
}

// The handler is cancelled when its lease expires, even if no server is reachable.
func TestLeaseExpiresWhileClusterIsUnreachable(t *testing.T) {
	for name, renew := range map[string]http.HandlerFunc{
		"unavailable": busy, "lost": hangUp, "hangs": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			err := (&client.Consumer{Client: delivering(t, 100*time.Millisecond, renew), Queue: "q", Handle: func(work context.Context, _ *client.Delivery) error {
				defer stop()
				<-work.Done()
				if cause := context.Cause(work); !errors.Is(cause, client.ErrLeaseLost) {
					t.Errorf("the handler is told %v", cause)
				}
				return nil
			}}).Run(ctx)
			if err != nil {
				t.Error(err)
			}
		})
	}
}

// A handler ends the lease of its own message, and a concurrent renewal then fails with stale_token. The
// failed renewal must not cancel the handler's request, which is still waiting for its response.
func TestRenewalDoesNotCancelSettlement(t *testing.T) {
	var renewals atomic.Int32
	c := delivering(t, 300*time.Millisecond, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/renew") {
			renewals.Add(1)
			refusal(410, "stale_token")(w, r)
			return
		}
		select {
		case <-time.After(200 * time.Millisecond): // A renewal is due by now.
		case <-r.Context().Done():
		}
		stored(w, r)
	})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	_ = (&client.Consumer{Client: c, Queue: "q", Handle: func(work context.Context, d *client.Delivery) error {
		defer stop()
		if _, err := c.AckAndSend(work, d.Lease, "next", client.Message{}); err != nil {
			t.Errorf("it happened, and the handler gets %v after %d renewals", err, renewals.Load())
		}
		return client.ErrSettled
	}}).Run(ctx)
}

// The consumer treats a response that comes from a proxy as a temporary failure, not as a rejection by the
// cluster.
func TestConsumerSurvivesProxyPages(t *testing.T) {
	for _, status := range []int{200, 302, 404, 408} {
		t.Run(strconv.Itoa(status), func(t *testing.T) {
			t.Parallel()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			node, _ := scriptedServer(t, response(status), func(w http.ResponseWriter, _ *http.Request) {
				stop()
				w.WriteHeader(204)
			})
			c := newClient(t, func(c *client.Config) { c.Nodes = []string{node} })
			err := (&client.Consumer{Client: c, Queue: "q", Handle: succeed}).Run(ctx)
			if err != nil {
				t.Errorf("it ended with %v", err)
			}
		})
	}
}

// The consumer cancels the handler after any response that means the lease is gone. This applies to
// responses to the consumer's renewals and to the handler's own requests.
func TestLeaseIsGone(t *testing.T) {
	t.Parallel()
	for kind, status := range map[string]int{"stale_token": 410, "invalid_token": 400, "spool_not_found": 404} {
		for name, lease := range map[string]time.Duration{"renewal": 3 * time.Second, "handler": time.Hour} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				t.Parallel()
				var rejections atomic.Int32
				c := delivering(t, lease, func(w http.ResponseWriter, r *http.Request) {
					rejections.Add(1)
					refusal(status, kind)(w, r)
				})
				ctx, stop := context.WithTimeout(t.Context(), time.Minute)
				defer stop()
				ended := make(chan error, 1)
				go func() {
					_ = (&client.Consumer{Client: c, Queue: "q", Handle: func(work context.Context, d *client.Delivery) error {
						if stop(); name == "handler" {
							_, _ = c.Renew(work, d.Lease)
						}
						<-work.Done()
						ended <- context.Cause(work)
						return client.ErrSettled
					}}).Run(ctx)
				}()
				if cause := <-ended; !errors.Is(cause, client.ErrLeaseLost) || rejections.Load() > 1 {
					t.Errorf("the handler ended with %v after %d rejections", cause, rejections.Load())
				}
			})
		}
	}
}

// Under a rate limit, the number of receives must grow with the number of messages, and not with the
// number of workers. This must hold even if a proxy drops the Prefer header, so that the server rejects a
// rate-limited receive instead of holding it until the limit allows a delivery.
func TestIdleWorkersCostNothing(t *testing.T) {
	t.Parallel()
	const messages, workers = 30, 100
	for name, waits := range map[string]bool{"held": true, "rejected": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSpool(t, address, client.Settings{RecvRateLimit: &client.RateLimit{IntervalMicros: 30_000, Burst: 1}})
			s.send(make([]client.Message, messages)...)
			var receives atomic.Int32
			c := newClient(t, func(c *client.Config) {
				c.Spool = s.name
				c.Transport = transportFunc(func(r *http.Request) (*http.Response, error) {
					if strings.Contains(r.URL.Path, "/recv") {
						receives.Add(1)
					}
					if !waits {
						r.Header.Del("Prefer")
					}
					return http.DefaultTransport.RoundTrip(r)
				})
			})
			consume(t, client.Consumer{Client: c, Queue: "q", Workers: workers, Handle: succeed}, func(s client.Stats) bool { return s.AckedTotal == messages })
			if n := receives.Load(); n == 0 || n >= 4*messages {
				t.Errorf("%d receives for %d messages", n, messages)
			}
		})
	}
}

// If the queue has enough messages, every worker gets one.
func TestEveryWorkerGetsAMessage(t *testing.T) {
	t.Parallel()
	const workers = 20
	s := newSpool(t, address, client.Settings{})
	s.send(make([]client.Message, workers)...)
	consume(t, client.Consumer{Client: s.Client, Queue: "q", Workers: workers, DrainFor: time.Millisecond,
		Handle: func(ctx context.Context, _ *client.Delivery) error {
			<-ctx.Done()
			return ctx.Err()
		}}, func(s client.Stats) bool { return s.Pending == workers })
}
