package channel_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestRule1ADeliveryWithoutTheHeaderIsNotChecked(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.ok(keyed())
	r.ok(keyed())
	if r.runs != 2 || r.store.log() != "" {
		t.Errorf("%d runs, the store saw %q", r.runs, r.store.log())
	}
}

func TestRule1AnEmptyRepeatedOrOverLongHeaderIs400(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	for _, d := range []*channel.Delivery{keyed(""), keyed("a", "a"), keyed(strings.Repeat("k", 257))} {
		r.refused(d, 400, "invalid_dedup_key")
	}
	r.ok(keyed(strings.Repeat("k", 256)))
	if r.runs != 1 {
		t.Errorf("%d runs, want 1", r.runs)
	}
}

func TestRule1SpacesAroundAKeyAreTrimmed(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.ok(keyed("a b"))
	r.refused(keyed(" a b\t"), 409, "duplicate")
	r.refused(keyed("  "), 400, "invalid_dedup_key")
}

func TestRule1KeysAreScopedByChannel(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.add("other", dedup, httpStep)
	r.ok(keyed("k"))
	if _, err := r.channels["other"].Deliver(t.Context(), keyed("k")); err != nil {
		t.Error(err)
	}
}

func TestRule2ADeliveryIsClaimedBeforeTheWorkflowAndSettledAfterIt(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.server = func(*http.Request) (int, string) {
		if log := r.store.log(); log != "claim" {
			t.Errorf("during the workflow the store has seen %q", log)
		}
		return 200, "done"
	}
	if body := r.ok(keyed("k")); body != "done" {
		t.Errorf("answered %q", body)
	}
	if log := r.store.log(); log != "claim settle" {
		t.Errorf("the store has seen %q", log)
	}
}

func TestRule2AFailedDeliveryIsProcessedAgainOnRetry(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.server = func(*http.Request) (int, string) { return 500, "" }
	r.refused(keyed("k"), 502, "step_failed")
	r.server = func(*http.Request) (int, string) { return 204, "" }
	r.ok(keyed("k"))
	if log := r.store.log(); log != "claim release claim settle" {
		t.Errorf("the store has seen %q", log)
	}
}

func TestRule2ATimedOutDeliveryIsProcessedAgainOnRetry(t *testing.T) {
	r := newRig(t, dedup, httpStep, `"timeout_ms": 1`)
	r.server = func(q *http.Request) (int, string) { <-q.Context().Done(); return 200, "too late" }
	r.refused(keyed("k"), 504, "timeout")
	if log := r.store.log(); log != "claim release" {
		t.Errorf("the store has seen %q", log)
	}
}

func TestRule2APanicReleasesTheClaim(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.env.HTTP = nil
	func() {
		defer func() { _ = recover() }()
		r.ok(keyed("k"))
	}()
	if log := r.store.log(); log != "claim release" {
		t.Errorf("the store has seen %q", log)
	}
}

func TestRule2AClaimWhoseNodeDiedLapsesAfterTheTimeoutAndAMargin(t *testing.T) {
	r := newRig(t, dedup, httpStep, `"timeout_ms": 20000`)
	dead := channel.Claim{Channel: "in", Key: fsm.FingerprintOf("k"), Owner: fsm.Owner{99}}
	r.server = func(*http.Request) (int, string) {
		// Try to claim the deduplication key as another node would: first while this delivery still holds the key,
		// and then after the delivery's claim has timed out.
		other := dead
		other.Owner = fsm.Owner{98}
		d, err := r.store.Store.Claim(t.Context(), other, channel.Terms{Window: time.Minute, Lapse: time.Second})
		if err != nil || d.Verdict != channel.InFlight || d.RetryAfter <= 20*time.Second || d.RetryAfter > time.Minute {
			t.Errorf("the claim is %+v, %v", d, err)
		}
		r.clock.Advance(d.RetryAfter)
		if d, _ = r.store.Store.Claim(t.Context(), other, channel.Terms{Window: time.Minute, Lapse: time.Second}); d.Verdict != channel.Claimed {
			t.Errorf("after it lapsed a claim gives %+v", d)
		}
		return 200, ""
	}
	r.ok(keyed("k"))
}

func TestRule2ASettlementIsRetriedUntilItIsConfirmed(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.server = func(*http.Request) (int, string) { r.store.fail("settle", 2); return 200, "" }
	r.ok(keyed("k"))
	if log := r.store.log(); log != "claim settle settle settle" {
		t.Errorf("the store has seen %q", log)
	}
	r.refused(keyed("k"), 409, "duplicate")
}

