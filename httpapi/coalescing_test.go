package httpapi

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const uniqueQueue = spoolURL + "/queues/unique"

func TestCoalescingMistakesAreExplained(t *testing.T) {
	s, b := newDeliveryServer(t, "")
	refused := func(method, queue, body, why string) {
		t.Helper()
		if p := wantProblem(t, do(s, method, queue, body), 400, ""); !strings.Contains(p.Message, why) {
			t.Errorf("%s: %s", body, p.Message)
		}
	}
	refused("PUT", uniqueQueue, `{"coalesce":"throttle"}`, "requires a deadLetterQueue")
	refused("PUT", uniqueQueue, `{"coalesce":true,"deadLetterQueue":"dead"}`, `"throttle", "debounce" or null`)
	refused("PATCH", testQueue, `{"coalesce":"throttle","deadLetterQueue":"dead"}`, "cannot change")

	created := decode[queueJSON](t, do(s, "PUT", uniqueQueue, `{"coalesce":"debounce","deadLetterQueue":"dead"}`))
	if !strings.Contains(string(created.Settings), `"coalesce":"debounce"`) || !strings.Contains(strings.Join(created.Warnings, ""), "no deduplication window") {
		t.Errorf("%s, %q", created.Settings, created.Warnings)
	}
	refused("PATCH", uniqueQueue, `{"coalesce":null}`, "cannot change")
	refused("PATCH", uniqueQueue, `{"deadLetterQueue":null}`, "requires a deadLetterQueue")
	if q := decode[queueJSON](t, do(s, "PATCH", uniqueQueue, `{"coalesce":"debounce","dedupWindowSeconds":60}`)); q.Warnings != nil {
		t.Errorf("%q", q.Warnings)
	}

	warned := func(target, body string, h ...string) bool {
		return do(s, "POST", target, body, h...).Header().Get(headerWarning) != ""
	}
	if warned(uniqueQueue+"/send", "x", headerGroup, "g") || warned(testQueue+"/send", "x") {
		t.Error("a send that needs no warning has one")
	}
	if !warned(uniqueQueue+"/send", "x", headerTenant, "g") || !warned(uniqueQueue+"/send-batch", `{"items":[{"payload":""},{"payload":""}]}`) {
		t.Error("a send without a group has no warning")
	}
	if q := decode[queueJSON](t, do(s, "GET", uniqueQueue, "")); q.Stats.UngroupedTotal != 3 || len(q.Warnings) != 1 {
		t.Errorf("%+v", q)
	}
	wantStatus(t, do(s, "PUT", uniqueQueue+"/jobs/purge", `{"action":"discard"}`), 201)
	b.apply(fsm.Command{Op: fsm.OpWork, Spool: fsm.DefaultSpool, Queue: "unique", Count: 100})
	if q := decode[queueJSON](t, do(s, "GET", uniqueQueue, "")); q.Stats.Total != 0 || q.Warnings != nil {
		t.Errorf("after a purge: %+v", q)
	}
}

func TestEachRiskOfCoalescingHasItsWarning(t *testing.T) {
	for want, change := range map[string]func(*fsm.QueueStats, *sqsQueueJSON){
		"With unlimitedRetries": func(q *fsm.QueueStats, _ *sqsQueueJSON) { q.Settings.UnlimitedRetries = true },
		"Leases never expire":   func(q *fsm.QueueStats, _ *sqsQueueJSON) { q.Settings.LeaseTimeoutSeconds = 0 },
		"With ContentBasedDeduplication": func(_ *fsm.QueueStats, sqs *sqsQueueJSON) {
			sqs.Attributes["ContentBasedDeduplication"] = "true"
		},
		"a group. SQS clients can set a group only if": func(q *fsm.QueueStats, _ *sqsQueueJSON) { q.Stats.Totals.Ungrouped = 1 },
		`"doc:7" does not get to run: new sends have postponed it by at least 90 seconds`: func(q *fsm.QueueStats, _ *sqsQueueJSON) {
			q.Stats.Starving = fsm.Starvation{Group: "doc:7", PostponedMs: 90_000}
		},
	} {
		var q fsm.QueueStats
		q.Settings = fsm.Settings{Coalesce: fsm.Throttle, DedupWindowSeconds: 60, LeaseTimeoutSeconds: 30}
		sqs := sqsQueueJSON{Attributes: map[string]string{"ContentBasedDeduplication": "false"}}
		if got := coalescingWarnings(&q, &sqs).Warnings; got != nil {
			t.Fatalf("a sound queue has the warnings %q", got)
		}
		change(&q, &sqs)
		if got := coalescingWarnings(&q, &sqs).Warnings; len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("the warnings are %q, want one with %q", got, want)
		}
		q.Settings.Coalesce = 0
		if got := coalescingWarnings(&q, &sqs).Warnings; got != nil {
			t.Errorf("a queue that does not coalesce has the warnings %q", got)
		}
	}
}

func TestListAGroup(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	for _, group := range []string{"a&b", "c", "a&b", "a&b"} {
		wantStatus(t, do(s, "POST", testQueue+"/send", "x", headerGroup, group), 201)
	}
	first := decode[page[messageJSON]](t, do(s, "GET", testQueue+"/messages?group=a%26b&limit=2", ""))
	rest := decode[page[messageJSON]](t, do(s, "GET", testQueue+"/messages?group=a%26b&after="+first.Next, ""))
	if first.Next != "1-3" || len(rest.Items) != 1 || rest.Items[0].ID != "1-4" {
		t.Errorf("%+v, then %+v", first, rest)
	}
	wantStatus(t, do(s, "GET", testQueue+"/messages?group=", ""), 400)
}
