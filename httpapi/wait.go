package httpapi

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/plain"
)

const (
	// parkAfter is how long a long poll waits before it is parked, which means moved to a goroutine that needs
	// little memory. On a busy queue, most long polls get a message sooner.
	parkAfter = 100 * time.Millisecond
	// retryPause is how long a long poll waits before it retries a receive that was not
	// applied, for example because the cluster has no leader or is overloaded.
	retryPause = 20 * time.Millisecond
)

// waiter is a long poll that has found no message and still has time to wait.
type waiter struct {
	c          *request
	tryReceive func(woken bool) (fsm.Result, error)
	deliver    func(*fsm.Result) error
	until      time.Time
	lifetime   context.Context // ends at shutdown, and also at a disconnect if conn is nil
	conn       *plain.Conn
	parkTimer  <-chan time.Time // fires when the request should be parked; nil for never

	nextAt time.Time // when to retry the receive even if wake is not called
	leave  func()    // ends the registration with the Broker
	woken  chan struct{}

	mu        sync.Mutex
	listening bool // true while the listen method reads from conn; the wake method must then interrupt that read
}

var (
	errGone   = errors.New("the client disconnected")
	errParked = errors.New("the request was parked")

	errRevokedWait = errors.New("another request needs the memory of the long poll")
)

// preferWaiting is the value of the Prefer header (RFC 7240) with which a receive asks to wait for a rate
// limit instead of getting 429.
const preferWaiting = "wait-for-rate-limit"

// waitsAfter reports whether a long poll should keep waiting after it got the result r, provided that it
// has time left.
func (c *request) waitsAfter(r *fsm.Result) bool {
	return r.Code == fsm.CodeEmpty || r.Code == fsm.CodeRateLimited && c.prefers(preferWaiting)
}

func (c *request) prefers(name string) bool {
	for _, line := range c.r.Header["Prefer"] {
		for preference := range strings.SplitSeq(line, ",") {
			if strings.EqualFold(strings.TrimSpace(preference), name) {
				return true
			}
		}
	}
	return false
}

// wait turns a receive that found no message into a long poll.
func (c *request) wait(until time.Time, tryReceive func(woken bool) (fsm.Result, error), deliver func(*fsm.Result) error) *problem {
	w := &waiter{c: c, tryReceive: tryReceive, deliver: deliver, until: until, lifetime: c.r.Context(), conn: plain.Of(c.r), woken: make(chan struct{}, 1)}
	if w.conn != nil {
		w.lifetime, w.parkTimer = c.s.draining, time.After(c.s.parkAfter)
	}
	// The request body counts against a shared memory pool. Let the pool interrupt the poll and reclaim the
	// body's memory. Otherwise a client could hold that memory for the whole poll.
	if c.bodyMemory.Bytes() > 0 {
		c.bodyMemory.BeginTransfer((*responseReader)(c))
	}
	if !c.s.anyKey {
		c.stopWatching = c.s.keys.Watch(c.digest, c.key, w.wake)
	}
	w.await()
	return w.run(w.sleep)
}

// run alternates between calling sleep and retrying the receive, until it has a response. An error from
// sleep means that the server is shutting down, that the client has disconnected, or that the request was
// parked. A parked request has been taken from net/http and continues in another goroutine.
func (w *waiter) run(sleep func() error) *problem {
	for {
		switch w.sleepRevocably(sleep) {
		case nil:
		case errRevokedWait:
			w.leave()
			return problemNoRequestMemory
		case errParked:
			return nil
		case errDraining:
			w.leave()
			return problemShuttingDown
		default:
			w.leave()
			w.c.outcome = outcomeClientGone
			w.c.respondEmpty()
			return nil
		}
		if p := w.c.authorizeAgain(); p != nil {
			w.leave()
			return p
		}
		woken := time.Now().Before(w.nextAt)
		result, err := w.tryReceive(woken)
		w.leave()
		switch {
		case !time.Now().Before(w.until):
		case err == nil && w.c.waitsAfter(&result):
			w.await()
			continue
		case errors.Is(err, fsm.ErrNotApplied) && w.c.withdrawn == nil:
			w.nextAt, w.leave = time.Now().Add(retryPause), func() {}
			continue
		}
		// The API key may have been revoked while the receive was in progress.
		if err == nil && result.Code == fsm.CodeOK {
			if p := w.c.authorizeAgain(); p != nil {
				w.c.releaseLeases(&result)
				return p
			}
		}
		return w.c.finishReceive(&result, err, w.deliver)
	}
}

// sleepRevocably calls sleep, and lets another request take the long poll's memory meanwhile.
func (w *waiter) sleepRevocably(sleep func() error) error {
	w.c.hold.BeginWait(w)
	err := sleep()
	revoked := w.c.hold.EndWait()
	if revoked && err == nil {
		return errRevokedWait
	}
	return err
}

// Interrupt implements [budget.Client].
func (w *waiter) Interrupt() { w.wake() }

// await registers the waiter with the [Broker], so that it is woken when a message is available.
func (w *waiter) await() {
	w.nextAt = w.until
	if c := w.c; c.hasReceiveKey() {
		w.leave = c.s.broker.AwaitKey(c.spool, c.queue, c.receiveKey, w.wake)
	} else {
		w.leave = c.s.broker.Await(c.spool, c.queue, w.wake)
	}
}

// wake ends the current sleep, or the next one.
func (w *waiter) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case w.woken <- struct{}{}:
	default:
	}
	if w.listening {
		w.conn.Interrupt()
	}
}

// sleep waits until wake is called or nextAt arrives. When parkTimer fires, it tries to move the long poll
// from net/http to a goroutine that needs little memory, and returns errParked if that succeeds.
func (w *waiter) sleep() error {
	timer := time.NewTimer(time.Until(w.nextAt))
	defer timer.Stop()
	select {
	case <-w.woken:
		return nil
	case <-timer.C:
		return nil
	case <-w.lifetime.Done():
		if context.Cause(w.lifetime) == errDraining {
			return errDraining
		}
		return errGone
	case <-w.parkTimer:
		if w.parkTimer = nil; w.park() {
			return errParked
		}
		return w.sleep()
	}
}

// listen is the variant of [waiter.sleep] for a parked long poll, whose connection has been taken over
// from net/http. It reads from the connection to detect a disconnect, and buffers any pipelined bytes.
// Once that buffer is full, listen calls [waiter.sleep] instead.
func (w *waiter) listen() error {
	if w.conn.IsFull() {
		return w.sleep()
	}
	w.mu.Lock()
	if w.listening = len(w.woken) == 0; w.listening {
		_ = w.conn.SetReadDeadline(w.nextAt)
	}
	w.mu.Unlock()
	if w.listening {
		var p [64]byte
		err := w.conn.Listen(p[:])
		w.mu.Lock()
		w.listening = false
		w.mu.Unlock()
		if err == nil {
			return w.listen()
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return errGone
		}
	}
	select {
	case <-w.woken:
	default:
	}
	if w.lifetime.Err() != nil {
		return errDraining
	}
	return nil
}
