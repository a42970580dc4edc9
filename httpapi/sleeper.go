package httpapi

import (
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
)

// sleeper lets a long poll sleep until something has happened.
type sleeper struct {
	c      *request
	nextAt time.Time // when to look again even if wake is not called
	woken  chan struct{}
}

var (
	errGone        = errors.New("the client disconnected")
	errRevokedWait = errors.New("another request needs the memory of the long poll")
)

// newSleeper returns the sleeper of a request, which a change of its API key wakes.
func (c *request) newSleeper() *sleeper {
	s := &sleeper{c: c, woken: make(chan struct{}, 1)}
	if !c.s.anyKey {
		c.stopWatching = c.s.keys.Watch(c.digest, c.key, s.wake)
	}
	return s
}

// sleepRevocably sleeps, and lets another request take the long poll's memory meanwhile.
func (s *sleeper) sleepRevocably() error {
	s.c.hold.BeginWait(s)
	err := s.sleep()
	revoked := s.c.hold.EndWait()
	if revoked && err == nil {
		return errRevokedWait
	}
	return err
}

// Interrupt implements [budget.Client].
func (s *sleeper) Interrupt() { s.wake() }

// wake ends the current sleep, or the next one.
func (s *sleeper) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// sleep waits until wake is called or nextAt arrives. It returns an error if the server shuts down or the client
// disconnects first.
func (s *sleeper) sleep() error {
	timer := time.NewTimer(time.Until(s.nextAt))
	defer timer.Stop()
	watch := conns.WatchHangUp(s.c.r, s.wake)
	defer watch.Stop()
	var err error
	select {
	case <-s.woken:
	case <-timer.C:
	case <-s.c.r.Context().Done():
		err = errDraining
	}
	if s.c.clientGone() {
		return errGone
	}
	return err
}
