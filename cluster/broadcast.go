package cluster

import "sync"

// broadcast wakes all goroutines that wait for a change.
type broadcast struct {
	mu    sync.Mutex
	ch    chan struct{}
	calls map[*func()]struct{}
}

// wait returns a channel that the next fire closes.
func (b *broadcast) wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

// call registers f for the next fire, and drop cancels the registration. f must not block.
func (b *broadcast) call(f func()) (drop func()) {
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

func (b *broadcast) fire() {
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
