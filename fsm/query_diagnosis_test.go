package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

func newDiagnosisRig(t *testing.T, change func(*fsm.Settings)) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.create("dead", nil)
	r.create("q", func(s *fsm.Settings) {
		s.LeaseTimeoutSeconds = 600
		if change != nil {
			change(s)
		}
	})
	return r
}

func (r *rig) diagnose(q fsm.Query) []fsm.Trouble {
	q.Kind = fsm.QueryDiagnosis
	q.Spool = fsm.DefaultSpool
	return r.m.ImageAt(r.nowMs).Read(q).Diagnosis.Troubles
}

// causes lists the causes of a query, each with an exclamation mark for each step of its severity.
func (r *rig) causes(q fsm.Query) string {
	var all []string
	for _, t := range r.diagnose(q) {
		all = append(all, string(t.Findings[0].Cause)+strings.Repeat("!", int(t.Findings[0].Severity)))
	}
	return strings.Join(all, " ")
}

func delayedBy(c fsm.Command, seconds uint32) fsm.Command {
	c.DelaySeconds = seconds
	return c
}

// leaseFirstOf sends the messages and leases one.
func (r *rig) leaseFirstOf(sends ...fsm.Command) fsm.Result {
	for _, c := range sends {
		r.ok(c)
	}
	return r.ok(recv("q"))
}

func TestEachCauseAtOnceAndAfterTwoMinutes(t *testing.T) {
	plain := send("q", "")
	inGroup := grouped("q", "g", "")
	endless := func(s *fsm.Settings) { s.LeaseTimeoutSeconds = 0 }
	backoff := func(s *fsm.Settings) { s.RetryBackoff = fsm.Backoff{InitialSeconds: 3600, MaxSeconds: 3600} }
	for name, test := range map[string]struct {
		settings      func(*fsm.Settings)
		stall         func(*rig)
		atOnce, later string
	}{
		"empty":       {nil, func(*rig) {}, "", ""},
		"no consumer": {nil, func(r *rig) { r.ok(plain) }, "no_consumer", "no_consumer!!"},
		"paused":      {func(s *fsm.Settings) { s.Paused = true }, func(r *rig) { r.ok(plain) }, "paused!!", "paused!!"},
		"draining": {nil, func(r *rig) {
			r.leaseFirstOf(plain)
			r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true})
		}, "draining! leased", "draining! leased"},
		"busy consumer": {nil, func(r *rig) { r.leaseFirstOf(plain, plain) }, "busy_consumers leased", "busy_consumers!! leased"},
		"dead consumer": {func(s *fsm.Settings) { s.LeaseTimeoutSeconds = 3600 }, func(r *rig) { r.leaseFirstOf(plain, plain) }, "busy_consumers leased", "leased!! busy_consumers"},
		"slow consumer": {nil, func(r *rig) {
			r.ok(plain)
			r.nowMs += 120_000
			r.ok(withLease(fsm.OpAck, r.leaseFirstOf(plain)))
			r.ok(plain)
		}, "busy_consumers", "no_consumer!!"},
		"endless lease": {endless, func(r *rig) { r.leaseFirstOf(plain) }, "leased", "leased!!"},
		"lease of a day": {func(s *fsm.Settings) { s.LeaseTimeoutSeconds = 86_400 },
			func(r *rig) { r.leaseFirstOf(plain) }, "leased", "leased!"},
		"group behind a lease": {nil, func(r *rig) { r.leaseFirstOf(inGroup, inGroup) }, "group_leased", "group_leased!!"},
		"lease after a lost one": {nil, func(r *rig) {
			r.leaseFirstOf(inGroup, inGroup)
			r.nowMs += 600_000
			r.ok(recv("q"))
		}, "unacked!! group_leased", "group_leased!! unacked!!"},
		"lease of unknown age": {nil, func(r *rig) {
			r.leaseFirstOf(inGroup, inGroup)
			r.nowMs += 600_000
			r.ok(recv("q"))
			r.ok(withLease(fsm.OpAck, r.leaseFirstOf(plain)))
		}, "group_leased!", "group_leased!!"},
		"group without a consumer": {nil, func(r *rig) {
			r.ok(inGroup)
			r.ok(inGroup)
		}, "group_order no_consumer", "no_consumer!! group_order"},
		"group behind a delay": {nil, func(r *rig) {
			r.ok(delayedBy(inGroup, 3600))
			r.ok(inGroup)
		}, "group_delayed", "group_delayed!!"},
		"group behind a retry": {backoff, func(r *rig) { r.ok(withLease(fsm.OpNack, r.leaseFirstOf(inGroup, inGroup))) }, "group_delayed", "group_delayed!!"},
		"group behind a failure": {nil, func(r *rig) { r.ok(withLease(fsm.OpFail, r.leaseFirstOf(inGroup, inGroup))) },
			"group_failed!!!", "group_failed!!!"},
		"failure": {nil, func(r *rig) { r.ok(withLease(fsm.OpFail, r.leaseFirstOf(plain))) }, "failed!!", "failed!!"},
		"failure that is not moved": {func(s *fsm.Settings) { s.DeadLetterQueue = "dead" },
			func(r *rig) { r.ok(withLease(fsm.OpFail, r.leaseFirstOf(plain))) }, "failed", "failed!!"},
		"deleted dead-letter queue": {func(s *fsm.Settings) { s.DeadLetterQueue = "dead" },
			func(r *rig) { r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "dead"}) }, "dead_letter_queue_missing!!!", "dead_letter_queue_missing!!!"},
		"delay":       {nil, func(r *rig) { r.ok(delayedBy(plain, 3600)) }, "delayed!", "delayed!"},
		"short delay": {nil, func(r *rig) { r.ok(delayedBy(plain, 5)) }, "delayed", "no_consumer!!"},
		"backoff":     {backoff, func(r *rig) { r.ok(withLease(fsm.OpNack, r.leaseFirstOf(plain))) }, "retrying!", "retrying!"},
		"suspect": {backoff, func(r *rig) {
			r.leaseFirstOf(plain)
			r.nowMs += 5_000_000
			r.ok(recv("q"))
			r.nowMs += 600_000
		}, "suspect!! unacked!!", "suspect!! unacked!!"},
		"rate limit": {func(s *fsm.Settings) { s.RecvRateLimit = fsm.RateLimit{IntervalMicros: 600e6, Burst: 1} },
			func(r *rig) { r.ok(withLease(fsm.OpAck, r.leaseFirstOf(plain, plain))) }, "rate_limit", "rate_limit!!"},
		"rate limit whose consumer may be asleep": {func(s *fsm.Settings) { s.RecvRateLimit = fsm.RateLimit{IntervalMicros: 600e6, Burst: 1} },
			func(r *rig) {
				r.ok(withLease(fsm.OpAck, r.leaseFirstOf(plain, plain)))
				r.nowMs += 630_000
			}, "busy_consumers!!", "no_consumer!!"},
		"tenant limit": {func(s *fsm.Settings) { s.TenantConcurrency = 1 },
			func(r *rig) { r.leaseFirstOf(sendAs("acme"), sendAs("acme")) }, "leased tenant_limit", "tenant_limit!! leased"},
		"limit without tenants": {func(s *fsm.Settings) { s.TenantConcurrency = 1 },
			func(r *rig) { r.leaseFirstOf(plain, plain) }, "leased tenant_limit", "tenant_limit!! leased"},
		"priorities": {nil, func(r *rig) {
			urgent := plain
			urgent.Priority = 5
			r.leaseFirstOf(plain, urgent, urgent)
		}, "busy_consumers leased priorities", "busy_consumers!! priorities! leased"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newDiagnosisRig(t, test.settings)
			test.stall(r)
			for _, want := range []string{test.atOnce, test.later} {
				if got := r.causes(fsm.Query{Queue: "q"}); got != want {
					t.Errorf("the queue has the causes %q, want %q", got, want)
				}
				isNormal := func(cause string) bool { return !strings.HasSuffix(cause, "!") }
				want = strings.Join(slices.DeleteFunc(strings.Fields(want), isNormal), " ")
				if got := r.causes(fsm.Query{}); got != want {
					t.Errorf("the spool has the troubles %q, want %q", got, want)
				}
				r.nowMs += 120_000
			}
		})
	}
}

