package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/receipt"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
)

// sendBatch stores messages in the queue that the URL path names, or publishes them to the topic that it
// names.
func sendBatch(c *request) *problem {
	if c.query.handle && !c.loadSealer() {
		return problemNoState
	}
	encoding := batch.ForContentType(c.r.Header["Content-Type"])
	items, p := decodeItems(c, encoding.DecodeSends)
	if p != nil {
		return p
	}
	if p := c.authorizeProvenance(items); p != nil {
		return p
	}
	trace := c.senderTrace()
	for i := range items {
		if item := &items[i]; item.Err == nil {
			if p := c.checkSize(&item.Send); p != nil {
				item.Err = p
				continue
			}
			addProvenance(item)
			item.Trace = cmp.Or(item.Trace, trace)
		}
	}
	if p := c.keyItems(items); p != nil {
		return p
	}
	call, p := c.readCall(len(items))
	if p != nil {
		return p
	}
	b := c.planSends(items, &call)
	return c.runBatch(b, encoding, func(item int, r *fsm.Result) batch.Result {
		c.warnIfUngrouped(r)
		status := http.StatusCreated
		if r.Code == fsm.CodeDuplicate {
			status = http.StatusOK
		}
		return batch.Result{Status: status, ID: r.ID, Handle: c.handleFor(r, call.name != nil && !items[item].Keyed)}
	})
}

