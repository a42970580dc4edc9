package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

const (
	deadQueue = spoolURL + "/queues/dead"
	testNow   = "2026-01-02T03:04:05.678Z"
)

// newDeliveryServer returns a server with the queues orders and dead.
func newDeliveryServer(t *testing.T, settings string, change ...func(*Config)) (*Server, *localBroker) {
	t.Helper()
	b := newLocalBroker()
	s := newTestServer(t, b, change...)
	newQueue(t, s, settings)
	wantStatus(t, do(s, "PUT", deadQueue, ""), 201)
	return s, b
}

func decode[T any](t *testing.T, w *httptest.ResponseRecorder) (v T) {
	t.Helper()
	if err := json.Unmarshal(w.Body.Bytes(), &v); err != nil || w.Code/100 != 2 {
		t.Fatalf("%d %s: %v", w.Code, w.Body, err)
	}
	return v
}

func queueStats(t *testing.T, s *Server, queue string) statsJSON {
	t.Helper()
	return decode[queueJSON](t, do(s, "GET", queue, "")).Stats
}

func listedMessages(t *testing.T, s *Server, queue string) []messageJSON {
	t.Helper()
	return decode[page[messageJSON]](t, do(s, "GET", queue+"/messages?handle=true", "")).Items
}

// deadLetter sets the dead-letter queue and moves failed messages, as the leader would.
func deadLetter(t *testing.T, s *Server, b *localBroker) {
	t.Helper()
	wantStatus(t, do(s, "PATCH", testQueue, `{"deadLetterQueue":"dead"}`), 200)
	b.apply(fsm.Command{Op: fsm.OpDeadLetter, Spool: fsm.DefaultSpool, Queue: "orders", Count: 100})
}

// leaseOne sends a message and returns its lease.
func leaseOne(t *testing.T, s *Server, h ...string) string {
	t.Helper()
	wantStatus(t, do(s, "POST", testQueue+"/send", "x", h...), 201)
	return recv(t, s).lease
}

func TestRetrySettings(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	before := fields(t, do(s, "GET", testQueue, ""))["settings"].(map[string]any)
	got := decode[queueJSON](t, do(s, "PATCH", testQueue, `{"retryBackoff":{"initialSeconds":2,"maxSeconds":9},"deadLetterQueue":"dead","unlimitedRetries":true}`)).Settings
	if !strings.HasSuffix(string(got), `,"recvRateLimit":null,"retryBackoff":{"initialSeconds":2,"maxSeconds":9},"deadLetterQueue":"dead","unlimitedRetries":true,"deadLetterExpired":true}`) {
		t.Errorf("%s", got)
	}
	after := fields(t, do(s, "PATCH", testQueue, `{"retryBackoff":null,"deadLetterQueue":null,"unlimitedRetries":false}`))["settings"]
	if len(before) != 6 || !reflect.DeepEqual(after, before) {
		t.Errorf("unset settings must be omitted: %v, then %v", before, after)
	}
	for method, queue := range map[string]string{"PATCH": testQueue, "PUT": spoolURL + "/queues/new"} {
		if p := wantProblem(t, do(s, method, queue, `{"deadLetterQueue":"none"}`), 404, "queue_not_found"); p.Details.(map[string]any)["queue"] != "none" {
			t.Errorf("%s: %+v", method, p)
		}
	}
}

