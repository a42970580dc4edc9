package httpapi

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestSettingsBodies(t *testing.T) {
	deep := strings.Repeat(`{"a":`, 20000) + "1" + strings.Repeat("}", 20000)
	tests := []struct {
		body string
		ok   bool
	}{
		{``, true},
		{`{}`, true},
		{" {\n}\t ", true},
		{`{"leaseTimeoutSeconds":0,"maxRetries":0,"dedupWindowSeconds":0,"retentionSeconds":60}`, true},
		{`{"leaseTimeoutSeconds":31536000,"maxRetries":65535,"dedupWindowSeconds":604800,"retentionSeconds":31536000}`, true},
		{`{"recvRateLimit":null}`, true},
		{`{"recvRateLimit":{"intervalMicros":0,"burst":0}}`, true},
		{`{"recvRateLimit":{"intervalMicros":1,"burst":1}}`, true},
		{`{"recvRateLimit":{"burst":1000000,"intervalMicros":3600000000}}`, true},
		{`{"max\u0052etries":1}`, true},

		{`{"leaseTimeoutSeconds":31536001}`, false},
		{`{"leaseTimeoutSeconds":-1}`, false},
		{`{"leaseTimeoutSeconds":-0}`, false},
		{`{"maxRetries":65536}`, false},
		{`{"dedupWindowSeconds":604801}`, false},
		{`{"retentionSeconds":59}`, false},
		{`{"retentionSeconds":31536001}`, false},
		{`{"retentionSeconds":0}`, true},
		{`{"retentionSeconds":1}`, false},
		{`{"maxRetries":5.0}`, false},
		{`{"maxRetries":5e0}`, false},
		{`{"maxRetries":"5"}`, false},
		{`{"maxRetries":null}`, false},
		{`{"maxRetries":true}`, false},
		{`{"maxRetries":[5]}`, false},
		{`{"maxRetries":{}}`, false},
		{`{"maxRetries":4294967301}`, false},
		{`{"maxRetries":18446744073709551621}`, false},
		{`{"maxRetries":1` + strings.Repeat("0", 1000) + `}`, false},
		{`{"maxRetries":05}`, false},
		{`{"maxRetries":5,"maxRetries":5}`, false},
		{`{"maxRetries":5,"max\u0052etries":5}`, false},
		{`{"MaxRetries":5}`, false},
		{`{"maxretries":5}`, false},
		{`{"unknown":5}`, false},
		{`{"":5}`, false},
		{`{"` + strings.Repeat("x", 5000) + `":5}`, false},
		{`{"effectiveRetentionSeconds":60}`, false},
		{`{"name":"orders"}`, false},
		{`{"recvRateLimit":{}}`, false},
		{`{"recvRateLimit":[]}`, false},
		{`{"recvRateLimit":0}`, false},
		{`{"recvRateLimit":"off"}`, false},
		{`{"recvRateLimit":{"intervalMicros":1}}`, false},
		{`{"recvRateLimit":{"burst":1}}`, false},
		{`{"recvRateLimit":{"intervalMicros":0,"burst":1}}`, false},
		{`{"recvRateLimit":{"intervalMicros":1,"burst":0}}`, false},
		{`{"recvRateLimit":{"intervalMicros":3600000001,"burst":1}}`, false},
		{`{"recvRateLimit":{"intervalMicros":1,"burst":1000001}}`, false},
		{`{"recvRateLimit":{"intervalMicros":1,"burst":1,"burst":1}}`, false},
		{`{"recvRateLimit":{"intervalMicros":1,"burst":1,"x":1}}`, false},
		{`{"recvRateLimit":{"intervalMicros":null,"burst":1}}`, false},
		{`{"recvRateLimit":null,"recvRateLimit":null}`, false},
		{`null`, true}, // Generated clients send null for an omitted body.
		{`[]`, false},
		{`"{}"`, false},
		{`5`, false},
		{`{`, false},
		{`{"maxRetries":5`, false},
		{`{"maxRetries"}`, false},
		{`{"maxRetries":}`, false},
		{`{"maxRetries" 5}`, false},
		{`{maxRetries:5}`, false},
		{`{"maxRetries":5,}`, false},
		{`{,"maxRetries":5}`, false},
		{`{} {}`, false},
		{`{}x`, false},
		{`{}]`, false},
		{"\xef\xbb\xbf{}", true},
		{"\xef\xbb\xbf\xef\xbb\xbf{}", false},
		{` `, false},
		{"\x00", false},
		{"{\"maxRetries\":5}\x00", false},
		{deep[:maxJSONBytes], false},
		{strings.Repeat("[", maxJSONBytes), false},
		{strings.Repeat(`{"recvRateLimit":`, 3000), false},
	}
	for _, test := range tests {
		b := &fakeBroker{}
		w := do(newTestServer(t, b), "PUT", testQueue, test.body)
		if _, asked := b.asked(); (asked == 1) != test.ok {
			t.Errorf("%.80s: proposed %d times", test.body, asked)
		}
		if test.ok {
			wantStatus(t, w, 201)
			continue
		}
		body := w.Body.Len()
		wantProblem(t, w, 400, "")
		if body > 1000 {
			t.Errorf("%.80s: the answer has %d bytes", test.body, body)
		}
	}
}

