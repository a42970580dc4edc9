package client_test

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// However a callback fails, the consumer's single worker must settle its message and continue with the
// next one.
func TestFailingCallbacks(t *testing.T) {
	t.Parallel()
	for how, fail := range map[string]func(*testing.T){
		"panic":  func(*testing.T) { panic("oops") },
		"goexit": func(*testing.T) { runtime.Goexit() },
		"block":  func(t *testing.T) { <-t.Context().Done() },
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := newSpool(t, address, client.Settings{MaxRetries: new(0)})
			s.send(client.Message{Payload: []byte("bad")}, client.Message{})
			var receives atomic.Int32
			consumer := client.Consumer{
				Queue: "q",
				Client: newClient(t, func(c *client.Config) {
					c.Spool, c.OnRetry = s.name, func(*client.Error) { fail(t) }
					c.Transport = transportFunc(func(r *http.Request) (*http.Response, error) {
						res, err := http.DefaultTransport.RoundTrip(r)
						// Drop the response to the first receive, after the server has leased the first message. The transport is
						// a callback too, so it also panics or exits its goroutine in those test cases.
						if err == nil && strings.HasSuffix(r.URL.Path, "/recv") && receives.Add(1) == 1 {
							res.Body.Close()
							if how != "block" {
								fail(t)
							}
							return nil, errors.New("lost")
						}
						return res, err
					})
				}),
				Backoff: func(d *client.Delivery, _ error) time.Duration { d.Lease = ""; fail(t); return 0 },
				OnError: func(error) { fail(t) },
				Handle: func(_ context.Context, d *client.Delivery) error {
					if len(d.Payload) > 0 {
						return errors.New("no")
					}
					return nil
				},
			}
			if how == "goexit" { // In this case, also test OnDeliveryError, which is called instead of OnError.
				consumer.OnDeliveryError = func(*client.Delivery, error) { fail(t) }
			}
			consume(t, consumer, func(s client.Stats) bool { return s.AckedTotal == 1 })
			if m := s.messages(); len(m) != 1 || m[0].FailedBy != "nack" || m[0].Reason != "no" {
				t.Errorf("the queue holds %+v", m)
			}
		})
	}
}

// The handler returns a nil pointer as its error, so unwrapping that error panics. The consumer must
// survive this.
func TestErrorThatPanics(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{MaxRetries: new(0)})
	_ = s.consumeOne(client.Consumer{Handle: func(context.Context, *client.Delivery) error { return (*fs.PathError)(nil) }})
	if m := s.messages()[0]; m.FailedBy != "nack" || !strings.HasPrefix(m.Reason, "panic: ") {
		t.Errorf("the message is %+v", m)
	}
}
