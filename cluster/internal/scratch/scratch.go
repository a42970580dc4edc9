// Package scratch reuses a buffer without keeping it. One large write therefore does not raise a node's heap for good.
package scratch

import (
	"slices"
	"weak"
)

// Buffer is memory that is reused until the next garbage collection. The zero value is ready to use. It is not
// safe for concurrent use.
type Buffer struct {
	last weak.Pointer[[]byte]
}

// Get returns an empty slice with a capacity of at least n bytes. The next call may return the same memory.
func (b *Buffer) Get(n int) []byte {
	last := b.last.Value()
	if last == nil {
		last = new([]byte)
		b.last = weak.Make(last)
	}
	*last = slices.Grow(*last, n)
	return *last
}
