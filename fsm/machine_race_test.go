//go:build race

package fsm_test

// many is the number of messages in a large test queue. It is smaller under the race detector, because the
// detector slows these tests down tenfold and they contain no races to find.
const many = 30_000
