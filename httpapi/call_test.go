package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// ticketOf returns the field of headerCall for a new ticket.
func ticketOf(t *testing.T, s *Server, h ...string) string {
	t.Helper()
	ticket := do(s, "GET", "/v1/features", "", h...).Header().Get(headerTicket)
	if ticket == "" {
		t.Fatal("the response has no ticket")
	}
	return "ticket=" + ticket
}

// itemOutcomes returns the status and the id or kind of each item of a batch.
func itemOutcomes(t *testing.T, w *httptest.ResponseRecorder) string {
	t.Helper()
	wantStatus(t, w, 200)
	var body struct {
		Items []struct {
			Status   int
			ID, Kind string
		}
	}
	if err := json.Unmarshal(w.Body.Bytes(), &body); err != nil {
		t.Fatal(err)
	}
	var outcomes []string
	for _, item := range body.Items {
		_, number, _ := strings.Cut(item.ID, "-")
		outcomes = append(outcomes, fmt.Sprint(item.Status, ":", number, item.Kind))
	}
	return strings.Join(outcomes, " ")
}

func TestARepeatedCallIsStoredOnce(t *testing.T) {
	for _, target := range []string{testQueue + "/send?handle=true&", eventsTopic + "/publish?"} {
		s, _ := newSubscribedServer(t, "")
		ticket := ticketOf(t, s)
		first := do(s, "POST", target, "lamp", headerCall, ticket+"; id=a")
		wantStatus(t, first, 201)
		repeat := do(s, "POST", target+"repeatable=true", "lamp", headerCall, ticket+"; id=a")
		wantStatus(t, repeat, 200)
		for _, name := range []string{headerMessageID, headerHandle} {
			if got, want := repeat.Header().Get(name), first.Header().Get(name); got != want {
				t.Errorf("%s: the repeat has the %s %q, want %q", target, name, got, want)
			}
		}
		wantStatus(t, do(s, "POST", target, "lamp", headerCall, "ticket="+repeat.Header().Get(headerTicket)+"; id=b"), 201)
		if stored := listedMessages(t, s, testQueue); len(stored) != 2 {
			t.Errorf("%s: two calls stored %d messages", target, len(stored))
		}
	}
}

func TestAnyPartOfABatchCanBeRepeated(t *testing.T) {
	const plain, grouped, invalid = `{"payload":"p"}`, `{"payload":"p","group":"g"}`, `{}`
	for _, target := range []string{testQueue + "/send-batch", eventsTopic + "/publish-batch"} {
		s, _ := newSubscribedServer(t, "")
		call := ticketOf(t, s) + "; id=a; session=s; number=7"
		for _, attempt := range []struct {
			fields string
			items  []string
			want   string
		}{
			{"", []string{grouped, invalid, plain, grouped}, "201:1 400: 201:3 201:2"},
			{"; items=1,3-4", []string{plain, grouped, grouped}, "201:4 200:2 201:5"},
			{"", []string{grouped, plain, plain, grouped, grouped}, "200:1 200:4 200:3 200:2 200:5"},
		} {
			w := do(s, "POST", target+"?repeatable=true", `{"items":[`+strings.Join(attempt.items, ",")+`]}`, headerCall, call+attempt.fields)
			if got := itemOutcomes(t, w); got != attempt.want {
				t.Errorf("%s%s: got %s, want %s", target, attempt.fields, got, attempt.want)
			}
		}
	}
}

func TestADuplicateKeyOfAnotherCallGetsNoHandle(t *testing.T) {
	s, _ := newSubscribedServer(t, withWindow)
	ticket := ticketOf(t, s)
	wantStatus(t, do(s, "POST", testQueue+"/send", "", headerDedupString, "k"), 201)
	if w := do(s, "POST", testQueue+"/send?handle=true", "", headerDedupString, "k", headerCall, ticket+"; id=a"); w.Code != 200 || w.Header().Get(headerHandle) != "" {
		t.Errorf("the send got %d %v", w.Code, w.Header())
	}
	const batch = `{"items":[{"payload":"","dedupString":"k"},{"payload":""}]}`
	for range 2 {
		if w := do(s, "POST", testQueue+"/send-batch?handle=true", batch, headerCall, ticket+"; id=b"); strings.Count(w.Body.String(), `"handle"`) != 1 {
			t.Errorf("the batch got %s", w.Body)
		}
	}
}

