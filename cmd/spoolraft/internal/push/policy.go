package push

import (
	"cmp"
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
	// longRun is how many failures in a row are still taken for bad messages.
	longRun = 10
	// In a longer run, the nth retry of a message is used only after n² times retryStep.
	retryStep = 30 * time.Second
	// freeDenialsFor is the age until which a denied message uses no retry.
	freeDenialsFor = time.Hour
	// A message that uses no retry waits for its age divided by ageShare, within these limits.
	ageShare           = 10
	minDelay, maxDelay = time.Second, time.Minute
	// Postponed messages with a priority come to return at this interval, which leaves most requests to the others.
	urgentStep = 5 * restStep
)

// policy decides what a result means for its message. DESIGN.md gives the reasons.
type policy struct {
	mu           sync.Mutex
	everAnswered bool
	ages         ages
	urgentEnd    time.Time // when the postponed messages with a priority would all be back, at one per urgentStep
	// The following fields describe the run of failures since the latest answer.
	failingSince time.Time
	messages     []string // the ids of up to longRun+1 different ones
}

// decide records the result of a request, and returns how to settle its message. A nack without a delay gets
// the usual backoff.
func (p *policy) decide(d *client.Delivery, status int, retryAfter time.Duration) (_ client.Op, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if isAnswer(status) {
		p.everAnswered, p.messages = true, nil
		p.ages.forget(d)
		if d.Priority > 0 { // Urgent messages make progress, so they need no line.
			p.urgentEnd = time.Time{}
		}
		if status == http.StatusUnprocessableEntity {
			return client.OpFail, 0
		}
		return client.OpAck, 0
	}
	// An answer just before this failure, or since the message's previous one, suggests that the service works.
	joinsShortRun := len(p.messages) < longRun && !slices.Contains(p.messages, d.ID)
	singledOut := p.everAnswered && (len(p.messages) == 0 || joinsShortRun && d.Retries > 0)
	p.noteFailure(d.ID)
	age := p.ages.of(d, p.failingSince)
	free := isBusy(status) || deniesAccess(status) && age < freeDenialsFor
	// A run that began before the message was sent may have had another cause.
	lasted := min(time.Since(p.failingSince), age)
	if !free && (singledOut || lasted.Seconds() >= p.patienceSeconds(d.Retries, status)) {
		return client.OpNack, retryAfter
	}
	delay = cmp.Or(retryAfter, delayAt(age))
	if d.Priority > 0 {
		// The messages of an old backlog may spread over the usual longest delay before they have aged here.
		limit := max(age/ageShare, cmp.Or(retryAfter, delayAt(time.Since(d.CreatedAt))))
		delay = max(delay, p.urgentTurn(min(limit, longestDelay)))
	}
	return client.OpRelease, delay
}

func delayAt(age time.Duration) time.Duration { return min(max(age/ageShare, minDelay), maxDelay) }

// urgentTurn returns how long a message with a priority waits behind the others that were postponed, up to limit.
// Such messages return to the front of the queue, so enough of them would otherwise take every request.
func (p *policy) urgentTurn(limit time.Duration) time.Duration {
	wait := max(time.Until(p.urgentEnd), 0) + urgentStep
	if wait > limit {
		return limit
	}
	p.urgentEnd = time.Now().Add(wait)
	return wait
}

func (p *policy) noteFailure(id string) {
	if len(p.messages) == 0 {
		p.failingSince = time.Now()
	}
	if len(p.messages) <= longRun && !slices.Contains(p.messages, id) {
		p.messages = append(p.messages, id)
	}
}

// patienceSeconds returns how long the run of failures must have lasted before a message uses its next retry.
// A short run gets half the patience of a long one if it may be an outage in a quiet queue, and otherwise none.
func (p *policy) patienceSeconds(retries, status int) float64 {
	n := float64(retries + 1)
	full := n * n * retryStep.Seconds()
	switch {
	case len(p.messages) > longRun:
		return full
	case retries >= longRun, deniesAccess(status), suggestsWrongSetup(status):
		return full / 2
	}
	return 0
}

// isAnswer reports whether a status shows that the service works.
func isAnswer(status int) bool {
	return status/100 == 2 || status == http.StatusUnprocessableEntity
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
// without a backend. A working service may return it for a single message too.
func suggestsWrongSetup(status int) bool {
	return status == http.StatusForbidden || status == http.StatusNotFound || status == http.StatusBadGateway
}
