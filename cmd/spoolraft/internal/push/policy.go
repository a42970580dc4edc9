package push

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// These take the place of the status if a request got none.
const (
	unreachable = -1 // there was no connection, so the service has not seen the message
	noResponse  = 0
)

const (
	// outageAfter is how many different messages must fail in a row before the service is blamed instead.
	outageAfter = 10
	// countEvery is how often a failure still counts during an outage. The messages may all be bad after all,
	// and must not block their ordered groups forever.
	countEvery = time.Minute
	// maxOutageDelay limits the delay of a released message, and so how long it waits after an outage.
	maxOutageDelay = time.Minute
	// The pause of all requests to an unavailable service follows Retry-After within these limits.
	minPause, maxPause = time.Second, 30 * time.Second
)

// policy decides whether a failure is the fault of the message or of the service.
type policy struct {
	mu           sync.Mutex
	hasSucceeded bool
	failed       []string  // the ids of up to outageAfter messages that have failed since the last success
	failingSince time.Time // zero after a success
	countedAt    time.Time // when a failure last counted as a retry
	pausedUntil  time.Time
}

// decide records the result of a request, and returns how to settle its message. A nack without a delay gets
// the usual backoff.
func (p *policy) decide(id string, status int, retryAfter time.Duration) (_ client.Op, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	switch {
	case status/100 == 2:
		p.hasSucceeded, p.failed, p.failingSince = true, nil, time.Time{}
		return client.OpAck, 0
	case status == http.StatusUnprocessableEntity:
		return client.OpFail, 0
	case p.failingSince.IsZero():
		p.failingSince, p.countedAt = now, now
	}
	outage := len(p.failed) == outageAfter
	if suggestsWrongSetup(status) {
		outage = !p.hasSucceeded || len(p.failed) > 0
	}
	switch {
	case isUnavailable(status):
		if until := now.Add(min(max(retryAfter, minPause), maxPause)); until.After(p.pausedUntil) {
			p.pausedUntil = until
		}
		return client.OpRelease, max(retryAfter, minPause)
	case !outage, now.Sub(p.countedAt) >= countEvery:
		if !outage && !slices.Contains(p.failed, id) {
			p.failed = append(p.failed, id)
		}
		p.countedAt = now
		return client.OpNack, retryAfter
	}
	// Other messages are not held up, because one of them may prove that the service works.
	limit := min(max(now.Sub(p.failingSince), time.Second), maxOutageDelay)
	return client.OpRelease, cmp.Or(retryAfter, limit-rand.N(limit/2))
}

func (p *policy) pauseLeft() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Until(p.pausedUntil)
}

// isUnavailable reports whether any other message would have got the same status.
func isUnavailable(status int) bool {
	switch status {
	case unreachable, http.StatusUnauthorized, http.StatusMethodNotAllowed, http.StatusProxyAuthRequired,
		http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return true
	}
	return status/100 == 3
}

// suggestsWrongSetup reports whether a status is typical of a wrong address, missing permission or a gateway
// without a backend. A working service may return it for a single message too, so it counts right after a success.
func suggestsWrongSetup(status int) bool {
	return status == http.StatusForbidden || status == http.StatusNotFound || status == http.StatusBadGateway
}
