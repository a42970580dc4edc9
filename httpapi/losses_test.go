package httpapi

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"
)

func TestAChangeWithLossesIsRefusedOnRequest(t *testing.T) {
	s, _ := newCoalescingServer(t)
	wantStatus(t, do(s, "PATCH", testQueue, `{"dedupWindowSeconds":60}`), 200)
	for _, tt := range []struct{ method, path, harmless, lossy string }{
		{"PATCH", testQueue, `{"dedupWindowSeconds":60}`, `{"dedupWindowSeconds":61}`},
		{"PATCH", eventsTopic, `{"requireMatch":true}`, `{"dedupWindowSeconds":61}`},
		{"PATCH", spoolURL, `{"maxQueues":9}`, `{"maxRetentionSeconds":3600}`},
		{"PUT", testQueue + "/jobs/JOB", `{"action":"move","to":"dead"}`, `{"action":"move","to":"unique"}`},
		{"PUT", spoolURL + "/queues/dead/jobs/JOB", `{"action":"move","to":"orders"}`, `{"action":"move","toOrigin":true}`},
	} {
		if w := do(s, tt.method, tt.path, tt.harmless, "Prefer", preferNoLoss); w.Code > 201 {
			t.Errorf("%s: %s", tt.harmless, w.Body)
		}
		path := strings.Replace(tt.path, "JOB", "second", 1)
		wantProblem(t, do(s, tt.method, path, tt.lossy, "Prefer", preferNoLoss), 409, "would_lose")
		if w := do(s, tt.method, path, tt.lossy); w.Code > 201 {
			t.Errorf("%s without the preference: %s", tt.lossy, w.Body)
		}
	}
}

// The bodies must have every optional field, so that a new one cannot be left out.
func TestAReplacementCannotOmitAnyStoredField(t *testing.T) {
	s, _ := newCoalescingServer(t)
	for _, tt := range []struct {
		path               string
		fields             []string
		required, optional map[string]any
		alternatives       int // the fields that exclude one of the others
	}{
		{
			spoolURL + "/schedules/billing", scheduleFields, map[string]any{"cron": "@daily", "queue": "orders"},
			map[string]any{
				"timeZone": "Europe/Berlin", "startAt": "2030-01-01T00:00:00Z", "endAt": "2031-01-01T00:00:00Z", "missed": "all", "payload": "x",
				"attributes": map[string]string{"a": "b"}, "group": "g", "tenant": "t", "delaySeconds": 1, "priority": 1,
			}, 3,
		},
		{
			eventsTopic + "/subscriptions/orders", subscriptionFields, map[string]any{},
			map[string]any{"filter": map[string]any{"a": []int{1}}, "filterOn": "payload", "snsEnvelope": true, "deadLetterQueue": "dead", "unordered": true}, 0,
		},
	} {
		if len(tt.required)+len(tt.optional)+tt.alternatives != len(tt.fields) {
			t.Errorf("the test lacks some of the fields %v", tt.fields)
		}
		put := func(omitted string, h ...string) (int, string) {
			body := maps.Clone(tt.optional)
			maps.Copy(body, tt.required)
			delete(body, omitted)
			text, _ := json.Marshal(body)
			w := do(s, "PUT", tt.path, string(text), h...)
			return w.Code, w.Body.String()
		}
		for field := range tt.optional {
			if status, body := put("", "Prefer", preferNoLoss); status > 201 {
				t.Fatal(body)
			}
			if status, body := put(field, "Prefer", preferNoLoss); status != 409 || !strings.Contains(body, "omits: "+field+".") {
				t.Errorf("without %s: %d %s", field, status, body)
			}
			if status, body := put(field); status != 200 {
				t.Errorf("without %s and the preference: %s", field, body)
			}
		}
	}
}
