package httpapi

import (
	"encoding/binary"
	"hash/maphash"
	"net/http"
	"net/netip"
	"runtime"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
	"github.com/spoolraft/spoolraft/internal/budget"
)

const (
	// One API key's requests may use the memory limit divided by bodiesDivisor for their bodies, and the limit
	// divided by responsesDivisor for their responses. The share for bodies is small for two reasons. A body
	// is copied several times on its way through the cluster, and the leader must have room to queue the
	// bodies from all nodes.
	bodiesDivisor    = 32
	responsesDivisor = 16
	// The items of one API key's batches may use the memory limit divided by itemsDivisor.
	itemsDivisor = 16
	// The size of one response is limited to the memory limit divided by deliveredDivisor, so that several
	// responses fit in the memory that responsesDivisor allows for responses.
	deliveredDivisor = 8 * responsesDivisor
	// A body is in memory twice. One of the memory limit divided by batchDivisor fits even into the 30% that a
	// full node has left. Every node accepts minBatchBytes, which the clients rely on.
	batchDivisor  = 7
	minBatchBytes = 9 << 20
	// maxSettlementBytes is the length beyond which a body of settlements has results that could hold up renewals.
	maxSettlementBytes = 512 << 10

	// resetTimeout is how long an HTTP/2 connection may take to accept the reset of a stream.
	resetTimeout = 2 * time.Second
	// batchItemBytes is the memory of an item of a batch apart from its payload: its command, outcome and result, and its part of the response.
	batchItemBytes = 2 << 10
	// backupBytes is the memory of the buffers of a backup. It counts as at most the memory limit divided by
	// backupDivisor, so that a small node can always make one.
	backupBytes   = 4 << 20
	backupDivisor = 32
)

// batchLimits returns the length up to which a body is always read, and the length of the longest batch
// that an empty node has memory for. Between the two, [Server.roomForBody] decides.
func batchLimits(memory *budget.Memory, maxPayloadBytes int64) (assured, most int64) {
	assured = max(memory.Share(batchDivisor, maxBatchBytes), minBatchBytes, 2*maxPayloadBytes)
	return assured, min(max(assured, 3*memory.Share(8, maxBatchBytes)), maxBatchBytes)
}

// roomForBody returns how long a body may get, given the bytes of it that are in memory already. The pool
// admits only one body of such a size at a time, so no other takes the same room.
func (s *Server) roomForBody(read int64) int64 {
	runtime.GC() // The last measurement may include an earlier body, or lack the latest messages.
	s.memory.Look()
	return (s.memory.Limit()/100*95 - s.memory.Used() - s.memory.Lent() + read) / 2
}

// ownerOf returns the owner id of an API key. Memory and connections are accounted to this id.
func ownerOf(key apikey.Digest) uint64 { return binary.BigEndian.Uint64(key[:]) }

var channelSeed = maphash.MakeSeed()

func channelOwner(name string) uint64 { return maphash.String(channelSeed, name) }

// unverified returns the id to which a request's memory is charged while the client has named an API key
// or a channel, but has not yet proved that it knows the matching secret. The result combines named, the
// id of that key or channel, with the client's address. A client without the secret therefore cannot use
// up the memory share of a legitimate client at another address.
func (c *request) unverified(named uint64) uint64 {
	remote := c.r.RemoteAddr
	if client := c.s.proxies.clientOf(c.r); client.IsValid() {
		remote = netip.AddrPortFrom(client, 0).String()
	}
	return named ^ conns.AddressOwner(remote)
}

// claim counts the request and its connection toward what a key or a channel may hold.
func (c *request) claim(owner uint64) *problem {
	if !c.s.clients.Claim(c.r, owner) {
		if c.op.lane == laneCommon {
			return problemNoConnection
		}
		c.set(echo.HeaderConnection, "close") // It has one of the spare places, which others need next.
	}
	owner = c.op.lane.of(owner)
	if !c.hold.Claim(owner) {
		conns.EndBody(c.r) // Otherwise, refused uploads would cut each other off before they get their responses.
		return problemNoRequestMemory
	}
	return nil
}

// decodeItems decodes a batch, and reserves the memory for its items, which can be far more than that of its body.
// A request that has to wait for that memory keeps only its body meanwhile, and decodes it again.
func decodeItems[T any](c *request, decode func(body string) ([]T, error)) ([]T, *problem) {
	items, err := decode(c.payload)
	if err != nil {
		return nil, problemOfInput(err)
	}
	bytes := int64(len(items)) * batchItemBytes
	if bytes <= conns.ConnectionBytes/2 || c.itemMemory.TryGrow(bytes, bytes) {
		return items, nil
	}
	if !c.itemMemory.Grow(bytes, bytes, c.admission.Deadline) {
		return nil, problemNoItemMemory
	}
	items, _ = decode(c.payload)
	return items, nil
}

