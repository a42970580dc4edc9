package httpapi

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
	"unsafe"
	"weak"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/internal/budget"
)

func refused(code fsm.Code) *fsm.Outcome { return &fsm.Outcome{Result: fsm.Result{Code: code}} }

func TestSQSTranslatesOutcomes(t *testing.T) {
	for _, test := range []struct {
		outcome *fsm.Outcome
		status  int
		code    string
		retried bool
	}{
		{&fsm.Outcome{Err: fsm.ErrUnknown}, 500, "InternalFailure", true},
		{&fsm.Outcome{Err: fsm.ErrNotApplied}, 503, "ServiceUnavailable", true},
		{&fsm.Outcome{Err: fsm.ErrClosed}, 503, "ServiceUnavailable", true},
		{&fsm.Outcome{Err: &fsm.BehindError{Nodes: []string{"n2"}}}, 503, "ServiceUnavailable", true},
		{refused(fsm.CodeSpoolFull), 403, "RequestThrottled", true},
		{refused(fsm.CodeQueueLimit), 403, "OverLimit", false},
		{refused(fsm.CodeJobLimit), 403, "OverLimit", false},
		{refused(fsm.CodeSpoolSuspended), 403, "AccessDenied", false},
		{refused(fsm.CodeSpoolNotFound), 400, wire.QueueDoesNotExist.Code, false},
		{refused(fsm.CodeQueueDeleting), 400, wire.QueueDoesNotExist.Code, false},
		{refused(fsm.CodeReceiveKeySpent), 400, "InvalidParameterValue", false},
		{refused(200), 500, "InternalFailure", true},
	} {
		r, proposals := newSQSRig(t), 0
		r.broker.intercept = func(*fsm.Command) *fsm.Outcome { proposals++; return test.outcome }
		for _, action := range []string{"SendMessage", "ReceiveMessage", "PurgeQueue"} {
			got := r.want(test.code, r.request(action, oneMessage, attempt("1")...))
			if got.status != test.status || (got.header.Get("X-Amz-Retry-After") != "") != test.retried {
				t.Errorf("%s with %s: status %d, headers %v", action, test.code, got.status, got.header)
			}
		}
		if proposals != 3 {
			t.Errorf("%s: three requests made %d proposals", test.code, proposals)
		}
	}
}

func TestSQSBatchOutcomes(t *testing.T) {
	unknown, unavailable, full := &fsm.Outcome{Err: fsm.ErrUnknown}, &fsm.Outcome{Err: fsm.ErrNotApplied}, refused(fsm.CodeSpoolFull)
	for _, test := range []struct {
		a, b         *fsm.Outcome
		keyed        bool
		code, failed string
	}{
		{nil, unknown, true, "InternalFailure", ""},
		{nil, unavailable, true, "ServiceUnavailable", ""},
		{unknown, unavailable, true, "InternalFailure", ""},
		{nil, unknown, false, "", "[{b InternalFailure false}]"},
		{nil, unavailable, false, "", "[{b ServiceUnavailable false}]"},
		{unknown, unavailable, false, "", "[{a InternalFailure false} {b ServiceUnavailable false}]"},
		{unavailable, unavailable, false, "ServiceUnavailable", ""},
		{nil, full, true, "", "[{b RequestThrottled true}]"},
		{full, full, false, "RequestThrottled", ""},
	} {
		r := newSQSRig(t)
		r.broker.intercept = func(c *fsm.Command) *fsm.Outcome { return map[string]*fsm.Outcome{"a": test.a, "b": test.b}[c.Payload] }
		var headers []string
		if test.keyed {
			headers = attempt("1")
		}
		if got := r.want(test.code, r.request("SendMessageBatch", twoMessages, headers...)); test.code == "" && fmt.Sprint(got.Failed) != test.failed {
			t.Errorf("failed %v, want %s", got.Failed, test.failed)
		}
	}
}

func TestSQSStoresNoSuccessorOfARejectedMessage(t *testing.T) {
	r := newSQSRig(t)
	r.broker.apply(fsm.Command{Op: fsm.OpSetQuotas, Spool: fsm.DefaultSpool, Quotas: fsm.Quotas{MaxDataBytes: 500}})
	var entries []string
	for i, body := range []string{"x", "", strings.Repeat("x", 500), "x"} {
		entries = append(entries, fmt.Sprintf(`{"Id":"%d","MessageBody":%q,"MessageGroupId":"g","MessageDeduplicationId":"%[1]d"}`, i, body))
	}
	got := r.ok("SendMessageBatch", `"QueueUrl":"q.fifo","Entries":[`+strings.Join(entries, ",")+`]`)
	if want := "[{1 MissingParameter true} {2 RequestThrottled true} {3 RequestThrottled true}]"; fmt.Sprint(got.Failed) != want || r.stored("q:fifo") != 1 {
		t.Errorf("stored %d, and failed %v", r.stored("q:fifo"), got.Failed)
	}
}

