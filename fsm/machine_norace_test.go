//go:build !race

package fsm_test

// many is the number of messages in a large test queue.
const many = 200_000
