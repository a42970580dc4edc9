package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

type nextSend = func(context.Context) ([]client.Result, error)

// overwritingTransport replaces the trace context of each request, as HTTP instrumentation does.
type overwritingTransport struct{}

func (overwritingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Traceparent", "00-11111111111111111111111111111111-1111111111111111-01")
	return http.DefaultTransport.RoundTrip(r)
}

func TestMiddlewareWrapsEverySendOnce(t *testing.T) {
	const trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
	var operations []string
	careless := client.Middleware{Send: func(ctx context.Context, s client.Sending, next nextSend) error {
		operations, s.Messages[0].Traceparent = append(operations, s.Operation), trace
		_, _ = next(ctx)
		_, _ = next(ctx)
		return errors.New("too late")
	}}
	c := newClient(t, func(c *client.Config) {
		c.Middleware, c.Transport = []client.Middleware{{}, careless}, overwritingTransport{}
	})
	ctx, name, batch := t.Context(), newQueue(t, c, client.Settings{}), []client.Message{{}}
	ok := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ok(c.CreateTopic(ctx, "wrapped", client.TopicSettings{}))
	ok(c.Subscribe(ctx, "wrapped", name, client.SubscribeOptions{}))
	receive := func(want int) []*client.Delivery {
		t.Helper()
		all, err := c.ReceiveBatch(ctx, name, 10, 0)
		if err != nil || len(all) != want {
			t.Fatalf("received %d messages, want %d: %v", len(all), want, err)
		}
		for _, d := range all {
			if d.Traceparent != trace {
				t.Errorf("message %s has the trace %q", d.ID, d.Traceparent)
			}
		}
		return all
	}
	ok(c.Send(ctx, name, batch[0]))
	ok(c.Publish(ctx, "wrapped", batch[0]))
	ok(c.SendBatch(ctx, name, batch))
	ok(c.PublishBatch(ctx, "wrapped", batch))
	leased := receive(4)
	ok(c.AckAndSend(ctx, leased[0].Lease, name, batch[0]))
	ok(c.AckAndPublish(ctx, leased[1].Lease, "wrapped", batch[0]))
	receive(2)
	if fmt.Sprint(operations) != "[send publish send publish send publish]" || batch[0].Traceparent != "" {
		t.Errorf("the middleware saw %v, and the caller's message is %+v", operations, batch[0])
	}
}

func TestMiddlewareCannotDropASend(t *testing.T) {
	skip := client.Middleware{Send: func(context.Context, client.Sending, nextSend) error { return nil }}
	c := newClient(t, func(c *client.Config) { c.Middleware = []client.Middleware{skip} })
	if _, err := c.Send(t.Context(), newQueue(t, c, client.Settings{}), client.Message{}); !errors.Is(err, client.Refused) {
		t.Errorf("the error is %v", err)
	}
}

func TestMiddlewareCannotAckUnfinishedWork(t *testing.T) {
	careless := client.Middleware{Handle: func(ctx context.Context, _ string, d *client.Delivery, next func(context.Context) error) error {
		defer func() { _ = recover() }()
		if string(d.Payload) != "skip" {
			_ = next(ctx)
		}
		return nil
	}}
	c := newClient(t, func(c *client.Config) { c.Middleware = []client.Middleware{{}, careless} })
	for payload, want := range map[string]string{
		"skip": "a middleware returned without calling next", "panic": "a middleware recovered from a panic", "fail": "failed",
	} {
		t.Run(payload, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			var got error
			consumer := client.Consumer{Client: c, Queue: newQueue(t, c, client.Settings{}), OnError: func(err error) { got = err; stop() }}
			consumer.Handle = func(context.Context, *client.Delivery) error {
				if stop(); payload == "panic" {
					panic(payload)
				}
				return errors.New("failed")
			}
			_, err := c.Send(ctx, consumer.Queue, client.Message{Payload: []byte(payload)})
			if err := errors.Join(err, consumer.Run(ctx)); err != nil || fmt.Sprint(got) != want {
				t.Errorf("the attempt ended with %v, and the consumer with %v", got, err)
			}
		})
	}
}
