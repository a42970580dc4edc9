package channel_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestAnUnavailableStoreIsHandledByThePolicy(t *testing.T) {
	for policy, wantRuns := range map[string]int{"allow": 2, "deny": 0} {
		t.Run(policy, func(t *testing.T) {
			r := newRig(t, `"deduplication": {"header": "Idempotency-Key", "on_backend_error": "`+policy+`"}`, httpStep)
			r.store.err = errors.New("down")
			for _, key := range []string{"a", "b"} {
				if policy == "allow" {
					r.ok(keyed(key))
				} else if refusal := r.refused(keyed(key), 503, "dedup_unavailable"); refusal.RetryAfter <= 0 {
					t.Error("no Retry-After")
				}
			}
			if r.runs != wantRuns {
				t.Errorf("%d runs, want %d", r.runs, wantRuns)
			}
		})
	}
}

func TestTheBodyFlowsThroughTheSteps(t *testing.T) {
	r := newRig(t, `"steps": [{"enqueue": {"queue": "a", "delay_seconds": 5}},
		{"http": {"url": "http://server/", "method": "PUT", "headers": {"X-Of": "test"}}}, {"enqueue": {"spool": "s", "queue": "b"}}]`)
	r.server = func(q *http.Request) (int, string) {
		if q.Method != "PUT" || q.Header.Get("X-Of") != "test" {
			t.Errorf("request %s with %v", q.Method, q.Header)
		}
		return 201, "answer"
	}
	if body := r.ok(keyed()); body != "answer" {
		t.Errorf("answered %q", body)
	}
	got := fmt.Sprint(r.queued)
	if want := "[{{default a 5   } [98 111 100 121] {}} {{s b 0   } [97 110 115 119 101 114] {}}]"; got != want {
		t.Errorf("queued %s, want %s", got, want)
	}
}

func TestAStepNormalizesItsMethodHostAndQuery(t *testing.T) {
	r := newRig(t, `"steps": [{"http": {"url": "http://server/?of=two lamps", "method": "put", "headers": {"host": "shop.example"}}}]`)
	r.server = func(q *http.Request) (int, string) {
		if q.Method != "PUT" || q.Host != "shop.example" || q.URL.RawQuery != "of=two%20lamps" {
			t.Errorf("%s %s at %s", q.Method, q.URL, q.Host)
		}
		return 200, ""
	}
	r.ok(keyed())
}

func TestACanceledDeliveryReleasesItsKey(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	ctx, cancel := context.WithCancel(t.Context())
	r.server = func(*http.Request) (int, string) { cancel(); return 200, "" }
	_, err := r.channels["in"].Deliver(ctx, keyed("k"))
	if err == nil || r.store.log() != "claim release" {
		t.Errorf("gives %v, the store saw %q", err, r.store.log())
	}
	if outcome, _ := channel.OutcomeOf(err); outcome != channel.RefusedForNow {
		t.Errorf("a record that is cut off has outcome %d, and could be a dead letter", outcome)
	}
}

func TestARecordIsIdentifiedByItsKeyAndOwner(t *testing.T) {
	r := newRig(t, dedup, httpStep)
	record := func(owner byte) *channel.Delivery {
		return &channel.Delivery{Record: &channel.Record{Key: []byte("k"), Owner: fsm.Owner{owner}}}
	}
	r.server = func(*http.Request) (int, string) {
		_, err := r.channels["in"].Deliver(t.Context(), record(200))
		if outcome, wait := channel.OutcomeOf(err); outcome != channel.InFlightOther || wait <= 0 {
			t.Errorf("a foreign claim gives outcome %d, wait %v", outcome, wait)
		}
		r.server = func(*http.Request) (int, string) { return 200, "" }
		r.ok(record(100)) // the first attempt still holds the key, but a retry has the same owner and is accepted
		return 200, ""
	}
	r.ok(record(100))
	_, err := r.channels["in"].Deliver(t.Context(), record(200))
	if outcome, _ := channel.OutcomeOf(err); outcome != channel.SettledBefore || r.runs != 2 {
		t.Errorf("a repeat gives outcome %d after %d runs", outcome, r.runs)
	}
	r.ok(&channel.Delivery{Record: &channel.Record{}})
}

