package host

import "sync"

// gate admits any number of deliveries (incoming events of a channel) until it is shut.
type gate struct {
	users  sync.RWMutex // each delivery holds the read lock
	isShut bool
}

// enter reports whether the delivery may proceed. If so, the caller must call exit.
func (g *gate) enter() bool {
	if !g.users.TryRLock() {
		return false
	}
	if g.isShut {
		g.users.RUnlock()
		return false
	}
	return true
}

func (g *gate) exit() { g.users.RUnlock() }

// busy reports whether any delivery that the gate admitted is still running. It briefly takes the write
// lock, which can make a concurrent [gate.enter] reject a delivery, so call it only just before
// [gate.shut].
func (g *gate) busy() bool {
	if !g.users.TryLock() {
		return true
	}
	g.users.Unlock()
	return false
}

// shut makes the gate reject new deliveries, and waits for the running deliveries to end. It reports
// whether the gate was open.
func (g *gate) shut() (wasOpen bool) {
	g.users.Lock()
	defer g.users.Unlock()
	wasOpen, g.isShut = !g.isShut, true
	return wasOpen
}