func TestSQSRejectsAWholeBatchThatLacksADeduplicationID(t *testing.T) {
	r := newSQSRig(t)
	r.want("InvalidParameterValue", r.request("SendMessageBatch", `"QueueUrl":"q.fifo","Entries":[
		{"Id":"a","MessageBody":"a","MessageGroupId":"g"},
		{"Id":"b","MessageBody":"b","MessageGroupId":"g","MessageDeduplicationId":"b"}]`))
	if n := r.stored("q:fifo"); n != 0 {
		t.Errorf("stored %d", n)
	}
}

func TestSQSKeepsTheFirstEntryOfADeduplicationID(t *testing.T) {
	r := newSQSRig(t)
	r.ok("SendMessageBatch", `"QueueUrl":"q.fifo","Entries":[
		{"Id":"a1","MessageBody":"a1","MessageGroupId":"a","MessageDeduplicationId":"one"},
		{"Id":"b1","MessageBody":"b1","MessageGroupId":"b","MessageDeduplicationId":"two"},
		{"Id":"a2","MessageBody":"a2","MessageGroupId":"a","MessageDeduplicationId":"two"}]`)
	if got := r.receive("q.fifo", 5); len(got) != 2 || got[1].Body != "b1" {
		t.Errorf("received %v", got)
	}
}

func TestSQSTakesTheTraceHeaderFromTheRequest(t *testing.T) {
	r := newSQSRig(t)
	for members, want := range map[string]string{
		"": "Root=1-header", `,"MessageSystemAttributes":{"AWSTraceHeader":{"DataType":"String","StringValue":"Root=1-own"}}`: "Root=1-own",
	} {
		r.ok("SendMessage", oneMessage+members, wire.HeaderTrace, "Root=1-header")
		if got := r.receiveOne("q", 5).Attributes["AWSTraceHeader"]; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSQSReadsAttributesBackAsAWSDoes(t *testing.T) {
	r := newSQSRig(t)
	set := func(attributes string) map[string]string {
		r.ok("SetQueueAttributes", toQueue+`,"Attributes":{`+attributes+`}`)
		return r.ok("GetQueueAttributes", toQueue+`,"AttributeNames":["All"]`).Attributes
	}
	own := `{"deadLetterTargetArn":"arn:aws:sqs:eu-west-1:000000000000:q","maxReceiveCount":1}`
	if got := set(fmt.Sprintf(`"RedrivePolicy":%q`, strings.Replace(own, ":1}", `: "1"}`, 1)))["RedrivePolicy"]; got != own {
		t.Errorf("the policy is %s", got)
	}
	if got := r.ok("ListDeadLetterSourceQueues", toQueue).body; !strings.Contains(got, `/q"`) {
		t.Errorf("the sources are %s", got)
	}
	set(`"KmsMasterKeyId":"alias/a","KmsDataKeyReusePeriodSeconds":"600"`)
	if got, ok := set(`"KmsMasterKeyId":""`)["KmsDataKeyReusePeriodSeconds"]; ok {
		t.Errorf("without a key, the period is %s", got)
	}
	r.want("InvalidAttributeName", r.request("SetQueueAttributes", toQueue+`,"Attributes":{"KmsMasterKeyId":"alias/a","SqsManagedSseEnabled":"true"}`))
}

// Consuming messages does not free deduplication keys. The error for a full key quota must therefore not
// advise the client to consume messages.
func TestSQSExplainsAFullKeyQuota(t *testing.T) {
	r := newSQSRig(t)
	r.broker.apply(fsm.Command{Op: fsm.OpSetQuotas, Spool: fsm.DefaultSpool, Quotas: fsm.Quotas{MaxDedupKeys: 1}})
	r.ok("SendMessage", oneMessage, attempt("1")...)
	got := r.want("RequestThrottled", r.request("SendMessage", `"QueueUrl":"q.fifo","MessageBody":"x","MessageGroupId":"g","MessageDeduplicationId":"d"`))
	if !strings.Contains(got.body, "Wait for keys to expire") {
		t.Errorf("got %s", got.body)
	}
}

func TestSQSWaitsForAnAttemptInFlight(t *testing.T) {
	for refusals, want := range map[int]string{20: "", 1_000_000: "ServiceUnavailable"} {
		synctest.Test(t, func(t *testing.T) {
			r := newSQSRig(t)
			r.broker.intercept = func(*fsm.Command) *fsm.Outcome {
				if refusals--; refusals < 0 {
					return nil
				}
				return refused(fsm.CodeDedupInFlight)
			}
			if r.want(want, r.request("SendMessage", oneMessage, attempt("2")...)); (r.stored("q") == 1) != (want == "") {
				t.Errorf("stored %d", r.stored("q"))
			}
		})
	}
}

func TestSQSRejectsNothingBecauseOfALaggingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSQSRig(t)
		r.broker.lagging = r.broker.machine.ImageAt(r.broker.nowMs)
		r.ok("CreateQueue", `"QueueName":"new"`)
		r.ok("SendMessage", `"QueueUrl":"new","MessageBody":"x"`)
		r.ok("SetQueueAttributes", `"QueueUrl":"q.fifo","Attributes":{"ContentBasedDeduplication":"true"}`)
		r.ok("SendMessage", `"QueueUrl":"q.fifo","MessageBody":"x","MessageGroupId":"g"`)
		r.ok("DeleteQueue", toQueue)
		r.want(wire.QueueDoesNotExist.Code, r.request("SendMessage", oneMessage))
		r.ok("CreateQueue", `"QueueName":"q"`)
		r.ok("SendMessage", oneMessage)
		r.ok("DeleteMessage", toQueue+`,"ReceiptHandle":"`+r.ok("ReceiveMessage", toQueue).Messages[0].ReceiptHandle+`"`)
		if r.stored("q") != 0 {
			t.Error("the message of the replaced queue was not deleted")
		}
	})
}

