package fsm

// SetSweepLimit sets how many due expiries a batch without commands processes. A negative limit
// stops the sweep, for tests of results that must not depend on it.
func SetSweepLimit(m *Machine, n int) { m.sweepBase = n }

// NewSealer returns a sealer with a known secret.
func NewSealer(s Secret) Sealer { return Sealer{s} }
