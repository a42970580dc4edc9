package channel

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"time"
)

const (
	// unreservedBytes is how much of a step's response needs no reservation.
	unreservedBytes = 4 << 10
	// reservedStep is the most that one reservation covers. Up to that, each one doubles what may be read.
	reservedStep = 32 << 10
	// These are the stacks and buffers of a step's connection to its server, without and with TLS.
	plainConnectionBytes  = 36 << 10
	secureConnectionBytes = 52 << 10
)

// Memory counts the connections and the long responses of a delivery's steps.
type Memory interface {
	// ReserveConnection waits briefly for the memory of a connection, which the steps use in turn. It reports
	// whether it got that memory.
	ReserveConnection(bytes int) bool
	// BeginCall declares that a step is about to call a server. It counts the connection even if that is not reserved.
	BeginCall(connectionBytes int)
	// ShareConnection declares that the call needs no connection of its own.
	ShareConnection()
	// Reserve waits for the memory for a part of a response, and reports false if the timeout ends first.
	Reserve(bytes int, timeout time.Duration) bool
	// EndResponse declares that the parts have been joined, or dropped.
	EndResponse()
}

var errNoMemory = errors.New("the node has no memory")

// reservingReader reserves the memory for each part of a step's response before it reads that part. The server has
// acted by then, so the reader waits for memory for as long as the delivery may last.
type reservingReader struct {
	body     io.Reader
	memory   Memory
	deadline time.Time
	read     int
	left     int // what may be read before the next reservation
}

func (s *HTTPStep) connectionBytes() int {
	if strings.HasPrefix(s.URL, "http://") {
		return plainConnectionBytes
	}
	return secureConnectionBytes
}

// connectionBytes returns the memory of the largest connection that the channel's steps need, including those of the
// channels that it calls. It skips the channels in seen, and adds to them.
func (ch *Channel) connectionBytes(seen map[string]bool) int {
	bytes := 0
	for _, s := range ch.config.Steps {
		switch {
		case s.HTTP != nil:
			bytes = max(bytes, s.HTTP.connectionBytes())
		case s.Call != nil && !seen[s.Call.Channel]:
			seen[s.Call.Channel] = true
			if called, _ := ch.env.Channel(s.Call.Channel); called != nil {
				bytes = max(bytes, called.connectionBytes(seen))
			}
		}
	}
	return bytes
}

// reserveConnection reports whether the delivery got the memory for the connections of a channel's steps.
func (d *Delivery) reserveConnection(ch *Channel) bool {
	return d.Memory == nil || d.Memory.ReserveConnection(ch.connectionBytes(map[string]bool{}))
}

func (d *Delivery) beginCall(s *HTTPStep) {
	if d.Memory != nil {
		d.Memory.BeginCall(s.connectionBytes())
	}
}

// useConnection gives back the memory of a connection that speaks HTTP/2, and so carries many calls.
func (d *Delivery) useConnection(conn net.Conn) {
	secure, isTLS := conn.(*tls.Conn)
	shared := isTLS && secure.ConnectionState().NegotiatedProtocol == "h2"
	if shared && d.Memory != nil {
		d.Memory.ShareConnection()
	}
}

// readAll reads a step's response. It fails with errNoMemory if its wait for memory times out.
func (d *Delivery) readAll(ctx context.Context, body io.Reader) ([]byte, error) {
	if d.Memory == nil {
		return io.ReadAll(body)
	}
	defer d.Memory.EndResponse()
	deadline, _ := ctx.Deadline() // Every delivery has a timeout.
	return io.ReadAll(&reservingReader{body: body, memory: d.Memory, deadline: deadline, left: unreservedBytes})
}

func (r *reservingReader) Read(p []byte) (int, error) {
	if r.left == 0 {
		part := min(r.read, reservedStep)
		granted := r.memory.Reserve(part, time.Until(r.deadline))
		if !granted {
			return 0, errNoMemory
		}
		r.left = part
	}
	n, err := r.body.Read(p[:min(len(p), r.left)])
	r.read += n
	r.left -= n
	return n, err
}
