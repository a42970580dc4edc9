package httpapi

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

const keepsResults = `{"resultRetentionSeconds":3600,"dedupWindowSeconds":60,"maxRetries":0}`

func waitFor(s *Server, query string, items ...string) *httptest.ResponseRecorder {
	return do(s, "POST", spoolURL+"/wait?"+query, `{"items":[`+strings.Join(items, ",")+`]}`)
}

func byID(id string) string { return `{"id":"` + id + `"}` }

func statusesIn(t *testing.T, w *httptest.ResponseRecorder) []statusJSON {
	t.Helper()
	wantStatus(t, w, 200)
	return decode[page[statusJSON]](t, w).Items
}

func statusNow(t *testing.T, s *Server, id string) statusJSON {
	t.Helper()
	return statusesIn(t, waitFor(s, "waitSeconds=0", byID(id)))[0]
}

// beginWait starts a request, and returns when it sleeps.
func beginWait(b *localBroker, request func() *httptest.ResponseRecorder) <-chan *httptest.ResponseRecorder {
	for len(b.waiting) > 0 {
		<-b.waiting
	}
	done := make(chan *httptest.ResponseRecorder, 1)
	go func() { done <- request() }()
	<-b.waiting
	return done
}

func sendOne(t *testing.T, s *Server, h ...string) string {
	t.Helper()
	w := do(s, "POST", testQueue+"/send", "work", h...)
	wantStatus(t, w, 201)
	return w.Header().Get(headerMessageID)
}

func nextLease(t *testing.T, s *Server) string {
	t.Helper()
	return recv(t, s).lease
}

func TestAWaitEndsHoweverItsMessageEnds(t *testing.T) {
	settleWith := func(path, body string, h ...string) func(*testing.T, *Server, *localBroker) {
		return func(t *testing.T, s *Server, _ *localBroker) {
			wantStatus(t, do(s, "POST", spoolURL+path, body, append(h, headerLease, nextLease(t, s))...), 204)
		}
	}
	for name, test := range map[string]struct {
		end   func(*testing.T, *Server, *localBroker)
		state string
	}{
		"ack":    {settleWith("/ack", ""), "succeeded"},
		"result": {settleWith("/ack-with-result", "31 rows"), "succeeded"},
		"nack":   {settleWith("/nack", "", headerReason, "broken"), "failed"},
		"cancel": {func(t *testing.T, s *Server, _ *localBroker) {
			wantStatus(t, do(s, "POST", spoolURL+"/cancel?id=1-1", ""), 200)
		}, "cancelled"},
		"expiry": {func(_ *testing.T, _ *Server, b *localBroker) {
			b.apply(fsm.Command{Op: fsm.OpUpdateQueue, Spool: "default", Queue: "orders", Patch: fsm.Patch{Set: fsm.FieldRetention, To: fsm.Settings{RetentionSeconds: 60}}})
			b.advance(time.Minute)
			b.DoAll(t.Context(), nil)
		}, "expired"},
		"purge": {func(t *testing.T, s *Server, b *localBroker) {
			wantStatus(t, do(s, "PUT", testQueue+"/jobs/p", `{"action":"discard"}`), 201)
			b.apply(fsm.Command{Op: fsm.OpWork, Spool: "default", Queue: "orders", Count: 100})
		}, "gone"},
		"deletion": {func(t *testing.T, s *Server, _ *localBroker) {
			wantStatus(t, do(s, "DELETE", testQueue+"?mode=force", ""), 202)
		}, "gone"},
	} {
		t.Run(name, func(t *testing.T) {
			s, b := newDeliveryServer(t, keepsResults)
			id := sendOne(t, s)
			done := beginWait(b, func() *httptest.ResponseRecorder { return waitFor(s, "waitSeconds=60", byID(id)) })
			test.end(t, s, b)
			during, after := statusesIn(t, <-done)[0], statusNow(t, s, id)
			if during.State != test.state || encodeJSON(during) != encodeJSON(after) {
				t.Errorf("the waiter got %s and a later reader %s", encodeJSON(during), encodeJSON(after))
			}
		})
	}
}

