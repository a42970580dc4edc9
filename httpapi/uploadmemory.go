package httpapi

import (
	"errors"
	"os"

	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// uploadsPercent is how much of the memory for requests may be in use after an upload has borrowed some. From half of
// it on, [budget.Memory.Pace] would slow down the very connections that carry the uploads.
const uploadsPercent = 45

var errNoBodyMemory = errors.New("no memory is available for the body")

// uploadMemory reserves the memory for a long body as it arrives, in its key's share for bodies.
//
// An upload that shares an HTTP/2 connection with another must not wait for that share while it has unread bytes. They would
// fill the connection's window, and stall the uploads that have the memory. It therefore reads on into borrowed memory, and
// waits with its whole body.
type uploadMemory struct {
	c        *request
	borrowed int64
}

func (m *uploadMemory) begin() { m.c.bodyMemory.BeginTransfer((*bodySender)(m.c)) }

// grow raises the memory to the given bytes, for a body of at most maxBytes.
func (m *uploadMemory) grow(bytes, maxBytes int64) error {
	c := m.c
	if m.borrowed > 0 {
		return m.borrow(bytes)
	}
	by := c.admission.Deadline
	mustReadOn := conns.SharesWindow(c.r)
	if mustReadOn {
		by = budget.Deadline{}
	}
	if c.bodyMemory.Grow(bytes-c.bodyMemory.Bytes(), maxBytes, by) {
		return nil
	}
	if interrupted := c.bodyMemory.Set(0); interrupted {
		return os.ErrDeadlineExceeded
	}
	if mustReadOn {
		return m.borrow(bytes)
	}
	return errNoBodyMemory
}

func (m *uploadMemory) borrow(bytes int64) error {
	missing := bytes - m.borrowed
	if !m.c.hold.HasSpare(missing, uploadsPercent) || !m.c.hold.Grow(missing) {
		return errNoBodyMemory
	}
	m.borrowed = bytes
	return nil
}

// end leaves the request with the memory of the bytes that have arrived. It takes the error that ended the upload, if any,
// and returns the one that ends the request.
func (m *uploadMemory) end(err error) error {
	c := m.c
	if m.borrowed == 0 {
		if interrupted := c.bodyMemory.Set(c.bytesIn); interrupted {
			return os.ErrDeadlineExceeded
		}
		return err
	}
	if err == nil && !c.bodyMemory.Grow(c.bytesIn, c.bytesIn, c.admission.Deadline) {
		return errNoBodyMemory
	}
	return err
}

// giveBack returns what was borrowed.
func (m *uploadMemory) giveBack() { m.c.hold.Add(-m.borrowed) }
