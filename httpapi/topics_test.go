package httpapi

import (
	"fmt"
	"log/slog"
	"net/http/httptest"
	"path"
	"reflect"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
)

// testTopic deliberately has the same name as a queue, so that the tests notice if the two are
// confused.
const testTopic = spoolURL + "/topics/orders"

// newTopicServer returns a server whose queues "orders" and "dead" subscribe to the topic "orders".
func newTopicServer(t *testing.T, change ...func(*Config)) *Server {
	t.Helper()
	s, _ := newDeliveryServer(t, "", change...)
	wantStatus(t, do(s, "PUT", testTopic, ""), 201)
	for _, queue := range []string{"orders", "dead"} {
		wantStatus(t, do(s, "PUT", testTopic+"/subscriptions/"+queue, ""), 201)
	}
	return s
}

func wantHeaders(t *testing.T, w *httptest.ResponseRecorder, status int, want ...string) {
	t.Helper()
	wantStatus(t, w, status)
	for i := 0; i < len(want); i += 2 {
		if got := w.Header().Get(want[i]); got != want[i+1] {
			t.Errorf("%s is %q, want %q", want[i], got, want[i+1])
		}
	}
}

func wantTotals(t *testing.T, s *Server, orders, dead uint64) {
	t.Helper()
	if a, b := queueStats(t, s, testQueue).Total, queueStats(t, s, deadQueue).Total; a != orders || b != dead {
		t.Errorf("the queues have %d and %d messages, want %d and %d", a, b, orders, dead)
	}
}

func TestTopicLifecycle(t *testing.T) {
	s := newTopicServer(t)
	wantStatus(t, do(s, "POST", testTopic+"/publish", "x", headerDedupString, "k"), 201)
	topic := decode[topicJSON](t, do(s, "GET", testTopic, ""))
	if topic.Settings != (topicSettingsJSON{DedupWindowSeconds: 300}) || topic.Stats != (topicStatsJSON{PublishedTotal: 1, DedupKeys: 1, CopiedTotal: 2}) ||
		topic.SubscriptionCount != 2 || topic.Subscriptions[0].Queue != "dead" || topic.Subscriptions[0].CopiedTotal != 1 {
		t.Errorf("the topic is %+v", topic)
	}
	again := do(s, "PUT", testTopic, `{"dedupWindowSeconds":300}`)
	if got := decode[topicJSON](t, again); again.Code != 200 || !reflect.DeepEqual(got, topic) {
		t.Errorf("a repeated creation got %d %+v, want 200 %+v", again.Code, got, topic)
	}
	wantProblem(t, do(s, "PUT", testTopic, `{"requireMatch":true}`), 409, "topic_exists")
	changed := decode[topicJSON](t, do(s, "PATCH", testTopic+"?uid="+topic.UID, `{"requireMatch":true}`))
	if topic.Settings.RequireMatch = true; !reflect.DeepEqual(changed, topic) {
		t.Errorf("the update returned %+v, want %+v", changed, topic)
	}

	wantStatus(t, do(s, "DELETE", testTopic+"?uid="+topic.UID, ""), 204)
	wantTotals(t, s, 1, 1)
	for _, request := range []string{"GET ", "DELETE ", "POST /publish", "PUT /subscriptions/dead", "DELETE /subscriptions/dead"} {
		method, path, _ := strings.Cut(request, " ")
		if p := wantProblem(t, do(s, method, testTopic+path, ""), 404, "topic_not_found"); fmt.Sprint(p.Details) != "map[topic:orders]" {
			t.Errorf("%s: the details are %v", request, p.Details)
		}
	}
	created := do(s, "PUT", testTopic, "")
	if !strings.Contains(created.Body.String(), `"subscriptions":[]`) {
		t.Errorf("a new topic is %s", created.Body)
	}
	for method, body := range map[string]string{"PATCH": `{"requireMatch":true}`, "DELETE": ""} {
		p := wantProblem(t, do(s, method, testTopic+"?uid="+topic.UID, body), 412, "topic_replaced")
		if want := decode[topicJSON](t, created).UID; p.Details.(map[string]any)["uid"] != want {
			t.Errorf("%s: the details are %v, want the uid %s", method, p.Details, want)
		}
	}
}

