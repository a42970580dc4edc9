package httpapi

import (
	"time"

	"github.com/spoolraft/spoolraft/budget"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	// The bodies and the responses of requests in progress may each use the memory limit
	// divided by these numbers. A body is copied several times on its way through the cluster,
	// and the bodies from all nodes must fit in the leader's queue.
	bodiesDivisor    = 32
	responsesDivisor = 16
	// deliveredDivisor limits the size of one response, so that several fit in the memory for
	// responses.
	deliveredDivisor = 8 * responsesDivisor
	// memoryTimeout is how long a request waits for other requests to release memory.
	memoryTimeout = 5 * time.Second
)

// reservation is the memory that a request holds in a pool until it ends.
type reservation struct {
	pool  *budget.Pool
	bytes int64
}

// take reserves more memory. It waits until that is available, and reports false after
// memoryTimeout.
func (h *reservation) take(bytes int64) bool {
	if !h.pool.Take(bytes, memoryTimeout) {
		return false
	}
	h.bytes += bytes
	return true
}

// set changes the reservation to this size, even if that exceeds the pool.
func (h *reservation) set(bytes int64) {
	h.pool.Add(bytes - h.bytes)
	h.bytes = bytes
}

var errNoMemory error = fsm.NotAppliedError("other requests are using all the memory that this node reserves for responses")

// receiveWithinBudget reserves memory for the largest possible response and then tries a
// receive. Afterward it reduces the reservation to the size of the result.
func (c *request) receiveWithinBudget(maxBytes int64, tryReceive func() (fsm.Result, error)) (fsm.Result, error) {
	if !c.responseMemory.take(maxBytes) {
		return fsm.Result{}, errNoMemory
	}
	r, err := tryReceive()
	bytes := len(r.Payload) + r.Envelope.Len()
	for i := range r.Deliveries {
		bytes += len(r.Deliveries[i].Payload) + r.Deliveries[i].Envelope.Len()
	}
	c.responseMemory.set(int64(bytes))
	return r, err
}
