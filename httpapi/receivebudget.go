package httpapi

import (
	"context"
	"math"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file reserves the memory for the response to a receive. A receive cannot know what it will get, so it
// reserves the largest response before it leases anything. Only a few such reservations fit at once, and idle
// consumers must not make the others wait for them.

// receiveWithinBudget reserves maxBytes, tries a receive, and reduces the reservation to the size of the result.
// The parameter woken says that a long poll was told of a message.
//
// A receive for which this node knows no message never waits for memory in vain. If it cannot have the memory at
// once, it first asks the leader whether it would get anything. Unless it was woken, it also leaves half of the
// memory to others.
func (c *request) receiveWithinBudget(maxBytes int64, woken bool, tryReceive func(context.Context) (fsm.Result, error)) (fsm.Result, error) {
	mustBeFree := int64(math.MaxInt64)
	if woken {
		mustBeFree = maxBytes
	}
	reserved := c.responseMemory.TryGrow(maxBytes, mustBeFree)
	if !reserved && !c.s.broker.ExpectsMessage(c.spool, c.queue) {
		if r, final, err := c.probe(); final {
			return r, err
		}
	}
	if !reserved && !c.responseMemory.Grow(maxBytes, maxBytes, c.admission.Deadline) {
		return fsm.Result{}, errNoMemory
	}
	r, err := tryReceive(c.receiveContext(maxBytes))
	c.reserveOnly(&r)
	return r, err
}

// reserveOnly reduces the reservation of a receive to the size of its result.
func (c *request) reserveOnly(r *fsm.Result) {
	bytes := len(r.Payload) + r.Envelope.Len()
	for i := range r.Deliveries {
		bytes += len(r.Deliveries[i].Payload) + r.Deliveries[i].Envelope.Len()
	}
	c.responseMemory.Set(int64(bytes))
}

// probe calls [Broker.Probe] for the request's receive. It is a function of its own, so that its command is not on the
// stack of every receive.
func (c *request) probe() (r fsm.Result, final bool, err error) {
	return c.s.broker.Probe(c.commandContext(), fsm.Command{Spool: c.spool, Queue: c.queue, ReceiveKey: c.receiveKey, NoFailedState: c.sqs != nil})
}
