package plain

import (
	"bytes"
	"context"
	"net/http"
	"time"
)

// Parked is a request whose connection has been taken from net/http, so that the request needs little
// memory while it waits, as in a long poll. It is also the request's [http.ResponseWriter].
type Parked struct{ response }

// Park hijacks the connection from net/http to save memory, because net/http holds 10 KB of buffers and a
// deep stack for each request in progress. The caller completes the request with [Parked.Finish], in a new
// goroutine with a small stack. Park returns nil if it cannot hijack the connection.
func (c *Conn) Park(w http.ResponseWriter, r *http.Request) *Parked {
	hijacker, ok := w.(http.Hijacker) // The assertion fails if fault injection has wrapped w to intercept the response.
	if !ok || !c.from.hold() {
		return nil
	}
	p := &Parked{response{conn: c, proto: r.Proto, header: w.Header(), last: r.Close || !r.ProtoAtLeast(1, 1)}}
	_, buffered, err := hijacker.Hijack()
	if err != nil {
		c.from.held.Done()
		return nil
	}
	early, _ := buffered.Reader.Peek(buffered.Reader.Buffered())
	c.early = bytes.Clone(early)
	if c.hold != nil {
		*c.parked = true
		c.hold.Add(-requestBytes)
	}
	return p
}

// Finish completes a request whose connection [Conn.Park] has hijacked from net/http. It sets the write
// deadline to "until" and calls the "respond" callback, which writes the response. If the server shuts
// down in the meantime, Finish also calls the "drained" callback. After the response, the listener serves
// any further requests on the connection.
func (p *Parked) Finish(until time.Time, drained, respond func()) {
	c := p.conn
	_ = c.SetWriteDeadline(until)
	stop := context.AfterFunc(c.from.clients.draining, func() {
		c.hurry()
		drained()
	})
	respond()
	err := p.FlushError()
	stop()
	c.hold.Release()
	c.hold = nil
	if err != nil || p.last || !c.sendsMore() {
		c.from.end(c)
		c.from.held.Done()
		return
	}
	go c.from.serve(c)
}
