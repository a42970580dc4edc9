package httpapi

import (
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/warning"
)

func newCoalescingServer(t *testing.T) (*Server, *localBroker) {
	s, b := newDeliveryServer(t, "")
	wantStatus(t, do(s, "PUT", uniqueQueue, `{"coalesce":"throttle","deadLetterQueue":"dead"}`), 201)
	wantStatus(t, do(s, "PUT", eventsTopic, ""), 201)
	return s, b
}

func TestHarmfulSettingsAreRefused(t *testing.T) {
	s, _ := newCoalescingServer(t)
	const subscription = eventsTopic + "/subscriptions/orders"
	for _, tt := range []struct{ method, path, body, why string }{
		{"PATCH", testQueue, `{"deadLetterQueue":"unique"}`, "only the last dead letter"},
		{"PUT", spoolURL + "/queues/new", `{"deadLetterQueue":"unique"}`, "only the last dead letter"},
		{"PUT", subscription, `{"deadLetterQueue":"unique"}`, "only the last dead letter"},
		{"PUT", spoolURL + "/topics/new", `{"subscriptions":{"orders":{"deadLetterQueue":"unique"}}}`, "only the last dead letter"},
		{"PUT", spoolURL + "/topics/new", `{"subscriptions":{"orders":{"filter":{"$tenant":["a b"]}}}}`, "No message has the tenant"},
		{"PUT", subscription, `{"filter":{"n":[{"numeric":[">",9007199254740993,"<",9007199254740993]}]}}`, "never matches"},
		{"PUT", subscription, `{"filter":{"$tenant":[null]}}`, "never null"},
		{"PUT", subscription, `{"filter":{"$tenant":[1e3]}}`, "does not select the tenant"},
		{"PUT", subscription, `{"filter":{"":["a"]}}`, "No message has the attribute"},
		{"PUT", subscription, `{"filter":{"$tenant":["a"],"$or":[{"$tenant":["b"]},{"n":[1]}]}}`, "No single value"},
	} {
		if p := wantProblem(t, do(s, tt.method, tt.path, tt.body), 400, ""); !strings.Contains(p.Message, tt.why) {
			t.Errorf("%s: %s", tt.body, p.Message)
		}
	}
	wantStatus(t, do(s, "PUT", subscription, `{"filter":{"tenant":["a*"]}}`), 201) // It is only doubtful.

	wantStatus(t, do(s, "DELETE", spoolURL+"/queues/dead?mode=force", ""), 202)
	if p := wantProblem(t, do(s, "PUT", spoolURL+"/queues/dead", `{"coalesce":"throttle","deadLetterQueue":"orders"}`), 400, ""); !strings.Contains(p.Message, "dead letters of the queue") {
		t.Error(p.Message)
	}
}

func TestAScheduleThatAFilterCannotReadIsRefused(t *testing.T) {
	s, _ := newCoalescingServer(t)
	wantStatus(t, do(s, "PUT", eventsTopic+"/subscriptions/orders", `{"filterOn":"payload","filter":{"n":[1]}}`), 201)
	wantProblem(t, do(s, "PUT", spoolURL+"/schedules/s", `{"cron":"@yearly","topic":"events","payload":"text"}`), 400, "unreadable_payload")
	wantStatus(t, do(s, "PUT", spoolURL+"/schedules/s", `{"cron":"@yearly","topic":"events","payload":"{}"}`), 201)
}

func TestStoredHarmfulSettingsStayAndAreTroubles(t *testing.T) {
	s, b := newCoalescingServer(t)
	const never = `{"$tenant":["a b"]}`
	for _, c := range []fsm.Command{
		{Op: fsm.OpUpdateQueue, Queue: "orders", Patch: fsm.Patch{Set: fsm.FieldDeadLetterQueue, To: fsm.Settings{DeadLetterQueue: "unique"}}},
		{Op: fsm.OpUpdateThisQueue, Queue: "unique", UID: decode[queueJSON](t, do(s, "GET", uniqueQueue, "")).UID, Metadata: &fsm.Metadata{Text: `{"attributes":{"ContentBasedDeduplication":"true"}}`}},
		{Op: fsm.OpSubscribe, Topic: "events", Queue: "dead", Subscription: &fsm.Subscription{Filter: never, DeadLetterQueue: "unique"}},
	} {
		c.Spool = fsm.DefaultSpool
		if r := b.apply(c); r.Code != fsm.CodeOK {
			t.Fatalf("%s: code %d", c.Queue, r.Code)
		}
	}
	wantProblem(t, do(s, "PUT", testQueue, `{"deadLetterQueue":"unique"}`), 409, "queue_exists")
	wantProblem(t, do(s, "PUT", uniqueQueue, `{"coalesce":"throttle","deadLetterQueue":"dead"}`), 409, "queue_exists")
	wantStatus(t, do(s, "PATCH", testQueue, `{"deadLetterQueue":"unique","maxRetries":3}`), 200)
	wantStatus(t, do(s, "PUT", eventsTopic+"/subscriptions/dead", `{"filter":`+never+`,"deadLetterQueue":"unique"}`), 200)

	for query, want := range map[string][]string{
		"":                         {"content_based_dedup unique", "dead_letters_coalesce dead", "dead_letters_coalesce orders", "filter_never_matches dead"},
		"?queue=dead":              {"dead_letters_coalesce dead", "filter_never_matches dead"},
		"?queue=orders&queue=none": {"dead_letters_coalesce orders"},
	} {
		var got []string
		for _, trouble := range decode[page[troubleJSON]](t, do(s, "GET", spoolURL+"/troubles"+query, "")).Items {
			for _, q := range trouble.Queues {
				got = append(got, trouble.Cause+" "+q.Name)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the troubles of %q are %q, want %q", query, got, want)
		}
	}
	q := decode[queueJSON](t, do(s, "GET", testQueue, "", "Prefer", preferCauses))
	if len(q.Causes) != 1 || q.Causes[0].Severity != "error" || len(q.Warnings) != 1 || q.WarningDetails[0] != (warning.Warning{Kind: warning.DeadLettersCoalesce, Text: q.Warnings[0]}) {
		t.Errorf("the queue has the causes %+v and the warnings %q", q.Causes, q.Warnings)
	}
}

func TestSQSClientsCannotSetHarmfulAttributes(t *testing.T) {
	r := newSQSRig(t)
	for _, q := range [][2]string{{"dead:fifo", `{"dedupWindowSeconds":300}`}, {"unique:fifo", `{"coalesce":"throttle","deadLetterQueue":"dead:fifo","dedupWindowSeconds":300}`}} {
		wantStatus(t, do(r.Server, "PUT", spoolURL+"/queues/"+q[0], q[1]), 201)
	}
	const redrive = `"RedrivePolicy":"{\"deadLetterTargetArn\":\"arn:aws:sqs:us-east-1:000000000000:unique.fifo\",\"maxReceiveCount\":3}"`
	r.want("InvalidAttributeValue", r.request("SetQueueAttributes", `"QueueUrl":"http://x/000000000000/unique.fifo","Attributes":{"ContentBasedDeduplication":"true"}`))
	r.ok("SetQueueAttributes", `"QueueUrl":"http://x/000000000000/dead.fifo","Attributes":{"ContentBasedDeduplication":"true"}`)
	r.want("InvalidParameterValue", r.request("CreateQueue", `"QueueName":"new.fifo","Attributes":{"FifoQueue":"true",`+redrive+`}`))
	r.ok("CreateQueue", `"QueueName":"new.fifo","Attributes":{"FifoQueue":"true",`+strings.Replace(redrive, "unique", "dead", 1)+`}`)
}