func TestExpiredMessagesAreDeadLetteredOnRequest(t *testing.T) {
	s, b := newDeliveryServer(t, `{"retentionSeconds":60}`)
	if p := wantProblem(t, do(s, "PATCH", testQueue, `{"deadLetterExpired":true}`), 400, ""); !strings.Contains(p.Message, "requires a deadLetterQueue") {
		t.Error(p.Message)
	}
	if _, err := ParseSettings(`{"deadLetterExpired":true}`); err == nil {
		t.Error("a queue file may lack the dead-letter queue")
	}
	if got := decode[queueJSON](t, do(s, "PATCH", testQueue, `{"deadLetterQueue":"dead","deadLetterExpired":true}`)).Settings; !strings.Contains(string(got), `"deadLetterExpired":true`) {
		t.Errorf("%s", got)
	}
	wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
	b.advance(time.Minute)
	b.apply(fsm.Command{Op: fsm.OpDeadLetter, Spool: fsm.DefaultSpool, Queue: "orders", Count: 1})
	if from := listedMessages(t, s, spoolURL+"/queues/dead")[0].MovedFrom; from.FailedBy != "expiry" || from.Reason != "expired" {
		t.Errorf("%+v", from)
	}
}

func TestBackoffAndNackDelay(t *testing.T) {
	s, b := newDeliveryServer(t, `{"retryBackoff":{"initialSeconds":10,"maxSeconds":10}}`)
	wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
	w := do(s, "POST", testQueue+"/recv", "")
	wantStatus(t, do(s, "POST", spoolURL+"/nack", "", headerLease, w.Header().Get(headerLease)), 204)
	b.advance(4 * time.Second)
	wantStatus(t, do(s, "POST", testQueue+"/recv?waitSeconds=0", ""), 204)
	b.advance(6 * time.Second)
	wantStatus(t, do(s, "POST", spoolURL+"/nack", "", headerLease, recv(t, s).lease, headerDelay, "0"), 204)
	wantStatus(t, do(s, "POST", spoolURL+"/nack", "", headerLease, recv(t, s).lease, headerDelay, "60"), 204)
	for _, c := range clients {
		if m := listedMessages(t, s, testQueue)[0]; m.State != "delayed" || m.VisibleAt != format.Time(b.NowMs()+60_000) {
			t.Fatalf("before %s: %+v", c.name, m)
		}
		b.advance(time.Minute)
		batch := do(s, "POST", batchReceiveURL+"?max=1", "", c.accept...)
		if w.Header().Get(headerRetryBackoff) != "true" || batch.Header().Get(headerRetryBackoff) != "true" {
			t.Errorf("the backoff is not announced: %v, %v", w.Header(), batch.Header())
		}
		wantStatuses(t, c.settleAll(t, s, settledItem{lease: c.items(t, batch)[0].Lease, op: "nack", delay: 60}), 204)
	}
}

func TestLeaseLength(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, b := newDeliveryServer(t, `{"leaseTimeoutSeconds":0}`)
		wantStatuses(t, c.send(t, s, "", sentItem{}, sentItem{}), 201, 201)
		h := do(s, "POST", testQueue+"/recv?leaseSeconds=50", "").Header()
		renewed := do(s, "POST", spoolURL+"/renew?leaseSeconds=5", "", headerLease, h.Get(headerLease)).Header()
		if h.Get(headerLeaseRemaining) != "50000" || renewed.Get(headerLeaseRemaining) != "5000" {
			t.Errorf("%v, then %v", h, renewed)
		}
		got := c.receive(t, s, "?max=1&leaseSeconds=7")[0]
		again := c.settleAll(t, s, settledItem{lease: got.Lease, op: "renew", leaseSeconds: 9})[0]
		if got.LeaseExpiresAt != format.Time(b.NowMs()+7000) || again.LeaseExpiresAt != format.Time(b.NowMs()+9000) {
			t.Errorf("%+v, then %+v", got, again)
		}
	})
}

// TestLeaseRemainingOnALaggingNode checks that the remaining lease time is correct even if the node's log
// time (the clock that log entries advance) is still zero, as on a node that has just started.
func TestLeaseRemainingOnALaggingNode(t *testing.T) {
	s := newTestServer(t, &fakeBroker{result: fsm.Result{AtMs: 1e12, LeaseExpiresAtMs: 1e12 + 3000}})
	if got := do(s, "POST", testQueue+"/recv", "").Header().Get(headerLeaseRemaining); got != "3000" {
		t.Errorf("%s ms remain, want 3000", got)
	}
}

