package channel_test

import (
	"net/http"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	comparing = `"deduplication": {"header": "Idempotency-Key", "compare_body": true}`
	finalStep = `"steps": [{"http": {"url": "http://server/", "answer": {"final_statuses": [303, 402]}}}, {"enqueue": {"queue": "q"}}]`
)

func withBody(key, body string) *channel.Delivery {
	d := keyed(key)
	d.Body = []byte(body)
	return d
}

// bothStores runs a test twice: with deduplication keys in the memory store, and with them in the
// replicated store.
func bothStores(t *testing.T, test func(r *rig)) {
	t.Run("memory", func(t *testing.T) { test(newRig(t, httpStep)) })
	t.Run("replicated", func(t *testing.T) {
		r := newRig(t, httpStep)
		r.store.Store = channel.NewReplicatedStore(newMachine(t, r.clock))
		test(r)
	})
}

func TestAKeyThatIsReusedWithAnotherBodyIs422(t *testing.T) {
	bothStores(t, func(r *rig) {
		r.add("in", dedup, httpStep)
		r.ok(withBody("earlier", "12 EUR"))
		r.refused(withBody("earlier", "900 EUR"), 409, "duplicate") // bodies are not compared by default
		r.add("in", comparing, httpStep)
		// The key's first delivery stored no digest of its body, so the different body goes unnoticed.
		r.refused(withBody("earlier", "900 EUR"), 409, "duplicate")

		r.server = func(*http.Request) (int, string) {
			r.refused(withBody("k", "12 EUR"), 409, "in_flight")
			r.refused(withBody("k", "900 EUR"), 422, "key_reused")
			return 200, ""
		}
		r.ok(withBody("k", "12 EUR"))
		r.refused(withBody("k", "12 EUR"), 409, "duplicate")
		r.refused(withBody("k", "900 EUR"), 422, "key_reused")

		r.server = func(*http.Request) (int, string) { return 500, "" }
		r.refused(withBody("failed", "12 EUR"), 502, "step_failed")
		r.server = func(*http.Request) (int, string) { return 200, "" }
		r.ok(withBody("failed", "900 EUR")) // the failed delivery released the key, so a different body may use it
	})
}

func TestBodiesAreComparedInTheEntryThatEnqueues(t *testing.T) {
	r := newRig(t, httpStep)
	m := newMachine(t, r.clock)
	c, err := channel.Parse([]byte(`{` + comparing + `, ` + someSteps + `}`))
	if err != nil {
		t.Fatal(err)
	}
	r.channels["in"] = channel.New("in", c, channel.NewReplicatedStore(m), r.env)
	r.ok(withBody("k", "12 EUR"))
	r.refused(withBody("k", "12 EUR"), 409, "duplicate")
	r.refused(withBody("k", "900 EUR"), 422, "key_reused")
	if len(m.ops) != 3 || m.messages() != 1 {
		t.Errorf("commands %v, %d messages", m.ops, m.messages())
	}
}

func TestAFinalStatusEndsADeliveryAndIsRemembered(t *testing.T) {
	bothStores(t, func(r *rig) {
		r.add("inner", finalStep)
		r.add("in", comparing, `"steps": [{"channel_call": {"channel": "inner"}}, {"enqueue": {"queue": "q"}}]`)
		r.server = func(*http.Request) (int, string) { return 402, "declined" }
		d := withBody("k", "12 EUR")
		if body := r.ok(d); body != "declined" || d.Response.Status != 402 {
			r.Errorf("the response is %d %q", d.Response.Status, body)
		}
		r.refused(withBody("k", "12 EUR"), 402, "final_status")
		r.refused(withBody("k", "900 EUR"), 422, "key_reused")

		r.store.fail("claim", 2)
		r.ok(keyed("unchecked"))
		r.catchUp()
		r.refused(keyed("unchecked"), 402, "final_status")

		r.server = func(*http.Request) (int, string) { return 303, "" }
		r.ok(keyed("redirected"))
		r.refused(keyed("redirected"), 409, "duplicate")
		r.server = func(*http.Request) (int, string) { return 404, "" }
		r.refused(keyed("other"), 502, "step_failed")
		if r.runs != 4 || len(r.queued) != 0 {
			r.Errorf("%d requests and %d messages", r.runs, len(r.queued))
		}
	})
}

func TestARecordWithAFinalErrorFails(t *testing.T) {
	r := newRig(t, dedup, finalStep)
	record := &channel.Delivery{Record: &channel.Record{Key: []byte("k"), Owner: fsm.Owner{1}}}
	r.server = func(*http.Request) (int, string) { return 402, "" }
	if got := r.outcome(record); got != channel.FailedDelivery {
		t.Errorf("402 gives outcome %d", got)
	}
	r.server = func(*http.Request) (int, string) { return 303, "" }
	if got := r.outcome(record); got != channel.Settled {
		t.Errorf("303 gives outcome %d", got)
	}
}

func TestQuotedKeys(t *testing.T) {
	const step = `"steps": [{"http": {"url": "http://server/", "key_header": "K"}}]`
	r := newRig(t, dedup, step)
	r.ok(keyed(`"default"`))
	r.ok(keyed(`default`)) // quotes are part of a key by default

	r.add("in", `"deduplication": {"header": "Idempotency-Key", "quoted_keys": true, "required": true}`, step)
	var sent string
	r.server = func(q *http.Request) (int, string) { sent = q.Header.Get("K"); return 200, "" }
	for _, c := range []struct{ first, repeat, sent string }{
		{`"a"`, `a`, `"a"`}, {`b c`, `"b c";v=1`, `"b c"`}, {`"d\"\\"`, `d"\`, `"d\"\\"`},
	} {
		if r.ok(keyed(c.first)); sent != c.sent {
			t.Errorf("the key %s is sent as %s", c.first, sent)
		}
		r.refused(keyed(c.repeat), 409, "duplicate")
	}
	for _, key := range []string{`"`, `""`, `"a`, `"a"b`, `"a", "b"`, `"\n"`, `"é"`} {
		r.refused(keyed(key), 400, "invalid_dedup_key")
	}
	r.refused(keyed(), 400, "invalid_dedup_key")
}
