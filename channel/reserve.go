package channel

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/url"
	"time"
)

const (
	// reservedStep is how much of a step's response one reservation covers. The first such part needs none.
	reservedStep = 32 << 10
	// These are the stacks and buffers of a step's connection to its server, without and with TLS.
	plainConnectionBytes  = 36 << 10
	secureConnectionBytes = 52 << 10
)

// Memory counts the connections and the long responses of a delivery's steps.
type Memory interface {
	// BeginCall declares that a step is about to call a server, and reports whether there is memory for its connection.
	BeginCall(connectionBytes int) bool
	// ShareConnection declares that the call needs no connection of its own.
	ShareConnection()
	// Reserve waits for the memory for a part of a response, and reports false if the timeout ends first.
	Reserve(bytes int, timeout time.Duration) bool
	// EndResponse declares that the parts have been joined, or dropped.
	EndResponse()
}

var (
	errNoMemory     = errors.New("the node has no memory")
	errNoConnection = temporaryf("the node has no memory for another connection, so it did not call the server")
)

// reservingReader reserves the memory for each part of a step's response before it reads that part. The server has
// acted by then, so the reader waits for memory for as long as the delivery may last.
type reservingReader struct {
	body     io.Reader
	memory   Memory
	deadline time.Time
	left     int // what may be read before the next reservation
}

// beginCall reports whether there is memory for a connection to the URL.
func (d *Delivery) beginCall(target *url.URL) bool {
	switch {
	case d.Memory == nil:
		return true
	case target.Scheme == "https":
		return d.Memory.BeginCall(secureConnectionBytes)
	default:
		return d.Memory.BeginCall(plainConnectionBytes)
	}
}

// useConnection gives back the memory of beginCall if the connection speaks HTTP/2, and so carries many calls.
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
	return io.ReadAll(&reservingReader{body: body, memory: d.Memory, deadline: deadline, left: reservedStep})
}

func (r *reservingReader) Read(p []byte) (int, error) {
	if r.left == 0 {
		granted := r.memory.Reserve(reservedStep, time.Until(r.deadline))
		if !granted {
			return 0, errNoMemory
		}
		r.left = reservedStep
	}
	n, err := r.body.Read(p[:min(len(p), r.left)])
	r.left -= n
	return n, err
}
