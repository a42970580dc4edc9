package httpapi

import (
	"encoding/binary"
	"hash/maphash"
	"net/http"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/plain"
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
	// resetTimeout is how long an HTTP/2 connection may take to accept the reset of a stream.
	resetTimeout = 2 * time.Second
)

// ownerOf returns the number under which an API key holds memory and connections.
func ownerOf(key apikey.Digest) uint64 { return binary.BigEndian.Uint64(key[:]) }

var channelSeed = maphash.MakeSeed()

func channelOwner(name string) uint64 { return maphash.String(channelSeed, name) }

// unverified returns the owner for a request that has only named a key or a channel. Each address
// is a separate owner, so that a client without the secret cannot use up the share of one that
// has it.
func (c *request) unverified(named uint64) uint64 { return named ^ plain.AddressOwner(c.r.RemoteAddr) }

// chargeTo sets the owner of the request's memory.
func (c *request) chargeTo(owner uint64) { c.bodyMemory.Owner, c.responseMemory.Owner = owner, owner }

// bodySender and responseReader are the client of a request, in the two roles in which a pool may
// interrupt it.
type (
	bodySender     request
	responseReader request
)

var longAgo = time.Unix(1, 0)

// Interrupt implements [budget.Client].
func (c *bodySender) Interrupt() { _ = http.NewResponseController(c.w).SetReadDeadline(longAgo) }

// Interrupt implements [budget.Client]. Over HTTP/2 it resets only the stream, because the connection
// may be a proxy's and carry the requests of other clients. The reset takes effect once it has been
// written, so a connection that is itself blocked is closed after all.
func (c *responseReader) Interrupt() {
	r := c.r
	if r.ProtoMajor == 1 {
		plain.Disconnect(r)
		return
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(longAgo)
	time.AfterFunc(resetTimeout, func() {
		if r.Context().Err() == nil {
			plain.Disconnect(r)
		}
	})
}

// holdWhileWriting adjusts the request's reservations for a response of the given length, and lets
// the pools take them back if the client reads too slowly. Like a short body, a short response
// needs no reservation. Nor does a public one, such as the metrics page, because requests share it.
func (c *request) holdWhileWriting(length int) {
	if c.op.public || length <= plain.MaxBytes {
		c.responseMemory.Set(0)
	} else {
		c.responseMemory.Set(max(c.responseMemory.Bytes(), int64(length)))
		c.responseMemory.BeginTransfer((*responseReader)(c))
	}
	if c.bodyMemory.Bytes() > pieceBytes { // This spares the fast path a lock.
		c.bodyMemory.BeginTransfer((*responseReader)(c))
	}
}

// reserveEncoded raises the reservation of a receive to the size of its encoded messages. It waits
// only if that is more than allowed.
func (c *request) reserveEncoded(bytes, allowed int64) bool {
	held := c.responseMemory.Bytes()
	if bytes > max(held, allowed) {
		return c.responseMemory.Exceed(bytes-held, memoryTimeout)
	}
	c.responseMemory.Set(max(held, bytes))
	return true
}

// rejectGranted responds to a receive that was granted messages but has no memory to encode them.
// A grant with a receive key is not released, so the response must not say that nothing changed.
func (c *request) rejectGranted() error {
	if c.hasReceiveKey() {
		c.reject(problemUnconfirmed)
	} else {
		c.reject(problemOfError(errNoMemory))
	}
	return errNoMemory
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