func TestCallsBelongToTheirAPIKeyAndDestination(t *testing.T) {
	const name, send = "; id=a; session=s; number=1", testQueue + "/send"
	s, _ := newSubscribedServer(t, "")
	mine, theirs := ticketOf(t, s)+name, ticketOf(t, s, "Authorization", "Bearer other")+name
	wantStatus(t, do(s, "POST", send, "", headerCall, mine), 201)
	wantProblem(t, do(s, "POST", send, "", headerCall, strings.Replace(mine, "=1", "=0", 1)), 409, "call_forgotten")
	wantProblem(t, do(s, "POST", eventsTopic+"/publish", "", headerCall, mine), 409, "call_forgotten")
	wantProblem(t, do(s, "POST", send, "", headerCall, mine, "Authorization", "Bearer other"), 409, "call_forgotten")
	wantStatus(t, do(s, "POST", send, "", headerCall, theirs, "Authorization", "Bearer other"), 201)
	wantStatus(t, do(s, "POST", send, "", headerCall, theirs+"0", "Authorization", "Bearer other"), 201)
	wantStatus(t, do(s, "POST", send, "", headerCall, mine), 200)
}

// ticketlessBroker is a cluster that has not adopted the log version [fsm.Calls].
// restartedBroker is a node that has replayed its log at a certain time.
type restartedBroker struct {
	*localBroker
	replayed time.Time
	noLeader error
}

func (b restartedBroker) Ticket() (fsm.Ticket, bool) { return fsm.Ticket{}, b.Ready() == nil }

func (b restartedBroker) Ready() error {
	if time.Now().Before(b.replayed) {
		return fsm.ErrNoLeader
	}
	return nil
}

func (b restartedBroker) Read(context.Context, fsm.Query) (fsm.QueryResult, error) {
	return fsm.QueryResult{}, b.noLeader
}

func TestARestartedNodeWaitsForATicket(t *testing.T) {
	for _, tt := range []struct {
		prefer   string
		replay   time.Duration
		noLeader error
		status   int
		ticket   bool
	}{
		{"none", time.Hour, fsm.ErrNoLeader, 200, false},
		{preferTicket, time.Hour, fsm.ErrNoLeader, 503, false},
		{preferTicket, time.Hour, nil, 200, false},
		{preferTicket, replayWait / 2, nil, 200, true},
		{preferTicket, 0, fsm.ErrNoLeader, 200, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, b := newSubscribedServer(t, "")
			s := newTestServer(t, restartedBroker{b, time.Now().Add(tt.replay), tt.noLeader})
			got := do(s, "GET", "/v1/features", "", "Prefer", tt.prefer)
			if got.Code != tt.status || (got.Header().Get(headerTicket) != "") != tt.ticket {
				t.Errorf("%+v: got %d and %v", tt, got.Code, got.Header())
			}
		})
	}
}

func TestAnInvalidCallStoresNothing(t *testing.T) {
	s, _ := newSubscribedServer(t, "")
	ticket := ticketOf(t, s)
	const batch = `{"items":[{"payload":"a"},{"payload":"b"}]}`
	for _, target := range []string{testQueue + "/send", testQueue + "/send-batch"} {
		wantStatus(t, do(s, "POST", target+"?repeatable=true", batch), 400)
		for _, call := range []string{
			"", "T", "id=a", "ticket=1; id=a", "ticket=x-y; id=a", "T; id=", "T; id=a; id=b", "T; id=a; other=1", "T; id=" + strings.Repeat("a", 129),
			"T; id=a; session=s", "T; id=a; number=1", "T; id=a; session=s; number=-1",
			"T; id=a; items=0-2", "T; id=a; items=1,1", "T; id=a; items=1-0", "T; id=a; items=999-1000", "T; id=a; items=0-", "T; id=a; items=,",
		} {
			if w := do(s, "POST", target, batch, headerCall, strings.Replace(call, "T", ticket, 1)); w.Code != 400 {
				t.Errorf("%s with %q got %d", target, call, w.Code)
			}
		}
	}
	if stored := listedMessages(t, s, testQueue); len(stored) > 0 {
		t.Errorf("%d messages were stored", len(stored))
	}
}
