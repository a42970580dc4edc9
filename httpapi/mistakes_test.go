package httpapi

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// wantRejected checks that a request gets a 400 that names the field, and that it does not reach the
// broker.
func wantRejected(t *testing.T, field, method, target, body string, h ...string) {
	t.Helper()
	b := &fakeBroker{}
	w := do(newTestServer(t, b), method, target, body, h...)
	if _, asked := b.asked(); w.Code != 400 || asked != 0 || !strings.Contains(w.Body.String(), field) {
		t.Errorf("%s %.80s %.80s %.80q: %d %s, want a 400 that names %s", method, target, body, h, w.Code, w.Body, field)
	}
}

func TestInvalidDeliveryOptions(t *testing.T) {
	for name, values := range map[string][]string{
		headerGroup: {"", "a b", "é", strings.Repeat("g", fsm.MaxGroupBytes+1)},
		headerAttributes: {
			"", "null", "[]", "{", "{}x", `{"a":1}`, `{"a":null}`, `{"":"b"}`, `{"a":"1","\u0061":"2"}`, `{"a":"é"}`, `{"a":"\ud83d"}`,
			`{"` + strings.Repeat("n", fsm.MaxAttributeNameChars+1) + `":""}`, attributesHeader(manyAttributes(fsm.MaxAttributes + 1)),
			`{"a":"` + strings.Repeat("x", maxAttributesHeader-7) + `"}`,
		},
	} {
		for _, value := range values {
			wantRejected(t, name, "POST", testQueue+"/send", "x", name, value)
		}
		wantRejected(t, name, "POST", testQueue+"/send", "x", name, "{}", name, "{}")
	}
	lease := sealed(fsm.Lease)
	for _, query := range []string{
		"leaseSeconds=0", "leaseSeconds=31536001", "leaseSeconds=", "perGroup=0", "perGroup=1001",
		"receiveKey=", "receiveKey=%20", "receiveKey=%0A", "receiveKey=%C3%A9", "receiveKey=" + strings.Repeat("k", 257),
	} {
		name, _, _ := strings.Cut(query, "=")
		wantRejected(t, name, "POST", testQueue+"/recv?"+query, "")
		wantRejected(t, name, "POST", batchReceiveURL+"?max=1&"+query, "")
	}
	wantRejected(t, "leaseSeconds", "POST", spoolURL+"/renew?leaseSeconds=0", "", headerLease, lease)
	wantRejected(t, "repeatable", "POST", spoolURL+"/renew?repeatable=true", "", headerLease, lease)
	wantRejected(t, "repeatable", "POST", spoolURL+"/ack?repeatable=1", "", headerLease, lease)
	wantRejected(t, "repeatable", "POST", spoolURL+"/discard?repeatable=true", "", headerHandle, sealed(fsm.Handle))
	wantRejected(t, "restartRetention", "POST", spoolURL+"/recover?restartRetention=", "", headerHandle, sealed(fsm.Handle))
	wantRejected(t, headerReason, "POST", spoolURL+"/ack", "", headerLease, lease, headerReason, "x")
	wantRejected(t, headerDelay, "POST", spoolURL+"/nack", "", headerLease, lease, headerDelay, "604801")
	for name, values := range map[string][]string{
		"retryBackoff":      {`{}`, `5`, `{"initialSeconds":1}`, `{"maxSeconds":1}`, `{"initialSeconds":2,"maxSeconds":1}`, `{"initialSeconds":0,"maxSeconds":0}`},
		"deadLetterQueue":   {`""`, `"orders"`, `"a/b"`, `5`},
		"unlimitedRetries":  {`null`, `"true"`},
		"deadLetterExpired": {`null`, `"true"`},
	} {
		for _, value := range values {
			wantRejected(t, name, "PUT", testQueue, `{"`+name+`":`+value+`}`)
			wantRejected(t, name, "PATCH", testQueue, `{"`+name+`":`+value+`}`)
		}
	}
}

func TestInvalidBatchItems(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, lease := newTestServer(t, &fakeBroker{}), sealed(fsm.Lease)
		check := func(got []gotItem, fields ...string) {
			t.Helper()
			for i, field := range fields {
				if got[i].Status != 400 || !strings.Contains(got[i].Message, "field "+field) {
					t.Errorf("item %d: %+v, want a 400 that names %s", i, got[i], field)
				}
			}
		}
		check(c.send(t, s, "", sentItem{group: "a b"}, sentItem{attributes: manyAttributes(33)}, sentItem{attributes: map[string]string{"": "x"}}),
			"group", "attributes", "attributes")
		check(c.settleAll(t, s,
			settledItem{lease: lease, op: "ack", reason: "x"}, settledItem{lease: lease, op: "fail", delay: 1}, settledItem{lease: lease, op: "nack", delay: 604801},
			settledItem{lease: lease, op: "nack", leaseSeconds: 1}, settledItem{lease: lease, op: "renew", leaseSeconds: 1<<32 + 1}),
			"reason", "delaySeconds", "delaySeconds", "leaseSeconds", "leaseSeconds")
	})
}

