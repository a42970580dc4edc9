package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
)

func statuses(items []gotItem) (all []int) {
	for _, i := range items {
		all = append(all, i.Status)
	}
	return all
}

func wantStatuses(t *testing.T, items []gotItem, want ...int) {
	t.Helper()
	if got := statuses(items); !reflect.DeepEqual(got, want) {
		t.Fatalf("statuses %v, want %v: %+v", got, want, items)
	}
}

// TestMixedSendBatch sends one batch with a duplicate, new messages, invalid items and a
// repeated deduplication key.
func TestMixedSendBatch(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s := newTestServer(t, newLocalBroker(), func(c *Config) { c.MaxPayloadBytes = 100 })
		newQueue(t, s, `{"dedupWindowSeconds":60}`)
		wantStatus(t, do(s, "POST", testQueue+"/send", "old", headerDedupString, "old"), 201)
		items := c.send(t, s, "?handle=true",
			sentItem{payload: "again", key: "old"},
			sentItem{payload: "new", key: "new"},
			sentItem{payload: strings.Repeat("x", 101)},
			sentItem{payload: "by hash", hash: "11507a0e2f5e69d5dfa40a62a1bd7b6e"}, // the fingerprint of "new"
			sentItem{payload: "late", delay: fsm.MaxDelaySeconds + 1},
			sentItem{payload: "odd key", key: "\n"},
			sentItem{payload: "two keys", key: "a", hash: "00112233445566778899aabbccddeeff"},
			sentItem{payload: "\x00\xff", delay: 5},
			sentItem{payload: ""},
		)
		wantStatuses(t, items, 200, 201, 413, 200, 400, 400, 400, 201, 201)
		for i, want := range []string{"1-1", "1-2", "", "1-2", "", "", "", "1-3", "1-4"} {
			if items[i].ID != want {
				t.Errorf("item %d: id %q, want %q", i, items[i].ID, want)
			}
			if fresh := items[i].Status == 201; fresh != (items[i].Handle != "") {
				t.Errorf("item %d: handle %q", i, items[i].Handle)
			}
			if failed := items[i].Status >= 400; failed != (items[i].Message != "") {
				t.Errorf("item %d: message %q", i, items[i].Message)
			}
		}
		if items[2].Kind != "payload_too_large" {
			t.Errorf("kind %q", items[2].Kind)
		}
		inspected := do(s, "POST", spoolURL+"/inspect", "", headerHandle, items[7].Handle)
		if inspected.Code != 200 || inspected.Body.String() != "\x00\xff" || inspected.Header().Get(headerState) != "delayed" {
			t.Errorf("%d %q", inspected.Code, inspected.Body)
		}
	})
}

func TestReceiveBatch(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		b := newLocalBroker()
		s := newTestServer(t, b)
		newQueue(t, s, `{"recvRateLimit":{"intervalMicros":1000000,"burst":3}}`)
		w := do(s, "POST", batchReceiveURL+"?max=10&waitSeconds=0", "", c.accept...)
		wantStatus(t, w, 204)
		c.send(t, s, "", sentItem{payload: `"text" \ ` + "\n\x01\u2028é"}, sentItem{payload: "\xff\x00 bytes"}, sentItem{}, sentItem{payload: "4"})
		items := c.receive(t, s, "?max=2")
		if len(items) != 2 || items[0].Payload != `"text" \ `+"\n\x01\u2028é" || items[1].Payload != "\xff\x00 bytes" {
			t.Fatalf("%+v", items)
		}
		if items[0].ID != "1-1" || items[0].Retries != 0 || items[0].LeaseExpiresAt != "2026-01-02T03:09:05.678Z" {
			t.Errorf("%+v", items[0])
		}
		if items = c.receive(t, s, "?max=10"); len(items) != 1 || items[0].ID != "1-3" {
			t.Fatalf("with one token left: %+v", items)
		}
		wantProblem(t, do(s, "POST", batchReceiveURL+"?max=10", "", c.accept...), 429, "rate_limited")
		wantProblem(t, do(s, "POST", strings.Replace(batchReceiveURL, "orders", "none", 1)+"?max=1", "", c.accept...), 404, "queue_not_found")
		for _, query := range []string{"", "?max=0", "?max=1001", "?max=x", "?max=1&max=1", "?max=1&waitSeconds=61", "?max=1&handle=true"} {
			wantProblem(t, do(s, "POST", batchReceiveURL+query, "", c.accept...), 400, "")
		}
	})
}

