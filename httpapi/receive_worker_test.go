package httpapi

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestABriefLeaseOnlyBringsARetryForward(t *testing.T) {
	for _, tt := range []struct {
		timeout, retries int
		query, want      string
	}{{300, 1, "", "25000"}, {300, 0, "", "300000"}, {10, 1, "", "10000"}, {0, 1, "", ""}, {300, 1, "leaseSeconds=60&", "60000"}} {
		for _, route := range []string{"/recv?" + tt.query + "waitSeconds=0", "/recv-batch?" + tt.query + "max=2"} {
			s, _ := newDeliveryServer(t, fmt.Sprintf(`{"leaseTimeoutSeconds":%d,"maxRetries":%d}`, tt.timeout, tt.retries))
			wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
			w := do(s, "POST", testQueue+route, "", "Prefer", "wait-for-rate-limit, brief-lease")
			if got := w.Header().Get(headerLeaseRemaining); w.Code != 200 || got != tt.want {
				t.Errorf("%s with a timeout of %d s: %d, with %q ms left", route, tt.timeout, w.Code, got)
			}
		}
	}
}

func TestALastAttemptCountsOnlyAfterAPlainRenewal(t *testing.T) {
	for _, version := range []fsm.Version{fsm.MinVersion, fsm.LastVersion} {
		b := newLocalBrokerAt(version)
		s := newTestServer(t, b)
		newQueue(t, s, `{"maxRetries":1,"leaseTimeoutSeconds":10}`)
		leaseOne(t, s)
		receive := func() (lease string, guarded bool) {
			b.advance(time.Minute)
			w := do(s, "POST", testQueue+"/recv", "", "Prefer", preferGuard)
			wantStatus(t, w, 200)
			return w.Header().Get(headerLease), w.Header().Get(headerGuarded) == "true"
		}
		lease, guarded := receive()
		if guarded != (version >= fsm.GuardedAttempts) {
			t.Fatalf("at version %d, the guard is %v", version, guarded)
		}
		if guarded {
			wantStatus(t, do(s, "POST", spoolURL+"/renew", "", headerLease, lease, "Prefer", preferGuard), 204)
			wantStatus(t, do(s, "POST", spoolURL+"/settle-batch", `{"items":[{"op":"renew","lease":"`+lease+`"}]}`, "Prefer", preferGuard), 200)
			lease, _ = receive()
			wantStatus(t, do(s, "POST", spoolURL+"/renew", "", headerLease, lease), 204)
		}
		b.advance(time.Minute)
		if m := listedMessages(t, s, testQueue)[0]; m.State != "failed" || m.Reason != "lease expired" {
			t.Errorf("at version %d, the message is %+v", version, m)
		}
	}
}

func TestADeadLetterSaysThatItsLeaseExpired(t *testing.T) {
	s, b := newDeliveryServer(t, `{"maxRetries":1,"leaseTimeoutSeconds":10}`)
	wantStatus(t, do(s, "POST", spoolURL+"/nack", "", headerLease, leaseOne(t, s), headerReason, "timeout"), 204)
	recv(t, s)
	b.advance(time.Minute)
	deadLetter(t, s, b)
	if got := listedMessages(t, s, deadQueue)[0].MovedFrom.Reason; !strings.HasPrefix(got, "lease expired") || !strings.HasSuffix(got, "timeout") {
		t.Errorf("the reason is %q", got)
	}
}

func TestABatchPostponesAndReportsTheRemainingLease(t *testing.T) {
	s, _ := newDeliveryServer(t, `{"maxRetries":0,"leaseTimeoutSeconds":10}`)
	body := fmt.Sprintf(`{"items":[{"op":"postpone","lease":%q,"delaySeconds":60,"reason":"busy"},{"op":"renew","lease":%q,"leaseSeconds":7},{"op":"renew","lease":%q}]}`,
		leaseOne(t, s), leaseOne(t, s), leaseOne(t, s))
	w := do(s, "POST", spoolURL+"/settle-batch", body)
	if got := w.Header().Get(headerLeaseRemaining); strings.Count(w.Body.String(), "204") != 3 || got != "7000" {
		t.Errorf("%s, with %q ms left", w.Body, got)
	}
	if m := listedMessages(t, s, testQueue)[0]; m.State != "delayed" || m.Reason != "busy" || m.Retries != 0 {
		t.Errorf("the postponed message is %+v", m)
	}
}
