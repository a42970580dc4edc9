package client

import (
	"context"
	"sync"
	"time"
)

const headerGuarded = "Spoolraft-Guarded"

const (
	// aloneFor limits how long a guarded message waits for other handlers, and then how long it keeps them from starting.
	aloneFor = 30 * time.Second
	// Once a wait has reached its limit, the limit is aloneInHaste for hasteLasts, so that long jobs cannot stall the process.
	aloneInHaste = 2 * time.Second
	hasteLasts   = 10 * time.Minute
)

// processGate is shared by all consumers, because a job that kills the process takes those of every queue with it.
var processGate gate

// gate lets the last attempt of a message whose lease has expired run alone. If the process then dies, that message
// is to blame, and no other loses its last attempt.
type gate struct {
	mu         sync.Mutex
	running    int
	opened     chan struct{} // nil while the gate is open
	idle       chan struct{} // nil unless a guarded message waits for the running handlers
	hasteUntil time.Time
}

// lockOpen takes g.mu once the gate is open. It reports false, without the lock, if a context ends first.
func (g *gate) lockOpen(lease, receiving context.Context) bool {
	for {
		g.mu.Lock()
		opened := g.opened
		if opened == nil {
			return true
		}
		g.mu.Unlock()
		select {
		case <-opened:
		case <-lease.Done():
			return false
		case <-receiving.Done():
			return false
		}
	}
}

// enter counts an ordinary handler as running once the gate is open. It reports false if a context ends first.
func (g *gate) enter(lease, receiving context.Context) bool {
	if !g.lockOpen(lease, receiving) {
		return false
	}
	defer g.mu.Unlock()
	g.running++
	return true
}

// enterAlone is like [gate.enter], but closes the gate behind it and waits for the running handlers. The caller must
// call open.
func (g *gate) enterAlone(lease, receiving context.Context) (open func(), entered bool) {
	if !g.lockOpen(lease, receiving) {
		return func() {}, false
	}
	opened, idle := make(chan struct{}), make(chan struct{})
	g.opened = opened
	g.idle = idle
	g.signalIdle()
	impatient := time.After(g.patience())
	g.mu.Unlock()

	select {
	case <-idle:
	case <-impatient:
		g.hasten()
	case <-lease.Done():
	case <-receiving.Done():
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.idle = nil
	g.running++
	openOnce := sync.OnceFunc(func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.opened = nil
		close(opened)
	})
	limit := time.AfterFunc(g.patience(), func() {
		g.hasten()
		openOnce()
	})
	return func() {
		limit.Stop()
		openOnce()
	}, true
}

// patience returns the limit of a wait that begins now. The caller holds g.mu.
func (g *gate) patience() time.Duration {
	if time.Now().Before(g.hasteUntil) {
		return aloneInHaste
	}
	return aloneFor
}

// hasten records that a wait has reached its limit.
func (g *gate) hasten() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.hasteUntil = time.Now().Add(hasteLasts)
}

func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	g.signalIdle()
}

// signalIdle wakes a guarded message if no handler runs. The caller holds g.mu.
func (g *gate) signalIdle() {
	if g.running == 0 && g.idle != nil {
		close(g.idle)
		g.idle = nil
	}
}

// endGuard makes a guarded attempt count, so that a fatal message fails in the end. It reports whether that has succeeded.
func (l *keptLease) endGuard() bool {
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	defer context.AfterFunc(l.run.receiving, cancel)()
	renew := Settle{Lease: l.delivery.Lease, Op: OpRenew, LeaseFor: min(l.run.LeaseFor, longestLease)}
	err := l.client.renew(ctx, renew).err
	for tries := 1; mayYetSucceed(err, tries) && sleep(ctx, errorPause); tries++ {
		err = l.client.renew(ctx, renew).err
	}
	return err == nil
}
