package httpapi

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

var updateAccess = flag.Bool("update", false, "rewrite testdata/access.md")

const accessKeys = `all-key
limited-key queues=mine,mine-* topics=mine
expired-key expires=1999-01-01T00:00:00Z
`

// accessRig has two sides, mine and theirs. Each has queues, a topic, a schedule, a job and messages in each state.
type accessRig struct {
	*sqsRig
	tokens map[string]string // by side and sort, as in "mine lease"
}

func newAccessRig(t *testing.T) *accessRig {
	file, err := ParseKeys(strings.NewReader(accessKeys))
	if err != nil {
		t.Fatal(err)
	}
	r := &accessRig{tokens: map[string]string{}}
	r.sqsRig = newSQSRig(t, func(c *Config) { c.AnyKey, c.Keys, c.Channels = false, file, fakeChannels{} })
	for _, side := range []string{"mine", "theirs"} {
		call := func(method, path, body string, h ...string) *httptest.ResponseRecorder {
			t.Helper()
			w := do(r.Server, method, spoolURL+strings.ReplaceAll(path, "SIDE", side), strings.ReplaceAll(body, "SIDE", side), append(h, "Authorization", "Bearer all-key")...)
			if w.Code >= 300 {
				t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
			}
			return w
		}
		call("PUT", "/queues/SIDE-dead", "{}")
		call("PUT", "/queues/SIDE", `{"dedupWindowSeconds":60,"resultRetentionSeconds":60,"deadLetterQueue":"SIDE-dead"}`)
		call("PUT", "/topics/SIDE", `{"subscriptions":{"SIDE":{}}}`)
		call("PUT", "/schedules/SIDE", `{"cron":"@yearly","queue":"SIDE","payload":"SIDE"}`)
		sent := call("POST", "/queues/SIDE/send", "SIDE", headerDedupString, "order-1").Header()
		r.tokens[side+" id"] = sent.Get(headerMessageID)
		r.tokens[side+" result"] = sent.Get(headerResultToken)
		r.tokens[side+" lease"] = call("POST", "/queues/SIDE/recv", "").Header().Get(headerLease)
		r.tokens[side+" handle"] = call("POST", "/queues/SIDE/send?handle=true", "SIDE").Header().Get(headerHandle)
		call("PUT", "/queues/SIDE/jobs/j", `{"action":"recover"}`)
		call("POST", "/queues/SIDE-dead/send", "SIDE")
		moving := r.ok("StartMessageMoveTask", `"MaxNumberOfMessagesPerSecond":1,"SourceArn":"`+arnIn("sqs", side+"-dead")+`"`)
		r.tokens[side+" task"] = regexp.MustCompile(`"TaskHandle":"([^"]+)`).FindStringSubmatch(moving.body)[1]
		r.tokens[side+" subscription"] = r.sns("ListSubscriptionsByTopic&TopicArn=" + arnIn("sns", side)).all("SubscriptionArn")[0]
	}
	return r
}

func arnIn(service, name string) string {
	return "arn:aws:" + service + ":us-east-1:000000000000:" + name
}