func TestReceiveKey(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, _ := newDeliveryServer(t, "")
		wantStatus(t, do(s, "POST", testQueue+"/recv?receiveKey=k&waitSeconds=0", ""), 204)
		wantStatuses(t, c.send(t, s, "", sentItem{}, sentItem{}, sentItem{}), 201, 201, 201)
		first := c.receive(t, s, "?max=2&receiveKey=k")
		if again := c.receive(t, s, "?max=1&receiveKey=k&leaseSeconds=1"); len(first) != 2 || !reflect.DeepEqual(again, first) {
			t.Fatalf("%+v, then %+v", first, again)
		}
		if h := do(s, "POST", testQueue+"/recv?receiveKey=k", "", "Authorization", "Bearer other").Header(); h.Get(headerMessageID) != "1-3" {
			t.Errorf("another API key got %v", h)
		}
		for _, d := range first {
			if got := do(s, "POST", testQueue+"/recv?receiveKey=k", "").Header().Get(headerLease); got != d.Lease {
				t.Errorf("a single replay got the lease %q, want that of %s", got, d.ID)
			}
			wantStatus(t, do(s, "POST", spoolURL+"/ack", "", headerLease, d.Lease), 204)
		}
		wantProblem(t, do(s, "POST", testQueue+"/recv?receiveKey=k", ""), 409, "receive_key_spent")
		wantProblem(t, do(s, "POST", batchReceiveURL+"?max=1&receiveKey=k", ""), 409, "receive_key_spent")
	})
}

// keyWaiter is a broker that panics if a long poll waits through Await instead of AwaitKey. Only AwaitKey
// takes the receive key, the idempotency key that makes a receive safe to retry.
type keyWaiter struct{ *localBroker }

func (keyWaiter) Await(string, string, func()) (leave func()) {
	panic("the wait ignores its receive key")
}

// TestLongPollsShareAReceiveKey checks that an abandoned long poll and its retry together lease only one
// message. Both requests carry the same receiveKey parameter, by which the server recognizes the retry.
func TestLongPollsShareAReceiveKey(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, keyWaiter{b})
	newQueue(t, s, "")
	addr, _ := listen(t, s)
	var polls [2]<-chan response
	for i := range polls {
		polls[i] = start(t.Context(), "POST", "http://"+addr+testQueue+"/recv?receiveKey=k", "")
		<-b.waiting
	}
	wantStatuses(t, clients[0].send(t, s, "", sentItem{}, sentItem{}), 201, 201)
	if a, retry := <-polls[0], <-polls[1]; a.status != 200 || a.header.Get(headerLease) != retry.header.Get(headerLease) || queueStats(t, s, testQueue).Pending != 1 {
		t.Errorf("%+v and %+v", a, retry)
	}
}

func TestKeyedGrantSurvivesDisconnect(t *testing.T) {
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for _, target := range []string{"/recv?waitSeconds=0", "/recv-batch?max=1"} {
		for _, ctx := range []context.Context{t.Context(), gone} {
			for key, pending := range map[string]uint64{"": 0, "&receiveKey=k": 1} {
				s, _ := newDeliveryServer(t, "")
				wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
				s.ServeHTTP(&brokenWriter{ResponseRecorder: *httptest.NewRecorder()}, newRequest("POST", testQueue+target+key, "", nil).WithContext(ctx))
				if got := queueStats(t, s, testQueue); got.Pending != pending || got.ReleasedTotal != 1-pending {
					t.Errorf("%s%s (%v): %+v", target, key, ctx.Err(), got)
				}
			}
		}
	}
}

