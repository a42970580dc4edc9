package faults

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// Injector holds the rules that say which faults to inject into which requests. Several nodes can share
// one.
type Injector struct {
	// SQSAccount is the account of the default spool in the SQS API, if it has one. Set it before any request.
	SQSAccount string
	// SQSNoRetryDedup says that the SQS API does not recognize the retries of an SDK. Set it before any request.
	SQSNoRetryDedup bool

	logger        *slog.Logger
	requestPrefix string
	requestCount  atomic.Uint64
	pendingSends  atomic.Int64 // requests in progress that may still store a message

	mu     sync.Mutex
	rules  []*rule // in the order in which they were added
	lastID uint64
	saved  *journal         // nil if the rules are kept only in memory
	latest map[string]*plan // the faults chosen for the latest attempt of each send in progress, keyed by [plan.send]
}

// New returns an injector without rules.
func New(logger *slog.Logger) *Injector {
	var id [4]byte
	_, _ = rand.Read(id[:]) // never fails
	return &Injector{logger: logger, requestPrefix: hex.EncodeToString(id[:]) + "-", latest: make(map[string]*plan)}
}

// Wrap returns a handler that applies the rules to requests under /v1, manages the rules under /faults,
// and passes all other requests to api. The parameter ports lists the node's listeners, which the fault
// "refuse" closes temporarily.
func (i *Injector) Wrap(api http.Handler, ports ...*Port) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case strings.HasPrefix(path, "/v1/"):
			i.serve(api, ports, w, r)
		case path == rulesPath || strings.HasPrefix(path, rulesPath+"/"):
			i.manage(api, w, r)
		default:
			api.ServeHTTP(w, r)
		}
	})
}

// plan holds the faults that the rules chose for one request.
type plan struct {
	delayBefore []*rule
	delayAfter  []*rule
	end         *rule // the rule whose fault replaces the response, or nil
	rules       []*rule
	late        []*rule // rules that fire only if a receive returns a message, and so must wait for its response
	send        string  // identifies a send and its retries; empty for other requests
	retried     bool    // whether a retry arrived before the response; guarded by the injector's lock
}

// decide tries the rules in order and returns the faults for a request. It continues after a rule that
// injects a delay, and stops at the first rule that injects any other fault.
func (i *Injector) decide(t target, send string) *plan {
	p := &plan{send: send}
	i.mu.Lock()
	defer i.mu.Unlock()
	if earlier := i.latest[send]; earlier != nil {
		earlier.retried = true
	}
	i.latest[send] = p
	for _, r := range i.rules {
		if r.awaitsResponse(t) {
			p.late = append(p.late, r)
			continue
		}
		if !i.try(r, t) {
			continue
		}
		p.rules = append(p.rules, r)
		switch {
		case r.Fault != faultDelay:
			p.end = r
			return p
		case r.When == before:
			p.delayBefore = append(p.delayBefore, r)
		default:
			p.delayAfter = append(p.delayAfter, r)
		}
	}
	return p
}

// try reports whether the rule fires, and saves its counters if they have changed.
func (i *Injector) try(r *rule, t target) bool {
	matched := r.matched
	fires := r.fires(t)
	if r.matched != matched {
		i.save(r)
	}
	return fires
}

// decideLate evaluates the rules in p.late after a receive has returned a message. It returns the first
// rule that fires, or nil.
func (i *Injector) decideLate(p *plan, t target) *rule {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, r := range p.late {
		if slices.Contains(i.rules, r) && i.try(r, t) { // The rule may have been removed during a long poll.
			i.logInjection(r, t)
			return r
		}
	}
	return nil
}

func (i *Injector) logInjection(r *rule, t target) {
	i.logger.Info("fault injected", "rule", r.id, "fault", r.Fault, "when", r.When, "operation", t.operation.name)
}

func (i *Injector) serve(api http.Handler, ports []*Port, w http.ResponseWriter, r *http.Request) {
	t := targetOf(r)
	if t.operation.stores() {
		i.pendingSends.Add(1)
		defer i.pendingSends.Add(-1)
	}
	if !i.hasRules() {
		api.ServeHTTP(w, r)
		return
	}
	body := readAhead(w, r)
	t.contentType, t.body = r.Header["Content-Type"], body
	t.attempts = t.attemptsOf(r)
	t.messages = t.messagesOf(r.Header)
	i.serveTarget(api, ports, w, r, t, body)
}

// serveTarget applies the rules to a request whose body has already been read into the body argument.
func (i *Injector) serveTarget(api http.Handler, ports []*Port, w http.ResponseWriter, r *http.Request, t target, body []byte) {
	send := ""
	if t.operation.stores() {
		send = r.URL.Path + " " + cmp.Or(t.key, string(body))
	}
	p := i.decide(t, send)
	defer i.forget(p)
	for _, fired := range p.rules {
		i.logInjection(fired, t)
	}
	i.delay(r, p, p.delayBefore)
	switch {
	case p.end != nil && p.end.When == before:
		i.delay(r, p, p.delayAfter)
		if p.end.Fault == faultRefuse {
			for _, port := range ports {
				port.shut(time.Duration(p.end.ForMs) * time.Millisecond)
			}
		}
		i.inject(w, p.end, t, i.nextRequestID())
	case p.end == nil && p.delayAfter == nil && p.late == nil:
		api.ServeHTTP(w, r)
	default:
		held := hold(w)
		api.ServeHTTP(held, r)
		i.delay(r, p, p.delayAfter)
		if p.end == nil && !t.emptyReceive(held) {
			p.end = i.decideLate(p, t)
		}
		if p.end == nil {
			held.release()
			return
		}
		if held.status/100 == 2 {
			i.mu.Lock()
			p.end.hidden++
			i.save(p.end)
			i.mu.Unlock()
		}
		if p.end.Fault == faultCut {
			held.cut()
			return
		}
		i.inject(w, p.end, t, cmp.Or(held.header.Get(headerRequestID), held.header.Get(wire.HeaderRequestID)))
	}
}

// nextRequestID returns an id for a request that never reaches the API. For other requests, the API
// assigns the id.
func (i *Injector) nextRequestID() string {
	return i.requestPrefix + strconv.FormatUint(i.requestCount.Add(1), 10)
}