// planSends builds the commands of a send-batch. All items of one group become a single command, at
// the position of the group's first item. The cluster therefore cannot reject one item and still store
// a later item of that group.
func (c *request) planSends(items []batch.Send, call *namedCall) *batchPlan {
	b := newBatchPlan(len(items))
	fill := func(command *fsm.Command, i int) {
		command.Op, command.Spool, command.Queue, command.Topic = fsm.OpSend, c.spool, c.queue, c.topic
		items[i].Fill(command)
		call.mark(command, i)
	}
	groups := groupItems(items)
	for i := range items {
		switch item, members := &items[i], groups[items[i].GroupKey]; {
		case item.Err != nil:
			b.reject(i, problemOfInput(item.Err))
		case len(members) <= 1:
			fill(b.add(i), i)
		case members[0] == i:
			sends := make([]fsm.Command, len(members))
			for n, member := range members {
				fill(&sends[n], member)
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

// groupItems returns the item indexes of each message group, by its key. If a group has an invalid item, that group's
// list ends before the item. groupItems then sets an error on the group's later items, so that they are
// rejected too.
func groupItems(items []batch.Send) (groups map[string][]int) {
	var broken map[string]bool
	for i := range items {
		item := &items[i]
		if item.GroupKey == "" {
			continue
		}
		if groups == nil {
			groups, broken = make(map[string][]int), make(map[string]bool)
		}
		switch {
		case broken[item.GroupKey]:
			item.Err = cmp.Or[error](item.Err, problemPredecessorFailed)
		case item.Err != nil:
			broken[item.GroupKey] = true
		default:
			groups[item.GroupKey] = append(groups[item.GroupKey], i)
		}
	}
	return groups
}

func settleBatch(c *request) *problem {
	if !c.loadSealer() {
		return problemNoState
	}
	encoding := batch.ForContentType(c.r.Header["Content-Type"])
	items, p := decodeItems(c, encoding.DecodeSettlements)
	if p != nil {
		return p
	}
	b := newBatchPlan(len(items))
	keepsPlace := c.prefers(preferPlace)
	guards := c.wantsGuard()
	for i := range items {
		item := &items[i]
		if item.Err != nil {
			b.reject(i, problemOfInput(item.Err))
			continue
		}
		token, err := c.sealer.Open(fsm.Lease, receipt.Token(item.Lease))
		if err != nil {
			b.reject(i, problemInvalidToken)
			continue
		}
		command := b.add(i)
		command.Op, command.Spool, command.Token, command.DelaySeconds = item.Op, c.spool, token, item.DelaySeconds
		command.HasDelay, command.Reason = item.HasDelay && item.Op == fsm.OpNack, item.Reason
		command.HasLease, command.LeaseSeconds = item.LeaseSeconds > 0, item.LeaseSeconds
		command.Repeatable = c.query.repeatable && item.Op != fsm.OpRenew
		command.KeepRetention = item.Postpones
		command.KeepPlace = item.Op == fsm.OpRelease && !item.Postpones && keepsPlace
		command.Guard = item.Op == fsm.OpRenew && guards
	}
	c.traceQueueOfAll(b.commands)
	hasRemaining := false
	return c.runBatch(b, encoding, func(_ int, r *fsm.Result) batch.Result {
		if isFirstDeadline := r.LeaseExpiresAtMs != 0 && !hasRemaining; isFirstDeadline { // Only a renewal has a deadline.
			c.setLeaseRemaining(r, r.LeaseExpiresAtMs)
			hasRemaining = true
		}
		return batch.Result{Status: http.StatusNoContent, LeaseExpiresAtMs: r.LeaseExpiresAtMs}
	})
}

func receiveBatch(c *request) *problem {
	if c.query.given&paramMax.bit() == 0 {
		return badRequest("The query parameter max, the maximum number of messages to receive, is missing")
	}
	ahead, p := c.readAhead()
	if p != nil {
		return p
	}
	count := min(uint32(c.query.max)+ahead, fsm.MaxReceiveCount)
	maxBytes := max(c.s.maxPayloadBytes, min(int64(count)*c.s.maxPayloadBytes, c.s.maxDeliveredBytes))
	return c.receiveWith(maxBytes, func(ctx context.Context) (fsm.Result, error) {
		if c.hasReceiveOptions() || ahead > 0 {
			command := c.receiveCommand(fsm.OpReceiveMany)
			if ahead > 0 {
				command.Slots = uint32(c.query.max)
			}
			command.Count, command.MaxBytes = count, uint32(c.s.maxDeliveredBytes)
			return c.s.broker.ReceiveWith(ctx, command)
		}
		return c.s.broker.ReceiveMany(ctx, c.spool, c.queue, count, uint32(c.s.maxDeliveredBytes))
	}, func(r *fsm.Result) error {
		encoding := batch.ForAccept(c.r.Header["Accept"])
		deliveries := make([]batch.Delivery, len(r.Deliveries))
		for i := range r.Deliveries {
			d := sqs.AsSeen(&r.Deliveries[i])
			if c.query.leasesOnly {
				d = &fsm.Delivery{ID: d.ID, Moves: d.Moves, Retries: d.Retries, LeaseExpiresAtMs: d.LeaseExpiresAtMs}
			}
			deliveries[i] = batch.Delivery{Delivery: d, Lease: c.sealer.Seal(leaseOf(d))}
			c.linkTo(d.Trace)
		}
		// Base64 and ordinary JSON escapes enlarge the payloads by less than half. The request may therefore
		// reserve up to 1.5 times maxBytes for the encoded response without waiting. For a larger response, it
		// waits for memory.
		body := encoding.EncodeDeliveries(deliveries, func(bytes int) bool { return c.reserveEncoded(int64(bytes), maxBytes*3/2) })
		if body == nil {
			return c.rejectGranted()
		}
		c.items = len(deliveries)
		if i := slices.IndexFunc(deliveries, func(d batch.Delivery) bool { return d.LeaseExpiresAtMs != 0 }); i >= 0 {
			// The header for the remaining lease time can describe only one lease, so use the first lease that has a
			// deadline. The leases of a batch normally have the same deadline. They can differ only if the request
			// repeats an earlier receive with the same idempotency key (receive key), and so gets that receive's
			// leases.
			c.setLeaseRemaining(r, deliveries[i].LeaseExpiresAtMs)
		}
		c.setRetryBackoff(r)
		if len(r.Deliveries) == 1 {
			c.setAlone(r.Deliveries[0].Retries, r.Deliveries[0].Reason)
		}
		if slices.ContainsFunc(deliveries, func(d batch.Delivery) bool { return sqs.HasFields(d.Envelope, d.Publication) }) {
			c.set(headerSQSOmitted, "true")
		}
		if err := c.respondBatch(encoding, body); err != nil {
			return err
		}
		c.s.metrics.items.WithLabelValues(c.op.name, outcomeOK).Add(float64(len(deliveries)))
		return c.flush()
	})
}

// leaseOf returns the lease token of a delivery.
func leaseOf(d *fsm.Delivery) fsm.Token {
	return fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
}
