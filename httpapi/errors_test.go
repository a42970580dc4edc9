package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// TestProblemsOfResults checks the response to every result code and every proposal error. Each case uses
// a request that can really produce that code or error.
func TestProblemsOfResults(t *testing.T) {
	lease, handle := []string{headerLease, sealed(fsm.Lease)}, []string{headerHandle, sealed(fsm.Handle)}
	send := func(h ...string) func(*Server) (string, string, []string) {
		return func(*Server) (string, string, []string) { return "POST", testQueue + "/send", h }
	}
	post := func(path string, h []string) func(*Server) (string, string, []string) {
		return func(*Server) (string, string, []string) { return "POST", path, h }
	}
	method := func(method, path string) func(*Server) (string, string, []string) {
		return func(*Server) (string, string, []string) { return method, path, nil }
	}
	const spool = "/v1/spools/default"
	tests := []struct {
		name    string
		request func(*Server) (string, string, []string)
		result  fsm.Result
		err     error
		status  int
		kind    string
		details map[string]any
		retry   string
	}{
		{name: "invalid token", request: post(spool+"/ack", lease), result: fsm.Result{Code: fsm.CodeInvalidToken}, status: 400, kind: "invalid_token"},
		{name: "dedup disabled", request: send(headerDedupString, "k"), result: fsm.Result{Code: fsm.CodeDedupDisabled}, status: 400, kind: "dedup_disabled"},
		{name: "out of bounds", request: send(), result: fsm.Result{Code: fsm.CodeInvalidCommand}, status: 400},
		{name: "suspended since", request: send(), result: fsm.Result{Code: fsm.CodeSpoolSuspended}, status: 402, kind: "account_suspended"},
		{name: "retention", request: method("PUT", testQueue), result: fsm.Result{Code: fsm.CodeRetentionLimit, Max: 3600}, status: 403, kind: "retention_limit", details: map[string]any{"maxSeconds": 3600.0}},
		{name: "queue limit", request: method("PUT", testQueue), result: fsm.Result{Code: fsm.CodeQueueLimit, Max: 7}, status: 403, kind: "queue_limit", details: map[string]any{"max": 7.0}},
		{name: "no queue", request: send(), result: fsm.Result{Code: fsm.CodeQueueNotFound}, status: 404, kind: "queue_not_found", details: map[string]any{"queue": "orders"}},
		{name: "no target", request: post(spool+"/ack-and-send", append([]string{headerQueue, "bills"}, lease...)), result: fsm.Result{Code: fsm.CodeQueueNotFound}, status: 404, kind: "queue_not_found", details: map[string]any{"queue": "bills"}},
		{name: "no spool", request: send(), result: fsm.Result{Code: fsm.CodeSpoolNotFound}, status: 404, kind: "spool_not_found"},
		{name: "queue exists", request: method("PUT", testQueue), result: fsm.Result{Code: fsm.CodeQueueExists}, status: 409, kind: "queue_exists"},
		{name: "queue deleting", request: send(), result: fsm.Result{Code: fsm.CodeQueueDeleting}, status: 409, kind: "queue_deleting"},
		{name: "queue replaced", request: method("DELETE", testQueue+"?mode=force&uid=1"), result: fsm.Result{Code: fsm.CodeQueueReplaced, Queue: &fsm.QueueInfo{UID: "2"}}, status: 412, kind: "queue_replaced", details: map[string]any{"uid": "2"}},
		{name: "not delayed", request: post(spool+"/run-now", handle), result: fsm.Result{Code: fsm.CodeNotDelayed}, status: 409, kind: "not_delayed"},
		{name: "not failed", request: post(spool+"/recover", handle), result: fsm.Result{Code: fsm.CodeNotFailed}, status: 409, kind: "not_failed"},
		{name: "in flight", request: send(headerDedupString, "k"), result: fsm.Result{Code: fsm.CodeDedupInFlight}, status: 409, kind: "dedup_in_flight"},
		{name: "claimed", request: post(spool+"/ack-and-send", append([]string{headerQueue, "bills"}, lease...)), result: fsm.Result{Code: fsm.CodeDedupClaimed, ID: fsm.MessageID{Queue: 3, Message: 9}}, status: 409, kind: "dedup_claimed", details: map[string]any{"id": "3-9"}},
		{name: "stale lease", request: post(spool+"/nack", lease), result: fsm.Result{Code: fsm.CodeStaleToken}, status: 410, kind: "stale_token"},
		{name: "stale handle", request: post(spool+"/discard", handle), result: fsm.Result{Code: fsm.CodeStaleToken}, status: 410, kind: "stale_token"},
		{name: "rate limited", request: method("POST", testQueue+"/recv"), result: fsm.Result{Code: fsm.CodeRateLimited, RetryAfterMs: 2001}, status: 429, kind: "rate_limited", retry: "3"},
		{name: "rate limited, nearly over", request: method("POST", testQueue+"/recv"), result: fsm.Result{Code: fsm.CodeRateLimited}, status: 429, kind: "rate_limited", retry: "1"},
		{name: "full of messages", request: send(), result: fsm.Result{Code: fsm.CodeSpoolFull, Quota: fsm.QuotaMessages, Max: 5}, status: 507, kind: "spool_full", details: map[string]any{"limit": "messages", "max": 5.0}},
		{name: "full of bytes", request: send(), result: fsm.Result{Code: fsm.CodeSpoolFull, Quota: fsm.QuotaDataBytes, Max: 6}, status: 507, kind: "spool_full", details: map[string]any{"limit": "dataBytes", "max": 6.0}},
		{name: "a node is full", request: send(), result: (&fsm.FullNode{Name: "n2", On: fsm.OnMemory}).Refusal(), status: 507, kind: "node_full", details: map[string]any{"node": "n2", "limit": "memory"}},
		{name: "full of keys", request: send(), result: fsm.Result{Code: fsm.CodeSpoolFull, Quota: fsm.QuotaDedupKeys, Max: 7}, status: 507, kind: "spool_full", details: map[string]any{"limit": "dedupKeys", "max": 7.0}},
		{name: "not initialised", request: send(), result: fsm.Result{Code: fsm.CodeNotInitialised}, status: 503, retry: "1"},
		{name: "code of a later version", request: send(), result: fsm.Result{Code: 200}, status: 500, kind: "operation_unconfirmed"},

		{name: "send not applied", request: send(), err: fsm.ErrNotApplied, status: 503, retry: "1"},
		{name: "send closed", request: send(), err: fmt.Errorf("wrapped: %w", fsm.ErrClosed), status: 503, retry: "1"},
		{name: "send unknown", request: send(), err: fmt.Errorf("wrapped: %w", fsm.ErrUnknown), status: 500, kind: "operation_unconfirmed"},
		{name: "send other", request: send(), err: context.DeadlineExceeded, status: 500, kind: "operation_unconfirmed"},
		{name: "an earlier version is there", request: method("DELETE", testSpool), err: &fsm.BehindError{Nodes: []string{"n2", "n3"}}, status: 503, kind: "upgrade_pending", retry: "60"},
		{name: "an earlier version leads", request: method("GET", testSpool), err: &fsm.BehindError{Nodes: []string{"n2"}}, status: 503, kind: "upgrade_pending", retry: "60"},
		{name: "a version is about to be adopted", request: send(), err: &fsm.BehindError{}, status: 503, retry: "1"},
		{name: "receive not applied", request: method("POST", testQueue+"/recv"), err: fsm.ErrNotApplied, status: 503, retry: "1"},
		{name: "receive unknown", request: method("POST", testQueue+"/recv"), err: fsm.ErrUnknown, status: 500, kind: "operation_unconfirmed"},
		{name: "read not applied", request: method("GET", testQueue), err: fsm.ErrNotApplied, status: 503, retry: "1"},
		{name: "read unknown", request: method("GET", testQueue), err: fsm.ErrUnknown, status: 503, retry: "1"},
		{name: "inspect unknown", request: post(spool+"/inspect", handle), err: fsm.ErrUnknown, status: 503, retry: "1"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newTestServer(t, &fakeBroker{result: test.result, err: test.err})
			method, target, h := test.request(s)
			w := do(s, method, target, "", h...)
			retry := w.Header().Get("Retry-After")
			got := wantProblem(t, w, test.status, test.kind)
			if retry != test.retry {
				t.Errorf("Retry-After %q, want %q", retry, test.retry)
			}
			if ms := w.Header().Get("Retry-After-Ms"); ms != "" != (test.result.RetryAfterMs > 0) || ms != "" && ms != strconv.FormatInt(test.result.RetryAfterMs, 10) {
				t.Errorf("Retry-After-Ms %q, want %d", ms, test.result.RetryAfterMs)
			}
			var details map[string]any
			if got.Details != nil {
				details = got.Details.(map[string]any)
			}
			if !reflect.DeepEqual(details, test.details) {
				t.Errorf("details %v, want %v", details, test.details)
			}
		})
	}
}

