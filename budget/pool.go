package budget

import (
	"slices"
	"sync"
	"time"
)

// Pool is an amount of memory that requests in progress share. It is safe for concurrent use. A
// nil Pool is unlimited.
type Pool struct {
	size int64

	mu      sync.Mutex
	taken   int64
	waiting []*request // in order of arrival
}

type request struct {
	bytes   int64
	granted chan struct{} // closed when the bytes are granted
}

// NewPool returns a pool of the given size in bytes, or nil if the size is 0.
func NewPool(size int64) *Pool {
	if size <= 0 {
		return nil
	}
	return &Pool{size: size}
}

// fits reports whether the pool can grant the bytes now. It counts a request as at most half of
// the pool, so that even the largest succeeds, although only one at a time.
func (p *Pool) fits(bytes int64) bool { return p.taken+min(bytes, p.size/2) <= p.size }

// Take waits until the pool has the bytes, and takes them. If the timeout ends first, it takes
// nothing and returns false.
func (p *Pool) Take(bytes int64, timeout time.Duration) bool {
	if p == nil {
		return true
	}
	p.mu.Lock()
	if len(p.waiting) == 0 && p.fits(bytes) {
		p.taken += bytes
		p.mu.Unlock()
		return true
	}
	t := &request{bytes, make(chan struct{})}
	p.waiting = append(p.waiting, t)
	p.mu.Unlock()
	late := time.NewTimer(timeout)
	defer late.Stop()
	select {
	case <-t.granted:
		return true
	case <-late.C:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	at := slices.Index(p.waiting, t)
	if at < 0 {
		return true // The bytes were granted just as the timeout ended.
	}
	p.waiting = slices.Delete(p.waiting, at, at+1)
	p.serve() // The requests behind this one may need less.
	return false
}

// Add counts bytes that are already allocated, even if the pool is full. Later callers of Take
// wait for them. A negative number returns bytes to the pool.
func (p *Pool) Add(bytes int64) {
	if p == nil || bytes == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.taken += bytes
	p.serve()
}

// serve grants waiting requests in order, while they fit. The caller holds the lock.
func (p *Pool) serve() {
	for len(p.waiting) > 0 && p.fits(p.waiting[0].bytes) {
		p.taken += p.waiting[0].bytes
		close(p.waiting[0].granted)
		p.waiting = slices.Delete(p.waiting, 0, 1)
	}
}