func TestTopicsAreListedByName(t *testing.T) {
	s := newTopicServer(t)
	long := strings.Repeat("a", fsm.MaxTopicNameBytes)
	wantStatus(t, do(s, "PUT", spoolURL+"/topics/"+long, ""), 201)
	first := decode[page[topicJSON]](t, do(s, "GET", spoolURL+"/topics?limit=1", ""))
	if len(first.Items) != 1 || first.Next != long {
		t.Fatalf("the first page is %+v", first)
	}
	for _, query := range []string{"after=" + long, "match=^ord&consistency=stale"} {
		got := decode[page[topicJSON]](t, do(s, "GET", spoolURL+"/topics?"+query, ""))
		if len(got.Items) != 1 || got.Next != "" || got.Items[0].SubscriptionCount != 2 || got.Items[0].Subscriptions != nil {
			t.Errorf("%s: %+v", query, got)
		}
	}
}

func TestSubscriptions(t *testing.T) {
	s := newTopicServer(t)
	const dead = testTopic + "/subscriptions/dead"
	wantStatus(t, do(s, "POST", testTopic+"/publish", ""), 201)
	for _, step := range []struct{ body, want, text string }{
		{`{"filter": {"order": {"type": ["paid"]}}, "filterOn": "payload", "snsEnvelope": true}`, `"filter":{"order":{"type":["paid"]}},"filterOn":"payload","snsEnvelope":true`, `,"filterText":"{\"order\":{\"type\":[\"paid\"]}}"`},
		{`{"filter": { }}`, `"filterOn":"attributes","snsEnvelope":false`, ""},
		{`{"filter": null}`, `"filterOn":"attributes","snsEnvelope":false`, ""},
	} {
		want := `{"queue":"dead",` + step.want + `,"state":"active","copiedTotal":1,"filteredTotal":0,"skippedTotal":0,"deadLetteredTotal":0,"unordered":false` + step.text + "}"
		if w := do(s, "PUT", dead, step.body); w.Code != 200 || w.Body.String() != want+"\n" || !strings.Contains(do(s, "GET", testTopic, "").Body.String(), want) {
			t.Errorf("%s: got %d %s, want %s", step.body, w.Code, w.Body, want)
		}
	}

	wantStatus(t, do(s, "DELETE", deadQueue+"?mode=drain", ""), 202)
	wantStatus(t, do(s, "DELETE", testQueue+"?mode=force", ""), 202)
	wantStatus(t, do(s, "PUT", dead, ""), 200)
	wantProblem(t, do(s, "PUT", testTopic+"/subscriptions/nope", ""), 404, "queue_not_found")
	wantProblem(t, do(s, "POST", testTopic+"/publish", ""), 409, "no_subscription")
	configuredBySNS := fsm.Command{Op: fsm.OpUpdateTopic, Spool: "default", Topic: path.Base(testTopic), Metadata: &fsm.Metadata{Text: "{}"}}
	s.broker.(*localBroker).apply(configuredBySNS)
	wantHeaders(t, do(s, "POST", testTopic+"/publish", ""), 201, headerCopies, "0")
	topic := decode[topicJSON](t, do(s, "GET", testTopic, ""))
	if a, b := topic.Subscriptions[0], topic.Subscriptions[1]; a.State != "queue_draining" || b.State != "queue_missing" || b.SkippedTotal != 1 || topic.Stats.UnroutedTotal != 1 {
		t.Errorf("the topic is %+v", topic)
	}
	wantStatus(t, do(s, "PATCH", testTopic, `{"requireMatch":true}`), 200)
	wantProblem(t, do(s, "POST", testTopic+"/publish", ""), 409, "no_subscription")
	wantStatus(t, do(s, "DELETE", dead, ""), 204)
	wantProblem(t, do(s, "DELETE", dead, ""), 404, "subscription_not_found")
	wantProblem(t, do(s, "PUT", dead, ""), 409, "queue_deleting")
}

func TestACopyForAMissingQueueIsDeadLettered(t *testing.T) {
	s := newTopicServer(t)
	wantStatus(t, do(s, "DELETE", testTopic+"/subscriptions/dead", ""), 204)
	wantStatus(t, do(s, "DELETE", testQueue+"?mode=force", ""), 202)
	wantProblem(t, do(s, "PUT", testTopic+"/subscriptions/orders", `{"deadLetterQueue":"nope"}`), 404, "queue_not_found")
	wantStatus(t, do(s, "PUT", testTopic+"/subscriptions/orders", `{"deadLetterQueue":"dead","unordered":true}`), 200)
	for range 2 { // The first lease would block the second copy if that were in the group.
		wantHeaders(t, do(s, "POST", testTopic+"/publish", "x", headerGroup, "g"), 201, headerCopies, "1")
		w := do(s, "POST", deadQueue+"/recv?waitSeconds=0", "")
		if wantHeaders(t, w, 200, headerGroup, ""); !strings.Contains(w.Header().Get(headerMovedFrom), `"queue":"orders"`) {
			t.Errorf("the copy has the headers %v", w.Header())
		}
	}
	got := decode[page[topicJSON]](t, do(s, "GET", spoolURL+"/topics?queue=dead", "")).Items
	if len(got) != 1 || len(got[0].Subscriptions) != 1 || got[0].Stats != (topicStatsJSON{PublishedTotal: 2, DeadLetteredTotal: 2, InactiveSubscriptions: 1}) {
		t.Errorf("the dead-letter queue's topics are %+v", got)
	}
}

