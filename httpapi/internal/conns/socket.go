package conns

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/internal/budget"
)

// These limits apply to what a client sends after the server has decided to close its
// connection.
const (
	lingerTime  = 30 * time.Second
	lingerPause = 2 * time.Second // the longest wait for more bytes
	lingerBytes = 32 << 20
)

// socket is the TCP connection of a client.
type socket struct {
	*net.TCPConn
	clients   *Clients
	address   uint64 // see [AddressOwner]
	encrypted bool
	responded atomic.Bool // whether something was written after the last read
	closing   atomic.Bool
	claimed   atomic.Bool  // whether [Clients.Claim] has assigned the connection to an API key or a webhook's channel
	usedAt    atomic.Int64 // time.Since(epoch) when the connection was opened or last passed to [Clients.Claim]

	head         head
	records      records      // only Read uses it
	hold         *budget.Hold // the memory of the current HTTP/1 request
	streams      atomic.Int32 // the HTTP/2 requests in progress
	uploads      uploads
	writingSince atomic.Int64  // over HTTP/2, time.Since(epoch) when the current write began, or 0
	cut          chan struct{} // closed by Interrupt
	interrupted  atomic.Bool
	reading      atomic.Bool // whether net/http is waiting for bytes
	watch        atomic.Pointer[HangUpWatch]

	// These fields record where the connection is registered in an [owners] set, which groups connections by
	// API key or address. They are guarded by clients.mu.
	in    *owners       // nil once the connection is closed
	owner atomic.Uint64 // may be read without the lock
	index int
}

var (
	epoch   = time.Now()
	longAgo = time.Unix(1, 0)
)

func (s *socket) use() { s.usedAt.Store(int64(time.Since(epoch))) }

// bytes returns the estimate for the connection's memory.
func (s *socket) bytes() int64 {
	if s.encrypted {
		return EncryptedConnectionBytes
	}
	return ConnectionBytes
}

// Read implements [net.Conn].
func (s *socket) Read(p []byte) (int, error) {
	s.responded.Store(false)
	counted := s.countHead()
	if demanding := counted || s.streams.Load() >= busyStreams; demanding {
		s.clients.memory.AwaitLeavers(s.cut, s.clients.headerTimeout)
	}
	if s.interrupted.Load() {
		s.head.forget()
		return 0, &net.OpError{Op: "read", Net: "tcp", Err: net.ErrClosed}
	}
	s.reading.Store(true)
	n, err := s.TCPConn.Read(p)
	s.endRead()
	if s.encrypted {
		s.head.add(s.records.complete(p[:n]))
	} else {
		s.head.add(n)
	}
	if err != nil {
		s.head.forget()
	}
	if mayHoldManyRequests := n > burstBytes && s.head.multiplexed.Load(); mayHoldManyRequests {
		s.clients.memory.Pace(s.owner.Load())
	}
	return n, err
}

// Write implements [net.Conn].
func (s *socket) Write(p []byte) (int, error) {
	s.responded.Store(true)
	if s.head.multiplexed.Load() {
		s.head.forget() // A client that reads responses sends frames for flow control, which take no memory.
		s.writingSince.Store(int64(time.Since(epoch)))
		defer s.writingSince.Store(0)
	}
	return s.TCPConn.Write(p)
}

// hasWrittenFor reports whether the current write to an HTTP/2 connection has taken so long.
func (s *socket) hasWrittenFor(d time.Duration) bool {
	since := time.Duration(s.writingSince.Load())
	return since != 0 && time.Since(epoch)-since >= d
}

// Interrupt implements [budget.Client] by closing the connection.
func (s *socket) Interrupt() {
	if !s.interrupted.Swap(true) {
		close(s.cut)
		s.clients.refused.Inc()
		go s.TCPConn.Close() // It waits for a read or write in progress.
	}
}

// Close implements [net.Conn]. After a response, the client may still be sending, usually the
// body of a rejected request. Closing immediately would cause a reset, and the client's kernel
// would discard the unread response. Close therefore drains the connection, within limits,
// until the client closes its side. A second Close ends the draining.
func (s *socket) Close() error {
	if s.closing.Swap(true) {
		return s.TCPConn.Close()
	}
	if s.responded.Load() && s.CloseWrite() == nil {
		go func() {
			Drop(s.SetReadDeadline, s.TCPConn.Read)
			s.end()
		}()
		return nil
	}
	return s.end()
}

// end closes the connection immediately.
func (s *socket) end() error {
	s.clients.leave(s)
	s.head.forget()
	return s.TCPConn.Close()
}

// Drop reads and discards what a client still sends, so that the client can finish sending and then read
// its response. It stops after a read error, after lingerBytes bytes, after lingerTime in total, or when
// nothing arrives for lingerPause.
func Drop(setDeadline func(time.Time) error, read func([]byte) (int, error)) {
	p := make([]byte, 2<<10)
	until := time.Now().Add(lingerTime)
	for left := lingerBytes; left > 0; {
		now := time.Now()
		pause := min(lingerPause, until.Sub(now))
		if pause <= 0 || setDeadline(now.Add(pause)) != nil {
			return
		}
		n, err := read(p)
		if err != nil {
			return
		}
		left -= n
	}
}
