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
	// Now and then, a failure still counts during an outage. The messages may all be bad after all, and must not
	// block their ordered groups forever. The interval doubles within these limits.
	minCountEvery, maxCountEvery = time.Minute, time.Hour
	// singledOutAfter is how often the service must turn a message away again, with a success of another message
	// in between, before that message is blamed instead.
	singledOutAfter = 3
	// maxRefusals limits the number of messages whose refusals are remembered.
	maxRefusals = 100_000
	// maxOutageDelay limits the delay of a released message, and so how long it waits after an outage.
	maxOutageDelay = time.Minute
	// The pause of all requests to an unavailable service follows Retry-After within these limits.
	minPause, maxPause = time.Second, 30 * time.Second
)

// policy decides whether a failure is the fault of the message or of the service.
type policy struct {
	mu           sync.Mutex
	successes    int
	refusals     map[string]refusal // by message id
	failed       []string           // the ids of up to outageAfter messages that have failed since the last success
	failingSince time.Time          // zero after a success
	countedAt    time.Time          // when a failure last counted as a retry
	pausedUntil  time.Time
}

// refusal describes a message for which the service has seemed unavailable.
type refusal struct {
	successes int // the policy's count at the latest refusal
	repeats   int // the later refusals that followed a success
}

// decide records the result of a request, and returns how to settle its message. A nack without a delay gets
// the usual backoff.
func (p *policy) decide(id string, status int, retryAfter time.Duration) (_ client.Op, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	switch {
	case status/100 == 2:
		p.successes++
		p.failed, p.failingSince = nil, time.Time{}
		delete(p.refusals, id)
		return client.OpAck, 0
	case isBusy(status), deniesAccess(status):
		return p.decideRefusal(id, status, retryAfter)
	case p.failingSince.IsZero():
		p.failingSince, p.countedAt = now, now
	}
	outage := len(p.failed) == outageAfter
	if suggestsWrongSetup(status) {
		outage = p.successes == 0 || len(p.failed) > 0
	}
	countEvery := min(max(p.countedAt.Sub(p.failingSince), minCountEvery), maxCountEvery)
	if !outage || now.Sub(p.countedAt) >= countEvery {
		if !outage && !slices.Contains(p.failed, id) {
			p.failed = append(p.failed, id)
		}
		p.countedAt = now
		if status == http.StatusUnprocessableEntity {
			return client.OpFail, 0
		}
		return client.OpNack, retryAfter
	}
	// Other messages are not held up, because one of them may prove that the service works.
	limit := min(max(now.Sub(p.failingSince), time.Second), maxOutageDelay)
	return client.OpRelease, cmp.Or(retryAfter, limit-rand.N(limit/2))
}

// decideRefusal pauses all requests, unless the service keeps refusing this message while it accepts others. A
// few such messages would otherwise keep the worker paused until they expire.
func (p *policy) decideRefusal(id string, status int, retryAfter time.Duration) (client.Op, time.Duration) {
	r, known := p.refusals[id]
	othersSucceed := known && p.successes > r.successes
	if othersSucceed {
		r.repeats++
	}
	if p.refusals == nil || len(p.refusals) == maxRefusals {
		p.refusals = map[string]refusal{}
	}
	p.refusals[id] = refusal{p.successes, r.repeats}
	switch {
	case r.repeats < singledOutAfter:
		if until := time.Now().Add(min(max(retryAfter, minPause), maxPause)); until.After(p.pausedUntil) {
			p.pausedUntil = until
		}
		return client.OpRelease, max(retryAfter, minPause)
	case othersSucceed && deniesAccess(status):
		return client.OpNack, retryAfter
	}
	// An overloaded service also refuses some messages many times, so this never counts.
	return client.OpRelease, max(retryAfter, min(time.Duration(r.repeats*r.repeats)*time.Second, maxOutageDelay))
}

func (p *policy) pauseLeft() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Until(p.pausedUntil)
}

// isBusy reports whether a status says that the service is down or overloaded.
func isBusy(status int) bool {
	return status == unreachable || status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
}

// deniesAccess reports whether a status says that the worker has the wrong address or credentials.
func deniesAccess(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusMethodNotAllowed, http.StatusProxyAuthRequired:
		return true
	}
	return status/100 == 3
}

// suggestsWrongSetup reports whether a status is typical of a wrong address, missing permission or a gateway
// without a backend. A working service may return it for a single message too, so it counts right after a success.
func suggestsWrongSetup(status int) bool {
	return status == http.StatusForbidden || status == http.StatusNotFound || status == http.StatusBadGateway
}