func TestMatchingPublishesNothing(t *testing.T) {
	s := newTopicServer(t)
	wantStatus(t, do(s, "PUT", testTopic+"/subscriptions/dead", `{"filter":{"$tenant":["acme"],"vip":[true]}}`), 200)
	wantStatus(t, do(s, "DELETE", testQueue+"?mode=force", ""), 202)
	for _, step := range []struct{ orders, message, want string }{
		{`{}`, `"tenant":"acme","attributes":{"vip":"true"}`, "1 copied skipped"},
		{`{"deadLetterQueue":"dead"}`, `"tenant":"acme"`, "1 filtered dead_lettered"},
	} {
		wantStatus(t, do(s, "PUT", testTopic+"/subscriptions/orders", step.orders), 200)
		m := decode[topicMatchJSON](t, do(s, "POST", testTopic+"/match", `{"filter":{"tenant":["acme"]},`+step.message+`}`))
		if got := fmt.Sprint(m.Copies, " ", m.Subscriptions[0].Outcome, " ", m.Subscriptions[1].Outcome); got != step.want || m.Filter.Matches || len(m.Filter.Warnings) != 1 {
			t.Errorf("%s: got %+v and %+v", step.message, m, m.Filter)
		}
	}
	if stats := decode[topicJSON](t, do(s, "GET", testTopic, "")).Stats; stats.PublishedTotal != 0 {
		t.Errorf("the topic has %+v", stats)
	}
}

func TestBadTopicRequestsNameTheirField(t *testing.T) {
	const subscription, ackAndSend = "PUT " + testTopic + "/subscriptions/q", "POST " + spoolURL + "/ack-and-send"
	lease := sealed(fsm.Lease)
	for _, test := range []struct {
		request, body string
		h             header
		named         string
	}{
		{"PUT " + testTopic + ".x", "", nil, "topic name"},
		{"PUT " + spoolURL + "/topics/" + strings.Repeat("t", fsm.MaxTopicNameBytes+1), "", nil, "topic name"},
		{"PUT " + testTopic, `{"dedupWindowSeconds":604801}`, nil, "dedupWindowSeconds"},
		{"PUT " + testTopic, `{"requireMatch":"yes"}`, nil, "requireMatch"},
		{"PUT " + testTopic, `{"maxRetries":1}`, nil, "maxRetries"},
		{"PATCH " + testTopic, `{}`, nil, "at least one setting"},
		{"GET " + spoolURL + "/topics?after=a.b", "", nil, "after"},
		{"GET " + spoolURL + "/topics?queue=a&queue=b", "", nil, "queue"},
		{"POST " + testTopic + "/match", `{"payload":{}}`, nil, "payload"},
		{"POST " + testTopic + "/match", `{"tenant":7}`, nil, "tenant"},
		{"POST " + testTopic + "/match", `{"filter":{"a":1}}`, nil, "field filter"},
		{subscription, `{"deadLetterQueue":"q"}`, nil, "deadLetterQueue"},
		{subscription, `{"deadLetterQueue":7}`, nil, "deadLetterQueue"},
		{subscription + ".x", "", nil, "queue name"},
		{subscription, `{"filter":"{}"}`, nil, "field filter"},
		{subscription, `{"filter":{"amount":[{"numerc":[">",1]}]}}`, nil, "numerc"},
		{subscription, `{"filter":{"order":{"type":["paid"]}}}`, nil, "field filter"},
		{subscription, "{\"filter\":{\"a\":[\"\xff\"]}}", nil, "field filter"},
		{subscription, `{"filterOn":"body"}`, nil, "filterOn"},
		{subscription, `{"snsEnvelope":1}`, nil, "snsEnvelope"},
		{"POST " + testTopic + "/publish?handle=true", "", nil, "handle"},
		{"POST " + testTopic + "/publish-batch?handle=true", `{"items":[{"payload":""}]}`, nil, "handle"},
		{ackAndSend + "?handle=true", "", header{headerLease, lease, headerTopic, "t"}, "handle"},
		{ackAndSend, "", header{headerLease, lease, headerTopic, ""}, headerTopic},
		{ackAndSend, "", header{headerLease, lease, headerTopic, "t", headerQueue, "q"}, headerTopic},
	} {
		b := &fakeBroker{}
		method, target, _ := strings.Cut(test.request, " ")
		p := wantProblem(t, do(newTestServer(t, b), method, target, test.body, test.h...), 400, "")
		if _, asked := b.asked(); asked > 0 || !strings.Contains(p.Message, test.named) {
			t.Errorf("%s %s: %q does not name %s, or the broker got %d requests", test.request, test.body, p.Message, test.named, asked)
		}
	}
}

