package httpapi

import "time"

// stepMemory counts the responses of a delivery's steps. It borrows free memory, and otherwise waits for the key's
// share for responses. That share alone is too small, because later steps can keep a response for a long time.
type stepMemory struct {
	c      *request
	pieces int64 // what is borrowed for the pieces in which the current response is read
}

// Reserve implements [channel.Memory].
func (m *stepMemory) Reserve(bytes int, timeout time.Duration) bool {
	c := m.c
	c.beginHold()
	pieceAndWhole := 2 * int64(bytes)
	borrowed := c.hold.Claim(c.owner) && c.hold.Borrow(pieceAndWhole)
	if !borrowed {
		return c.responseMemory.Exceed(int64(bytes), timeout)
	}
	m.pieces += int64(bytes)
	return true
}

// EndResponse implements [channel.Memory].
func (m *stepMemory) EndResponse() {
	m.c.hold.Add(-m.pieces)
	m.pieces = 0
}
