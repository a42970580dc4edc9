package httpapi

import (
	"time"

	"github.com/spoolraft/spoolraft/internal/budget"
)

const (
	// stepsPercent is how much of the memory for requests may be in use after a step has borrowed some.
	stepsPercent = 90
	// borrowInterval is how often a step that waits for memory tries to borrow it again.
	borrowInterval = 100 * time.Millisecond
	// connectionTimeout is how long a delivery waits for the memory of a connection. It is short, because the waiting
	// deliveries may themselves hold that memory.
	connectionTimeout = time.Second
)

// stepMemory counts the connections and responses of a delivery's steps. A response borrows free memory, and
// otherwise waits for the key's share for responses. That share alone is too small, because later steps can keep a
// response for a long time.
type stepMemory struct {
	c          *request
	connection int64 // what is counted for a connection
	pieces     int64 // what is borrowed for the pieces in which the current response is read
}

// ReserveConnection implements [channel.Memory].
func (m *stepMemory) ReserveConnection(bytes int) bool {
	missing := int64(bytes) - m.connection
	if missing <= 0 {
		return true
	}
	for waited := time.Duration(0); ; waited += borrowInterval {
		if p := m.c.holdMore(missing); p == nil {
			m.connection += missing
			return true
		}
		if waited >= connectionTimeout {
			return false
		}
		m.c.hold.EndWork() // The key's connections must not pause for a request that only waits.
		time.Sleep(borrowInterval)
	}
}

// BeginCall implements [channel.Memory]. The server may take long, so the key's connections must not pause for it.
func (m *stepMemory) BeginCall(connectionBytes int) {
	missing := max(int64(connectionBytes)-m.connection, 0)
	m.c.holdUnreserved(missing)
	m.connection += missing
	m.c.hold.EndWork()
}

// ShareConnection implements [channel.Memory].
func (m *stepMemory) ShareConnection() {
	m.c.hold.Add(-m.connection)
	m.connection = 0
}

// Reserve implements [channel.Memory].
func (m *stepMemory) Reserve(bytes int, timeout time.Duration) bool {
	deadline := time.Now().Add(timeout)
	for {
		left := time.Until(deadline)
		granted := m.borrow(int64(bytes)) || m.c.responseMemory.Exceed(int64(bytes), budget.Within(min(left, borrowInterval)))
		if granted || left <= borrowInterval {
			return granted
		}
	}
}

func (m *stepMemory) borrow(bytes int64) bool {
	c := m.c
	pieceAndWhole := 2 * bytes
	borrowed := c.hold.HasSpare(pieceAndWhole, stepsPercent) && c.hold.Grow(pieceAndWhole)
	if borrowed {
		m.pieces += bytes
	}
	return borrowed
}

// EndResponse implements [channel.Memory].
func (m *stepMemory) EndResponse() {
	m.c.hold.Add(-m.pieces)
	m.pieces = 0
}