func TestSQSDropsNoOtherGroupAtANodeThatMissedAChangeOfScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSQSRig(t)
		message := func(group string) string {
			return `"MessageBody":"x","MessageDeduplicationId":"same","MessageGroupId":"` + group + `"`
		}
		r.ok("SendMessage", `"QueueUrl":"q.fifo",`+message("a"))
		r.broker.lagging = r.broker.machine.ImageAt(r.broker.nowMs)
		r.ok("SetQueueAttributes", `"QueueUrl":"q.fifo","Attributes":{"DeduplicationScope":"messageGroup"}`)
		for range 2 {
			r.ok("SendMessage", `"QueueUrl":"q.fifo",`+message("b"))
			batch := r.ok("SendMessageBatch", `"QueueUrl":"q.fifo","Entries":[{"Id":"1",`+message("a")+`},{"Id":"2",`+message("c")+`}]`)
			if got := r.stored("q:fifo"); got != 3 || len(batch.Successful) != 2 {
				t.Errorf("%d messages are stored, want one for each of three groups; the batch got %s", got, batch.body)
			}
		}
	})
}

func TestSQSRepeatsAnUpdateAfterAConflict(t *testing.T) {
	r := newSQSRig(t)
	r.broker.intercept = func(*fsm.Command) *fsm.Outcome {
		r.broker.intercept = nil
		r.ok("TagQueue", toQueue+`,"Tags":{"a":"1"}`)
		return nil
	}
	r.ok("TagQueue", toQueue+`,"Tags":{"b":"2"}`)
	if got := r.ok("ListQueueTags", toQueue).body; got != `{"Tags":{"a":"1","b":"2"}}` {
		t.Error(got)
	}
}

func TestSQSShortensTheRetentionOnAFullNode(t *testing.T) {
	r := newSQSRig(t)
	r.broker.intercept = func(c *fsm.Command) *fsm.Outcome {
		if !c.Adds() {
			return nil
		}
		return &fsm.Outcome{Result: (&fsm.FullNode{Name: "n1", On: fsm.OnDisk}).Refusal()}
	}
	r.ok("SetQueueAttributes", toQueue+`,"Attributes":{"MessageRetentionPeriod":"60"}`)
	for _, grows := range []string{`"DelaySeconds":"5"`, `"VisibilityTimeout":"0"`} {
		r.want("RequestThrottled", r.request("SetQueueAttributes", toQueue+`,"Attributes":{"MessageRetentionPeriod":"70",`+grows+`}`))
	}
	r.want("RequestThrottled", r.request("TagQueue", toQueue+`,"Tags":{"a":"b"}`))
	if got := r.ok("GetQueueAttributes", toQueue+`,"AttributeNames":["MessageRetentionPeriod"]`); !strings.Contains(got.body, `"60"`) {
		t.Errorf("got %s", got.body)
	}
}

