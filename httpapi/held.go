package httpapi

import (
	"time"

	"github.com/spoolraft/spoolraft/budget"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	// Parts of the process's memory that bodies and answers may take while their calls are
	// under way. On its way through the cluster a body becomes several times as much, and
	// those of all nodes have to fit into the leader's queue.
	bodiesPart  = 32
	answersPart = 16
	// deliveredPart bounds one answer, so that several fit into that.
	deliveredPart = 8 * answersPart
	// heldPatience is how long a call waits for others to end.
	heldPatience = 5 * time.Second
)

// held is what a call has of a pool, until it ends.
type held struct {
	pool  *budget.Pool
	bytes int64
}

// take waits until there is room, and reports false where that takes too long.
func (h *held) take(bytes int64) bool {
	if !h.pool.Take(bytes, heldPatience) {
		return false
	}
	h.bytes += bytes
	return true
}

// set has the call hold so much, whether there is room or not.
func (h *held) set(bytes int64) {
	h.pool.Add(bytes - h.bytes)
	h.bytes = bytes
}

var errNoMemory error = fsm.NotAppliedError("other requests are using all the memory that this node reserves for responses")

// askWithin asks for messages once there is room for as many bytes as may come.
func (c *call) askWithin(most int64, ask func() (fsm.Result, error)) (fsm.Result, error) {
	if !c.answerHeld.take(most) {
		return fsm.Result{}, errNoMemory
	}
	r, err := ask()
	bytes := len(r.Payload) + r.Envelope.Len()
	for i := range r.Deliveries {
		bytes += len(r.Deliveries[i].Payload) + r.Deliveries[i].Envelope.Len()
	}
	c.answerHeld.set(int64(bytes))
	return r, err
}
