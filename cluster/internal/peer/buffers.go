package peer

import (
	"math/bits"
	"sync"
)

// Buffers within these sizes are reused. Their capacities are powers of two.
const (
	minBufferBytes = 16 << 10
	maxBufferBytes = 2 << 20
)

var buffers [bits.UintSize]sync.Pool // pools of *[]byte, indexed by the logarithm of the capacity

// Buffer returns an empty slice with a capacity of at least n bytes.
func Buffer(n int) []byte {
	if n < minBufferBytes || n > maxBufferBytes {
		return make([]byte, 0, n)
	}
	class := bits.Len(uint(n - 1))
	if b, ok := buffers[class].Get().(*[]byte); ok {
		return *b
	}
	return make([]byte, 0, 1<<class)
}

// Recycle lets [Buffer] reuse b. Nothing may refer to its bytes any more.
func Recycle(b []byte) {
	if n := cap(b); n >= minBufferBytes && n <= maxBufferBytes {
		empty := b[:0]
		buffers[bits.Len(uint(n))-1].Put(&empty)
	}
}