func TestPublish(t *testing.T) {
	s := newTopicServer(t)
	h := header{headerDedupString, "k", headerGroup, "g", headerAttributes, `{"a":"b"}`}
	wantHeaders(t, do(s, "POST", testTopic+"/publish", "lamps", h...), 201, headerMessageID, "3-1", headerCopies, "2")
	wantHeaders(t, do(s, "POST", testTopic+"/publish", "lamps", h...), 200, headerMessageID, "3-1", headerCopies, "")
	wantTotals(t, s, 1, 1)
	listed := listedMessages(t, s, deadQueue)[0]
	if listed.Topic != "orders" || listed.PublishID != "3-1" {
		t.Errorf("the copy is listed as %+v", listed)
	}
	shared := header{headerTopic, "orders", headerPublishID, "3-1", headerGroup, "g", headerAttributes, `{"a":"b"}`}
	wantHeaders(t, do(s, "POST", spoolURL+"/inspect", "", headerHandle, listed.Handle), 200, append(shared, headerMessageID, "2-1")...)
	wantHeaders(t, do(s, "POST", testQueue+"/recv", ""), 200, append(shared, headerMessageID, "1-1")...)

	wantStatus(t, do(s, "PATCH", testTopic, `{"dedupWindowSeconds":0}`), 200)
	if p := wantProblem(t, do(s, "POST", testTopic+"/publish", "", h...), 400, "dedup_disabled"); !strings.Contains(p.Message, "on the topic") {
		t.Errorf("the advice is not about the topic: %s", p.Message)
	}
}

func TestPublishBatch(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s := newTopicServer(t)
		wantStatus(t, do(s, "PATCH", spoolURL, `{"maxMessages":5}`), 200)
		got := c.items(t, do(s, "POST", testTopic+"/publish-batch", c.sends([]sentItem{
			{payload: "a", key: "k"}, {key: "k"}, {payload: "b", group: "g"}, {group: "g"}, {group: "g"},
		}), c.h...))
		wantStatuses(t, got, 201, 200, 201, 507, 409)
		if got[0].ID != "3-1" || got[1].ID != "3-1" || got[2].ID != "3-2" {
			t.Errorf("the publish ids are wrong: %+v", got)
		}
		if full := got[3]; full.Details["limit"] != "messages" || !strings.Contains(full.Message, "quota of 5 messages, so no copy was stored") {
			t.Errorf("the rejection does not name the quota: %+v", full)
		}
		wantTotals(t, s, 2, 2)
		received := c.receive(t, s, "?max=10")
		if len(received) != 2 || received[1].Payload != "b" || received[1].Topic != "orders" || received[1].PublishID != "3-2" {
			t.Errorf("received %+v", received)
		}
	})
}

// In a binary batch response, flags announce the optional fields that precede a message's payload. Clients
// ignore flags that they do not know, so they could read the topic and tenant fields
// as part of the payload. The server must omit those fields unless the Accept header has "routing=1".
func TestRoutingFieldsAreSentOnlyOnRequest(t *testing.T) {
	s := newTopicServer(t)
	wantStatus(t, do(s, "POST", testTopic+"/publish", "lamps", headerTenant, "acme"), 201)
	w := do(s, "POST", batchReceiveURL+"?max=1", "", "Accept", batch.BinaryType+";traceparent=1;metadata=1")
	if !strings.HasSuffix(w.Body.String(), "\x00lamps") || strings.Contains(w.Body.String(), "orders") {
		t.Errorf("the item has flags or fields before its payload: %q", w.Body)
	}
}

