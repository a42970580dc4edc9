package httpapi

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/internal/warning"
)

func bearerOf(key string) []string { return []string{"Authorization", "Bearer " + key} }

func TestALimitedKeyListsItsOwn(t *testing.T) {
	r := newAccessRig(t)
	for i := range 5 {
		wantStatus(t, do(r.Server, "PUT", fmt.Sprint(spoolURL, "/schedules/a", i), `{"cron":"@yearly","queue":"theirs"}`, bearerOf("all-key")...), 201)
	}
	for path, want := range map[string]string{
		"/queues?limit=1&after=mine": `"name":"mine-dead"`,
		"/stats":                     `"queueCount":2,`,
		"/topics":                    `"name":"mine"`,
		"/schedules?limit=1":         `"name":"mine"`,
	} {
		if got := do(r.Server, "GET", spoolURL+path, "", bearerOf("limited-key")...).Body.String(); !strings.Contains(got, want) || strings.Contains(got, `"next":"a`) {
			t.Errorf("%s: %s", path, got)
		}
	}
	wantProblem(t, do(r.Server, "PUT", spoolURL+"/queues/mine-dead/jobs/back", `{"action":"move","toOrigin":true}`, bearerOf("limited-key")...), 403, "")
}

func TestAnEditKeepsTheLimitsThatItOmits(t *testing.T) {
	s := newTestServer(t, newLocalBroker(), withKeys(t))
	for _, tt := range []struct{ fields, want string }{
		{`,"queues":["a*"],"topics":["t"],"expiresAt":"2999-01-01T01:00:00+01:00"`, "[a*] [t] 2999-01-01T00:00:00.000Z"},
		{"", "[a*] [t] 2999-01-01T00:00:00.000Z"},
		{`,"queues":["b"],"topics":null`, "[b] <nil> 2999-01-01T00:00:00.000Z"},
		{`,"queues":null,"expiresAt":null`, "<nil> <nil> <nil>"},
	} {
		do(s, "PUT", "/v1/keys/"+idOf("srk_mine"), `{"name":"shop","scopes":["read"]`+tt.fields+"}", asAdmin...)
		if got := fields(t, do(s, "GET", "/v1/key", "", bearerOf("srk_mine")...)); fmt.Sprintf("%v %v %v", got["queues"], got["topics"], got["expiresAt"]) != tt.want {
			t.Errorf("after %s, the key is %v", tt.fields, got)
		}
	}
}

func TestMistakesInANewKeyAreRefused(t *testing.T) {
	s := newTestServer(t, newLocalBroker(), withKeys(t))
	wantStatus(t, do(s, "PUT", "/v1/keys/"+idOf("first"), `{"name":"shop","scopes":["read"]}`, asAdmin...), 201)
	for fields, status := range map[string]int{
		`"name":"shop"`: 409, `"name":"worker"`: 409, `"name":"k","spools":["default","defualt"]`: 404,
		`"name":"k","queues":[]`: 400, `"name":"k","queues":["*-dead"]`: 400, `"name":"k","topics":["a**"]`: 400,
		`"name":"k","expiresAt":"2020-01-01T00:00:00Z"`: 400, `"name":"k","expiresAt":"2999-01-01"`: 400, `"name":"k","expiresAt":"1970-01-01T00:00:00Z"`: 400,
	} {
		wantStatus(t, do(s, "PUT", "/v1/keys/"+idOf("second"), `{"scopes":["read"],`+fields+"}", asAdmin...), status)
	}
	wantStatus(t, do(s, "DELETE", "/v1/keys/"+idOf("first"), "", asAdmin...), 204)
	wantStatus(t, do(s, "PUT", "/v1/keys/"+idOf("second"), `{"name":"shop","scopes":["read"]}`, asAdmin...), 201)
}

// The sleeps in this test take virtual time.
func TestAKeyWarnsAndThenExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		s := newTestServer(t, newLocalBroker(), withKeys(t))
		wantStatus(t, do(s, "PUT", testQueue, "{}", asAdmin...), 201)
		end := time.Now().Add(90 * day)
		wantStatus(t, do(s, "PUT", "/v1/keys/"+idOf("srk_mine"), `{"name":"shop","scopes":["receive"],"expiresAt":"`+end.Format(time.RFC3339)+`"}`, asAdmin...), 201)
		wantState := func(expiry string) {
			t.Helper()
			var overview ClusterOverview
			s.warnOfExpiringKeys(&overview)
			warns := len(overview.WarningDetails) == 1 && overview.WarningDetails[0].Kind == warning.KeyExpires
			alerts := !strings.Contains(do(s, "GET", "/metrics", "").Body.String(), "\nspoolraft_api_key_expiry_timestamp_seconds 0\n")
			listed, _ := fields(t, do(s, "GET", "/v1/keys", "", asAdmin...))["items"].([]any)[0].(map[string]any)["expiry"].(string)
			if listed != expiry || warns != (expiry == "soon") || alerts != warns {
				t.Errorf("%v before the end: %q, warns: %t, alerts: %t", time.Until(end), listed, warns, alerts)
			}
		}
		time.Sleep(75 * day)
		wantState("")
		time.Sleep(2 * day)
		wantState("soon")
		time.Sleep(time.Until(end) - 10*time.Second)
		wantProblem(t, do(s, "POST", testQueue+"/recv?waitSeconds=60", "", bearerOf("srk_mine")...), 401, "unauthenticated")
		if late := time.Since(end); late < 0 || late > time.Second {
			t.Errorf("the long poll ended %v after its key", late)
		}
		wantState("past")
	})
}

func TestOnlyAKeyForAllSchedulesSeesTheirNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		blocked := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "spoolraft_schedule_blocked", Help: "1 if so."}, []string{"spool", "schedule"})
		blocked.WithLabelValues("default", "billing-acme").Set(1)
		blocked.WithLabelValues("default", "billing-globex").Set(0)
		registry.MustRegister(blocked)
		file, err := ParseKeys(strings.NewReader(accessKeys + "read-key scopes=read\nsend-key scopes=send\nspool-key spools=a\nblocked-key blocked"))
		if err != nil {
			t.Fatal(err)
		}
		s := newTestServer(t, newLocalBroker(), func(c *Config) { c.AnyKey, c.Keys, c.Metrics = false, file, registry })
		for _, key := range []string{"", "wrong", "expired-key", "limited-key", "send-key", "spool-key", "blocked-key", "read-key", "all-key"} {
			time.Sleep(metricsInterval) // This is virtual time.
			page := do(s, "GET", "/metrics", "", bearerOf(key)...).Body.String()
			named := key == "read-key" || key == "all-key"
			if strings.Contains(page, "acme") != named || strings.Contains(page, `blocked{schedule="",spool="default"} 1`) == named {
				t.Errorf("the key %q got:\n%s", key, page)
			}
		}
	})
}