func TestATroubleNamesItsOldestQueues(t *testing.T) {
	r := newDiagnosisRig(t, nil)
	const queues = fsm.MaxFindings + 20
	for i := range queues {
		name := fmt.Sprint("q", queues-i)
		r.create(name, nil)
		r.ok(send(name, ""))
		r.nowMs += 60_000
	}
	got := r.diagnose(fsm.Query{})[0]
	if got.QueueCount != queues || len(got.Findings) != fsm.MaxFindings || got.Findings[0].Queue != "q120" || got.Findings[99].Queue != "q21" {
		t.Errorf("got %+v", got)
	}
	if got := r.diagnose(fsm.Query{Names: []string{"q1", "q1", "missing"}})[0]; got.QueueCount != 1 || got.Findings[0].Queue != "q1" {
		t.Errorf("one name gives %+v", got)
	}
}

// TestEveryWaitHasACause also checks that messages are called ready exactly if a receive gets one.
func TestEveryWaitHasACause(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		choose := func(what string, n int) uint32 { return uint32(rapid.IntRange(0, n-1).Draw(rt, what)) }
		r := newDiagnosisRig(t, func(s *fsm.Settings) {
			s.LeaseTimeoutSeconds = 100 * choose("lease", 2)
			s.TenantConcurrency = choose("limit", 3)
			s.MaxRetries = choose("retries", 4)
			s.RetryBackoff.InitialSeconds = 100 * choose("backoff", 2)
			s.RetryBackoff.MaxSeconds = s.RetryBackoff.InitialSeconds
		})
		sends := []fsm.Command{send("q", ""), grouped("q", "a", ""), grouped("q", "b", ""), sendAs("a"), sendAs("b")}
		for range 30 {
			r.nowMs += 40_000 * int64(choose("wait", 3))
			if choose("send", 2) == 0 {
				r.ok(delayedBy(sends[choose("kind", len(sends))], 100*choose("delay", 2)))
				continue
			}
			causes := r.causes(fsm.Query{Queue: "q"})
			if (causes == "") != (r.stats("q").Total == 0) {
				rt.Fatalf("the messages %s have the causes %q", r.states("q"), causes)
			}
			got := r.do(recv("q"))
			if isReady := strings.Contains(causes, "consumer"); isReady != (got.Code == fsm.CodeOK) {
				rt.Fatalf("a receive got code %d after the causes %q", got.Code, causes)
			}
			if op := []fsm.Op{0, fsm.OpAck, fsm.OpNack, fsm.OpFail}[choose("end", 4)]; op != 0 && got.Code == fsm.CodeOK {
				r.ok(withLease(op, got))
			}
		}
	})
}