func TestRule2ASuccessWhoseClaimWasLostIsSettled(t *testing.T) {
	for _, policy := range []string{"allow", "deny"} {
		r := newRig(t, `"deduplication": {"header": "Idempotency-Key", "on_backend_error": "`+policy+`"}`, httpStep)
		r.server = func(*http.Request) (int, string) {
			r.clock.Advance(time.Hour) // the claim expires
			return 200, ""
		}
		r.ok(keyed("k"))
		r.refused(keyed("k"), 409, "duplicate")
	}
}

func TestRule2ASuccessIsSettledAfterARepeatHasReleasedItsKey(t *testing.T) {
	r := newRig(t, `"deduplication": {"header": "Idempotency-Key", "on_backend_error": "deny"}`, httpStep)
	repeat := channel.Claim{Channel: "in", Key: fsm.FingerprintOf("k"), Owner: fsm.Owner{99}}
	r.server = func(*http.Request) (int, string) {
		r.clock.Advance(time.Hour)
		if _, err := r.store.Claim(t.Context(), repeat, channel.Terms{Window: time.Minute, Lapse: time.Minute}); err != nil {
			t.Error(err)
		}
		return 200, ""
	}
	r.refused(keyed("k"), 500, "operation_unconfirmed") // with on_backend_error "deny", a delivery succeeds only if the store has recorded its key as processed
	if err := r.store.Release(t.Context(), repeat); err != nil {
		t.Errorf("the repeat lost its claim: %v", err)
	}
	r.catchUp()
	r.refused(keyed("k"), 409, "duplicate")
}

func TestRule2AClaimWithALostResponseIsRetried(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.store.lose(1)
	r.ok(keyed("k"))
	r.refused(keyed("k"), 409, "duplicate")
	if log := r.store.log(); r.runs != 1 || log != "claim claim settle claim" {
		t.Errorf("%d runs, the store has seen %q", r.runs, log)
	}
}

func TestRule2ARejectedDeliveryLeavesNoClaim(t *testing.T) {
	r := newRig(t, `"deduplication": {"header": "Idempotency-Key", "on_backend_error": "deny"}`, httpStep)
	r.store.lose(2)
	r.refused(keyed("k"), 503, "dedup_unavailable")
	r.store.fail("release", 1)
	r.catchUp()
	r.ok(keyed("k"))
}

func TestRule2AnUncheckedSuccessIsStoredAfterRecovery(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.store.lose(2)
	r.ok(keyed("claimed"))
	r.store.fail("claim", 2)
	r.ok(keyed("not claimed"))
	r.store.lose(2)
	r.server = func(*http.Request) (int, string) { return 500, "" }
	r.refused(keyed("failed"), 502, "step_failed")
	r.catchUp()
	r.server = func(*http.Request) (int, string) { return 200, "" }
	r.refused(keyed("claimed"), 409, "duplicate")
	r.refused(keyed("not claimed"), 409, "duplicate")
	r.ok(keyed("failed"))
}

// Two deliveries succeed while the store is failing, so their deduplication keys must be marked as
// processed later, in the background. One of the deliveries is then repeated. The repeat holds its key, so
// that key cannot be marked until the repeat has ended. The other key must be marked without waiting for
// the repeat.
func TestRule2AnUncheckedSuccessIsStoredEvenIfARepeatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, dedup, httpStep)
		for _, key := range []string{"repeated", "other"} {
			r.store.fail("claim", 2)
			r.ok(keyed(key))
		}
		elsewhere := channel.Claim{Channel: "in", Key: fsm.FingerprintOf("repeated"), Owner: fsm.Owner{200}}
		if _, err := r.store.Claim(t.Context(), elsewhere, channel.Terms{Window: time.Minute, Lapse: time.Minute}); err != nil {
			t.Fatal(err)
		}
		told := make(chan struct{})
		go func() { r.catchUp(); close(told) }()
		time.Sleep(time.Second)
		if d, _ := r.store.Claim(t.Context(), channel.Claim{Channel: "in", Key: fsm.FingerprintOf("other")}, channel.Terms{}); d.Verdict != channel.Duplicate {
			t.Errorf("another key waits behind the repeated one: %+v", d)
		}
		if err := r.store.Release(t.Context(), elsewhere); err != nil { // The repeat at another node has failed.
			t.Fatal(err)
		}
		<-told
		r.refused(keyed("repeated"), 409, "duplicate")
	})
}

func TestRule2AFailedSettlementIsRetriedInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, dedup, httpStep)
		r.server = func(*http.Request) (int, string) { r.store.fail("settle", 1_000_000); return 200, "" }
		r.ok(keyed("k"))
		r.store.fail("settle", 2)
		r.catchUp()
		r.refused(keyed("k"), 409, "duplicate")
	})
}