func TestAckAndSendToATopic(t *testing.T) {
	s := newTopicServer(t)
	const target = spoolURL + "/ack-and-send?repeatable=true"
	h := header{headerLease, leaseOne(t, s), headerTopic, "orders", headerDedupString, "k"}
	wantHeaders(t, do(s, "POST", target, "next", h...), 201, headerMessageID, "3-1", headerCopies, "2")
	wantHeaders(t, do(s, "POST", target, "next", h...), 200, headerMessageID, "3-1", headerCopies, "")
	wantTotals(t, s, 1, 1)
	h[1] = do(s, "POST", testQueue+"/recv", "").Header().Get(headerLease)
	wantProblem(t, do(s, "POST", target, "next", h...), 409, "dedup_claimed")
	h[3] = "nope"
	wantProblem(t, do(s, "POST", target, "next", h...), 404, "topic_not_found")
	wantTotals(t, s, 1, 1)
}

func TestTopicLimitsAreNamed(t *testing.T) {
	for _, test := range []struct {
		request       string
		result        fsm.Result
		status        int
		kind, details string
	}{
		{"PUT ", fsm.Result{Code: fsm.CodeTopicLimit, Max: 7}, 403, "topic_limit", "map[max:7]"},
		{"PUT /subscriptions/q", fsm.Result{Code: fsm.CodeSubscriptionLimit, Max: 7}, 403, "subscription_limit", "map[max:7]"},
		{"POST /publish", fsm.Result{Code: fsm.CodeCopiesTooLarge, Max: 7}, 413, "payload_too_large", "map[limit:copies max:7]"},
		{"POST /publish", fsm.Result{Code: fsm.CodeSpoolFull, Quota: fsm.QuotaDedupKeys, Max: 7}, 507, "spool_full", "map[limit:dedupKeys max:7]"},
		{"POST /publish", (&fsm.FullNode{Name: "n2", On: fsm.OnMemory}).Refusal(), 507, "node_full", "map[limit:memory node:n2]"},
	} {
		method, path, _ := strings.Cut(test.request, " ")
		p := wantProblem(t, do(newTestServer(t, &fakeBroker{result: test.result}), method, testTopic+path, ""), test.status, test.kind)
		if got := fmt.Sprint(p.Details); got != test.details {
			t.Errorf("%s has the details %s, want %s", test.kind, got, test.details)
		}
	}
}

func TestTopicChangesAreAudited(t *testing.T) {
	var log syncBuffer
	s := newTopicServer(t, func(c *Config) { c.Logger = slog.New(slog.NewJSONHandler(&log, nil)) })
	before := len(log.String())
	do(s, "POST", testTopic+"/publish", "")
	do(s, "DELETE", testTopic+"/subscriptions/dead", "")
	if got := log.String()[before:]; strings.Count(got, "\n") != 1 || !strings.Contains(got, `"operation":"unsubscribe"`) || !strings.Contains(got, `"queue":"dead","topic":"orders"`) {
		t.Errorf("the log has %s", got)
	}
}

func TestATopicAppearsWithItsSubscriptions(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	for _, invalid := range []string{`null`, `{"orders":null}`, `["orders"]`, `{"a b":{}}`, `{"orders":{"filter":1}}`, `{"orders":{"filter":{"a":["b"]}},"orders":{}}`, `{"orders":{"filter":1},"orders":{}}`, `{"orders":{"deadLetterQueue":"orders"}}`} {
		wantStatus(t, do(s, "PUT", testTopic, `{"subscriptions":`+invalid+`}`), 400)
	}
	created := do(s, "PUT", testTopic, `{"subscriptions":{"orders":{"unordered":false},"dead":{"filter": {"type": ["paid"]}},"orders":{},"dead":{"filter":{"type":["paid"]}}}}`)
	if created.Code != 201 || len(decode[topicJSON](t, created).Subscriptions) != 2 {
		t.Errorf("got %d %s", created.Code, created.Body)
	}
	wantStatus(t, do(s, "PUT", testTopic, `{"subscriptions":{"dead":{}}}`), 200)
	wantStatus(t, do(s, "PATCH", testTopic, `{"subscriptions":{"dead":{}}}`), 400)
	if kept := decode[topicJSON](t, do(s, "GET", testTopic, "")).Subscriptions; len(kept) != 2 || kept[0].FilterText != `{"type":["paid"]}` {
		t.Errorf("the subscriptions are %+v", kept)
	}
}
