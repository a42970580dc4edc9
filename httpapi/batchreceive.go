package httpapi

import (
	"context"
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
)

// batchReceive is a request for several messages.
type batchReceive struct {
	*request
	ahead    uint32
	count    uint32 // includes those ahead
	maxBytes int64  // of the payloads that it may get

	// A settlement in the body is or may be stored. The response must then not be a refusal, which says that nothing
	// was changed.
	mayHaveSettled bool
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
	b := &batchReceive{request: c, ahead: ahead, count: count, maxBytes: maxBytes}
	if c.payload != "" {
		return b.settleAndReceive()
	}
	return c.receiveWith(maxBytes, b.try, b.deliverAll)
}

func (c *batchReceive) try(ctx context.Context) (fsm.Result, error) {
	if c.hasReceiveOptions() || c.ahead > 0 {
		return c.s.broker.ReceiveWith(ctx, c.command())
	}
	return c.s.broker.ReceiveMany(ctx, c.spool, c.queue, c.count, uint32(c.s.maxDeliveredBytes))
}

func (c *batchReceive) command() *fsm.Command {
	command := c.receiveCommand(fsm.OpReceiveMany)
	if c.ahead > 0 {
		command.Slots = uint32(c.query.max)
	}
	command.Count = c.count
	command.MaxBytes = uint32(c.s.maxDeliveredBytes)
	return command
}

// headerSettled says that all settlements in the body of a receive are stored.
const headerSettled = "Spoolraft-Settled"

// settleAndReceive proposes the settlements in the body together with the receive, so that they share a log entry. A
// settlement must not wait, so the receive is left out if there is no memory for its response.
func (c *batchReceive) settleAndReceive() *problem {
	if c.query.waitSeconds > 0 {
		return badRequest("A receive with settlements in its body cannot wait, so it needs waitSeconds=0")
	}
	if p := c.beginReceive(); p != nil {
		return p
	}
	items, p := decodeItems(c.request, batch.ForContentType(c.r.Header["Content-Type"]).DecodeSettlements)
	if p != nil {
		return p
	}
	commands := c.planSettlements(items, true).commands
	settlements := len(commands)
	if settlements < len(items) {
		return badRequest("A settlement in the body is invalid, and settle-batch reports which")
	}
	c.traceSettlements(settlements)
	receives := c.responseMemory.TryGrow(c.maxBytes, c.maxBytes)
	if receives {
		commands = append(commands, *c.command())
	}
	outcomes := c.s.broker.DoAll(c.receiveContext(c.maxBytes), commands)
	c.itemMemory.Set(0)
	c.reportSettled(outcomes[:settlements])
	c.mayHaveSettled = slices.ContainsFunc(outcomes[:settlements], c.mayHaveSucceeded)
	received := &fsm.Outcome{Result: fsm.Result{Code: fsm.CodeEmpty}}
	if receives && !c.leavesRefusalToNextReceive(outcomes[settlements]) {
		received = &outcomes[settlements]
	}
	c.reserveOnly(&received.Result)
	return c.finishReceive(&received.Result, received.Err, c.deliverAll)
}

// leavesRefusalToNextReceive reports whether a receive was refused, but must be answered as if the queue were empty.
func (c *batchReceive) leavesRefusalToNextReceive(received fsm.Outcome) bool {
	longPollCanWait := received.Result.Code == fsm.CodeRateLimited
	wouldDenySettlements := c.mayHaveSettled && !c.mayHaveSucceeded(received)
	return longPollCanWait || wouldDenySettlements
}

func (c *batchReceive) mayHaveSucceeded(o fsm.Outcome) bool {
	p := c.problemOfOutcome(&o)
	return p == nil || p == problemUnconfirmed
}

// reportSettled sets [headerSettled] if no settlement has failed. The client repeats them otherwise, and they are counted then.
func (c *batchReceive) reportSettled(outcomes []fsm.Outcome) {
	for i := range outcomes {
		if c.problemOfOutcome(&outcomes[i]) != nil {
			return
		}
	}
	c.set(headerSettled, "true")
	c.s.metrics.items.WithLabelValues("settle_batch", outcomeOK).Add(float64(len(outcomes)))
}

func (c *batchReceive) deliverAll(r *fsm.Result) error {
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
	body := encoding.EncodeDeliveries(deliveries, func(bytes int) bool { return c.reserveEncoded(int64(bytes), c.maxBytes*3/2) })
	if body == nil {
		return c.withholdGranted()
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
	c.setCrashTerms(r)
	c.setMaxResult(r)
	if slices.ContainsFunc(deliveries, func(d batch.Delivery) bool { return sqs.HasFields(d.Envelope, d.Publication) }) {
		c.set(headerSQSOmitted, "true")
	}
	if err := c.respondBody(http.StatusOK, encoding.MediaType(), body...); err != nil {
		return err
	}
	c.s.metrics.items.WithLabelValues(c.op.name, outcomeOK).Add(float64(len(deliveries)))
	return c.flush()
}

// withholdGranted is like [request.rejectGranted], but does not deny the settlements.
func (c *batchReceive) withholdGranted() error {
	if c.mayHaveSettled && !c.hasReceiveKey() {
		c.respondEmpty()
		return errNoMemory
	}
	return c.rejectGranted()
}

// leaseOf returns the lease token of a delivery.
func leaseOf(d *fsm.Delivery) fsm.Token {
	return fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
}
