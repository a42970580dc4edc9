package lifecycle

import "sync"

// Broadcast wakes all goroutines that wait for a change. The zero value is ready to use.
type Broadcast struct {
	mu    sync.Mutex
	ch    chan struct{}
	calls map[*func()]struct{}
}

// Wait returns a channel that the next Fire closes.
func (b *Broadcast) Wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

// Call registers f to run at the next Fire. The returned function cancels the registration. f must not
// block.
func (b *Broadcast) Call(f func()) (drop func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.calls == nil {
		b.calls = make(map[*func()]struct{})
	}
	b.calls[&f] = struct{}{}
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.calls, &f)
	}
}

// Fire wakes the current waiters and runs the registered functions.
func (b *Broadcast) Fire() {
	b.mu.Lock()
	calls := b.calls
	b.calls = nil
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
	b.mu.Unlock()
	for f := range calls {
		(*f)()
	}
}

// Awaited reports whether Wait has been called since the last Fire.
func (b *Broadcast) Awaited() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ch != nil
}