func TestSendAndWaitGivesARepeatTheFirstResult(t *testing.T) {
	s, b := newDeliveryServer(t, keepsResults)
	call := func(seconds int) *httptest.ResponseRecorder {
		return do(s, "POST", fmt.Sprint(testQueue, "/send-and-wait?waitSeconds=", seconds), "March", headerDedupString, "march")
	}
	timedOut := call(0)
	wantStatus(t, timedOut, 202)
	done := beginWait(b, func() *httptest.ResponseRecorder { return call(60) })
	wantStatus(t, do(s, "POST", spoolURL+"/ack-with-result", "\xff", headerLease, nextLease(t, s)), 204)
	resumed := statusNow(t, s, decode[statusJSON](t, timedOut).ResultToken)
	for _, got := range []statusJSON{decode[statusJSON](t, <-done), decode[statusJSON](t, call(0)), resumed} {
		if got.Status != 200 || got.ID != "1-1" || string(got.ResultBase64) != "\xff" {
			t.Errorf("got %s", encodeJSON(got))
		}
	}
	if left := listedMessages(t, s, testQueue); len(left) > 0 {
		t.Errorf("the repeats have stored %+v", left)
	}
}

func TestAWaitResumesAtTheLatestStage(t *testing.T) {
	s, b := newDeliveryServer(t, `{"resultRetentionSeconds":1}`)
	id := sendOne(t, s)
	wantStatus(t, do(s, "POST", spoolURL+"/ack-and-send", "next", headerLease, nextLease(t, s), headerQueue, "orders"), 201)
	waiting := statusNow(t, s, id)
	done := beginWait(b, func() *httptest.ResponseRecorder { return waitFor(s, "waitSeconds=60", byID(id)) })
	b.advance(time.Minute)
	wantStatus(t, do(s, "POST", spoolURL+"/ack-with-result", "done", headerLease, nextLease(t, s)), 204)
	for _, got := range []statusJSON{statusesIn(t, <-done)[0], statusNow(t, s, waiting.ResultToken)} {
		if got.Result == nil || *got.Result != "done" {
			t.Errorf("got %s", encodeJSON(got))
		}
	}
	if first := statusNow(t, s, id); waiting.LastID != "1-2" || first.State != "gone" {
		t.Errorf("the first stage was %s and is %s", encodeJSON(waiting), encodeJSON(first))
	}
}

func TestATenantsNextStageInAGroupMustNameATenant(t *testing.T) {
	s, _ := newDeliveryServer(t, `{"resultRetentionSeconds":60}`)
	sendOne(t, s, headerTenant, "acme")
	next := []string{headerLease, nextLease(t, s), headerQueue, "orders", headerGroup, "printer"}
	refused := do(s, "POST", spoolURL+"/ack-and-send", "next", next...)
	wantStatus(t, refused, 400)
	if !strings.Contains(refused.Body.String(), "must name a tenant") {
		t.Errorf("got %s", refused.Body)
	}
	wantStatus(t, do(s, "POST", spoolURL+"/ack-and-send", "next", append(next, headerTenant, "acme")...), 201)
}

func TestAWaitEndsWithTheFirstOrTheLastOfItsMessages(t *testing.T) {
	s, b := newDeliveryServer(t, keepsResults)
	items := []string{byID(sendOne(t, s)), byID(sendOne(t, s))}
	first := beginWait(b, func() *httptest.ResponseRecorder { return waitFor(s, "waitSeconds=60&until=any", items...) })
	last := beginWait(b, func() *httptest.ResponseRecorder { return waitFor(s, "waitSeconds=60", items...) })
	wantStatus(t, do(s, "POST", spoolURL+"/ack", "", headerLease, nextLease(t, s)), 204)
	if got := statusesIn(t, <-first); got[0].State != "succeeded" || encodeJSON(got[1]) != encodeJSON(statusJSON{Status: 200, ID: "1-2", State: "waiting"}) {
		t.Errorf("until any: %s", encodeJSON(got))
	}
	wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, nextLease(t, s), headerReason, "broken"), 204)
	if got := statusesIn(t, <-last); got[0].State != "succeeded" || got[1].Reason != "broken" {
		t.Errorf("until all: %s", encodeJSON(got))
	}
}