// A failed attempt to deliver a Kafka record must not release its deduplication claim. All attempts for a
// record use the same claim owner, so a release that arrives late would free the key while the next
// attempt runs.
func TestARetriedRecordKeepsItsClaim(t *testing.T) {
	record := func(owner byte) *channel.Delivery {
		return &channel.Delivery{Record: &channel.Record{Key: []byte("k"), Owner: fsm.Owner{owner}}}
	}
	for _, policy := range []string{"allow", "deny"} {
		t.Run(policy, func(t *testing.T) {
			r := newRig(t, `"deduplication": {"header": "Idempotency-Key", "on_backend_error": "`+policy+`"}`, httpStep)
			r.store.lose(2)
			r.server = func(*http.Request) (int, string) { return 500, "" }
			if _, err := r.channels["in"].Deliver(t.Context(), record(100)); err == nil {
				t.Fatal("the first attempt succeeds")
			}
			r.server = func(*http.Request) (int, string) {
				r.server = func(*http.Request) (int, string) { return 200, "" }
				r.catchUp()
				_, err := r.channels["in"].Deliver(t.Context(), record(200))
				if outcome, _ := channel.OutcomeOf(err); outcome != channel.InFlightOther {
					t.Errorf("another record with its key gives outcome %d", outcome)
				}
				return 200, ""
			}
			r.ok(record(100))
		})
	}
}

func TestOutcomes(t *testing.T) {
	for _, c := range []struct {
		err  error
		want channel.Outcome
	}{
		{nil, channel.Settled},
		{&channel.Refusal{Status: 503, Kind: "dedup_unavailable"}, channel.RefusedForNow},
		{&channel.Refusal{Status: 429, Kind: "rate_limited"}, channel.RefusedForNow},
		{&channel.Refusal{Status: 500, Kind: "operation_unconfirmed"}, channel.RefusedForNow},
		{&channel.Refusal{Status: 502, Kind: "step_failed"}, channel.FailedDelivery},
		{&channel.Refusal{Status: 413, Kind: "payload_too_large"}, channel.FailedDelivery},
		{errors.New("other"), channel.FailedDelivery},
	} {
		if got, _ := channel.OutcomeOf(c.err); got != c.want {
			t.Errorf("%v gives %d, want %d", c.err, got, c.want)
		}
	}
}

