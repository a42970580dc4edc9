package push

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/scenario"
)

// blindRule is a rule that ignores priorities and counts every age from the send.
type blindRule struct{ currentRule }

func (r *blindRule) handle(ctx context.Context, d *client.Delivery, post func() int) (client.Op, time.Duration) {
	d.Priority, d.Reason = 0, "failed"
	r.policy.mu.Lock()
	r.policy.ages.started = time.Now().Add(horizon)
	r.policy.mu.Unlock()
	return r.currentRule.handle(ctx, d, post)
}

type urgentSituation struct {
	situation
	retryAfter time.Duration
}

func urgentSituations() (all []urgentSituation) {
	for _, status := range []int{429, 401, 502} {
		for _, fault := range []string{"urgent", "outage"} {
			for _, urgent := range []int{1, 50, 200, 1000} {
				for variant := range 8 {
					s := situation{status: status, fault: fault, urgent: urgent, retention: longRetention}
					s.load, s.slots = []string{"quiet", "backlog"}[variant&1], []int{1, 8}[variant>>1&1]
					all = append(all, urgentSituation{s, time.Duration(variant>>2) * time.Second})
				}
			}
		}
	}
	return all
}

// With -v, this prints each result beside that of [blindRule].
func TestGeneratedPriorities(t *testing.T) {
	for _, s := range scenario.Sample(urgentSituations(), 4) {
		longestWait := func(r rule) float64 {
			return runTrial(t, s.situation, r).percentile(1, func(j *job) bool { return j.badNumber == 0 })
		}
		limit := 120 + 3*float64(s.urgent)
		if s.status == 502 { // Each retry that a message uses brings it back sooner.
			limit *= 2
		}
		if s.fault == "outage" {
			limit = (s.faultEnds() + 5*time.Minute).Seconds()
		}
		wait := longestWait(&currentRule{retryAfter: s.retryAfter})
		if wait > limit {
			t.Errorf("%+v: a good message waited %.0f s, want at most %.0f", s, wait, limit)
		}
		if testing.Verbose() {
			t.Logf("%+v: %.0f s, and %.0f s with the blind rule", s, wait, longestWait(&blindRule{currentRule{retryAfter: s.retryAfter}}))
		}
	}
}

func TestAReminderAgesFromItsFirstFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newWorker := func() *policy { return &policy{everAnswered: true, ages: ages{started: time.Now()}} }
		d := &client.Delivery{ID: "1-1", CreatedAt: time.Now().AddDate(-1, 0, 0)}
		expect := func(p *policy, status int, wantOp client.Op, wantDelay time.Duration) {
			t.Helper()
			p.decide(&client.Delivery{ID: "1-2"}, 200, 0)
			if op, delay := p.decide(d, status, 0); op != wantOp || delay != wantDelay {
				t.Errorf("got %v after %v, want %v after %v", op, delay, wantOp, wantDelay)
			}
			d.Reason = "refused"
		}
		worker, colleague := newWorker(), newWorker()
		expect(worker, 503, client.OpRelease, minDelay)
		time.Sleep(100 * time.Second)
		expect(worker, 401, client.OpRelease, 10*time.Second)
		time.Sleep(time.Hour)
		expect(worker, 401, client.OpNack, 0)
		expect(newWorker(), 401, client.OpNack, 0)
		expect(colleague, 401, client.OpRelease, minDelay)

		time.Sleep(forgetAfter)
		if worker.decide(&client.Delivery{ID: "1-3"}, 503, 0); len(worker.ages.byID) != 1 {
			t.Errorf("the worker still remembers %v", worker.ages.byID)
		}
	})
}

func TestOldRemindersDoNotWaitLongAfterAShortRefusal(t *testing.T) {
	for retryAfter, longest := range map[time.Duration]time.Duration{0: maxDelay, time.Second: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var p policy
			p.decide(&client.Delivery{ID: "yesterday"}, 503, 0)
			time.Sleep(24 * time.Hour)
			d := &client.Delivery{CreatedAt: time.Now().AddDate(0, -1, 0), Metadata: client.Metadata{Priority: 5}}
			for n := range 10_000 {
				d.ID = strconv.Itoa(n)
				if _, delay := p.decide(d, 429, retryAfter); delay > longest {
					t.Fatalf("reminder %d waits for %v", n, delay)
				}
			}
			p.decide(d, 200, 0)
			if _, delay := p.decide(d, 429, retryAfter); delay != minDelay {
				t.Errorf("after a success, a reminder waits for %v", delay)
			}
		})
	}
}