// fill replaces the placeholders of a request. FIRST is the side that the request is about, and SECOND is any other that it reaches.
func (r *accessRig) fill(text, first, second string) string {
	pairs := []string{"FIRST", first, "SECOND", second}
	for _, sort := range []string{"id", "result", "lease", "handle", "task", "subscription"} {
		pairs = append(pairs, "<"+sort+">", r.tokens[first+" "+sort])
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// accessCases has the query and the body of the routes that need any. A route has a row for each of them.
var accessCases = map[string][]string{
	"spool_update":       {` {"maxQueues":9}`},
	"spool_delete":       {"?mode=force"},
	"queue_create":       {` {"deadLetterQueue":"SECOND-dead"}`},
	"queue_update":       {` {"maxRetries":1,"deadLetterQueue":"SECOND-dead"}`},
	"queue_delete":       {"?mode=force"},
	"stats":              {"", "?queue=FIRST"},
	"troubles":           {"", "?queue=FIRST"},
	"history":            {"?queue=FIRST"},
	"topics_list":        {"", "?queue=FIRST"},
	"messages_search":    {` {"text":"e"}`},
	"messages_find":      {"?id=<id>", ""},
	"messages_trail":     {"?id=<id>", ""},
	"topic_create":       {` {"subscriptions":{"SECOND":{}}}`, ` {"subscriptions":{"FIRST":{"deadLetterQueue":"SECOND-dead"}}}`},
	"topic_update":       {` {"requireMatch":true}`},
	"subscribe":          {"", ` {"deadLetterQueue":"SECOND-dead"}`},
	"publish_batch":      {` {"items":[{"payload":"x"}]}`},
	"send_batch":         {` {"items":[{"payload":"x"}]}`},
	"schedule_put":       {` {"cron":"@daily","queue":"SECOND"}`, ` {"cron":"@daily","topic":"SECOND"}`},
	"schedule_ticks":     {` {"cron":"@daily","queue":"mine"}`},
	"schedules_find":     {"?prefix=FIRST"},
	"job_put":            {` {"action":"move","to":"SECOND-dead"}`},
	"receive":            {"?waitSeconds=0"},
	"receive_batch":      {"?waitSeconds=0&max=1"},
	"send_and_wait":      {"?waitSeconds=0 x"},
	"cancel":             {"?id=<id>", "?id=<result>"},
	"settle_batch":       {` {"items":[{"op":"ack","lease":"<lease>"}]}`},
	"ack_and_send_batch": {` {"items":[{"lease":"<lease>","payload":"x"}]}`},
	"key_put":            {` {"name":"k","scopes":["read"]}`},
	"wait": {
		`?waitSeconds=0 {"items":[{"id":"<id>"}]}`, `?waitSeconds=0 {"items":[{"id":"<result>"}]}`,
		`?waitSeconds=0 {"items":[{"queue":"FIRST","dedupString":"order-1"}]}`,
	},

	"sqs_send_message":                    {`,"MessageBody":"x"`},
	"sqs_send_message_batch":              {`,"Entries":[{"Id":"a","MessageBody":"x"}]`},
	"sqs_delete_message":                  {`,"ReceiptHandle":"<lease>"`},
	"sqs_delete_message_batch":            {`,"Entries":[{"Id":"a","ReceiptHandle":"<lease>"}]`},
	"sqs_change_message_visibility":       {`,"ReceiptHandle":"<lease>","VisibilityTimeout":1`},
	"sqs_change_message_visibility_batch": {`,"Entries":[{"Id":"a","ReceiptHandle":"<lease>","VisibilityTimeout":1}]`},
	"sqs_create_queue":                    {`,"Attributes":{` + redriveToSecond + `}`},
	"sqs_set_queue_attributes":            {`,"Attributes":{` + redriveToSecond + `}`},
	"sqs_tag_queue":                       {`,"Tags":{"a":"b"}`},
	"sqs_untag_queue":                     {`,"TagKeys":["a"]`},
	"sqs_start_message_move_task":         {`,"DestinationArn":"` + arnIn("sqs", "SECOND") + `"`},
	"sns_publish":                         {"&Message=x"},
	"sns_publish_batch":                   {"&PublishBatchRequestEntries.member.1.Id=a&PublishBatchRequestEntries.member.1.Message=x"},
	"sns_set_topic_attributes":            {"&AttributeName=DisplayName&AttributeValue=x"},
	"sns_subscribe":                       {"&Protocol=sqs&Endpoint=" + arnIn("sqs", "SECOND-dead")},
	"sns_set_subscription_attributes":     {`&AttributeName=RedrivePolicy&AttributeValue={"deadLetterTargetArn":"` + arnIn("sqs", "SECOND-dead") + `"}`},
	"sns_tag_resource":                    {"&Tags.member.1.Key=a&Tags.member.1.Value=b"},
	"sns_untag_resource":                  {"&TagKeys.member.1=a"},
}

var redriveToSecond = `"RedrivePolicy":"{\"maxReceiveCount\":2,\"deadLetterTargetArn\":\"` + arnIn("sqs", "SECOND-dead") + `\"}"`

// accessRequest is one row of the table, before its sides and its key are chosen.
type accessRequest struct {
	op     *operation
	action *sqs.Action // nil for the native API
	input  string
}

func (q accessRequest) reachesSecond() bool {
	return strings.Contains(q.input, "SECOND") || q.op.headers&takesTarget != 0 || q.op.path == subscriptionPath
}

func (q accessRequest) sendNative(r *accessRig, key, first, second string) (int, string) {
	queue, job := "FIRST", "j"
	switch {
	case q.op.path == subscriptionPath:
		queue = "SECOND"
	case q.op.name == "queue_create":
		queue = "FIRST-new"
	case q.op.name == "topic_create":
		r.broker.apply(fsm.Command{Op: fsm.OpDeleteTopic, Spool: "default", Topic: first})
	case q.op.name == "job_put":
		job = "new"
	}
	path := strings.NewReplacer(":queue", queue, ":topic", "FIRST", ":schedule", "FIRST", ":job", job).Replace(q.op.path)
	query, body, _ := strings.Cut(r.fill(q.input, first, second), " ")
	h := []string{"Authorization", "Bearer " + key}
	switch takes := q.op.headers; {
	case takes&takesLease != 0:
		h = append(h, headerLease, r.tokens[first+" lease"])
	case takes&takesHandle != 0:
		h = append(h, headerHandle, r.tokens[first+" handle"])
	case takes == takesDedup && query == "":
		h = append(h, headerDedupString, "order-1")
	}
	if q.op.headers&takesTarget != 0 {
		h = append(h, headerQueue, second)
	}
	r.broker.index = 0
	w := do(r.Server, q.op.method, r.fill(example(&operation{path: path}), first, second)+query, body, h...)
	return w.Code, w.Body.String()
}

func (q accessRequest) sendAWS(r *accessRig, key, first, second string) (int, string) {
	name := "FIRST"
	switch q.action.Name {
	case "CreateQueue":
		name = "FIRST-new"
	case "StartMessageMoveTask":
		r.ok("CancelMessageMoveTask", r.fill(`"TaskHandle":"<task>"`, first, second))
	}
	r.broker.index = 0
	h := []string{"X-Amz-Security-Token", key}
	switch q.action.Service {
	case wire.SQS:
		members := `"QueueName":"` + name + `","QueueUrl":"/000000000000/FIRST","TaskHandle":"<task>","SourceArn":"` + arnIn("sqs", "FIRST-dead") + `"`
		response := r.request(q.action.Name, r.fill(members+q.input, first, second), h...)
		return response.status, response.body
	case wire.SNS:
		form := "&Name=FIRST&SubscriptionArn=<subscription>&TopicArn=" + arnIn("sns", "FIRST") + "&ResourceArn=" + arnIn("sns", "FIRST")
		response := r.sns(q.action.Name+r.fill(form+q.input, first, second), h...)
		return response.status, response.body
	}
	request := httptest.NewRequest("GET", "/?Version=2011-06-15&Action="+q.action.Name, nil)
	request.Header.Set(h[0], key)
	w := serve(r.SQSHandler(), request)
	return w.Code, w.Body.String()
}

// outcome sends the request to a new server. It fails the test if the request changes or shows anything that its key may not use.
func (q accessRequest) outcome(t *testing.T, key, first, second string) string {
	r := newAccessRig(t)
	send := q.sendNative
	if q.action != nil {
		send = q.sendAWS
	}
	status, body := send(r, key, first, second)
	isRefused := status == 401 || status == 403 || strings.Contains(body, `"status":403`)
	mayChange := key == "limited-key" && first+second == "minemine"
	if changed := r.broker.index > 0; changed && !mayChange || !isRefused && strings.Contains(body, "theirs") {
		t.Errorf("%s%s with %q for %s and %s: %d %s", q.op.name, q.input, key, first, second, status, body)
	}
	if status == 200 && isRefused {
		return "403 for the item"
	}
	return fmt.Sprint(status)
}

// TestAccessOfEveryRoute sends a valid request to every route and AWS action. The table has the statuses.
func TestAccessOfEveryRoute(t *testing.T) {
	var requests []accessRequest
	add := func(op *operation, action *sqs.Action) {
		for _, input := range inputsOf(op) {
			requests = append(requests, accessRequest{op, action, input})
		}
	}
	for i := range operations {
		add(&operations[i], nil)
	}
	actions := newAccessRig(t).sqs.operations
	for _, action := range slices.SortedFunc(maps.Keys(actions), func(a, b *sqs.Action) int { return cmp.Compare(actions[a].name, actions[b].name) }) {
		add(actions[action], action)
	}
	table := "<!-- Generated by: go test ./httpapi -run TestAccessOfEveryRoute -update -->\n\n" +
		"| Route | Limited key: its own | Another's | Its own, and a second one of another's | Expired key | No key |\n|---|---|---|---|---|---|\n"
	for _, q := range requests {
		reaching := "-"
		if q.reachesSecond() {
			reaching = q.outcome(t, "limited-key", "mine", "theirs")
		}
		expired, none := q.outcome(t, "expired-key", "mine", "mine"), q.outcome(t, "", "mine", "mine")
		if refused := []string{"401", "403"}; !q.op.public && !(slices.Contains(refused, expired) && slices.Contains(refused, none)) {
			t.Errorf("%s: %s with an expired key, and %s without a key", q.op.name, expired, none)
		}
		cells := []string{q.op.name, q.outcome(t, "limited-key", "mine", "mine"), q.outcome(t, "limited-key", "theirs", "mine"), reaching, expired, none}
		table += "| " + strings.Join(cells, " | ") + " |\n"
	}
	const file = "testdata/access.md"
	if *updateAccess {
		if err := os.WriteFile(file, []byte(table), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(file); err != nil || string(want) != table {
		t.Errorf("%s differs (%v). Give a new route a valid request in accessCases, run this test with -update, and review:\n%s", file, err, table)
	}
}

func inputsOf(op *operation) []string {
	if inputs := accessCases[op.name]; inputs != nil {
		return inputs
	}
	return []string{""}
}
