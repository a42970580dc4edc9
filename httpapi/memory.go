package httpapi

import (
	"encoding/binary"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
)

const (
	// One API key's requests may use the memory limit divided by bodiesDivisor for their bodies, and
	// the limit divided by responsesDivisor for their responses. The share for bodies is small,
	// because a body is copied several times on its way through the cluster, and the bodies from all
	// nodes must fit in the leader's queue.
	bodiesDivisor    = 32
	responsesDivisor = 16
	// deliveredDivisor limits the size of one response, so that several fit in the memory for
	// responses.
	deliveredDivisor = 8 * responsesDivisor
	// memoryTimeout is how long a request waits for other requests to release memory.
	memoryTimeout = 5 * time.Second
)

// chargeTo makes an API key the owner of the request's memory. Requests without a key, such as
// webhooks, share one owner.
func (c *request) chargeTo(key apikey.Digest) {
	owner := binary.BigEndian.Uint64(key[:])
	c.bodyMemory.Owner, c.responseMemory.Owner = owner, owner
}

var errNoMemory error = fsm.NotAppliedError("other requests are using all the memory that this node reserves for responses")

// receiveWithinBudget reserves memory for the largest possible response and then tries a
// receive. Afterward it reduces the reservation to the size of the result.
func (c *request) receiveWithinBudget(maxBytes int64, tryReceive func() (fsm.Result, error)) (fsm.Result, error) {
	if !c.responseMemory.Grow(maxBytes, maxBytes, memoryTimeout) {
		return fsm.Result{}, errNoMemory
	}
	r, err := tryReceive()
	bytes := len(r.Payload) + r.Envelope.Len()
	for i := range r.Deliveries {
		bytes += len(r.Deliveries[i].Payload) + r.Deliveries[i].Envelope.Len()
	}
	c.responseMemory.Set(int64(bytes))
	return r, err
}
