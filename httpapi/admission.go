package httpapi

import (
	"slices"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/internal/budget"
)

// This file says how long a request may wait before it starts, and whom it waits behind.

const (
	// admissionTimeout is how long a request may wait in all: for memory, for a leader, and in this node's queue of
	// commands. A forwarded command may then spend five seconds in the leader's queue, and our clients wait for ten.
	admissionTimeout = 4 * time.Second
	// halfCloseTime is how long a request keeps its place although its client seems to have left.
	halfCloseTime = time.Second
	// noticeTime is how long net/http may take to notice a disconnect, for which it looks only once a body has been read.
	noticeTime = time.Millisecond
)

// headerWaited says for how many milliseconds a client has tried its call. Without it, a refused call would lose its place.
const headerWaited = "Spoolraft-Waited-Ms"

// newAdmission returns the deadline of a request that arrives at the given time.
func (c *request) newAdmission(arrival time.Time) *budget.Admission {
	return &budget.Admission{Deadline: budget.Deadline{
		At: arrival.Add(c.s.admissionTimeout), Left: c.r.Context().Done(), LeftFrom: arrival.Add(halfCloseTime),
		Waited: c.waitedBefore(),
	}}
}

// waitedBefore returns the value of headerWaited. That is only a hint, so a value that is no number counts as 0.
func (c *request) waitedBefore() time.Duration {
	values := c.r.Header[headerWaited]
	if len(values) == 0 {
		return 0
	}
	ms, _ := strconv.ParseUint(values[0], 10, 32)
	return time.Duration(ms) * time.Millisecond
}

// excuseSince moves the deadline by the time for which the node has waited for the client, so that a slow upload can be admitted.
func (c *request) excuseSince(begun time.Time) {
	waited := time.Since(begun)
	c.admission.At = c.admission.At.Add(waited)
	c.admission.LeftFrom = c.admission.LeftFrom.Add(waited)
}

// isAbandoned reports whether the client left while its body waited for memory.
func (c *request) isAbandoned() bool {
	if c.op.lane == laneSettlements || time.Now().Before(c.admission.LeftFrom) {
		return false
	}
	select {
	case <-c.admission.Left:
		return c.clientGone()
	case <-time.After(noticeTime):
		return false
	}
}

// lane is a kind of request that has its own share of each key's memory, so that it never waits behind that key's sends.
type lane uint8

const (
	laneCommon      lane = iota
	laneSettlements      // They free memory, and renewals keep leases alive.
	laneAckAndSend       // They end leases too, but have bodies that could hold up the settlements.
)

// of returns the owner of the memory that a key's requests take in this lane.
func (l lane) of(key uint64) uint64 { return key + uint64(l) }

// laneOf returns the lane of the named operation.
func laneOf(name string) lane {
	at := slices.IndexFunc(operations, func(op operation) bool { return op.name == name })
	return operations[at].lane
}
