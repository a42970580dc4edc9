package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

func sendBatch(c *call) *problem {
	if c.query.handle && !c.needSealer() {
		return problemNoState
	}
	encoding := c.requestEncoding()
	items, p := encoding.decodeSends(c.payload, c.s.maxPayloadBytes)
	if p != nil {
		return p
	}
	c.keyed = slices.ContainsFunc(items, func(item sendItem) bool { return item.keyed })
	c.noteIgnoredKey()
	b := c.planSends(items)
	c.carryOut(b, encoding, func(r *fsm.Result) itemAnswer {
		switch {
		case r.Code == fsm.CodeDuplicate:
			return itemAnswer{status: http.StatusOK, id: r.ID}
		case c.query.handle:
			return itemAnswer{status: http.StatusCreated, id: r.ID, handle: c.sealer.Seal(tokenOf(fsm.Handle, r))}
		default:
			return itemAnswer{status: http.StatusCreated, id: r.ID}
		}
	})
	return nil
}

// planSends makes the commands of a send-batch. The items of a group form one command, at the
// place of the first, so that the cluster cannot reject one of them and store its successor.
func (c *call) planSends(items []sendItem) *batch {
	b, trace := newBatch(len(items)), c.sendersTrace()
	fill := func(command *fsm.Command, item *sendItem) {
		command.Op, command.Spool, command.Queue = fsm.OpSend, c.spool, c.queue
		command.DelaySeconds, command.Payload, command.Envelope = item.delaySeconds, item.payload, item.envelope
		command.Keyed, command.Key = item.keyed, item.key
		command.Trace = cmp.Or(item.trace, trace)
	}
	groups := groupItems(items)
	for i := range items {
		switch item, members := &items[i], groups[items[i].group]; {
		case item.fault != nil:
			b.refuse(i, item.fault)
		case len(members) <= 1:
			fill(b.add(i), item)
		case members[0] == i:
			sends := make([]fsm.Command, len(members))
			for n, member := range members {
				fill(&sends[n], &items[member])
			}
			*b.add(i) = fsm.SendInOrder(sends)
			if b.ordered == nil {
				b.ordered = make(map[int][]int)
			}
			b.ordered[i] = members
		}
	}
	return b
}

// groupItems returns the places of each group's items, up to its first invalid one. It marks
// the items after that as rejected.
func groupItems(items []sendItem) (groups map[string][]int) {
	var broken map[string]bool
	for i := range items {
		item := &items[i]
		if item.group == "" {
			continue
		}
		if groups == nil {
			groups, broken = make(map[string][]int), make(map[string]bool)
		}
		switch {
		case broken[item.group]:
			item.fault = cmp.Or(item.fault, problemPredecessorFailed)
		case item.fault != nil:
			broken[item.group] = true
		default:
			groups[item.group] = append(groups[item.group], i)
		}
	}
	return groups
}

func settleBatch(c *call) *problem {
	if !c.needSealer() {
		return problemNoState
	}
	encoding := c.requestEncoding()
	items, p := encoding.decodeSettles(c.payload)
	if p != nil {
		return p
	}
	b := newBatch(len(items))
	for i := range items {
		item := &items[i]
		if item.fault != nil {
			b.refuse(i, item.fault)
			continue
		}
		token, err := c.sealer.Open(fsm.Lease, item.lease)
		if err != nil {
			b.refuse(i, problemInvalidToken)
			continue
		}
		command := b.add(i)
		command.Op, command.Spool, command.Token, command.DelaySeconds = item.op, c.spool, token, item.delaySeconds
		command.HasDelay, command.Reason = item.hasDelay && item.op == fsm.OpNack, item.reason
		command.HasLease, command.LeaseSeconds = item.leaseSeconds > 0, item.leaseSeconds
		command.Repeatable = c.query.repeatable && item.op != fsm.OpRenew
	}
	// Only a renewal has a time in its result.
	c.carryOut(b, encoding, func(r *fsm.Result) itemAnswer {
		return itemAnswer{status: http.StatusNoContent, leaseExpiresAtMs: r.LeaseExpiresAtMs}
	})
	return nil
}

func receiveBatch(c *call) *problem {
	if c.query.given&paramMax.bit() == 0 {
		return badRequest("The query parameter max, the maximum number of messages to receive, is missing")
	}
	count := uint32(c.query.max)
	return c.receiveWith(max(c.s.maxDeliveredBytes, c.s.maxPayloadBytes), func(ctx context.Context) (fsm.Result, error) {
		if c.query.given&receiveOptions != 0 || c.query.perGroup > 1 {
			command := c.receiveCommand(fsm.OpReceiveMany)
			command.Count, command.MaxBytes = count, uint32(c.s.maxDeliveredBytes)
			return c.s.delivery.ReceiveWith(ctx, command)
		}
		return c.s.broker.ReceiveMany(ctx, c.spool, c.queue, count, uint32(c.s.maxDeliveredBytes))
	}, func(r *fsm.Result) error {
		encoding := c.answerEncoding()
		deliveries := make([]delivery, len(r.Deliveries))
		for i := range r.Deliveries {
			d := &r.Deliveries[i]
			deliveries[i] = delivery{d, c.sealer.Seal(leaseOf(d))}
			c.linkTo(d.Trace)
		}
		c.items = len(deliveries)
		if i := slices.IndexFunc(deliveries, func(d delivery) bool { return d.LeaseExpiresAtMs != 0 }); i >= 0 {
			c.setLeaseRemaining(r, deliveries[i].LeaseExpiresAtMs) // the deadlines differ only in a replay
		}
		c.setRetryBackoff(r)
		if err := c.answerEncoded(encoding, encoding.encodeDeliveries(deliveries)); err != nil {
			return err
		}
		c.s.metrics.items.WithLabelValues(c.op.name, outcomeOK).Add(float64(len(deliveries)))
		return c.flush()
	})
}

// leaseOf names a delivery.
func leaseOf(d *fsm.Delivery) fsm.Token {
	return fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
}