func TestRule2AChannelThatWasRemovedRunsNothing(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	m := newMachine(t, r.clock)
	r.store.Store = channel.NewReplicatedStore(m)
	r.ok(keyed("k"))
	if res, _ := m.Do(t.Context(), &fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ChannelDocument, Name: "in"}); res.Code != fsm.CodeOK {
		t.Fatal(res.Code)
	}
	r.refused(keyed("k"), 404, "channel_not_found")
	if r.runs != 1 {
		t.Errorf("%d runs", r.runs)
	}
}

func TestRule3ARepeatOfASettledKeyIs409DuplicateWithoutAWorkflow(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.ok(keyed("secret-key"))
	if refusal := r.refused(keyed("secret-key"), 409, "duplicate"); strings.Contains(refusal.Error(), "secret-key") {
		t.Errorf("the message echoes the key: %v", refusal)
	}
	if r.runs != 1 {
		t.Errorf("%d runs, want 1", r.runs)
	}
}

func TestRule3ARepeatOfAKeyInFlightIs409InFlightWithRetryAfter(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.server = func(*http.Request) (int, string) {
		refusal := r.refused(keyed("secret-key"), 409, "in_flight")
		if refusal.RetryAfter <= 0 || refusal.RetryAfter > 2*time.Second || strings.Contains(refusal.Error(), "secret-key") {
			t.Errorf("refused with %v, retry after %v", refusal, refusal.RetryAfter)
		}
		return 200, ""
	}
	r.ok(keyed("secret-key"))
	if r.runs != 1 {
		t.Errorf("%d runs, want 1", r.runs)
	}
}

func TestRule4ALateReleaseOfAnOwnerThatLostItsClaimChangesNothing(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.server = func(*http.Request) (int, string) {
		r.server = func(*http.Request) (int, string) { return 200, "" }
		r.clock.Advance(time.Hour)
		r.ok(keyed("k")) // a retry takes over the key and marks it as processed
		return 500, ""
	}
	r.refused(keyed("k"), 502, "step_failed")
	r.refused(keyed("k"), 409, "duplicate")
}

func TestRule4TheWindowRestartsAtSettlement(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	r.server = func(*http.Request) (int, string) { r.clock.Advance(10 * time.Second); return 200, "" }
	r.ok(keyed("k"))
	r.clock.Advance(60*time.Second - time.Millisecond)
	r.refused(keyed("k"), 409, "duplicate")
	r.clock.Advance(time.Millisecond)
	r.ok(keyed("k"))
}