func TestRepeatableSettlements(t *testing.T) {
	for _, op := range []string{"ack", "nack", "release", "fail", "discard"} {
		s, b := newDeliveryServer(t, "")
		lease := leaseOne(t, s)
		settle := func(route string) *httptest.ResponseRecorder {
			return do(s, "POST", spoolURL+"/"+route, "", headerLease, lease)
		}
		wantStatus(t, settle(op+"?repeatable=true"), 204)
		once := queueStats(t, s, testQueue)
		wantStatus(t, settle(op+"?repeatable=true"), 204)
		for _, c := range clients {
			body := c.settle([]settledItem{{lease: lease, op: op}, {lease: lease, op: "renew"}})
			wantStatuses(t, c.items(t, do(s, "POST", batchSettleURL+"?repeatable=true", body, c.h...)), 204, 410)
		}
		if got := queueStats(t, s, testQueue); got != once {
			t.Errorf("%s: repeats changed %+v to %+v", op, once, got)
		}
		wantProblem(t, settle(op), 410, "stale_token")
		wantProblem(t, settle(map[bool]string{true: "fail", false: "ack"}[op == "ack"]+"?repeatable=true"), 410, "stale_token")
		b.advance((fsm.RepeatWindowSeconds + 10) * time.Second) // The receipts of ten seconds expire together.
		wantProblem(t, settle(op+"?repeatable=true"), 410, "stale_token")
	}
}

func TestRepeatableAckAndSend(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	h := []string{headerLease, leaseOne(t, s), headerQueue, "dead", headerGroup, "g", headerAttributes, `{"a":"b"}`}
	for _, status := range []int{201, 200} {
		w := do(s, "POST", spoolURL+"/ack-and-send?repeatable=true&handle=true", "next", h...)
		if w.Code != status || w.Header().Get(headerMessageID) != "2-1" || (w.Header().Get(headerHandle) != "") != (status == 201) {
			t.Errorf("%d %v, want %d", w.Code, w.Header(), status)
		}
	}
	wantProblem(t, do(s, "POST", spoolURL+"/ack-and-send?repeatable=true", "other", h...), 410, "stale_token")
	wantProblem(t, do(s, "POST", spoolURL+"/ack-and-send", "next", h...), 410, "stale_token")
	if got := do(s, "POST", deadQueue+"/recv", "").Header(); got.Get(headerGroup) != "g" || got.Get(headerAttributes) != `{"a":"b"}` || queueStats(t, s, deadQueue).Total != 1 {
		t.Errorf("%v", got)
	}
}

func TestOrderedGroups(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, _ := newDeliveryServer(t, "")
		var items []sentItem
		for _, name := range []string{"a1", "b1", "a2", "b2", "a3"} {
			items = append(items, sentItem{payload: name, group: name[:1]})
		}
		sent := c.send(t, s, "?handle=true", items...)
		for i, item := range sent {
			if got := do(s, "POST", spoolURL+"/inspect", "", headerHandle, item.Handle); got.Body.String() != items[i].payload || got.Header().Get(headerMessageID) != item.ID {
				t.Errorf("the outcome of %s names %s", items[i].payload, got.Body)
			}
		}
		heads := c.receive(t, s, "?max=10")
		if len(heads) != 2 || heads[0].Payload != "a1" || heads[1].Payload != "b1" {
			t.Fatalf("%+v", heads)
		}
		wantStatuses(t, c.settleAll(t, s, settledItem{lease: heads[0].Lease, op: "ack"}, settledItem{lease: heads[1].Lease, op: "fail"}), 204, 204)
		if got := queueStats(t, s, testQueue); got.Groups != 2 || got.ReadyGroups != 1 || got.FailedGroups != 1 || got.DeliverableSince != testNow {
			t.Errorf("%+v", got)
		}
		if run := c.receive(t, s, "?max=10&perGroup=5"); len(run) != 2 || run[0].Payload != "a2" || run[1].Payload != "a3" {
			t.Errorf("%+v", run)
		}
	})
}