// TestRejectedReads checks the responses to queries that the state machine rejects.
func TestRejectedReads(t *testing.T) {
	const spool = "/v1/spools/default"
	tests := []struct {
		method, target string
		h              []string
		code           fsm.Code
		status         int
		kind           string
	}{
		{"GET", testQueue, nil, fsm.CodeQueueNotFound, 404, "queue_not_found"},
		{"GET", testQueue + "/messages?after=1-1", nil, fsm.CodeQueueNotFound, 404, "queue_not_found"},
		{"GET", spool + "/queues", nil, fsm.CodeSpoolNotFound, 404, "spool_not_found"},
		{"GET", spool + "/stats", nil, fsm.CodeSpoolSuspended, 402, "account_suspended"},
		{"POST", spool + "/inspect", []string{headerHandle, sealed(fsm.Handle)}, fsm.CodeStaleToken, 410, "stale_token"},
	}
	for _, test := range tests {
		s := newTestServer(t, &fakeBroker{answer: fsm.QueryResult{Code: test.code}})
		wantProblem(t, do(s, test.method, test.target, "", test.h...), test.status, test.kind)
	}
}

// TestNothingInternalLeaks checks that no response contains the text of an internal error.
func TestNothingInternalLeaks(t *testing.T) {
	secret := "10.1.2.3:7000 /var/lib raft"
	for _, err := range []error{fsm.ErrNotApplied, fsm.ErrUnknown, fsm.ErrClosed} {
		s := newTestServer(t, &fakeBroker{err: fmt.Errorf("%s: %w", secret, err)})
		for _, target := range []string{"/send", "/recv"} {
			if w := do(s, "POST", testQueue+target, ""); strings.Contains(w.Body.String(), "10.1.2.3") {
				t.Errorf("the answer shows the error: %s", w.Body)
			}
		}
	}
}