func TestEachItemOfAWaitFailsAlone(t *testing.T) {
	s, _ := newDeliveryServer(t, keepsResults)
	wantStatus(t, do(s, "PUT", spoolURL+"/queues/plain", "{}"), 201)
	plain := do(s, "POST", spoolURL+"/queues/plain/send", "").Header().Get(headerMessageID)
	id := sendOne(t, s, headerDedupString, "k")
	var got []string
	for _, item := range statusesIn(t, waitFor(s, "waitSeconds=0", byID(id), `{"queue":"orders","dedupString":"k"}`, `{"queue":"orders","dedupString":"other"}`,
		byID("1-9"), byID(plain), byID("nonsense"), `{"queue":"orders"}`, `{"id":"1-1","dedupString":"k"}`, `{"id":1}`)) {
		got = append(got, fmt.Sprint(item.Status, item.Kind, item.State))
	}
	want := []string{"200waiting", "200waiting", "404message_not_found", "404message_not_found", "409results_disabled", "400", "400", "400", "400"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAQueueWithoutTheSettingRefusesResults(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	wantProblem(t, do(s, "POST", testQueue+"/send-and-wait", "x"), 409, "results_disabled")
	sendOne(t, s)
	got := do(s, "POST", testQueue+"/recv?waitSeconds=0", "")
	lease := got.Header().Get(headerLease)
	wantProblem(t, do(s, "POST", spoolURL+"/progress", "x", headerLease, lease), 409, "results_disabled")
	wantProblem(t, do(s, "POST", spoolURL+"/ack-with-result", "x", headerLease, lease), 409, "results_disabled")
	wantProblem(t, do(s, "GET", testQueue+"/results", ""), 409, "results_disabled")
	if listed := listedMessages(t, s, testQueue); len(listed) != 1 || listed[0].State != "pending" || got.Header()[headerMaxResult] != nil {
		t.Errorf("the queue has %+v, and its receive had the headers %v", listed, got.Header())
	}
}

func TestResultsAndProgressTravelInABatch(t *testing.T) {
	s, _ := newDeliveryServer(t, keepsResults)
	id := sendOne(t, s)
	got := do(s, "POST", testQueue+"/recv?waitSeconds=0", "")
	settle := func(fields string) string {
		item := fmt.Sprintf(`{"items":[{"lease":%q,%s}]}`, got.Header().Get(headerLease), fields)
		return fmt.Sprint(decode[page[statusJSON]](t, do(s, "POST", spoolURL+"/settle-batch?repeatable=true", item)).Items[0].Status)
	}
	tooLarge := strings.Repeat("x", int(s.maxPayloadBytes)+1)
	statuses := []string{settle(`"op":"progress"`), settle(`"op":"nack","payload":""`), settle(`"op":"ack","payload":"` + tooLarge + `"`), settle(`"op":"progress","payload":"50%"`)}
	if running := statusNow(t, s, id); running.State != "running" || *running.Progress != "50%" {
		t.Errorf("the message is %s", encodeJSON(running))
	}
	statuses = append(statuses, settle(`"op":"ack","payload":""`), settle(`"op":"ack","payload":""`), settle(`"op":"ack","payload":"other"`), settle(`"op":"progress","payload":"late"`))
	if want := []string{"400", "400", "413", "204", "204", "204", "410", "410"}; !slices.Equal(statuses, want) {
		t.Errorf("got %q, want %q", statuses, want)
	}
	if done := statusNow(t, s, id); done.Result == nil || *done.Result != "" || done.Progress != nil || got.Header().Get(headerMaxResult) != fmt.Sprint(s.maxPayloadBytes) {
		t.Errorf("the message is %s, after the headers %v", encodeJSON(done), got.Header())
	}
}

func TestAResponseOmitsTheResultsThatDoNotFit(t *testing.T) {
	s, _ := newDeliveryServer(t, keepsResults)
	s.maxDeliveredBytes = 10
	var items []string
	for _, size := range []int{11, 1, 0} {
		items = append(items, byID(sendOne(t, s)))
		wantStatus(t, do(s, "POST", spoolURL+"/ack-with-result", strings.Repeat("r", size), headerLease, nextLease(t, s)), 204)
	}
	if got := statusesIn(t, waitFor(s, "", items...)); got[0].Result == nil || !got[1].Omitted || got[1].Result != nil {
		t.Errorf("got %s", encodeJSON(got))
	}
	if got := statusesIn(t, waitFor(s, "", items[1:]...)); got[0].Result == nil || got[1].Result == nil {
		t.Errorf("the repeat got %s", encodeJSON(got))
	}
}

func TestASenderReadsAndCancelsOnlyItsOwnMessages(t *testing.T) {
	s, _ := newDeliveryServer(t, keepsResults)
	s.anyKey = false
	s.keys = newTestServer(t, s.broker, func(c *Config) { c.AnyKey, c.Keys = false, parseTestKeys(t) }).keys
	as := func(key, path, body string, h ...string) *httptest.ResponseRecorder {
		return do(s, "POST", path, body, append(h, "Authorization", "Bearer "+key)...)
	}
	token := as("send-key", testQueue+"/send", "", headerDedupString, "k").Header().Get(headerResultToken)
	batchToken := statusesIn(t, as("send-key", testQueue+"/send-batch", `{"items":[{"payload":""}]}`))[0].ResultToken
	handle := as("send-key", testQueue+"/send?handle=true", "").Header().Get(headerHandle)
	items := `{"items":[` + strings.Join([]string{byID(token), byID(batchToken), byID(handle), byID("1-1"), `{"queue":"orders","dedupString":"k"}`}, ",") + `]}`
	for key, want := range map[string][]int{"send-key": {200, 200, 400, 403, 403}, "recv-key": {200, 200, 400, 200, 200}} {
		var got []int
		for _, item := range statusesIn(t, as(key, spoolURL+"/wait?waitSeconds=0", items)) {
			got = append(got, item.Status)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s got %v, want %v", key, got, want)
		}
	}
	wantStatus(t, as("read-key", spoolURL+"/wait?waitSeconds=0", items), 403)
	wantStatus(t, as("send-key", spoolURL+"/cancel?id=1-1", ""), 403)
	if got := decode[statusJSON](t, as("send-key", spoolURL+"/cancel?id="+token, "")); got.ID != "1-1" || got.State != "cancelled" {
		t.Errorf("the cancellation gave %s", encodeJSON(got))
	}
}

// staleBroker is a node that has not replayed its log as far as a queue's settings, or the cluster's secret.
type staleBroker struct {
	*localBroker
	lacksSecret bool
}

func (b staleBroker) QueueSettings(string, string) fsm.Settings { return fsm.DefaultSettings() }

func (b staleBroker) Sealer() (fsm.Sealer, bool) {
	if b.lacksSecret {
		return fsm.Sealer{}, false
	}
	return b.localBroker.Sealer()
}

func TestANodeThatIsBehindStoresNoSendWithoutItsResultToken(t *testing.T) {
	const grouped = `{"items":[{"payload":""},{"payload":"","group":"g"},{"payload":"","group":"g"}]}`
	for _, lacksSecret := range []bool{false, true} {
		current, b := newDeliveryServer(t, keepsResults)
		s := newTestServer(t, staleBroker{b, lacksSecret}, func(c *Config) { c.AnyKey, c.Keys = false, parseTestKeys(t) })
		post := func(path, body string) *httptest.ResponseRecorder {
			return do(s, "POST", path, body, "Authorization", "Bearer send-key")
		}
		if plain := post(deadQueue+"/send", ""); plain.Code != 201 || plain.Header().Get(headerResultToken) != "" {
			t.Errorf("a send to a queue without results got %d with %v", plain.Code, plain.Header())
		}
		single := post(testQueue+"/send", "")
		several := post(testQueue+"/send-batch", grouped)
		if lacksSecret {
			if stored := queueStats(t, current, testQueue).Total; single.Code != 503 || several.Code != 503 || stored != 0 {
				t.Errorf("without the secret, the sends got %d and %d, and stored %d messages", single.Code, several.Code, stored)
			}
			continue
		}
		tokens := []string{single.Header().Get(headerResultToken)}
		for _, item := range statusesIn(t, several) {
			tokens = append(tokens, item.ResultToken)
		}
		if len(tokens) != 4 || slices.Contains(tokens, "") {
			t.Errorf("the sends got the tokens %q", tokens)
		}
	}
}

func TestAKeyThatPeeksGetsTokensOnlyForItsOwnMessages(t *testing.T) {
	s, _ := newDeliveryServer(t, keepsResults)
	sendOne(t, s, headerDedupString, "theirs")
	keys, err := ParseKeys(strings.NewReader("peek-key scopes=send,peek"))
	if err != nil {
		t.Fatal(err)
	}
	s.anyKey = false
	s.keys = newTestServer(t, s.broker, func(c *Config) { c.AnyKey, c.Keys = false, keys }).keys
	post := func(path, body string) *httptest.ResponseRecorder {
		return do(s, "POST", path, body, "Authorization", "Bearer peek-key")
	}
	theirs := statusesIn(t, post(spoolURL+"/wait?waitSeconds=0", `{"items":[{"queue":"orders","dedupString":"theirs"}]}`))[0].ResultToken
	wantStatus(t, post(spoolURL+"/cancel?id="+theirs, ""), 403)
	own := post(testQueue+"/send", "").Header().Get(headerResultToken)
	wantStatus(t, post(spoolURL+"/cancel?id="+own, ""), 200)
}

func TestCancelFollowsAMessageOnEveryQueue(t *testing.T) {
	for _, settings := range []string{keepsResults, "{}"} {
		s, b := newDeliveryServer(t, settings)
		wantStatus(t, do(s, "PUT", spoolURL+"/queues/later", "{}"), 201)
		cancel := func(id string) string {
			return decode[statusJSON](t, do(s, "POST", spoolURL+"/cancel?id="+id, "")).State
		}
		running, lease := sendOne(t, s), nextLease(t, s)
		moved := sendOne(t, s)
		wantStatus(t, do(s, "PUT", testQueue+"/jobs/m", `{"action":"move","to":"later"}`), 201)
		b.apply(fsm.Command{Op: fsm.OpWork, Spool: "default", Queue: "orders", Count: 100})
		failed := sendOne(t, s)
		wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, nextLease(t, s)), 204)

		got := []string{cancel(running), cancel(running), cancel(moved), cancel(moved), cancel(failed)}
		if want := []string{"cancelled", "cancelled", "cancelled", "cancelled", "failed"}; !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", settings, got, want)
		}
		wantProblem(t, do(s, "POST", spoolURL+"/ack", "", headerLease, lease), 410, "stale_token")
		wantProblem(t, do(s, "POST", spoolURL+"/cancel?id=1-9", ""), 404, "message_not_found")
		if left := listedMessages(t, s, spoolURL+"/queues/later"); len(left) > 0 {
			t.Errorf("%s: the moved message is still %+v", settings, left)
		}
	}
}