// TestGroupsAreStoredAsAPrefix checks that once a batch send rejects a message of an ordered group, it
// stores no later message of that group. This must hold whether the HTTP handler or the state machine
// rejected the message.
func TestGroupsAreStoredAsAPrefix(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		for _, bad := range []sentItem{
			{delay: fsm.MaxDelaySeconds + 1}, {key: "\n"}, {attributes: manyAttributes(40)}, {payload: strings.Repeat("x", 201)},
			{key: "the queue has no window"},
		} {
			s, _ := newDeliveryServer(t, "", func(c *Config) { c.MaxPayloadBytes = 200 })
			a, other := sentItem{group: "a"}, sentItem{group: "b"}
			bad.group = "a"
			got := c.send(t, s, "", a, other, bad, sentItem{}, a, other, a)
			wantStatuses(t, got, 201, 201, max(got[2].Status, 400), 201, 409, 201, 409)
			if got[2].Status == 409 || got[4].Kind != "predecessor_failed" || queueStats(t, s, testQueue).Total != 4 {
				t.Errorf("%+v", got)
			}
		}
		s, _ := newDeliveryServer(t, `{"dedupWindowSeconds":60}`)
		first := sentItem{group: "a", key: "1"}
		wantStatuses(t, c.send(t, s, "", first), 201)
		wantStatuses(t, c.send(t, s, "", first, sentItem{group: "a", key: "2"}), 200, 201)

		b := &fakeBroker{err: fsm.ErrUnknown}
		wantStatuses(t, c.send(t, newTestServer(t, b), "", first, first), 500, 500)
		if got := b.proposed(); len(got.Sends()) != 2 {
			t.Errorf("a group was proposed as %d commands", len(b.commands))
		}
	})
}

func TestRedriveAndRecovery(t *testing.T) {
	s, b := newDeliveryServer(t, `{"retentionSeconds":345600}`)
	wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, leaseOne(t, s)), 204)
	deadLetter(t, s, b)
	wantStatus(t, do(s, "POST", deadQueue+"/send", "has no origin"), 201)
	wantStatus(t, do(s, "PUT", deadQueue+"/jobs/back", `{"action":"move","toOrigin":true,"perSecond":50}`), 201)
	b.advance(time.Second)
	b.apply(fsm.Command{Op: fsm.OpWork, Spool: fsm.DefaultSpool, Queue: "dead", Count: 100})
	job, stats := decode[jobJSON](t, do(s, "GET", deadQueue+"/jobs/back", "")), queueStats(t, s, testQueue)
	if !job.ToOrigin || job.PerSecond != 50 || job.Done != 1 || job.Skipped != 1 || stats.DeadLetteredTotal != 1 || stats.Visible != 1 {
		t.Fatalf("%+v, %+v", job, stats)
	}
	byHandle := func(query string) func() {
		return func() {
			wantStatus(t, do(s, "POST", spoolURL+"/recover"+query, "", headerHandle, listedMessages(t, s, testQueue)[0].Handle), 204)
		}
	}
	for name, recoverIt := range map[string]func(){
		"handle":                 byHandle(""),
		"handle with the option": byHandle("?restartRetention=true"),
		"job": func() {
			wantStatus(t, do(s, "PUT", testQueue+"/jobs/again", `{"action":"recover"}`), 201)
			b.work(1)
		},
	} {
		wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, recv(t, s).lease), 204)
		b.advance(time.Hour)
		recoverIt()
		if m := listedMessages(t, s, testQueue)[0]; m.ExpiresAt != format.Time(b.NowMs()+345_600_000) {
			t.Errorf("by %s: %+v", name, m)
		}
	}
}

func TestStatsShowWaitingReceives(t *testing.T) {
	s := newTestServer(t, &fakeBroker{answer: fsm.QueryResult{Queues: []fsm.QueueStats{{QueueInfo: someQueue, Stats: fsm.Stats{WaitingConsumers: 3}}}}})
	if got := queueStats(t, s, testQueue).WaitingReceives; got != 3 {
		t.Errorf("waitingReceives is %d, want 3", got)
	}
}