func TestAnUnavailableQueueIsATemporaryFailure(t *testing.T) {
	m := newMachine(t, newClock())
	c, err := channel.Parse([]byte(`{"steps": [{"enqueue": {"queue": "q"}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	ch := channel.New("in", c, nil, &channel.Env{Now: m.clock.Now, Append: channel.Append(m)})
	for _, m.err = range []error{fsm.ErrNotApplied, fsm.ErrUnknown, nil} {
		_, err := ch.Deliver(t.Context(), &channel.Delivery{Record: &channel.Record{}})
		if outcome, _ := channel.OutcomeOf(err); (outcome == channel.RefusedForNow) != (m.err != nil) {
			t.Errorf("%v gives outcome %d", m.err, outcome)
		}
	}
}

func TestATemporaryFailureInACalledChannelStaysTemporary(t *testing.T) {
	call := `"steps": [{"channel_call": {"channel": "next"}}]`
	enqueue := `"steps": [{"enqueue": {"queue": "q"}}]`
	for name, prepare := range map[string]func(r *rig, m *machine){
		"no leader":     func(r *rig, m *machine) { r.add("next", enqueue); m.err = fsm.ErrNotApplied },
		"not loaded":    func(*rig, *machine) {},
		"server is off": func(r *rig, _ *machine) { r.add("next", httpStep); r.env.HTTP = &http.Client{Transport: unreachable{}} },
		"server is busy": func(r *rig, _ *machine) {
			r.add("next", httpStep)
			r.server = func(*http.Request) (int, string) { return 503, "" }
		},
		"rate limit": func(r *rig, _ *machine) {
			r.add("next", enqueue, `"rate_limit": {"per_second": 1, "burst": 1}`)
			r.ok(&channel.Delivery{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, call)
			m := newMachine(t, r.clock)
			r.env.Append = channel.Append(m)
			prepare(r, m)
			_, err := r.channels["in"].Deliver(t.Context(), &channel.Delivery{})
			if got, _ := channel.OutcomeOf(err); got != channel.RefusedForNow {
				t.Errorf("outcome %d: %v", got, err)
			}
		})
	}
}

type unreachable struct{}

func (unreachable) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}

// A cluster can be without a leader for longer than a channel's timeout, so a timeout of an enqueue step
// must count as temporary.
func TestAnEnqueueTimeoutIsATemporaryFailure(t *testing.T) {
	r := newRig(t, `"steps": [{"enqueue": {"queue": "q"}}]`, `"timeout_ms": 1`)
	r.env.Append = channel.Append(blocked{})
	_, err := r.channels["in"].Deliver(t.Context(), &channel.Delivery{})
	if got, _ := channel.OutcomeOf(err); got != channel.RefusedForNow {
		t.Errorf("outcome %d: %v", got, err)
	}
}

type blocked struct{}

func (blocked) Do(ctx context.Context, _ *fsm.Command) (fsm.Result, error) {
	<-ctx.Done()
	return fsm.Result{}, fsm.ErrNotApplied
}

// fullCluster is a cluster with a node that has no memory left.
type fullCluster struct{ keysOf string }

func (c fullCluster) Do(context.Context, *fsm.Command) (fsm.Result, error) {
	full := fsm.FullNode{Name: "n2", On: fsm.OnMemory, KeysOf: c.keysOf}
	return full.Refusal(), nil
}

func TestAFullStoreExplainsTheRefusal(t *testing.T) {
	r := newRig(t, `"deduplication": {"header": "Idempotency-Key", "on_backend_error": "deny"}`, httpStep)
	r.store.Store = channel.NewReplicatedStore(fullCluster{})
	refusal := r.refused(keyed("k"), 503, "dedup_unavailable")
	if !strings.Contains(refusal.Message, "no room") || !strings.Contains(refusal.Cause.Error(), "n2") {
		t.Errorf("refused with %v, because of %v", refusal, refusal.Cause)
	}
}

func TestRefusedKeysNameTheirHolderAndTheRemedy(t *testing.T) {
	r := newRig(t, `"deduplication": {"header": "Idempotency-Key", "on_backend_error": "deny"}`, httpStep)
	r.store.Store = channel.NewReplicatedStore(fullCluster{keysOf: "channel payments"})
	refusal := r.refused(keyed("k"), 503, "dedup_unavailable")
	if !strings.Contains(refusal.Message, "channel payments") || !strings.Contains(refusal.Message, "gets more memory") {
		t.Errorf("refused with %q", refusal.Message)
	}
}

func TestTheServerReceivesKeyContentTypeAndTrace(t *testing.T) {
	const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	r := newRig(t, dedup, `"steps": [{"channel_call": {"channel": "next"}}]`)
	r.add("next", dedup, `"steps": [{"http": {"url": "http://server", "key_header": "X-Charge"}}]`)
	var got http.Header
	r.server = func(q *http.Request) (int, string) { got = q.Header; return 200, "" }
	record := func(key string) *channel.Delivery {
		return &channel.Delivery{Record: &channel.Record{Key: []byte(key)}}
	}
	for _, c := range []struct {
		delivery *channel.Delivery
		key      string
	}{{keyed("order-7"), "order-7"}, {keyed(), ""}, {record("order-8"), "order-8"}, {record("\x00\n"), "%00%0A"}} {
		if c.delivery.Header == nil {
			c.delivery.Header = http.Header{}
		}
		c.delivery.Header.Set("Content-Type", "text/plain")
		c.delivery.Header.Set("Traceparent", traceparent)
		r.ok(c.delivery)
		if got.Get("X-Charge") != c.key || got.Get("Content-Type") != "text/plain" || got.Get("Traceparent") != traceparent {
			t.Errorf("with the key %q the server gets %v", c.key, got)
		}
	}
}

// A channel can pass on a Kafka record as a JSON envelope, which wraps the record's value. The body limit
// applies to that whole envelope, and not only to the value. Otherwise an envelope that is too large for
// any queue would block the records behind it.
func TestTheBodyLimitAppliesToTheEnvelope(t *testing.T) {
	r := newRig(t, `"max_body_bytes": 10`, `"steps": [{"enqueue": {"queue": "q"}}]`)
	whole := func(size int) *channel.Delivery {
		return &channel.Delivery{Header: http.Header{}, Body: []byte("value"), Record: &channel.Record{Whole: make([]byte, size)}}
	}
	r.ok(whole(10))
	r.refused(whole(11), 413, channel.KindTooLarge)
}

// The channel must drop an invalid Content-Type, because net/http would refuse to send the request.
func TestAnInvalidContentTypeIsNotForwarded(t *testing.T) {
	r := newRig(t, httpStep)
	r.server = func(q *http.Request) (int, string) {
		if got, ok := q.Header["Content-Type"]; ok {
			t.Errorf("the server gets %q", got)
		}
		return 200, ""
	}
	r.ok(&channel.Delivery{Header: http.Header{"Content-Type": {"text/plain\n"}}, Record: &channel.Record{}})
}
