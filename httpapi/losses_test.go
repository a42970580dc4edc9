package httpapi

import (
	"context"
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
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

// behindBroker is a follower whose own copy is empty until it is told to catch up.
type behindBroker struct {
	*localBroker
	isCurrent bool
}

func (b *behindBroker) CatchUp(context.Context) error {
	b.isCurrent = true
	return nil
}

func (b *behindBroker) ReadStale(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) {
	if !b.isCurrent {
		return fsm.QueryResult{}, nil
	}
	return b.localBroker.ReadStale(ctx, q)
}

func (b *behindBroker) QueueSettings(spool, queue string) fsm.Settings {
	if !b.isCurrent {
		return fsm.DefaultSettings()
	}
	return b.localBroker.QueueSettings(spool, queue)
}

func TestALaggingNodeRefusesTheSameLosses(t *testing.T) {
	s, b := newCoalescingServer(t)
	wantStatus(t, do(s, "PUT", eventsTopic+"/subscriptions/unique", `{"filterOn":"payload","filter":{"n":[1]}}`), 201)
	wantStatus(t, do(s, "PUT", spoolURL+"/queues/spare", "{}"), 201)
	wantStatus(t, do(s, "PATCH", testQueue, `{"deadLetterQueue":"spare"}`), 200)
	wantStatus(t, do(s, "DELETE", spoolURL+"/queues/spare?mode=force", ""), 202)
	const grouped = `{"items":[{"payload":"{}","group":"g"}]}`
	for _, tt := range []struct{ method, path, body, why string }{
		{"POST", uniqueQueue + "/send-batch", grouped, "would_lose"},
		{"POST", eventsTopic + "/publish-batch", grouped, "would_lose"},
		{"PUT", spoolURL + "/queues/dead/jobs/back", `{"action":"move","toOrigin":true}`, "would_lose"},
		{"PUT", spoolURL + "/schedules/s", `{"cron":"@yearly","topic":"events","payload":"text"}`, "unreadable_payload"},
		{"PUT", spoolURL + "/queues/spare", `{"coalesce":"throttle","deadLetterQueue":"dead"}`, "must not coalesce"},
	} {
		lagging := newTestServer(t, &behindBroker{localBroker: b})
		if w := do(lagging, tt.method, tt.path, tt.body, "Prefer", preferNoLoss); !strings.Contains(w.Body.String(), tt.why) {
			t.Errorf("%s got %d, want %q: %s", tt.path, w.Code, tt.why, w.Body)
		}
	}
}