func TestPanicIsUnconfirmed(t *testing.T) {
	b := &fakeBroker{onDo: func(fsm.Command) (fsm.Result, error) { panic("payload and path /etc/x") }}
	s := newTestServer(t, b)
	w := do(s, "POST", testQueue+"/send", "x")
	body := w.Body.String()
	wantProblem(t, w, 500, "operation_unconfirmed")
	if strings.Contains(body, "/etc/x") {
		t.Errorf("the answer shows the panic: %s", body)
	}
	// The server still works.
	b.onDo = nil
	wantStatus(t, do(s, "POST", testQueue+"/send", "x"), http.StatusCreated)
}

func TestA503NamesItsCause(t *testing.T) {
	for cause, err := range map[string]error{
		"the disk is on fire":        fmt.Errorf("wrapped: %w", fsm.NotAppliedError("the disk is on fire")),
		"this node is shutting down": fsm.ErrClosed,
	} {
		s := newTestServer(t, &fakeBroker{err: err})
		for method, target := range map[string]string{"POST": testQueue + "/send", "GET": testQueue} {
			if p := wantProblem(t, do(s, method, target, ""), 503, ""); !strings.Contains(p.Message, "because "+cause+".") {
				t.Errorf("%s %s: %s", method, target, p.Message)
			}
		}
	}
}

func TestAFullDiskNamesItsOldData(t *testing.T) {
	r := (&fsm.FullNode{Name: "n2", On: fsm.OnDisk}).Refusal()
	r.Max = 5 << 20
	w := do(newTestServer(t, &fakeBroker{result: r}), "POST", testQueue+"/send", "")
	if !strings.Contains(w.Body.String(), "5 MiB, which spoolraft cluster prune") {
		t.Errorf("the response is %s", w.Body)
	}
}
