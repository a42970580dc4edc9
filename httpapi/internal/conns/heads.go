package conns

import (
	"crypto/tls"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/internal/budget"
)

const (
	// headFactor is the most memory that net/http needs for a byte of headers, which it does if the fields are tiny.
	headFactor = 32
	// maxStreamHeadBytes is the most memory that the unfinished headers of an HTTP/2 connection take.
	maxStreamHeadBytes = 256 << 10
	// handshakeBytes is the length of an ordinary TLS handshake, which the limit on connections allows for.
	handshakeBytes = 3 << 10
)

// head counts the memory for what a client sends before a handler runs: a TLS handshake, or the headers of a request.
// Nearly all headers arrive in one read, so they count only once net/http asks for more.
type head struct {
	awaited     atomic.Bool // whether net/http is reading a handshake or headers; over HTTP/2, it may always be
	multiplexed atomic.Bool // whether the connection speaks HTTP/2
	arrived     atomic.Int64

	mu      sync.Mutex
	hold    budget.Hold // in use while counted is positive
	counted int64
}

// follow records what net/http is doing with the connection.
func (h *head) follow(state http.ConnState) {
	h.forget()
	h.awaited.Store(h.multiplexed.Load() || state == http.StateNew || state == http.StateIdle)
}

// followEncrypted is like follow, and also notices when the handshake has chosen HTTP/2.
func (h *head) followEncrypted(conn *tls.Conn, state http.ConnState) {
	if state == http.StateActive && !h.multiplexed.Load() {
		h.multiplexed.Store(conn.ConnectionState().NegotiatedProtocol == "h2")
	}
	h.follow(state)
}

func (h *head) add(bytes int) {
	if h.awaited.Load() {
		h.arrived.Add(int64(bytes))
	}
}

// forget stops counting what has arrived so far.
func (h *head) forget() {
	if h.arrived.Swap(0) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.counted > 0 {
		h.hold.Release()
	}
	h.counted = 0
}

// countHead counts what has arrived of an unfinished head, and reports whether that is anything.
func (s *socket) countHead() bool {
	h := &s.head
	free := int64(0)
	if s.encrypted {
		free = handshakeBytes
	}
	if s.clients.memory == nil || h.arrived.Load() <= free {
		return false
	}
	multiplexed := h.multiplexed.Load()
	if multiplexed && s.uploads.number() > 0 { // The bytes are probably those of a body.
		h.forget()
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	bytes := headFactor * (h.arrived.Load() - free)
	if multiplexed {
		bytes = min(bytes, maxStreamHeadBytes)
	}
	if bytes <= h.counted {
		return h.counted > 0
	}
	if h.counted == 0 {
		s.clients.memory.Begin(&h.hold, s.address, bytes, s)
	} else {
		h.hold.Add(bytes - h.counted)
	}
	h.counted = bytes
	return true
}
