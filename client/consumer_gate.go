package client

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const headerAlone = "Spoolraft-Alone-Ms"

// processGate is shared by all consumers, because a job that kills the process takes those of every queue with it.
var processGate gate

// gate lets the last attempt of a message whose lease has expired run alone. If the process then dies, that message
// is to blame, and no other loses its last attempt.
type gate struct {
	mu      sync.Mutex
	running int
	opened  chan struct{} // nil while the gate is open
	idle    chan struct{} // nil unless a message waits for the running handlers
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

// enterAlone is like [gate.enter], but closes the gate and waits for the running handlers. If it reports true, the
// caller must call [gate.open].
func (g *gate) enterAlone(turn, receiving context.Context) bool {
	if !g.lockOpen(turn, receiving) {
		return false
	}
	idle := make(chan struct{})
	g.opened = make(chan struct{})
	g.idle = idle
	g.signalIdle()
	g.mu.Unlock()

	select {
	case <-idle:
		g.mu.Lock()
		defer g.mu.Unlock()
		g.running++
		return true
	case <-turn.Done():
	case <-receiving.Done():
	}
	g.open()
	return false
}

func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.opened)
	g.opened = nil
	g.idle = nil
}

func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	g.signalIdle()
}

// signalIdle wakes the message that has closed the gate if no handler runs. The caller holds g.mu.
func (g *gate) signalIdle() {
	if g.running == 0 && g.idle != nil {
		close(g.idle)
		g.idle = nil
	}
}

// enter takes a message through the gate. One that misses its turn runs beside the others, and its attempt does not
// count. The caller must call endTurn in any case.
func (r *consumerRun) enter(l *keptLease) (endTurn func(), entered bool) {
	if aloneFor := l.delivery.aloneFor; aloneFor > 0 {
		r.log(slog.LevelInfo, "other jobs wait while a message has its last attempt", "id", l.delivery.ID, "limit", aloneFor.String())
		end := time.Now().Add(aloneFor)
		turn, cancel := context.WithDeadline(l.ctx, end)
		defer cancel()
		if r.gate.enterAlone(turn, r.receiving) {
			return r.beginTurn(l, end), true
		}
	}
	return func() {}, r.gate.enter(l.ctx, r.receiving)
}

// beginTurn makes the attempt of a message that is alone count, until the gate must open again.
func (r *consumerRun) beginTurn(l *keptLease, end time.Time) (endTurn func()) {
	r.renewer.renewAs(l, true)
	open := sync.OnceFunc(r.gate.open)
	limit := time.AfterFunc(time.Until(end), func() {
		r.renewer.renewAs(l, false)
		open()
	})
	return func() {
		limit.Stop()
		open()
	}
}
