package httpapi

import (
	"errors"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// retryPause is how long a long poll waits before it retries a receive that was not
// applied, for example because the cluster has no leader or is overloaded.
const retryPause = 20 * time.Millisecond

// waiter is a long poll that has found no message and still has time to wait.
type waiter struct {
	*sleeper
	tryReceive func(woken bool) (fsm.Result, error)
	deliver    func(*fsm.Result) error
	until      time.Time
	leave      func() // ends the registration with the Broker
}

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
	w := &waiter{sleeper: c.newSleeper(), tryReceive: tryReceive, deliver: deliver, until: until}
	// The request body counts against a shared memory pool. Let the pool interrupt the poll and reclaim the
	// body's memory. Otherwise a client could hold that memory for the whole poll.
	if c.bodyMemory.Bytes() > 0 {
		c.bodyMemory.BeginTransfer((*responseReader)(c))
	}
	w.await()
	return w.run()
}

// run alternates between sleeping and retrying the receive, until it has a response.
func (w *waiter) run() *problem {
	for {
		switch w.sleepRevocably() {
		case nil:
		case errRevokedWait:
			w.leave()
			return problemNoRequestMemory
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

// await registers the waiter with the [Broker], so that it is woken when a message is available.
func (w *waiter) await() {
	w.nextAt = w.until
	if c := w.c; c.hasReceiveKey() {
		w.leave = c.s.broker.AwaitKey(c.spool, c.queue, c.receiveKey, w.wake)
	} else {
		w.leave = c.s.broker.Await(c.spool, c.queue, w.wake)
	}
}