func TestALateCancellationGetsTheResult(t *testing.T) {
	s, _ := newDeliveryServer(t, keepsResults)
	id := sendOne(t, s)
	wantStatus(t, do(s, "POST", spoolURL+"/ack-with-result", "31 rows", headerLease, nextLease(t, s)), 204)
	got := decode[statusJSON](t, do(s, "POST", spoolURL+"/cancel?id="+id, ""))
	if got.State != "succeeded" || got.Result == nil || *got.Result != "31 rows" {
		t.Errorf("got %+v", got)
	}
}

func TestResultsAreListedByTenantNewestFirst(t *testing.T) {
	s, b := newDeliveryServer(t, keepsResults)
	for _, tenant := range []string{"a", "b", "a", "a"} {
		sendOne(t, s, headerTenant, tenant)
		wantStatus(t, do(s, "POST", spoolURL+"/ack-with-result", "secret", headerLease, nextLease(t, s)), 204)
		b.advance(time.Second)
	}
	var ids []string
	for after, more := "", true; more; more = after != "" {
		listed := decode[page[statusJSON]](t, do(s, "GET", testQueue+"/results?tenant=a&limit=2&after="+after, ""))
		for _, item := range listed.Items {
			if ids = append(ids, item.ID); item.Result != nil || item.ResultBytes != 6 {
				t.Errorf("the listing has %s", encodeJSON(item))
			}
		}
		after = listed.Next
	}
	if want := []string{"1-4", "1-3", "1-1"}; !slices.Equal(ids, want) {
		t.Errorf("got %q, want %q", ids, want)
	}
}

