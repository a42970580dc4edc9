package scratch

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestABufferIsReusedUntilAGarbageCollection(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const large = 1 << 20
	var b Buffer
	b.Get(1)
	first := append(b.Get(large), "first"...)
	if again := b.Get(1); len(again) != 0 || cap(again) < large || &again[:1][0] != &first[0] {
		t.Errorf("the next call returned other memory, with a length of %d and a capacity of %d", len(again), cap(again))
	}
	runtime.GC()
	if later := append(b.Get(1), "later"...); cap(later) >= large {
		t.Errorf("the buffer still has %d bytes after a garbage collection", cap(later))
	}
	if string(first) != "first" {
		t.Errorf("a slice that was still in use has become %q", first)
	}
}
