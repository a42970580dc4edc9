package httpapi

import (
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/typos"
)

func TestEveryNearMissOfAHeaderGetsTheRightName(t *testing.T) {
	s := newTestServer(t, &fakeBroker{err: fsm.ErrNotApplied})
	for name := range requestHeaders {
		op := &operations[slices.IndexFunc(operations, func(op operation) bool { return op.headers.has(name) })]
		for _, typed := range append(typos.Of(name), "X-"+name, strings.ReplaceAll(name, "-", "_")) {
			got := wantProblem(t, do(s, op.method, example(op), "", typed, "1"), 400, "unknown_header")
			if !strings.HasSuffix(got.Message, "The right name is "+name+".") {
				t.Errorf("%s: %s", typed, got.Message)
			}
		}
	}
}

func TestEveryNearMissOfAQueryParameterGetsTheRightName(t *testing.T) {
	s := newTestServer(t, &fakeBroker{err: fsm.ErrNotApplied})
	for p, name := range paramNames {
		op := &operations[slices.IndexFunc(operations, func(op operation) bool { return op.query&param(p).bit() != 0 })]
		path, _, _ := strings.Cut(example(op), "?")
		var lease []string
		if op.headers&takesLease != 0 {
			lease = []string{headerLease, sealed(fsm.Lease)}
		} else if op.headers&takesHandle != 0 {
			lease = []string{headerHandle, sealed(fsm.Handle)}
		}
		for _, typed := range append(typos.Of(name), strings.ToUpper(name)) {
			if got := wantProblem(t, do(s, op.method, path+"?"+typed+"=1", "", lease...), 400, ""); !strings.Contains(got.Message, "The right name is "+name+".") {
				t.Errorf("%s: %s", typed, got.Message)
			}
		}
	}
}

func TestAHeaderWithAnotherWordGetsItsRelatives(t *testing.T) {
	s := newTestServer(t, &fakeBroker{})
	for typed, want := range map[string]string{
		"Spoolraft-Dedup-Key":     "Spooler-Dedup-Hash or Spooler-Dedup-String.",
		"Spooler-Delay":           "Spooler-Delay-Seconds.",
		"Spooler-Idempotency-Key": "Idempotency-Key.",
		"X-Spooler-Delay":         "Spooler-Delay-Seconds.",
		"Spoolraft_Dedup_Key":     "Spooler-Dedup-Hash or Spooler-Dedup-String.",
		"Spolraft-Dedup-String":   "Spooler-Dedup-Hash or Spooler-Dedup-String.",
		"Spoolraft-Lease":         "correct its name.",
	} {
		if got := wantProblem(t, do(s, "POST", testQueue+"/send", "", typed, "1"), 400, "unknown_header"); !strings.HasSuffix(got.Message, want) {
			t.Errorf("%s: %s", typed, got.Message)
		}
	}
	if got := wantProblem(t, do(s, "POST", testQueue+"/send-batch", "", "X-Idempotency-Key", "1"), 400, "unknown_header"); !strings.HasSuffix(got.Message, "Idempotency-Key.") {
		t.Errorf("a batch: %s", got.Message)
	}
}

func TestTheHeadersOfProxiesAndOfOurClientsPass(t *testing.T) {
	s := newTestServer(t, &fakeBroker{})
	for _, name := range []string{"Priority", "X-Tenant", "X-Request-Id", "X-Idempotency-Key", "Idempotency-Key", headerWaited, headerAhead, headerCall} {
		wantStatus(t, do(s, "POST", testSpool+"/ack", "", headerLease, sealed(fsm.Lease), name, "1"), 204)
	}
}