// holdMore counts memory that a request with a key is about to take.
func (c *request) holdMore(bytes int64) *problem {
	if bytes > 0 && !c.hold.Grow(bytes) {
		return problemNoRequestMemory
	}
	return nil
}

// chargeTo sets the owner of the request's memory.
func (c *request) chargeTo(owner uint64) {
	bodyLane := c.op.lane
	if c.op.bodySettles {
		bodyLane = laneSettlements
	}
	if bodyLane == laneSettlements && c.r.ContentLength > maxSettlementBytes {
		bodyLane = laneAckAndSend
	}
	c.bodyMemory.Owner = bodyLane.of(owner)
	c.itemMemory.Owner = bodyLane.of(owner)
	c.responseMemory.Owner = c.op.lane.of(owner)
}

// bodySender and responseReader adapt a request to [budget.Client], so that a memory pool can interrupt a
// slow client. A bodySender interrupts the upload of the body, and a responseReader interrupts the
// download of the response.
type (
	bodySender     request
	responseReader request
)

var longAgo = time.Unix(1, 0)

// Interrupt implements [budget.Client].
func (c *bodySender) Interrupt() { _ = http.NewResponseController(c.w).SetReadDeadline(longAgo) }

// Interrupt implements [budget.Client]. Over HTTP/1 it closes the connection. Over HTTP/2 it resets only
// the stream, because the connection may belong to a proxy and carry the requests of other clients. The
// reset takes effect only after it has been written to the connection. If the request has not ended within
// resetTimeout, the connection itself is blocked, and Interrupt closes it.
func (c *responseReader) Interrupt() {
	r := c.r
	if r.ProtoMajor == 1 {
		conns.Disconnect(r)
		return
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(longAgo)
	time.AfterFunc(resetTimeout, func() {
		if r.Context().Err() == nil {
			conns.Disconnect(r)
		}
	})
}

// holdWhileWriting adjusts the request's memory reservations for a response of the given length. It also
// allows the pools to reclaim that memory if the client reads too slowly. A short response needs no
// reservation, just as a short body needs none. The response of a public operation, such as the metrics
// page, needs none either, because requests share one copy of it.
func (c *request) holdWhileWriting(length int) {
	if c.op.public || length <= conns.ShortBytes {
		c.responseMemory.Set(0)
	} else {
		c.holdUnreserved(int64(length) - c.responseMemory.Bytes())
		c.responseMemory.Set(max(c.responseMemory.Bytes(), int64(length)))
		c.responseMemory.BeginTransfer((*responseReader)(c))
	}
	// Let the pool take a large body's memory back from a slow client. Skip small bodies, to keep the pool's
	// lock out of ordinary sends.
	if c.bodyMemory.Bytes() > pieceBytes {
		c.bodyMemory.BeginTransfer((*responseReader)(c))
	}
}

// holdUnreserved counts the part of a response that the request has not waited for, such as the results of a batch.
// The request has had its effects, so this cannot fail, but the key's next requests may be refused.
func (c *request) holdUnreserved(bytes int64) {
	if bytes > 0 {
		c.hold.Add(bytes)
	}
}

// reserveEncoded raises the memory that is reserved for a receive's response to bytes, the size of the
// encoded messages. If bytes is at most allowed, the reservation grows without waiting. To grow beyond
// that, reserveEncoded waits for memory, and reports false if it gets none.
func (c *request) reserveEncoded(bytes, allowed int64) bool {
	held := c.responseMemory.Bytes()
	if bytes > max(held, allowed) {
		return c.responseMemory.Exceed(bytes-held, budget.Within(admissionTimeout)) // The receive has started, so its own deadline is over.
	}
	c.responseMemory.Set(max(held, bytes))
	return true
}

// rejectGranted responds to a receive that has leased messages but has no memory to encode them. If the
// receive has an idempotency key (a receive key), the leases are kept so that a retry can get them, and
// the response reports an unknown outcome. Otherwise, [request.releaseLeases] releases the leases
// afterward, so the response says that nothing was changed.
func (c *request) rejectGranted() error {
	if c.hasReceiveKey() {
		c.reject(problemUnconfirmed)
	} else {
		c.reject(problemOfError(errNoMemory))
	}
	return errNoMemory
}

var errNoMemory error = fsm.NotAppliedError("other requests are using all the memory that this node reserves for responses")