func TestSQSIsUnavailableUntilTheNodeHasJoined(t *testing.T) {
	r := &sqsRig{t: t, Server: newTestServer(t, &fakeBroker{noSecret: true}, func(c *Config) { c.SQS = &SQSConfig{} })}
	for _, action := range sqs.Actions {
		r.want("ServiceUnavailable", r.request(action.Name, oneMessage))
	}
}

func TestSQSSizeLimits(t *testing.T) {
	r := newSQSRig(t, func(c *Config) { c.MaxPayloadBytes = 2000 })
	message := func(size int) string { // The attribute counts as 10 bytes: 1 for its name, 6 for its type and 3 for its value.
		return toQueue + `,"MessageAttributes":{"b":{"DataType":"Binary","BinaryValue":"AAAA"}},"MessageBody":"` + strings.Repeat(`\u0041`, size-10) + `"`
	}
	r.ok("SendMessage", message(2000))
	r.want("InvalidParameterValue", r.request("SendMessage", message(2001)))
	r.ok("SetQueueAttributes", toQueue+`,"Attributes":{"MaximumMessageSize":1024}`)
	r.ok("SendMessage", message(1024))
	r.want("InvalidParameterValue", r.request("SendMessage", message(1025)))
	r.want("InvalidParameterValue", r.request("SetQueueAttributes", toQueue+`,"Attributes":{"Policy":"{\"a\":\"`+strings.Repeat("x", fsm.MaxMetadataBytes-10)+`\"}"}`))

	declared, chunked, broken := sqsRequest("SendMessage", ""), sqsRequest("SendMessage", strings.Repeat(" ", wire.MaxBodyBytes)), sqsRequest("SendMessage", oneMessage)
	declared.ContentLength, chunked.ContentLength = wire.MaxBodyBytes+1, -1
	broken.Body = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))
	r.want("RequestEntityTooLarge", r.serve(declared))
	r.want("RequestEntityTooLarge", r.serve(chunked))
	r.want("MalformedHttpRequestException", r.serve(broken))
}

func TestSQSFitsTheDefaultRetentionToTheQuota(t *testing.T) {
	r := newSQSRig(t)
	r.broker.apply(fsm.Command{Op: fsm.OpSetQuotas, Spool: fsm.DefaultSpool, Quotas: fsm.Quotas{MaxRetentionSeconds: 600}})
	r.want("InvalidAttributeValue", r.request("CreateQueue", `"QueueName":"new","Attributes":{"MessageRetentionPeriod":"601"}`))
	r.ok("CreateQueue", `"QueueName":"new"`)
	if got := r.ok("GetQueueAttributes", `"QueueUrl":"new","AttributeNames":["MessageRetentionPeriod"]`).body; got != `{"Attributes":{"MessageRetentionPeriod":"600"}}` {
		t.Error(got)
	}
}

func TestSQSSharesTheMemoryBudget(t *testing.T) {
	const size = 10_000
	for action, part := range map[string]int64{"SendMessage": bodiesDivisor, "ReceiveMessage": responsesDivisor} {
		synctest.Test(t, func(t *testing.T) {
			r := newSQSRig(t, func(c *Config) {
				c.MaxPayloadBytes, c.Memory = size, budget.New(2*size*part, func() int64 { return 0 })
			})
			release, codes := make(chan struct{}), make(chan string)
			r.broker.intercept = func(*fsm.Command) *fsm.Outcome { <-release; return nil }
			members := toQueue
			if action == "SendMessage" {
				members += `,"MessageBody":"` + strings.Repeat("x", size-100) + `"`
			}
			for range 3 {
				go func() { codes <- r.request(action, members).code }()
			}
			first := <-codes
			close(release)
			if got := []string{first, <-codes, <-codes}; !slices.Equal(got, []string{"ServiceUnavailable", "", ""}) {
				t.Errorf("%s: three requests with room for two ended with %q", action, got)
			}
		})
	}
}

