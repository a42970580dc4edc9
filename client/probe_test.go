package client_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

type cuttableTransport struct{ cut atomic.Bool }

func (c *cuttableTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if c.cut.Load() {
		return nil, errors.New("the link is cut")
	}
	return http.DefaultTransport.RoundTrip(r)
}

func TestProbesOfABusyConsumer(t *testing.T) {
	var link cuttableTransport
	c := newClient(t, func(c *client.Config) { c.Transport = &link })
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	consumer := client.Consumer{Client: c, Queue: newQueue(t, c, client.Settings{})}
	expect := func(when string, alive, ready bool) {
		if err := eventually(t.Context(), func() error {
			if consumer.Alive() != alive || consumer.Ready(t.Context()) != ready {
				return errors.New("the probes are wrong " + when)
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
	}
	consumer.Handle = func(context.Context, *client.Delivery) error {
		expect("at work", true, true)
		link.cut.Store(true)
		expect("in an outage", true, false)
		link.cut.Store(false)
		stop()
		expect("during the shutdown", true, false)
		return nil
	}
	_, err := c.Send(ctx, consumer.Queue, client.Message{})
	if err := errors.Join(err, consumer.Run(ctx)); err != nil {
		t.Fatal(err)
	}
	expect("after the shutdown", false, false)
}