func TestResultsAreListedByGroup(t *testing.T) {
	s, _ := newDeliveryServer(t, keepsResults)
	for _, headers := range [][]string{{headerGroup, "g"}, {headerGroup, "h"}, {headerGroup, "g", headerTenant, "a"}, nil} {
		sendOne(t, s, headers...)
		wantStatus(t, do(s, "POST", spoolURL+"/ack", "", headerLease, nextLease(t, s)), 204)
	}
	for query, want := range map[string]string{"group=g": "1-1", "group=g&tenant=a": "1-3"} {
		if got := decode[page[statusJSON]](t, do(s, "GET", testQueue+"/results?"+query, "")).Items; len(got) != 1 || got[0].ID != want {
			t.Errorf("%s lists %s", query, encodeJSON(got))
		}
	}
}

func TestADrainingQueueStaysUntilItsResultsExpire(t *testing.T) {
	s, b := newDeliveryServer(t, keepsResults)
	id := sendOne(t, s)
	wantStatus(t, do(s, "DELETE", testQueue+"?mode=drain", ""), 202)
	wantStatus(t, do(s, "POST", spoolURL+"/ack-with-result", "done", headerLease, nextLease(t, s)), 204)
	if got := statusNow(t, s, id); got.Result == nil || *got.Result != "done" {
		t.Errorf("after the last ack, the status is %s", encodeJSON(got))
	}
	b.advance(time.Hour - time.Millisecond)
	wantProblem(t, do(s, "POST", testQueue+"/send", "work"), 409, "queue_deleting")
	b.advance(time.Millisecond)
	wantProblem(t, do(s, "POST", testQueue+"/send", "work"), 404, "queue_not_found")
	wantStatus(t, do(s, "GET", testQueue, ""), 404)
}

func TestTheLossOfResultsIsPreviewed(t *testing.T) {
	s, _ := newDeliveryServer(t, keepsResults)
	if got := decode[lossesJSON](t, do(s, "POST", testQueue+"/losses", `{"resultRetentionSeconds":60}`)); !slices.Contains(got.Update, "deletes the results older than 1m") || !slices.Contains(got.Delete, "deletes the results of the last 1h") {
		t.Errorf("the losses are %+v", got)
	}
}