func TestSQSAllocatesAnEscapedResponseOnce(t *testing.T) {
	r := newSQSRig(t)
	r.ok("SendMessage", toQueue+`,"MessageBody":"`+strings.Repeat("&", 500_000)+`"`)
	w := httptest.NewRecorder()
	w.Body.Grow(3 << 20)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	r.SQSHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/q?Action=ReceiveMessage&X-Amz-Security-Token=all-key", nil))
	runtime.ReadMemStats(&after)
	if size, allocated := uint64(w.Body.Len()), after.TotalAlloc-before.TotalAlloc; size < 2_500_000 || allocated > 3*size {
		t.Errorf("a response of %d bytes allocated %d", size, allocated)
	}
}

func TestSQSLongPolls(t *testing.T) {
	for name, test := range map[string]struct {
		event    func(*sqsRig)
		code     string
		messages int
	}{
		"timeout":  {func(*sqsRig) {}, "", 0},
		"send":     {func(r *sqsRig) { r.ok("SendMessage", oneMessage) }, "", 1},
		"deletion": {func(r *sqsRig) { r.ok("DeleteQueue", toQueue) }, wire.QueueDoesNotExist.Code, 0},
		"revocation": {func(r *sqsRig) {
			if _, err := r.keyFile.Reload(strings.NewReader("send-key")); err != nil {
				r.t.Error(err)
			}
			r.ok("SendMessage", oneMessage, "X-Amz-Security-Token", "send-key")
		}, "InvalidClientTokenId", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, done := newSQSRig(t, withKeys(t)), make(chan sqsResponse)
				go func() { done <- r.request("ReceiveMessage", toQueue+`,"WaitTimeSeconds":20`) }()
				<-r.broker.waiting
				test.event(r)
				if got := r.want(test.code, <-done); len(got.Messages) != test.messages {
					t.Error(got.body)
				}
			})
		})
	}
}

func TestSQSLongPollOutwaitsARateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, asked, allowedAt := newSQSRig(t), 0, time.Now().Add(3*time.Second)
		r.broker.limitedUntil = allowedAt
		r.ok("SendMessage", oneMessage)
		r.broker.intercept = func(*fsm.Command) *fsm.Outcome {
			if asked++; time.Now().Before(allowedAt) {
				return &fsm.Outcome{Result: fsm.Result{Code: fsm.CodeRateLimited, RetryAfterMs: time.Until(allowedAt).Milliseconds()}}
			}
			return nil
		}
		short, long := r.ok("ReceiveMessage", toQueue+`,"WaitTimeSeconds":1`), r.ok("ReceiveMessage", toQueue+`,"WaitTimeSeconds":20`)
		if short.body != "{}" || len(long.Messages) != 1 || asked != 4 {
			t.Errorf("%s and %s after %d proposals", short.body, long.body, asked)
		}
	})
}

func TestSQSLongPollEndsAtShutdown(t *testing.T) {
	r := newSQSRig(t)
	server := httptest.NewUnstartedServer(nil)
	server.Config = r.HTTPServer()
	server.Config.Handler, server.Listener = r.SQSHandler(), r.Listener(server.Listener, server.Config)
	server.Start()
	defer server.Close()
	go func() {
		<-r.broker.waiting
		_ = server.Config.Shutdown(t.Context())
	}()
	response, err := server.Client().Post(server.URL, "", strings.NewReader("Action=ReceiveMessage&QueueUrl=q&WaitTimeSeconds=20"))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var got struct{ Error struct{ Code string } }
	if err := xml.NewDecoder(response.Body).Decode(&got); err != nil || got.Error.Code != "ServiceUnavailable" {
		t.Errorf("%s: %+v, %v", response.Status, got, err)
	}
}