// replicated returns a channel with a single enqueue step and the replicated store.
func replicated(t *testing.T) (*channel.Channel, *machine) {
	m := newMachine(t, newClock())
	c, err := channel.Parse([]byte(`{` + dedup + `, "steps": [{"enqueue": {"queue": "q"}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	owner := byte(0)
	env := &channel.Env{Now: m.clock.Now, NewOwner: func() fsm.Owner { owner++; return fsm.Owner{owner} }}
	return channel.New("in", c, channel.NewReplicatedStore(m), env), m
}

func TestRule5ASingleEnqueueStepIsOneLogEntry(t *testing.T) {
	ch, m := replicated(t)
	if _, err := ch.Deliver(t.Context(), keyed("k")); err != nil {
		t.Fatal(err)
	}
	_, err := ch.Deliver(t.Context(), keyed("k"))
	var refusal *channel.Refusal
	if !errors.As(err, &refusal) || refusal.Kind != "duplicate" {
		t.Errorf("the repeat gives %v", err)
	}
	if !slices.Equal(m.ops, []fsm.Op{fsm.OpClaimAndSend, fsm.OpClaimAndSend}) || m.messages() != 1 {
		t.Errorf("commands %v, %d messages", m.ops, m.messages())
	}
}

func TestRule5TheStatusReflectsTheOutcomeOfTheEntry(t *testing.T) {
	for _, c := range []struct {
		err    error
		status int
	}{
		{fsm.ErrNotApplied, 503},
		{fsm.ErrClosed, 503},
		{fsm.ErrUnknown, 500},
	} {
		ch, m := replicated(t)
		m.err = fmt.Errorf("no quorum: %w", c.err)
		_, err := ch.Deliver(t.Context(), keyed("k"))
		var refusal *channel.Refusal
		if !errors.As(err, &refusal) || refusal.Status != c.status {
			t.Errorf("%v gives %v, want status %d", c.err, err, c.status)
		}
	}
}

func TestRule6ARefusalByAnEarlierGuardNeverTouchesTheStore(t *testing.T) {
	denied := errors.New("denied")
	for name, c := range map[string]struct {
		field  string
		change func(d *channel.Delivery)
	}{
		"authentication": {`"timeout_ms": 1000`, func(d *channel.Delivery) { d.Authenticate = func() error { return denied } }},
		"origin":         {`"timeout_ms": 1000`, func(d *channel.Delivery) { d.CheckOrigin = func() error { return denied } }},
		"validation":     {`"max_body_bytes": 3`, func(*channel.Delivery) {}},
		"rate limit":     {`"rate_limit": {"per_second": 1, "burst": 1}`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, dedup, httpStep, c.field)
			d := keyed("k")
			if c.change == nil {
				r.ok(keyed()) // use up the rate limit's only token
			} else {
				c.change(d)
			}
			if _, err := r.channels["in"].Deliver(t.Context(), d); err == nil || r.store.log() != "" {
				t.Errorf("gives %v, the store saw %q", err, r.store.log())
			}
		})
	}
}

func TestRule6TheGuardsRunInOrder(t *testing.T) {
	r := newRig(t, dedup, httpStep, `"rate_limit": {"per_second": 1, "burst": 1}`, `"max_body_bytes": 3`)
	var asked []string
	d := keyed("k")
	d.Authenticate = func() error { asked = append(asked, "authentication"); return nil }
	d.CheckOrigin = func() error { asked = append(asked, "origin"); return nil }
	r.refused(d, 413, "payload_too_large")
	if !slices.Equal(asked, []string{"authentication", "origin"}) {
		t.Errorf("asked %v before the validation", asked)
	}
	asked = nil
	if limited := r.refused(d, 429, "rate_limited"); limited.RetryAfter != time.Second || len(asked) > 0 {
		t.Errorf("retry after %v, asked %v before the rate limit", limited.RetryAfter, asked)
	}
}

func TestRule6UnauthenticatedRequestsDoNotUseTheRateLimit(t *testing.T) {
	r := newRig(t, httpStep, `"rate_limit": {"per_second": 1, "burst": 1}`)
	stranger := keyed()
	stranger.Authenticate = func() error { return errors.New("no key") }
	if _, err := r.channels["in"].Deliver(t.Context(), stranger); err == nil {
		t.Error("a stranger delivers")
	}
	r.ok(keyed())
}

func TestRule6ARefusalByTheConcurrencyLimitReleasesTheClaim(t *testing.T) {
	r := newRig(t, dedup, httpStep, `"max_concurrency": 1`)
	r.server = func(*http.Request) (int, string) {
		r.refused(keyed("second"), 503, "overloaded")
		return 200, ""
	}
	r.ok(keyed("first"))
	if log := r.store.log(); log != "claim claim release settle" {
		t.Errorf("the store has seen %q", log)
	}
	r.server = func(*http.Request) (int, string) { return 200, "" }
	r.ok(keyed("second"))
}

func TestRule7AChannelCallCarriesNoKey(t *testing.T) {
	r := newRig(t, dedup, `"steps": [{"channel_call": {"channel": "inner"}}]`)
	r.add("inner", dedup, httpStep)
	for i := range 3 {
		r.ok(keyed(fmt.Sprint(i)))
	}
	if log := r.store.log(); r.runs != 3 || strings.Count(log, "claim") != 3 {
		t.Errorf("%d runs, the store saw %q", r.runs, log)
	}
}

func TestRule7TheCalledChannelsLimitsApply(t *testing.T) {
	call := `"steps": [{"channel_call": {"channel": "inner"}}]`
	for name, field := range map[string]string{
		"rate limit": `"rate_limit": {"per_second": 1, "burst": 1}`,
		"body":       `"max_body_bytes": 3`,
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, call)
			r.add("inner", httpStep, field)
			_, _ = r.channels["inner"].Deliver(t.Context(), &channel.Delivery{}) // use up a token of the inner channel's rate limit
			r.refused(keyed(), 502, "step_failed")
		})
	}
	t.Run("calls end", func(t *testing.T) {
		r := newRig(t, `"steps": [{"channel_call": {"channel": "in"}}]`)
		r.refused(keyed(), 502, "step_failed")
	})
}

func TestDenyFindsASuccessThatOnlyItsNodeKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const deny = `"deduplication": {"header": "Idempotency-Key", "on_backend_error": "deny"}`
		r := newRig(t, deny, httpStep)
		r.server = func(*http.Request) (int, string) { r.store.err = errors.New("down"); return 200, "" }
		r.refused(keyed("k"), 500, "operation_unconfirmed")
		r.store.Store, r.store.err = channel.NewMemoryStore(r.clock.Now), nil
		r.server = func(*http.Request) (int, string) { return 200, "" }
		r.add("in", deny, httpStep)
		r.refused(keyed("k"), 409, "duplicate")
		r.catchUp()
		r.clock.Advance(time.Hour)
		r.ok(keyed("k"))
	})
}