// TestEmptyValuesNeverWiden checks that an empty value, such as an unset shell variable produces, is
// rejected. If it counted as absent, the request could affect more than the client intended.
func TestEmptyValuesNeverWiden(t *testing.T) {
	for _, field := range []string{"state", "asOf", "to", "perSecond"} {
		for _, empty := range []string{`""`, `null`} {
			wantRejected(t, field, "PUT", testQueue+"/jobs/j", `{"action":"discard","`+field+`":`+empty+`}`)
		}
	}
	wantRejected(t, "uid", "DELETE", testQueue+"?mode=force&uid=", "")
	wantRejected(t, "uid", "PATCH", testQueue+"?uid=", `{"paused":true}`)
	wantRejected(t, "mode", "DELETE", testQueue+"?mode=", "")
	wantRejected(t, "state", "GET", testQueue+"/messages?state=&handle=true", "")
	wantRejected(t, "queue", "GET", spoolURL+"/stats?queue=", "")
	wantRejected(t, "instance", "DELETE", "/v1/cluster/nodes/n1?instance=", "")
	wantRejected(t, "spools", "PUT", "/v1/keys/"+idOf("k"), `{"name":"n","scopes":["send"],"spools":[]}`)
	for _, path := range []string{spoolURL + "/queues/", spoolURL + "/queues/?mode=force", testQueue + "/jobs/", "/v1/spools/", "/v1/keys/", "/v1/channels/"} {
		b := &fakeBroker{}
		w := do(newTestServer(t, b), "DELETE", path, "")
		if proposals, _ := b.asked(); w.Code/100 != 4 || proposals != 0 {
			t.Errorf("DELETE %s: %d", path, w.Code)
		}
	}
}

func TestDestructiveRequestsAreAudited(t *testing.T) {
	var log syncBuffer
	s, _ := newDeliveryServer(t, "", func(c *Config) { c.Logger = slog.New(slog.NewJSONHandler(&log, nil)) })
	created := log.String()
	wantStatus(t, do(s, "POST", spoolURL+"/discard", "", headerLease, leaseOne(t, s)), 204)
	wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, leaseOne(t, s), headerReason, "secret"), 204)
	wantStatus(t, do(s, "POST", spoolURL+"/discard", "", headerHandle, listedMessages(t, s, testQueue)[0].Handle), 204)
	wantStatus(t, do(s, "PUT", testQueue+"/jobs/purge", `{"action":"discard"}`), 201)
	wantStatus(t, do(s, "PUT", testQueue+"/jobs/park", `{"action":"move","state":"failed","to":"dead"}`), 201)
	wantStatus(t, do(s, "GET", testQueue+"/jobs/purge", ""), 200)
	wantStatus(t, do(s, "DELETE", testQueue+"/jobs/purge", ""), 204)
	const from = `,"outcome":"ok","remote":"192.0.2.1:1234","spool":"default",`
	want := []string{
		`"discard","status":204` + from + `"queue":"orders","messageId":"1-2"}`,
		`"job_put","status":201` + from + `"queue":"orders","document":"purge","action":"discard","state":"all"}`,
		`"job_put","status":201` + from + `"queue":"orders","document":"park","action":"move","state":"failed","to":"dead"}`,
		`"job_stop","status":204` + from + `"queue":"orders","document":"purge"}`,
	}
	lines := strings.Split(strings.TrimSpace(strings.TrimPrefix(log.String(), created)), "\n")
	if len(lines) != len(want) {
		t.Fatalf("%d lines: %s", len(lines), log.String())
	}
	for i, line := range lines {
		if !strings.Contains(line, `"msg":"audit"`) || !strings.HasSuffix(line, want[i]) {
			t.Errorf("%s\nwant %s", line, want[i])
		}
	}
}

func TestMissingPrefixGetsAHint(t *testing.T) {
	s := newTestServer(t, &fakeBroker{})
	for path, hint := range map[string]bool{
		"/spools/default/queues/orders/send": true, "/spools/default/stats": true, "/cluster": true,
		"/": false, "/nothing": false, "/v1/nothing": false, "/v1/v1/spools": false,
	} {
		for _, method := range []string{"GET", "POST"} {
			if p := wantProblem(t, do(s, method, path, ""), 404, ""); strings.Contains(p.Message, "prefix /v1") != hint {
				t.Errorf("%s %s: %s", method, path, p.Message)
			}
		}
	}
}
