//go:build race

package fsm_test

// many is the number of messages in a large test queue. It is smaller here, because the race
// detector slows this package down tenfold and has nothing to find in it.
const many = 30_000
