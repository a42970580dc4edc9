package httpapi

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const testSpool = "/v1/spools/team-a"

func TestSpoolRequests(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b)
	wantProblem(t, do(s, "GET", testSpool, ""), 404, "spool_not_found")
	wantProblem(t, do(s, "PUT", testSpool+"/queues/q", ""), 404, "spool_not_found")

	w := do(s, "PUT", testSpool, `{"maxMessages":1,"maxQueues":1}`)
	wantStatus(t, w, 201)
	const made = `{"name":"team-a","suspended":false,"maxMessages":1,"maxDataBytes":0,"maxDedupKeys":0,"maxQueues":1,"maxRetentionSeconds":0,` +
		`"usage":{"messages":0,"dataBytes":0,"dedupKeys":0,"queues":0}}`
	if got := strings.TrimSpace(w.Body.String()); got != made {
		t.Errorf("created %s", got)
	}
	wantProblem(t, do(s, "PUT", testSpool, ""), 409, "spool_exists")
	wantProblem(t, do(s, "PUT", "/v1/spools/default", ""), 409, "spool_exists")

	wantStatus(t, do(s, "PUT", testSpool+"/queues/q", `{"dedupWindowSeconds":60}`), 201)
	wantProblem(t, do(s, "PUT", testSpool+"/queues/r", ""), 403, "queue_limit")
	wantStatus(t, do(s, "POST", testSpool+"/queues/q/send", "four", headerDedupString, "k"), 201)
	wantProblem(t, do(s, "POST", testSpool+"/queues/q/send", ""), 507, "spool_full")

	w = do(s, "PATCH", testSpool, `{"suspended":true,"maxRetentionSeconds":3600}`)
	wantStatus(t, w, 200)
	got := fields(t, w)
	if got["suspended"] != true || got["maxMessages"] != 1.0 || got["maxRetentionSeconds"] != 3600.0 || got["usage"].(map[string]any)["dataBytes"] != 4.0 {
		t.Errorf("changed to %v", got)
	}
	wantProblem(t, do(s, "GET", testSpool+"/queues/q", ""), 402, "account_suspended")
	wantStatus(t, do(s, "GET", testSpool, ""), 200)
	wantStatus(t, do(s, "PATCH", testSpool, `{"suspended":false}`), 200)
	wantStatus(t, do(s, "GET", testSpool+"/queues/q", ""), 200)

	w = do(s, "GET", "/v1/spools?limit=1", "")
	wantStatus(t, w, 200)
	if page := fields(t, w); page["next"] != "default" || len(page["items"].([]any)) != 1 {
		t.Errorf("first page: %v", page)
	}
	w = do(s, "GET", "/v1/spools?after=default&match=team", "")
	if page := fields(t, w); page["next"] != nil || len(page["items"].([]any)) != 1 {
		t.Errorf("last page: %v", page)
	}

	wantProblem(t, do(s, "DELETE", testSpool, ""), 409, "spool_not_empty")
	wantStatus(t, do(s, "DELETE", testSpool+"/queues/q?mode=force", ""), 202)
	wantStatus(t, do(s, "DELETE", testSpool, ""), 204)
	wantProblem(t, do(s, "DELETE", testSpool, ""), 404, "spool_not_found")
	wantProblem(t, do(s, "DELETE", "/v1/spools/default", ""), 400, "")
}

func TestSpoolBodies(t *testing.T) {
	for body, ok := range map[string]bool{
		`{"maxMessages":0,"maxDataBytes":1000000000000000,"maxDedupKeys":1,"maxQueues":2,"maxRetentionSeconds":31536000,"suspended":false}`: true,

		``: false, `{}`: false, `[]`: false, `{`: false, `{"maxMessages":-1}`: false, `{"maxMessages":1.5}`: false,
		`{"maxMessages":null}`: false, `{"maxMessages":1000000000000001}`: false, `{"maxRetentionSeconds":31536001}`: false,
		`{"suspended":"yes"}`: false, `{"suspended":1}`: false, `{"suspended":true,"suspended":true}`: false, `{"name":"x"}`: false,
		`{"MaxMessages":1}`: false, `{"usage":{}}`: false, `{"maxMessages":1} x`: false,
	} {
		b := &fakeBroker{}
		w := do(newTestServer(t, b), "PATCH", testSpool, body)
		if !ok {
			wantProblem(t, w, 400, "")
		} else {
			wantStatus(t, w, 200)
		}
		if proposed, _ := b.asked(); (proposed == 1) != ok {
			t.Errorf("%s: proposed %d times", body, proposed)
		}
	}
}

