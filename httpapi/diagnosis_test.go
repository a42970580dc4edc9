package httpapi

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const testTroubles = "/v1/spools/default/troubles"

func wantText(t *testing.T, body string, wanted ...string) {
	t.Helper()
	for _, text := range wanted {
		if !strings.Contains(body, text) {
			t.Errorf("%s is not in %s", text, body)
		}
	}
}

func TestAQueueExplainsItsWaitsOnRequest(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b)
	newQueue(t, s, `{"leaseTimeoutSeconds":0,"retentionSeconds":345600}`)
	for range 3 {
		wantStatus(t, do(s, "POST", testQueue+"/send", "x", "Spooler-Group", "g"), 201)
	}
	wantStatus(t, do(s, "POST", testQueue+"/recv", ""), 200)
	b.nowMs += 90_000

	w := do(s, "GET", testQueue, "", "Prefer", "causes")
	wantText(t, w.Body.String(), `"cause":"group_leased","severity":"warning"`, `"handle":"`, "may then run twice",
		"Message 1-1 has been in flight for 1m 30s. It holds up 2 messages. Unless it is renewed, its lease ends in 3d 23h.")
	if index := w.Header().Get(headerAppliedIndex); index != "" {
		t.Error("the queue is marked as stale")
	}
	if body := do(s, "GET", testQueue, "").Body.String(); strings.Contains(body, "causes") {
		t.Errorf("a plain request got %s", body)
	}
	w = do(s, "GET", testTroubles, "")
	wantText(t, w.Body.String(), `"queueCount":1,"queues":[{"name":"orders","seconds":90}]`)
	if index := w.Header().Get(headerAppliedIndex); index != "" {
		t.Error("the troubles are marked as stale")
	}
}

func TestAReadKeyLearnsOfAFullSpoolButNotItsQuota(t *testing.T) {
	s := newTestServer(t, newLocalBroker(), withKeys(t))
	all := []string{"Authorization", "Bearer all-key"}
	asReader := func() string { return do(s, "GET", testTroubles, "", "Authorization", "Bearer read-key").Body.String() }
	wantStatus(t, do(s, "PUT", testQueue, "", all...), 201)
	wantText(t, asReader(), `{"items":[]}`)
	wantStatus(t, do(s, "PATCH", "/v1/spools/default", `{"maxMessages":1}`, all...), 200)
	wantStatus(t, do(s, "POST", testQueue+"/send", "x", all...), 201)
	wantText(t, asReader(), "The spool is full.", "Spool default has reached its quota of messages.")
	wantText(t, do(s, "GET", testTroubles, "", all...).Body.String(), "Spool default holds 1 of 1 messages.")
	wantStatus(t, do(s, "PATCH", "/v1/spools/default", `{"suspended":true}`, all...), 200)
	wantText(t, asReader(), "The spool default is suspended.")
}

func TestAFullClusterIsATrouble(t *testing.T) {
	result := fsm.QueryResult{Spools: []fsm.SpoolInfo{{Name: "default"}}, Diagnosis: &fsm.Diagnosis{Lacking: fsm.OnDisk}}
	wantText(t, do(newTestServer(t, &fakeBroker{answer: result}), "GET", testTroubles, "").Body.String(), "too little disk space")
}

func TestFullMemoryForKeysIsATrouble(t *testing.T) {
	result := fsm.QueryResult{Spools: []fsm.SpoolInfo{{Name: "default"}}, Diagnosis: &fsm.Diagnosis{MostKeys: "orders", LacksKeyMemory: true}}
	wantText(t, do(newTestServer(t, &fakeBroker{answer: result}), "GET", testTroubles, "").Body.String(), "rejected for the queue orders of spool default")
}

func TestSearchMessages(t *testing.T) {
	s := newTestServer(t, newLocalBroker())
	newQueue(t, s, "")
	for _, payload := range []string{"order-7", "order-1042", "ORDER-1042 again", "order-8"} {
		wantStatus(t, do(s, "POST", testQueue+"/send", payload), 201)
	}
	search := func(query string) string {
		return do(s, "POST", testQueue+"/search"+query, `{"text":"Order-1042"}`).Body.String()
	}
	wantText(t, search("?limit=1&handle=true"), `"id":"1-2"`, `"handle":"`, `"next":"1-2","searched":2}`)
	wantText(t, search("?after=1-2"), `"id":"1-3"`, `}],"searched":2}`)
	wantText(t, search("?state=failed"), `{"items":[],"searched":0}`)
	wantText(t, search("?after=2-1"), "another queue")
	for _, body := range []string{"", `{"text":""}`, `{"text":7}`, `{"txt":"x"}`, `{"text":"` + strings.Repeat("x", 257) + `"}`} {
		wantStatus(t, do(s, "POST", testQueue+"/search", body), 400)
	}
}