func TestSettleBatch(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		b := newLocalBroker()
		s := newTestServer(t, b)
		newQueue(t, s, `{"maxRetries":0}`)
		c.send(t, s, "", make([]sentItem, 7)...)
		got := c.receive(t, s, "?max=7")
		foreign := sealed(fsm.Lease) // a lease from another cluster
		ops := []settledItem{
			{lease: got[0].Lease, op: "ack"},
			{lease: got[0].Lease, op: "ack"}, // An earlier item has settled this lease.
			{lease: got[1].Lease, op: "nack"},
			{lease: got[2].Lease, op: "release", delay: 100},
			{lease: got[3].Lease, op: "fail"},
			{lease: got[4].Lease, op: "discard"},
			{lease: got[5].Lease, op: "renew"},
			{lease: got[5].Lease, op: "ack"},
			{lease: foreign, op: "ack"},
			{lease: "", op: "ack"},
			{lease: got[6].Lease, op: "recover"},
			{lease: got[6].Lease, op: "release", delay: fsm.MaxDelaySeconds + 1},
			{lease: got[6].Lease, op: "ack"},
		}
		b.advance(1e9)
		items := c.settleAll(t, s, ops...)
		wantStatuses(t, items, 204, 410, 204, 204, 204, 204, 204, 204, 400, 400, 400, 400, 204)
		for i, want := range map[int]string{1: "stale_token", 8: "invalid_token", 9: "invalid_token", 10: "", 11: ""} {
			if items[i].Kind != want || items[i].Message == "" {
				t.Errorf("item %d: %+v", i, items[i])
			}
		}
		for i := range items {
			if renewed := i == 6; renewed != (items[i].LeaseExpiresAt == "2026-01-02T03:09:06.678Z") {
				t.Errorf("item %d expires at %q", i, items[i].LeaseExpiresAt)
			}
		}
		stats := fields(t, do(s, "GET", spoolURL+"/stats", ""))["stats"].(map[string]any)
		for name, want := range map[string]float64{"total": 3, "delayed": 1, "failed": 2, "ackedTotal": 3, "nackedTotal": 1, "releasedTotal": 1, "failedTotal": 2, "discardedTotal": 1} {
			if stats[name] != want {
				t.Errorf("%s is %v, want %v", name, stats[name], want)
			}
		}
	})
}

// outcomesBroker returns a preset outcome for each command, and counts the calls of DoAll.
type outcomesBroker struct {
	fakeBroker
	outs  []fsm.Outcome
	calls int
	last  []fsm.Command // the commands of the last DoAll call
}

func (b *outcomesBroker) DoAll(_ context.Context, cs []fsm.Command) []fsm.Outcome {
	b.calls++
	b.last = cs
	return b.outs
}

