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
	for _, tt := range []struct {
		version fsm.Version
		nacked  bool
		want    []string // the times for which the last attempts may run alone
	}{
		{fsm.MinVersion, false, []string{""}},
		{fsm.LastVersion, false, []string{"2000", "20000", "200000", "3600000", "3600000"}},
		{fsm.LastVersion, true, []string{"", "20000"}},
	} {
		b := newLocalBrokerAt(tt.version)
		s := newTestServer(t, b)
		newQueue(t, s, `{"maxRetries":1,"leaseTimeoutSeconds":10}`)
		lease := leaseOne(t, s)
		if tt.nacked {
			wantStatus(t, do(s, "POST", spoolURL+"/nack", "", headerLease, lease, headerReason, "timeout"), 204)
		}
		for i, want := range tt.want {
			b.advance(time.Minute)
			w := do(s, "POST", testQueue+"/recv", "", "Prefer", preferGuard)
			if got := w.Header().Get(headerAlone); w.Code != 200 || got != want {
				t.Fatalf("%+v: last attempt %d has the status %d, and may run alone for %q ms", tt, i, w.Code, got)
			}
			lease = w.Header().Get(headerLease)
			wantStatus(t, do(s, "POST", spoolURL+"/renew", "", headerLease, lease), 204)
			wantStatus(t, do(s, "POST", spoolURL+"/settle-batch", `{"items":[{"op":"renew","lease":"`+lease+`"}]}`, "Prefer", preferGuard), 200)
		}
		wantStatus(t, do(s, "POST", spoolURL+"/renew", "", headerLease, lease), 204)
		b.advance(time.Minute)
		if m := listedMessages(t, s, testQueue)[0]; m.State != "failed" || !strings.HasPrefix(m.Reason, "lease expired") {
			t.Errorf("%+v: the message is %+v", tt, m)
		}
	}
}

func TestALoweredLimitGivesANackedMessageNoTurn(t *testing.T) {
	s, b := newDeliveryServer(t, `{"maxRetries":10,"leaseTimeoutSeconds":10}`)
	lease := leaseOne(t, s)
	for range 3 {
		wantStatus(t, do(s, "POST", spoolURL+"/nack", "", headerLease, lease, headerReason, "timeout"), 204)
		lease = recv(t, s).lease
	}
	wantStatus(t, do(s, "POST", spoolURL+"/nack", "", headerLease, lease, headerReason, "timeout"), 204)
	wantStatus(t, do(s, "PATCH", testQueue, `{"maxRetries":1}`), 200)
	wantHeaders(t, do(s, "POST", testQueue+"/recv", "", "Prefer", preferGuard), 200, headerAlone, "", headerExpired, "")
	b.advance(time.Minute)
	wantHeaders(t, do(s, "POST", testQueue+"/recv", "", "Prefer", preferGuard), 200, headerAlone, "3600000", headerExpired, "true")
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
