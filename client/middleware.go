package client

import (
	"cmp"
	"context"
	"errors"
	"log"
	"maps"
	"slices"
	"sync"
)

// Middleware wraps a client's sends and the handlers of its consumers. Either function may be nil.
//
// Each function calls next with ctx, or with a context derived from it. A second call only returns the first
// call's result. If a function returns without calling next, the send or the attempt fails.
type Middleware struct {
	// Send wraps one call that sends or publishes, with all of its retries, in the caller's goroutine. Once next
	// has run, the caller gets its result. Another error is only logged, because the caller might send again.
	Send func(ctx context.Context, s Sending, next func(context.Context) ([]Result, error)) error
	// Handle wraps one call of [Consumer.Handle], in the handler's goroutine. An error replaces the handler's
	// result, but nil does not turn a failure into an ack.
	Handle func(ctx context.Context, queue string, d *Delivery, next func(context.Context) error) error
}

// Sending describes a call that sends or publishes.
type Sending struct {
	Operation   string    // "send" to a queue, or "publish" to a topic
	Destination string    // the name of the queue or topic
	Messages    []Message // copies of the caller's messages, whose fields middleware may set
}

const (
	operationSend    = "send"
	operationPublish = "publish"
)

var (
	errNextSkipped  = errors.New("a middleware returned without calling next")
	errNextPanicked = errors.New("a middleware recovered from a panic")
)

type sendFunc func(context.Context, []Message) ([]Result, error)

// wrapBatch calls send inside the client's middleware.
func (c *Client) wrapBatch(ctx context.Context, s Sending, send sendFunc) ([]Result, error) {
	if len(c.config.Middleware) > 0 {
		s.Messages = slices.Clone(s.Messages)
		for i := range s.Messages {
			s.Messages[i].Attributes = maps.Clone(s.Messages[i].Attributes)
		}
	}
	return sendThrough(ctx, c.config.Middleware, s, send)
}

// wrapSend is like [Client.wrapBatch] for one message.
func (c *Client) wrapSend(ctx context.Context, operation, destination string, m Message, send func(context.Context, Message) (Sent, error)) (Sent, error) {
	results, err := c.wrapBatch(ctx, Sending{operation, destination, []Message{m}}, func(ctx context.Context, one []Message) ([]Result, error) {
		sent, err := send(ctx, one[0])
		return []Result{{sent, err}}, err
	})
	return results[0].Sent, err
}

func sendThrough(ctx context.Context, chain []Middleware, s Sending, send sendFunc) ([]Result, error) {
	if len(chain) == 0 {
		return send(ctx, s.Messages)
	}
	if chain[0].Send == nil {
		return sendThrough(ctx, chain[1:], s, send)
	}
	var first sync.Once
	results, err := s.failAll(&Error{Outcome: Unknown, Message: "A middleware recovered from a panic during the send."})
	own := chain[0].Send(ctx, s, func(ctx context.Context) ([]Result, error) {
		first.Do(func() { results, err = sendThrough(ctx, chain[1:], s, send) })
		return slices.Clone(results), err
	})
	first.Do(func() {
		cause := cmp.Or(own, errNextSkipped)
		results, err = s.failAll(&Error{Outcome: Refused, Message: "Not sent: " + cause.Error(), cause: cause})
	})
	if own != nil && err == nil {
		log.Printf("spoolraft: a middleware failed after a successful send to %s: %v", s.Destination, own)
	}
	return results, err
}

func (s Sending) failAll(err error) ([]Result, error) {
	return slices.Repeat([]Result{{Err: err}}, len(s.Messages)), err
}

// handleThrough calls the handler inside a chain of middleware. The context waiting ends when the consumer abandons it.
func (c *Consumer) handleThrough(ctx, waiting context.Context, chain []Middleware, d *Delivery) error {
	if len(chain) == 0 {
		return c.Handle(ctx, d)
	}
	if chain[0].Handle == nil {
		return c.handleThrough(ctx, waiting, chain[1:], d)
	}
	var first sync.Once
	err := errNextPanicked
	own := chain[0].Handle(ctx, c.Queue, d, func(ctx context.Context) error {
		first.Do(func() { err = cmp.Or(c.handleThrough(ctx, waiting, chain[1:], d), waiting.Err()) })
		return err
	})
	first.Do(func() { err = errNextSkipped })
	return cmp.Or(own, err)
}
