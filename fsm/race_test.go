//go:build race

package fsm_test

// many is the number of messages in a large test queue. It is smaller under the race detector, which slows
// this package down tenfold and has no races to find here.
const many = 30_000
