package httpapi

import (
	"fmt"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// work advances the bulk job of the queue "orders", such as a move of its messages, by one step, as the
// leader would.
func (b *localBroker) work(count uint32) {
	b.apply(fsm.Command{Op: fsm.OpWork, Spool: fsm.DefaultSpool, Queue: "orders", Count: count})
}

func TestJobFlow(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b)
	newQueue(t, s, "")
	wantStatus(t, do(s, "PUT", spoolURL+"/queues/other", ""), 201)
	for range 3 {
		wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
		wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, recv(t, s).lease), 204)
	}
	const at = "2026-01-02T03:04:05.678Z"
	want := func(w *httptest.ResponseRecorder, status int, fits map[string]any) {
		t.Helper()
		wantStatus(t, w, status)
		if got := fields(t, w); !reflect.DeepEqual(got, fits) {
			t.Fatalf("%v, want %v", got, fits)
		}
	}
	asked := fields(t, do(s, "GET", testQueue, ""))["stats"].(map[string]any)["asOf"].(string)
	wantStatus(t, do(s, "POST", testQueue+"/send", "since"), 201)

	const body = `{"action":"discard","asOf":"`
	job := map[string]any{"id": "j1", "action": "discard", "status": "running", "expected": 4.0, "done": 0.0, "openedAt": at}
	want(do(s, "PUT", testQueue+"/jobs/j1", body+asked+`"}`), 201, job)
	b.work(2)
	job["done"] = 2.0
	want(do(s, "PUT", testQueue+"/jobs/j1", body+asked+`"}`), 200, job)
	b.work(2)
	job["done"], job["status"], job["endedAt"] = 3.0, "done", at
	want(do(s, "GET", testQueue+"/jobs/j1", ""), 200, job)
	want(do(s, "GET", testQueue+"/jobs", ""), 200, map[string]any{"items": []any{job}})
	if m := recv(t, s); m.payload != "since" {
		t.Errorf("what came since is gone: %+v", m)
	}

	want(do(s, "PUT", testQueue+"/jobs/j2", `{"action":"recover"}`), 201,
		map[string]any{"id": "j2", "action": "recover", "state": "failed", "status": "running", "expected": 0.0, "done": 0.0, "openedAt": at})
	wantStatus(t, do(s, "DELETE", testQueue+"/jobs/j2", ""), 204)
	if got := fields(t, do(s, "GET", testQueue+"/jobs/j2", "")); got["status"] != "stopped" {
		t.Errorf("%v", got)
	}
	want(do(s, "PUT", testQueue+"/jobs/j3", `{"action":"move","to":"other","state":"visible"}`), 201,
		map[string]any{"id": "j3", "action": "move", "state": "visible", "to": "other", "status": "running", "expected": 0.0, "done": 0.0, "openedAt": at})

	wantProblem(t, do(s, "PUT", testQueue+"/jobs/j1", `{"action":"recover"}`), 409, "job_exists")
	wantProblem(t, do(s, "GET", testQueue+"/jobs/none", ""), 404, "job_not_found")
	wantProblem(t, do(s, "DELETE", testQueue+"/jobs/none", ""), 404, "job_not_found")
	gone := wantProblem(t, do(s, "PUT", testQueue+"/jobs/j4", `{"action":"move","to":"none"}`), 404, "queue_not_found")
	if !strings.Contains(gone.Message, "The queue none ") {
		t.Errorf("%s", gone.Message)
	}
	wantProblem(t, do(s, "PUT", testQueue+"/jobs/j4", `{"action":"discard","asOf":"99-1-1"}`), 412, "queue_replaced")
	wantProblem(t, do(s, "PUT", testQueue+"/jobs/j4", `{"action":"discard"}`), 409, "job_running")
	for i := range fsm.MaxJobs {
		b.apply(fsm.Command{Op: fsm.OpOpenJob, Spool: fsm.DefaultSpool, Queue: "orders", Name: fmt.Sprint(i), JobOrder: &fsm.JobOrder{Action: fsm.ActionDiscard, Tenant: "a"}})
	}
	wantProblem(t, do(s, "PUT", testQueue+"/jobs/j4", `{"action":"discard","tenant":"a"}`), 403, "job_limit")
	for body, says := range map[string]string{
		``: "The field action is missing", `{"action":"purge"}`: "discard, recover or move", `{"action":"discard","state":"pending"}`: "failed, visible or delayed",
		`{"action":"move"}`: "action move", `{"action":"discard","to":"other"}`: "action move", `{"action":"move","to":"orders"}`: "the name of another queue",
		`{"action":"recover","state":"visible"}`: "Only failed and delayed messages", `{"action":"discard","asOf":"now"}`: "The field asOf", `{"action":7}`: "The field action",
		`{"action":"move","to":"other","toOrigin":true}`: "toOrigin", `{"action":"move","toOrigin":false}`: "toOrigin", `{"action":"move","toOrigin":"yes"}`: "toOrigin",
		`{"action":"discard","toOrigin":true}`: "toOrigin", `{"action":"discard","perSecond":1}`: "perSecond", `{"action":"move","toOrigin":true,"perSecond":0}`: "perSecond",
		`{"action":"move","toOrigin":true,"perSecond":1000001}`: "perSecond", `{"action":"discard","restartRetention":true}`: "restartRetention",
	} {
		if p := wantProblem(t, do(s, "PUT", testQueue+"/jobs/j4", body), 400, ""); !strings.Contains(p.Message, says) {
			t.Errorf("%s: %s", body, p.Message)
		}
	}
}