// TestBatchOutcomes checks that each item gets the error response for its own outcome, and that
// the broker is called only once.
func TestBatchOutcomes(t *testing.T) {
	outs := []fsm.Outcome{
		{Result: fsm.Result{ID: fsm.MessageID{Queue: 1, Message: 2}}},
		{Result: fsm.Result{Code: fsm.CodeDuplicate, ID: fsm.MessageID{Queue: 1, Message: 1}}},
		{Result: fsm.Result{Code: fsm.CodeSpoolFull, Quota: fsm.QuotaMessages, Max: 7}},
		{Result: fsm.Result{Code: fsm.CodeDedupInFlight}},
		{Result: fsm.Result{Code: fsm.CodeQueueNotFound}},
		{Err: fmt.Errorf("no leader at 10.0.0.1: %w", fsm.ErrNotApplied)},
		{Err: fsm.ErrClosed},
		{Err: fmt.Errorf("connection to 10.0.0.1: %w", fsm.ErrUnknown)},
		{Err: errors.New("anything else")},
	}
	want := []gotItem{
		{Status: 201, ID: "1-2"},
		{Status: 200, ID: "1-1"},
		{Status: 507, Kind: "spool_full", Details: map[string]any{"limit": "messages", "max": 7.0}},
		{Status: 409, Kind: "dedup_in_flight"},
		{Status: 404, Kind: "queue_not_found", Details: map[string]any{"queue": "orders"}},
		{Status: 503, RetryAfterSeconds: 1},
		{Status: 503, RetryAfterSeconds: 1},
		{Status: 500, Kind: "operation_unconfirmed"},
		{Status: 500, Kind: "operation_unconfirmed"},
	}
	eachEncoding(t, func(t *testing.T, c client) {
		b := &outcomesBroker{outs: outs}
		got := c.send(t, newTestServer(t, b), "", make([]sentItem, len(outs))...)
		for i := range got {
			if (got[i].Message != "") != (got[i].Status >= 400) || strings.Contains(got[i].Message, "10.0.0.1") {
				t.Errorf("item %d: message %q", i, got[i].Message)
			}
			got[i].Message = ""
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
		if proposals, _ := b.asked(); b.calls != 1 || proposals != 0 {
			t.Errorf("%d calls and %d single commands", b.calls, proposals)
		}
	})
}

// The broker may still propose a command after it has reported the outcome as unknown. The server must
// therefore not reuse that command's memory for another request.
func TestBatchLeavesUnsettledCommandsToTheBroker(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		b := &outcomesBroker{outs: []fsm.Outcome{{}, {Err: fsm.ErrUnknown}, {}}}
		c.send(t, newTestServer(t, b), "", sentItem{}, sentItem{payload: "kept"}, sentItem{})
		if got := b.last[1].Payload; got != "kept" {
			t.Errorf("after the response, the unsettled command has the payload %q", got)
		}
	})
}

// TestBatchOfBadItems checks that a batch without a valid item proposes nothing.
func TestBatchOfBadItems(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		b := &outcomesBroker{}
		s := newTestServer(t, b)
		wantStatuses(t, c.send(t, s, "", sentItem{delay: 1e6}, sentItem{key: "\x00"}), 400, 400)
		wantStatuses(t, c.settleAll(t, s, settledItem{op: "ack"}, settledItem{op: "nothing"}), 400, 400)
		if b.calls != 0 {
			t.Errorf("%d calls", b.calls)
		}
	})
}

// TestMalformedBatchFailsAsAWhole sends bodies that cannot be split into items.
func TestMalformedBatchFailsAsAWhole(t *testing.T) {
	many := make([]sentItem, batch.MaxItems+1)
	for _, request := range []struct {
		what, target string
		h            header
		body         string
		status       int
		kind         string
	}{
		{"nothing", batchSendURL, nil, "", 400, ""},
		{"nothing, binary", batchSendURL, clients[1].h, "", 400, ""},
		{"no items", batchSendURL, nil, `{"items":[]}`, 400, ""},
		{"no items, binary", batchSendURL, clients[1].h, "\x01\x01\x00", 400, ""},
		{"too many", batchSendURL, nil, jsonSends(many), 400, ""},
		{"too many, binary", batchSendURL, clients[1].h, binarySends(many), 400, ""},
		{"settles instead of sends", batchSendURL, clients[1].h, binarySettles([]settledItem{{op: "ack"}}), 400, ""},
		{"sends instead of settles", batchSettleURL, clients[1].h, binarySends(many[:1]), 400, ""},
		{"another version", batchSendURL, clients[1].h, "\x02\x01\x01\x01\x00", 400, ""},
		{"more items said than there", batchSendURL, clients[1].h, "\x01\x01\x02\x01\x00", 400, ""},
		{"a long length", batchSendURL, clients[1].h, "\x01\x01\x01\x81\x00\x00", 400, ""},
		{"more after the last", batchSendURL, clients[1].h, "\x01\x01\x01\x01\x00x", 400, ""},
		{"binary said to be JSON", batchSendURL, nil, binarySends(many[:1]), 400, ""},
		{"JSON said to be binary", batchSendURL, clients[1].h, jsonSends(many[:1]), 400, ""},
		{"no object", batchSendURL, nil, `[]`, 400, ""},
		{"no array", batchSendURL, nil, `{"items":{}}`, 400, ""},
		{"another member", batchSendURL, nil, `{"items":[{"payload":"x"}],"queue":"q"}`, 400, ""},
		{"items twice", batchSendURL, nil, `{"items":[{"payload":"x"}],"items":[]}`, 400, ""},
		{"not closed", batchSendURL, nil, `{"items":[{"payload":"x"}]`, 400, ""},
		{"trailing data", batchSendURL, nil, `{"items":[{"payload":"x"}]}{}`, 400, ""},
		{"too long", batchSendURL, nil, strings.Repeat(" ", maxBatchBytes+1), 413, "payload_too_large"},
		{"a header of a single send", batchSendURL, header{headerDedupString, "k"}, jsonSends(many[:1]), 400, "unknown_header"},
		{"a header of a single ack", batchSettleURL, header{headerLease, "k"}, jsonSettles([]settledItem{{op: "ack"}}), 400, "unknown_header"},
	} {
		b := &outcomesBroker{}
		w := do(newTestServer(t, b), "POST", request.target, request.body, request.h...)
		if w.Code != request.status {
			t.Errorf("%s: %d, want %d: %s", request.what, w.Code, request.status, w.Body)
			continue
		}
		wantProblem(t, w, request.status, request.kind)
		if b.calls != 0 {
			t.Errorf("%s: the broker was asked", request.what)
		}
	}
}

