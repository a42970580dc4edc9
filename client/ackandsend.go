package client

import (
	"context"
	"errors"
	"net/url"
)

// AckAndSend atomically acks a delivery and stores a message in a queue of the same
// spool. It uses up the lease, so it is safe to retry even without a deduplication key.
// Its errors mean the same as those of [Client.Ack]. If the message's key is already known, the error is
// [DedupClaimed] and nothing is acked. A [Consumer] acks the delivery if its handler returns that error.
func (c *Client) AckAndSend(ctx context.Context, lease, queue string, m Message) (Sent, error) {
	return c.wrapSend(ctx, operationSend, queue, m, func(ctx context.Context, m Message) (Sent, error) {
		return c.ackAndSend(ctx, target{headerQueue, queue}, ackAndSend{lease, m})
	})
}

// target is the queue or the topic of an ack-and-send.
type target struct {
	header string // headerQueue or headerTopic
	name   string
}

type ackAndSend struct {
	lease   string
	message Message
}

func (c *Client) ackAndSend(ctx context.Context, to target, a ackAndSend) (sent Sent, err error) {
	m := a.message
	if len(m.Provenance) > 0 {
		return Sent{}, invalid(errors.New("a message with a provenance cannot be sent together with an ack"))
	}
	end := c.beginSettlement(ctx, a.lease, OpAck)
	defer func() { end(err == nil) }()
	if !c.mayShare(ctx) || !m.fitsSharedRequest() {
		return c.post(ctx, c.ackAndSendCall(to, a), m)
	}
	p := c.newAttemptSchedule()
	shared := c.shared.ackAndSends.share(ctx, c, operation[ackAndSend]{
		lane: to.header + " " + to.name, item: ackAndSend{a.lease, m.clone()}, size: m.size(),
		batch: func(all []ackAndSend) batch { return c.ackAndSendBatch(to, all) },
	})
	if shared.succeeded() {
		return m.sentIn(shared.outcome), nil
	}
	return m.sent(c.complete(ctx, p, c.ackAndSendCall(to, a), shared))
}

func (c *Client) ackAndSendCall(to target, a ackAndSend) call {
	k := a.message.call(c.inSpool("/ack-and-send"))
	k.effect = once
	k.header.Set(headerLease, a.lease)
	k.header.Set(to.header, to.name)
	return c.repeatable(k)
}

func (c *Client) ackAndSendBatch(to target, all []ackAndSend) batch {
	return batch{
		size:   func(i int) int { return all[i].message.size() },
		effect: func(int) effect { return once },
		call: func(items []int) call {
			body := appendBatch(nil, batchAckAndSends, items, func(b []byte, i int) []byte { return all[i].append(b) })
			k := batchCall(c.inSpool("/ack-and-send-batch"), url.Values{}, body)
			k.header.Set(to.header, to.name)
			return c.repeatable(k)
		},
	}
}