func TestSettingsAsProposed(t *testing.T) {
	b := &fakeBroker{}
	s := newTestServer(t, b)
	body := `{"leaseTimeoutSeconds":1,"maxRetries":2,"dedupWindowSeconds":3,"retentionSeconds":64,"recvRateLimit":{"intervalMicros":5,"burst":6}}`
	wantStatus(t, do(s, "PATCH", testQueue, body), 200)
	want := fsm.FullPatch(fsm.Settings{LeaseTimeoutSeconds: 1, MaxRetries: 2, DedupWindowSeconds: 3, RetentionSeconds: 64,
		RecvRateLimit: fsm.RateLimit{IntervalMicros: 5, Burst: 6}})
	if c := b.proposed(); c.Op != fsm.OpUpdateQueue || c.Spool != "default" || c.Queue != "orders" || c.Patch != want {
		t.Errorf("%+v", c)
	}
	for body, set := range map[string]fsm.Field{`{"maxRetries":0}`: fsm.FieldMaxRetries, `{"recvRateLimit":null}`: fsm.FieldRecvRateLimit,
		`{"recvRateLimit":{"intervalMicros":0,"burst":0}}`: fsm.FieldRecvRateLimit} {
		patch, p := parseSettings(body)
		if p != nil || patch != (fsm.Patch{Set: set}) {
			t.Errorf("%s: %+v, %v", body, patch, p)
		}
	}
}

func TestEmptyPatch(t *testing.T) {
	for _, body := range []string{"", "{}", " { } "} {
		b := &fakeBroker{}
		wantProblem(t, do(newTestServer(t, b), "PATCH", testQueue, body), 400, "")
		if _, asked := b.asked(); asked != 0 {
			t.Errorf("%q was proposed", body)
		}
	}
}

func TestJSONBodyTooLarge(t *testing.T) {
	b := &fakeBroker{}
	s := newTestServer(t, b)
	fits := "{" + strings.Repeat(" ", maxJSONBytes-2) + "}"
	wantStatus(t, do(s, "PUT", testQueue, fits), 201)
	wantProblem(t, do(s, "PUT", testQueue, fits+" "), 413, "payload_too_large")
	wantProblem(t, do(s, "PATCH", testQueue, fits+" "), 413, "payload_too_large")
}

// TestByteOrderMarks checks that a UTF-8 byte-order mark is ignored in a JSON body, but preserved in a
// payload. A JSON body with a UTF-16 mark must be rejected with an error that names the mark.
func TestByteOrderMarks(t *testing.T) {
	c := newChannelServer(t)
	for _, tt := range []struct{ method, path, body string }{
		{"PUT", spoolURL + "/queues/marked", `{"maxRetries":1}`},
		{"POST", spoolURL + "/queues/marked/send-batch", `{"items":[{"payload":"x"}]}`},
		{"PUT", spoolURL + "/queues/marked/jobs/j", `{"action":"recover"}`},
		{"PUT", testChannel, `{"steps":[{"enqueue":{"queue":"marked"}}]}`},
	} {
		if w := do(c, tt.method, tt.path, "\ufeff"+tt.body); w.Code/100 != 2 {
			t.Errorf("%s: %d %s", tt.path, w.Code, w.Body)
		}
		if w := do(c, tt.method, tt.path, "\xff\xfe{\x00}\x00"); w.Code != 400 || !strings.Contains(w.Body.String(), "UTF-16 byte-order mark") {
			t.Errorf("%s in UTF-16: %d %s", tt.path, w.Code, w.Body)
		}
	}
	do(c, "POST", spoolURL+"/queues/marked/recv", "")
	do(c, "POST", spoolURL+"/queues/marked/send", "\ufeff{}")
	if got := do(c, "POST", spoolURL+"/queues/marked/recv", "").Body.String(); got != "\ufeff{}" {
		t.Errorf("a payload lost its mark: %q", got)
	}
}

func TestPauseFlow(t *testing.T) {
	s := newTestServer(t, newLocalBroker())
	newQueue(t, s, `{"paused":true}`)
	paused := func() any { return fields(t, do(s, "GET", testQueue, ""))["settings"].(map[string]any)["paused"] }
	wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
	wantStatus(t, do(s, "POST", testQueue+"/recv?waitSeconds=0", ""), 204)
	for _, value := range []string{`"false"`, "0", "null"} {
		wantProblem(t, do(s, "PATCH", testQueue, `{"paused":`+value+`}`), 400, "")
	}
	if paused() != true {
		t.Errorf("paused is %v", paused())
	}
	wantStatus(t, do(s, "PATCH", testQueue, `{"paused":false}`), 200)
	if m := recv(t, s); m.payload != "x" || paused() != nil {
		t.Errorf("received %+v, and paused is %v", m, paused())
	}
}