func TestBatchWithoutTheSecret(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		b := &fakeBroker{noSecret: true}
		s := newTestServer(t, b)
		wantProblem(t, do(s, "POST", batchSendURL+"?handle=true", c.sends(make([]sentItem, 1)), c.h...), 503, "")
		wantProblem(t, do(s, "POST", batchSettleURL, c.settle([]settledItem{{op: "ack"}}), c.h...), 503, "")
		wantProblem(t, do(s, "POST", batchReceiveURL+"?max=1", "", c.accept...), 503, "")
		if _, asked := b.asked(); asked != 0 {
			t.Error("the broker was asked")
		}
		wantStatuses(t, c.send(t, s, "", sentItem{}), 201)
	})
}

// TestUndeliveredBatchIsReleased checks that all leases are released if the response cannot be
// written or the client has disconnected.
func TestUndeliveredBatchIsReleased(t *testing.T) {
	granted := fsm.Result{Deliveries: []fsm.Delivery{
		{ID: fsm.MessageID{Queue: 4, Message: 5}, Moves: 6},
		{ID: fsm.MessageID{Queue: 4, Message: 7}, Moves: 8, Payload: "lost"},
	}}
	for what, serve := range map[string]func(*Server){
		"write fails": func(s *Server) {
			s.ServeHTTP(&brokenWriter{ResponseRecorder: *httptest.NewRecorder(), failWrite: true}, newRequest("POST", batchReceiveURL+"?max=9", "", nil))
		},
		"flush fails": func(s *Server) {
			s.ServeHTTP(&brokenWriter{ResponseRecorder: *httptest.NewRecorder()}, newRequest("POST", batchReceiveURL+"?max=9", "", nil))
		},
		"client gone": func(s *Server) {
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			s.ServeHTTP(httptest.NewRecorder(), newRequest("POST", batchReceiveURL+"?max=9", "", nil).WithContext(ctx))
		},
	} {
		b := &fakeBroker{onReceive: func() (fsm.Result, error) { return granted, nil }}
		serve(newTestServer(t, b))
		want := []fsm.Command{
			{Op: fsm.OpRelease, Spool: "default", Token: fsm.Token{Sort: fsm.Lease, Queue: 4, Message: 5, Moves: 6}},
			{Op: fsm.OpRelease, Spool: "default", Token: fsm.Token{Sort: fsm.Lease, Queue: 4, Message: 7, Moves: 8}},
		}
		if !reflect.DeepEqual(b.commands, want) {
			t.Errorf("%s: gave back %+v", what, b.commands)
		}
	}
}
