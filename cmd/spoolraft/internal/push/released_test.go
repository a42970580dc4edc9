package push

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

// This file has the rules of two releases for comparison, without Retry-After and the limits on their memory.

// olderRule is the rule of f7f9c4d2.
type olderRule struct {
	mu                                   sync.Mutex
	dice                                 *rand.Rand
	successes                            int
	refusals                             map[string]refusal
	failed                               []string
	failingSince, countedAt, pausedUntil time.Time
}

type refusal struct{ successes, repeats int }

func (p *olderRule) handle(ctx context.Context, d *client.Delivery, post func() int) (client.Op, time.Duration) {
	for p.pauseLeft() > 0 && sleep.For(ctx, p.pauseLeft()) {
	}
	return p.decide(d.ID, post())
}

func (p *olderRule) pauseLeft() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Until(p.pausedUntil)
}

func (p *olderRule) decide(id string, status int) (client.Op, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	switch {
	case status/100 == 2:
		p.successes, p.failed, p.failingSince = p.successes+1, nil, time.Time{}
		return client.OpAck, 0
	case isBusy(status), deniesAccess(status):
		return p.decideRefusal(id, status)
	case p.failingSince.IsZero():
		p.failingSince, p.countedAt = now, now
	}
	outage := len(p.failed) == 10
	if suggestsWrongSetup(status) {
		outage = p.successes == 0 || len(p.failed) > 0
	}
	countEvery := min(max(p.countedAt.Sub(p.failingSince), time.Minute), time.Hour)
	if outage && now.Sub(p.countedAt) < countEvery {
		limit := min(max(now.Sub(p.failingSince), time.Second), time.Minute)
		return client.OpRelease, limit - time.Duration(p.dice.Int64N(int64(limit/2)))
	}
	if !outage {
		p.failed = rememberTen(p.failed, id)
	}
	if p.countedAt = now; status == http.StatusUnprocessableEntity {
		return client.OpFail, 0
	}
	return client.OpNack, 0
}

func (p *olderRule) decideRefusal(id string, status int) (client.Op, time.Duration) {
	r, known := p.refusals[id]
	othersSucceed := known && p.successes > r.successes
	if othersSucceed {
		r.repeats++
	}
	p.refusals[id] = refusal{p.successes, r.repeats}
	switch {
	case r.repeats < 3:
		p.pausedUntil = time.Now().Add(time.Second)
		return client.OpRelease, time.Second
	case othersSucceed && deniesAccess(status):
		return client.OpNack, 0
	}
	return client.OpRelease, min(time.Duration(r.repeats*r.repeats)*time.Second, time.Minute)
}

// latestRule is the rule of 5b1cb401.
type latestRule struct {
	mu                sync.Mutex
	denials           map[string]int
	answered          bool
	messages, tenants []string
	recovered         chan struct{}
	probeAt, skipAt   time.Time
}

func (p *latestRule) handle(_ context.Context, d *client.Delivery, post func() int) (client.Op, time.Duration) {
	if recovered, untilProbe := p.claimRequest(d.Tenant); recovered != nil {
		select {
		case <-recovered:
		case <-time.After(p.claimSkip(untilProbe)):
			if recovered, _ = p.claimRequest(d.Tenant); recovered != nil {
				return client.OpRelease, 0
			}
		}
	}
	return p.decide(d, post())
}

func (p *latestRule) decide(d *client.Delivery, status int) (client.Op, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	counts := p.recovered == nil
	switch {
	case isAnswer(status):
		if p.recovered != nil {
			close(p.recovered)
		}
		if p.answered, p.messages, p.tenants, p.recovered = true, nil, nil, nil; status/100 == 2 {
			return client.OpAck, 0
		}
		return client.OpFail, 0
	case isBusy(status):
		counts = false
	case deniesAccess(status):
		if p.answered {
			p.denials[d.ID]++
		}
		counts = p.answered && p.denials[d.ID] > 3
	case suggestsWrongSetup(status):
		counts = p.answered
	}
	p.answered, p.messages, p.tenants = false, rememberTen(p.messages, d.ID), rememberTen(p.tenants, d.Tenant)
	if len(p.messages) == 10 && p.recovered == nil {
		p.recovered, p.probeAt = make(chan struct{}), time.Now().Add(time.Second)
	}
	if counts {
		return client.OpNack, 0
	}
	return client.OpRelease, min(max(time.Since(d.CreatedAt)/10, time.Second), time.Minute)
}

func (p *latestRule) claimRequest(tenant string) (recovered <-chan struct{}, wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if onlyOthersFail := len(p.tenants) < 10 && !slices.Contains(p.tenants, tenant); p.recovered == nil || onlyOthersFail {
		return nil, 0
	}
	if wait = time.Until(p.probeAt); wait > 0 {
		return p.recovered, wait
	}
	p.probeAt = time.Now().Add(time.Second)
	return nil, 0
}

func (p *latestRule) claimSkip(untilProbe time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	wait := min(max(time.Until(p.skipAt), 0)+20*time.Millisecond, untilProbe)
	p.skipAt = time.Now().Add(wait)
	return wait
}

func rememberTen(names []string, name string) []string {
	if len(names) == 10 || slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}