func TestMovedMessagesReportTheirFailure(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b)
	newQueue(t, s, "")
	wantStatus(t, do(s, "PUT", spoolURL+"/queues/parked", ""), 201)
	wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
	wantStatus(t, do(s, "POST", spoolURL+"/nack", "", headerLease, recv(t, s).lease), 204)
	wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, recv(t, s).lease), 204)
	wantStatus(t, do(s, "PUT", testQueue+"/jobs/park", `{"action":"move","to":"parked"}`), 201)
	b.work(1)
	want := map[string]any{"queue": "orders", "retries": 1.0, "failedAt": "2026-01-02T03:04:05.678Z", "failedBy": "fail", "id": "1-1", "createdAt": "2026-01-02T03:04:05.678Z"}
	for _, path := range []string{"/queues/parked/messages", "/messages?id=2-1"} {
		m := fields(t, do(s, "GET", spoolURL+path, ""))["items"].([]any)[0].(map[string]any)
		if !reflect.DeepEqual(m["movedFrom"], want) || m["failedBy"] != nil {
			t.Errorf("%s: %v", path, m)
		}
	}
}

func TestFindFlow(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b)
	newQueue(t, s, `{"dedupWindowSeconds":60}`)
	wantStatus(t, do(s, "POST", testQueue+"/send", "x", headerDedupString, "order-4711"), 201)
	find := func(query string, h ...string) []any {
		t.Helper()
		w := do(s, "GET", spoolURL+"/messages"+query, "", h...)
		wantStatus(t, w, 200)
		return fields(t, w)["items"].([]any)
	}
	const at, until = "2026-01-02T03:04:05.678Z", "2026-01-02T03:05:05.678Z"
	const stable = "5dc129c6-36b7-84d8-9bca-fde0305a6a82"
	there := map[string]any{"queue": "orders", "id": "1-1", "stableId": stable, "state": "visible", "retries": 0.0, "createdAt": at, "visibleAt": at}
	if got := find("?id=1-1"); !reflect.DeepEqual(got, []any{there}) {
		t.Errorf("%v", got)
	}
	there["dedupUntil"] = until
	if got := find("", headerDedupString, "order-4711"); !reflect.DeepEqual(got, []any{there}) {
		t.Errorf("%v", got)
	}
	handle := find("?id=1-1&handle=true")[0].(map[string]any)["handle"].(string)
	wantStatus(t, do(s, "POST", spoolURL+"/discard", "", headerHandle, handle), 204)
	gone := map[string]any{"queue": "orders", "id": "1-1", "stableId": stable, "state": "gone", "retries": 0.0, "createdAt": at, "dedupUntil": until}
	if got := find("?handle=true", headerDedupString, "order-4711"); !reflect.DeepEqual(got, []any{gone}) {
		t.Errorf("%v", got)
	}
	if got := find("?id=1-2"); len(got) > 0 {
		t.Errorf("a message that never was: %v", got)
	}
	wantProblem(t, do(s, "GET", spoolURL+"/messages", ""), 400, "")
	wantProblem(t, do(s, "GET", spoolURL+"/messages?id=1-1", "", headerDedupString, "k"), 400, "")
}

func TestJobForARange(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b)
	newQueue(t, s, "")
	var ids []string
	for range 4 {
		ids = append(ids, do(s, "POST", testQueue+"/send", "x").Header().Get(headerMessageID))
	}
	open := func(fields string) *httptest.ResponseRecorder {
		return do(s, "PUT", testQueue+"/jobs/some", `{"action":"discard",`+fields+`}`)
	}
	for _, fields := range []string{
		`"firstId":"` + ids[1] + `"`, `"lastId":"` + ids[1] + `"`, `"firstId":"` + ids[2] + `","lastId":"` + ids[1] + `"`,
		`"firstId":"99-1","lastId":"99-2"`, `"firstId":"","lastId":""`, `"firstId":null,"lastId":null`,
	} {
		wantStatus(t, open(fields), 400) // The server must reject an invalid id range. If it ignored the range, the job would discard the whole queue.
	}
	w := open(`"firstId":"` + ids[1] + `","lastId":"` + ids[2] + `"`)
	if wantStatus(t, w, 201); decode[jobJSON](t, w).Expected != 2 {
		t.Error("the job does not expect two messages")
	}
	b.work(10)
	if left := listedMessages(t, s, testQueue); len(left) != 2 || left[0].ID != ids[0] || left[1].ID != ids[3] {
		t.Errorf("the job left %+v", left)
	}
}
