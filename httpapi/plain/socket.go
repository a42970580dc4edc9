package plain

import (
	"net"
	"sync/atomic"
	"time"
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
	responded atomic.Bool // whether something was written after the last read
	closing   atomic.Bool
	claimed   atomic.Bool  // whether [Clients.Claim] has assigned the connection to an API key or a webhook's channel
	usedAt    atomic.Int64 // time.Since(epoch) when the connection was opened or last passed to [Clients.Claim]

	// These fields record where the connection is registered in an [owners] set, which groups connections by
	// API key or address. They are guarded by clients.mu.
	in    *owners       // nil once the connection is closed
	owner atomic.Uint64 // may be read without the lock
	index int
}

var epoch = time.Now()

func (s *socket) use() { s.usedAt.Store(int64(time.Since(epoch))) }

// Read implements [net.Conn].
func (s *socket) Read(p []byte) (int, error) {
	s.responded.Store(false)
	return s.TCPConn.Read(p)
}

// Write implements [net.Conn].
func (s *socket) Write(p []byte) (int, error) {
	s.responded.Store(true)
	return s.TCPConn.Write(p)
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