// TestJobTakesOnlyWhatWasCounted opens a job that discards failed messages. It passes the asOf value of
// the queue's statistics, which marks the moment at which they were read. The job must skip a message that
// failed after that moment, even within the same millisecond.
func TestJobTakesOnlyWhatWasCounted(t *testing.T) {
	s, b := newDeliveryServer(t, "")
	counted, later := leaseOne(t, s), leaseOne(t, s)
	wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, counted), 204)
	asOf := queueStats(t, s, testQueue).AsOf
	wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, later), 204)
	wantStatus(t, do(s, "PUT", testQueue+"/jobs/j", `{"action":"discard","state":"failed","asOf":"`+asOf+`"}`), 201)
	b.work(10)
	if left := listedMessages(t, s, testQueue); len(left) != 1 || left[0].ID != "1-2" {
		t.Errorf("%+v", left)
	}
}

func TestAsOfFitsGeneratedClients(t *testing.T) {
	released := regexp.MustCompile(`^[1-9][0-9]{0,18}-[0-9]{1,19}-[0-9]{1,14}$`)
	for _, id := range []fsm.MessageID{{Queue: 1}, {Queue: 7, Message: 1080}, {Queue: 1e5, Message: 2e13}, {Queue: 2e13 + 7, Message: 1e5}, {Queue: 9e13 + 7, Message: 9e13}} {
		for _, changes := range []uint64{0, 1, 10, 1e13 - 1} {
			p := fsm.Point{Last: id, AtMs: 1767323045678, Changes: changes}
			want := p
			if changes > 0 {
				want.Last.Queue = shortQueue(id.Queue)
			}
			if got, ok := parsePoint(formatPoint(p)); !ok || got != want || !released.MatchString(formatPoint(p)) {
				t.Errorf("%+v is %s, which reads as %+v", p, formatPoint(p), got)
			}
		}
	}
	for _, text := range []string{"1-1-01", "0911-11-01", "11111-1-01", "9999-1-01", "1-2-3-4"} {
		if p, ok := parsePoint(text); ok {
			t.Errorf("%s reads as %+v", text, p)
		}
	}
}

func TestAsOfIdentifiesAQueueCreatedAfterARestore(t *testing.T) {
	b := newLocalBroker()
	b.machine.Succeed("restored", fsm.Secret{4})
	s := newTestServer(t, b)
	createAndCount := func() (job string) {
		newQueue(t, s, "")
		wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, leaseOne(t, s)), 204)
		return `{"action":"discard","state":"failed","asOf":"` + queueStats(t, s, testQueue).AsOf + `"}`
	}
	earlier := createAndCount()
	wantStatus(t, do(s, "DELETE", testQueue+"?mode=force", ""), 202)
	current := createAndCount()
	wantProblem(t, do(s, "PUT", testQueue+"/jobs/j", earlier), 412, "queue_replaced")
	wantStatus(t, do(s, "PUT", testQueue+"/jobs/j", current), 201)
	b.work(10)
	if left := listedMessages(t, s, testQueue); len(left) != 0 {
		t.Errorf("the job left %+v", left)
	}
}

func TestFeatures(t *testing.T) {
	const want = "[delivery expiry topics tenants schedules trail coalescing sparing deliveryTimes priorities runNow noRetention]"
	s := newTestServer(t, &fakeBroker{err: fsm.ErrNoLeader, noSecret: true})
	if got := fmt.Sprint(fields(t, do(s, "GET", "/v1/features", ""))["features"]); got != want {
		t.Errorf("the features are %s", got)
	}
}

func TestOptionsMayStateTheirDefaults(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	lease := leaseOne(t, s, headerPriority, "0")
	wantStatus(t, do(s, "POST", spoolURL+"/nack?repeatable=false", "", headerLease, lease), 204)
}
