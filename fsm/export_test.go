package fsm

import "math"

// SetSweepLimit sets how many due expiries a batch without commands processes. A negative limit
// stops the sweep, for tests of results that must not depend on it.
func SetSweepLimit(m *Machine, n int) { m.sweepBase = n }

// NewSealer returns a sealer with a known secret.
func NewSealer(s Secret) Sealer { return Sealer{s} }

// ExhaustTenantIDs leaves a queue of the default spool one more tenant id before its ids wrap around.
func ExhaustTenantIDs(m *Machine, queue string) {
	q, _ := m.peek(DefaultSpool, queue, m.nowMs)
	q.tenants.lastID = math.MaxUint32 - 1
}