func TestSQSIsLoggedCountedAndTraced(t *testing.T) {
	var log syncBuffer
	spans := tracetest.NewSpanRecorder()
	r := newSQSRig(t, withKeys(t), withLog(&log), func(c *Config) {
		c.Tracer = sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)).Tracer("")
	})
	for _, n := range []string{"1", "2", "2"} {
		r.ok("SendMessage", toQueue+`,"MessageBody":"private"`, attempt(n)...)
	}
	r.ok("SendMessageBatch", twoMessages)
	r.ok("PurgeQueue", toQueue)
	r.ok("ReceiveMessage", toQueue)
	r.want("InvalidAction", r.request("private", ""))
	r.want("InvalidAddress", r.request("SendMessage", `"QueueUrl":"/a/b/private"`))
	metrics := do(r.Server, "GET", "/metrics", "", "Authorization", "").Body.String()
	var audited, traced []string
	for line := range strings.Lines(log.String()) {
		var entry struct{ Msg, Operation, Key, Spool, Queue string }
		if json.Unmarshal([]byte(line), &entry) == nil && entry.Msg == "audit" {
			audited = append(audited, entry.Operation+" "+entry.Key+" "+entry.Spool+"/"+entry.Queue)
		}
	}
	for _, span := range spans.Ended() {
		traced = append(traced, fmt.Sprint(span.Name(), span.Attributes()))
	}
	if want := []string{"sqs_create_queue everything default/q", "sqs_create_queue everything default/q:fifo", "sqs_purge_queue everything default/q"}; !slices.Equal(audited, want) {
		t.Errorf("audited %q", audited)
	}
	everything := log.String() + metrics + strings.Join(traced, "\n")
	for _, want := range []string{
		`{operation="sqs_send_message",outcome="ok"} 2`, `{operation="sqs_send_message",outcome="duplicate"} 1`, `{operation="sqs_receive_message",outcome="empty"} 1`,
		`{operation="sqs_unknown",outcome="bad_request"} 1`, `batch_items_total{operation="sqs_send_message_batch",outcome="ok"} 2`,
		"\nspoolraft_sqs_invocation_collisions_total 1", "\nspoolraft_dedup_hits_total 1",
		`"operation":"sqs_send_message","status":200`, "POST AmazonSQS.SendMessageBatch", "messaging.operation.type",
	} {
		if !strings.Contains(everything, want) {
			t.Errorf("nothing has %s", want)
		}
	}
	if strings.Contains(everything, "private") || strings.Contains(everything, "all-key") {
		t.Errorf("a client's text or its key was recorded:\n%s", everything)
	}
}

// TestSQSSpansDoNotKeepRequestBodies checks that a finished span does not refer to the request body.
// Spans wait in a queue while their collector is slow, and the memory budget does not cover that
// queue.
func TestSQSSpansDoNotKeepRequestBodies(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	r := newSQSRig(t, func(c *Config) {
		c.Tracer = sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)).Tracer("")
	})
	var payload weak.Pointer[byte] // points into the body
	r.broker.intercept = func(c *fsm.Command) *fsm.Outcome {
		payload = weak.Make(unsafe.StringData(c.Payload))
		return &fsm.Outcome{}
	}
	r.ok("SendMessage", toQueue+`,"MessageBody":"`+strings.Repeat("x", 1000)+`"`)
	for range 3 { // A sync.Pool keeps its contents for two collections.
		runtime.GC()
	}
	if payload.Value() != nil {
		t.Error("the body is still in memory")
	}
	if ended := spans.Ended(); ended[len(ended)-1].Name() != "POST AmazonSQS.SendMessage" {
		t.Error("the send has no span")
	}
}

// FuzzSQS sends an arbitrary body to an arbitrary action. The response must be well-formed in the
// request's protocol, and must not be a server error.
func FuzzSQS(f *testing.F) {
	for i, action := range sqs.Actions {
		f.Add(uint8(i), `{`+twoMessages+`,"MessageBody":"x","QueueName":"n","SourceArn":"arn:aws:sqs:r:000000000000:q","AttributeNames":["All"],"Tags":{"a":"b"},"TagKeys":["a"],`+
			`"Attributes":{"RedrivePolicy":"{\"deadLetterTargetArn\":\"arn:aws:sqs:r:000000000000:q\",\"maxReceiveCount\":1}"},"NextToken":"YWZ0ZXIvcQ","TaskHandle":"e30="}`)
		f.Add(uint8(i), "Action="+action.Name+"&QueueUrl=q.fifo&QueueName=%00&MessageBody=x&MessageGroupId=g&MessageDeduplicationId=d&ReceiptHandle=%01&Attribute.1.Name=%02")
	}
	f.Fuzz(func(t *testing.T, action uint8, body string) {
		synctest.Test(t, func(t *testing.T) { // Long polls need virtual time.
			r := newSQSRig(t)
			r.ok("SendMessage", oneMessage)
			request, unmarshal := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)), xml.Unmarshal
			if strings.HasPrefix(body, "{") {
				request.Header, unmarshal = sqsRequest(sqs.Actions[int(action)%len(sqs.Actions)].Name, "").Header, json.Unmarshal
			}
			w := httptest.NewRecorder()
			r.SQSHandler().ServeHTTP(w, request)
			if err := unmarshal(w.Body.Bytes(), &struct{}{}); err != nil || w.Code >= http.StatusInternalServerError {
				t.Fatalf("%d %s: %v", w.Code, w.Body, err)
			}
		})
	})
}
