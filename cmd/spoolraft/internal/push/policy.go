package push

import (
	"context"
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
	// probeEvery is the interval between requests during an outage, and the shortest delay of a released message.
	probeEvery = time.Second
	// skipEvery is the pace at which messages are passed over between probes, to get beyond a run of bad ones.
	skipEvery = 20 * time.Millisecond
	// freeDenials is how often a message may be denied right after an answer before that uses its retries.
	freeDenials = 3
	// maxDenials limits the number of messages whose denials are remembered.
	maxDenials = 100_000
	// A released message waits for its age divided by ageShare, but at most maxDelay.
	ageShare = 10
	maxDelay = time.Minute
)

// policy has the rule for a message, in decide, and the rule for an outage, in admit.
type policy struct {
	mu      sync.Mutex
	denials map[string]int // how often each message, by id, was denied right after an answer
	// The following fields describe the failures since the service last answered with 2xx or 422.
	answered  bool          // whether there was such an answer, and no failure since
	messages  []string      // the ids of up to outageAfter of them
	tenants   []string      // up to outageAfter of their tenants
	recovered chan struct{} // not nil during an outage, and closed at its end
	probeAt   time.Time
	skipAt    time.Time
}

// decide records the result of a request, and returns how to settle its message. A nack without a delay gets
// the usual backoff.
func (p *policy) decide(d *client.Delivery, status int, retryAfter time.Duration) (_ client.Op, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case status/100 == 2:
		p.noteAnswer()
		return client.OpAck, 0
	case status == http.StatusUnprocessableEntity:
		p.noteAnswer()
		return client.OpFail, 0
	}
	counts := p.recovered == nil
	switch {
	case isBusy(status):
		counts = false
	case deniesAccess(status):
		counts = p.answered && p.noteDenial(d.ID) > freeDenials
	case suggestsWrongSetup(status):
		counts = p.answered
	}
	p.noteFailure(d)
	switch {
	case counts:
		return client.OpNack, retryAfter
	case retryAfter > 0:
		return client.OpRelease, retryAfter
	}
	return client.OpRelease, min(max(time.Since(d.CreatedAt)/ageShare, probeEvery), maxDelay)
}

func (p *policy) noteAnswer() {
	if p.recovered != nil {
		close(p.recovered)
	}
	p.answered, p.messages, p.tenants, p.recovered = true, nil, nil, nil
}

func (p *policy) noteFailure(d *client.Delivery) {
	p.answered, p.messages, p.tenants = false, remember(p.messages, d.ID), remember(p.tenants, d.Tenant)
	if len(p.messages) == outageAfter && p.recovered == nil {
		p.recovered, p.probeAt = make(chan struct{}), time.Now().Add(probeEvery)
	}
}

// noteDenial returns how often the message has been denied, including this time.
func (p *policy) noteDenial(id string) int {
	if p.denials == nil || len(p.denials) == maxDenials {
		p.denials = map[string]int{}
	}
	p.denials[id]++
	return p.denials[id]
}

func remember(names []string, name string) []string {
	if len(names) == outageAfter || slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

// admit reports whether a message may be posted. During an outage, one message gets the next probe. The
// others should make room, because a later message may be one that the service accepts.
func (p *policy) admit(ctx context.Context, tenant string) bool {
	recovered, wait := p.claimRequest(tenant)
	if recovered == nil {
		return true
	}
	select {
	case <-ctx.Done():
		return false
	case <-recovered:
		return true
	case <-time.After(p.claimSkip(wait)):
		recovered, _ = p.claimRequest(tenant)
		return recovered == nil
	}
}

// claimRequest returns nil if a message of the tenant may be posted now. Otherwise it returns what ends the
// outage, and the time until the next probe.
func (p *policy) claimRequest(tenant string) (recovered <-chan struct{}, wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	onlyOthersFail := len(p.tenants) < outageAfter && !slices.Contains(p.tenants, tenant)
	if p.recovered == nil || onlyOthersFail {
		return nil, 0
	}
	if wait = time.Until(p.probeAt); wait > 0 {
		return p.recovered, wait
	}
	p.probeAt = time.Now().Add(probeEvery)
	return nil, 0
}

// claimSkip returns how long a message waits before it makes room, which is at most until the next probe.
func (p *policy) claimSkip(untilProbe time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	wait := min(max(time.Until(p.skipAt), 0)+skipEvery, untilProbe)
	p.skipAt = time.Now().Add(wait)
	return wait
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
// without a backend. A working service may return it for a single message too, so it counts right after an answer.
func suggestsWrongSetup(status int) bool {
	return status == http.StatusForbidden || status == http.StatusNotFound || status == http.StatusBadGateway
}