// TestRestrictedKeyCannotChangeQuotas checks that a key for one spool may read that spool's
// quotas but not change them.
func TestRestrictedKeyCannotChangeQuotas(t *testing.T) {
	keys, err := ParseKeys(strings.NewReader("one scopes=admin spools=team-a\nall scopes=admin\nread scopes=read\n"))
	if err != nil {
		t.Fatal(err)
	}
	b := newLocalBroker()
	s := newTestServer(t, b, func(c *Config) { c.AnyKey, c.Keys = false, keys })
	for _, test := range []struct {
		key, method, target, body string
		status                    int
	}{
		{"one", "PUT", testSpool, "", 403},
		{"read", "PUT", testSpool, "", 403},
		{"all", "PUT", testSpool, "", 201},
		{"one", "GET", testSpool, "", 200},
		{"one", "GET", "/v1/spools/default", "", 403},
		{"one", "GET", "/v1/spools", "", 403},
		{"all", "GET", "/v1/spools", "", 200},
		{"read", "GET", testSpool, "", 200},
		{"read", "GET", "/v1/spools", "", 403},
		{"one", "PATCH", testSpool, `{"maxMessages":0}`, 403},
		{"one", "DELETE", testSpool, "", 403},
		{"all", "DELETE", testSpool, "", 204},
	} {
		if w := do(s, test.method, test.target, test.body, "Authorization", "Bearer "+test.key); w.Code != test.status {
			t.Errorf("%s %s with the key %s: %d, want %d", test.method, test.target, test.key, w.Code, test.status)
		}
	}
}

// TestSpoolForReaders checks that the read scope shows a spool's statistics, and that only the
// admin scope shows its quotas.
func TestSpoolForReaders(t *testing.T) {
	s := newTestServer(t, newLocalBroker(), func(c *Config) { c.AnyKey, c.Keys = false, parseTestKeys(t) })
	for key, quotas := range map[string]bool{"read-key": false, "admin-key": true} {
		got := fields(t, do(s, "GET", "/v1/spools/default", "", "Authorization", "Bearer "+key))
		if got["queueCount"] != 0.0 || got["stats"] == nil || (got["maxMessages"] != nil) != quotas || (got["usage"] != nil) != quotas {
			t.Errorf("%s sees %v", key, got)
		}
	}
}

func TestStaleReads(t *testing.T) {
	b := newLocalBroker()
	b.apply(fsm.Command{Op: fsm.OpCreateQueue, Spool: "default", Queue: "orders"})
	s := newTestServer(t, b)
	for _, target := range []string{testQueue, "/v1/spools/default/queues", "/v1/spools/default/stats", testQueue + "/messages", "/v1/spools", "/v1/spools/default"} {
		w := do(s, "GET", target+"?consistency=stale", "")
		wantStatus(t, w, 200)
		if got := w.Header().Get(headerAppliedIndex); got != "3" {
			t.Errorf("%s: applied index %q", target, got)
		}
		if got := do(s, "GET", target, "").Header()[headerAppliedIndex]; got != nil {
			t.Errorf("%s, not stale: applied index %q", target, got)
		}
		for _, value := range []string{"", "strong", "stale&consistency=stale"} {
			wantProblem(t, do(s, "GET", target+"?consistency="+value, ""), 400, "")
		}
	}
	wantProblem(t, do(s, "GET", testQueue+"x?consistency=stale", ""), 404, "queue_not_found")
	wantProblem(t, do(s, "POST", testQueue+"/recv?consistency=stale", ""), 400, "")
}
