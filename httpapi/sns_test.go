package httpapi

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
)

const (
	snsARN        = "arn:aws:sns:us-east-1:000000000000:"
	toTopic       = "&TopicArn=" + snsARN + "t"
	toFIFOTopic   = toTopic + ".fifo"
	toResource    = "&ResourceArn=" + snsARN + "t"
	sqsEndpoint   = "&Protocol=sqs&Endpoint=arn:aws:sqs:us-east-1:000000000000:"
	toDeadLetters = `{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:dead"}`
	onePublish    = "Publish" + toTopic + "&Message=x"
)

// newSNSRig adds the topics t and t.fifo to the queues of [newSQSRig], and subscribes q to t.
func newSNSRig(t testing.TB, change ...func(*Config)) (r *sqsRig, subscription string) {
	r = newSQSRig(t, change...)
	r.wantSNS("", "CreateTopic&Name=t")
	r.wantSNS("", "CreateTopic&Name=t.fifo"+snsAttribute("FifoTopic", "true"))
	return r, "&SubscriptionArn=" + r.wantSNS("", "Subscribe"+toTopic+sqsEndpoint+"q").all("SubscriptionArn")[0]
}

func snsAttribute(name, value string) string {
	return "&Attributes.entry.1.key=" + name + "&Attributes.entry.1.value=" + url.QueryEscape(value)
}

func snsMessageAttribute(n int, name, dataType, value string) string {
	return fmt.Sprintf("&MessageAttributes.entry.%d.Name=%s&MessageAttributes.entry.%[1]d.Value.DataType=%[3]s&MessageAttributes.entry.%[1]d.Value.StringValue=%[4]s",
		n, name, dataType, url.QueryEscape(value))
}

// numbered repeats a text n times, and replaces # in each repetition with its number, starting at 1.
func numbered(n int, text string) (all string) {
	for i := range n {
		all += strings.ReplaceAll(text, "#", fmt.Sprint(i+1))
	}
	return all
}

type snsResponse struct {
	status int
	body   string
}

// all returns the texts of the elements with this name.
func (r snsResponse) all(element string) (texts []string) {
	for _, match := range regexp.MustCompile("<"+element+">([^<]*)</").FindAllStringSubmatch(r.body, -1) {
		texts = append(texts, match[1])
	}
	return texts
}

// sns sends an action with its parameters. The response must be well-formed XML.
func (r *sqsRig) sns(form string, h ...string) snsResponse {
	r.t.Helper()
	request, w := httptest.NewRequest(http.MethodPost, "/", strings.NewReader("Version=2010-03-31&Action="+form)), httptest.NewRecorder()
	request.Header.Set("X-Amz-Security-Token", "all-key")
	for pair := range slices.Chunk(h, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	r.SQSHandler().ServeHTTP(w, request)
	if err := xml.Unmarshal(w.Body.Bytes(), &struct{}{}); err != nil {
		r.t.Errorf("a malformed response (%v): %.300s", err, w.Body)
	}
	return snsResponse{w.Code, w.Body.String()}
}

// wantSNS requires a status and an error code, such as "404 NotFound", or success if want is "".
func (r *sqsRig) wantSNS(want, form string, h ...string) snsResponse {
	r.t.Helper()
	response, got := r.sns(form, h...), ""
	if response.status != http.StatusOK {
		got = fmt.Sprint(response.status, " ", strings.Join(response.all("Code"), ""))
	}
	if got != want || !strings.Contains(response.body, `xmlns="http://sns.amazonaws.com/doc/2010-03-31/"`) {
		r.t.Errorf("%.200s: got %d %.400s, want %s", form, response.status, response.body, cmp.Or(want, "success"))
	}
	return response
}

// snsRequests maps each expected outcome to the requests that must produce it. In a request, SUBSCRIPTION
// is a placeholder for the ARN of a subscription.
var snsRequests = map[string][]string{
	"": {
		"CreateTopic&Name=" + strings.Repeat("n", 256) + "&Tags=&DataProtectionPolicy={}",
		"CreateTopic&Name=t" + snsAttribute("FifoTopic", "False"),
		"CreateTopic&Name=t" + snsAttribute("MaximumMessageSize", "262144"),
		"CreateTopic&Name=t.fifo",
		"CreateTopic&Name=logged" + snsAttribute("SQSSuccessFeedbackSampleRate", "100"),
		"SetTopicAttributes" + toTopic + "&AttributeName=Policy",
		"DeleteTopic" + toTopic + "-missing",
		"Unsubscribe&SubscriptionArn=" + snsARN + "missing:0f8fad5b-d9cb-469f-a165-70867728950e",
		"Subscribe" + toFIFOTopic + sqsEndpoint + "q",
		"Subscribe" + toTopic + sqsEndpoint + "q" + snsAttribute("FilterPolicy", "{ }"),
		"Publish&TargetArn=" + snsARN + "t&Message=x&Subject=" + strings.Repeat("é", 100),
		"Publish" + toTopic + "&Message=" + strings.Repeat("x", 256<<10),
		onePublish + numbered(32, strings.ReplaceAll(snsMessageAttribute(0, "a0", "String", "x"), "0", "#")),
		onePublish + snsMessageAttribute(1, "a", "String.Array", `["a", 1, true, null]`),
		"Publish" + toTopic + `&MessageStructure=json&Message={"default":"x","sqs":1}`,
		"Subscribe" + toTopic + sqsEndpoint + "missing",
		"Publish" + toTopic + `&MessageStructure=json&Message={"default":"x","default":"y"}`,
		"UntagResource" + toResource + "&TagKeys.member.1=missing",
	},
	"400 InvalidParameter": {
		"CreateTopic", "CreateTopic&Name=a.b", "CreateTopic&Name=a:fifo", "CreateTopic&Name=" + strings.Repeat("n", 252) + ".fifo",
		"CreateTopic&Name=new.fifo",
		"CreateTopic&Name=new" + snsAttribute("FifoTopic", "true"),
		"CreateTopic&Name=new" + snsAttribute("ContentBasedDeduplication", "true"),
		"CreateTopic&Name=new" + snsAttribute("Owner", "1"),
		"CreateTopic&Name=new" + snsAttribute("Policy", "["),
		"CreateTopic&Name=new" + snsAttribute("DisplayName", "\x01"),
		"CreateTopic&Name=new" + snsAttribute("ArchivePolicy", `{"MessageRetentionPeriod":"1"}`),
		`CreateTopic&Name=new&DataProtectionPolicy={"a":1}`,
		"CreateTopic&Name=t" + snsAttribute("DisplayName", "other"),
		"SetTopicAttributes" + toTopic + "&AttributeName=FifoTopic&AttributeValue=false",
		"SetTopicAttributes" + toFIFOTopic + "&AttributeName=FifoTopic&AttributeValue=false",
		"SetTopicAttributes" + toTopic + "&AttributeName=MaximumMessageSize&AttributeValue=1023",
		"GetTopicAttributes", "GetTopicAttributes&TopicArn=t", "GetTopicAttributes&TopicArn=arn:aws:sqs:r:000000000000:t",
		"ListTopics&NextToken=x", "ListSubscriptionsByTopic" + toTopic + "&NextToken=x",
		"Subscribe" + toTopic + "&Protocol=email&Endpoint=a",
		"Subscribe" + toTopic + "&Protocol=sqs&Endpoint=/000000000000/q",
		"Subscribe" + toFIFOTopic + sqsEndpoint + "q.fifo" + snsAttribute("RedrivePolicy", toDeadLetters),
		`SetSubscriptionAttributes SUBSCRIPTION&AttributeName=RedrivePolicy&AttributeValue={"deadLetterTargetArn":"dead"}`,
		"SetSubscriptionAttributes SUBSCRIPTION&AttributeName=RawMessageDelivery&AttributeValue=",
		"Subscribe" + toTopic + sqsEndpoint + "q.fifo",
		"Subscribe" + toFIFOTopic + sqsEndpoint + "q.fifo" + snsAttribute("FilterPolicy", `{"a":{"b":[1]}}`),
		"Subscribe" + toFIFOTopic + sqsEndpoint + "q.fifo" + snsAttribute("ReplayPolicy", `{"a":1}`),
		"SetSubscriptionAttributes SUBSCRIPTION&AttributeName=RawMessageDelivery&AttributeValue=yes",
		`SetSubscriptionAttributes SUBSCRIPTION&AttributeName=FilterPolicy&AttributeValue={"a":"b"}`,
		"SetSubscriptionAttributes SUBSCRIPTION&AttributeName=Endpoint&AttributeValue=a",
		"Unsubscribe&SubscriptionArn=" + snsARN + "t",
		"Publish&Message=x", "Publish&Message=x&PhoneNumber=1", "Publish" + toTopic, onePublish + "%FF",
		onePublish + "&TargetArn=" + snsARN + "t.fifo",
		"Publish" + toTopic + "&Message=" + strings.Repeat("x", 256<<10-7) + snsMessageAttribute(1, "a", "String", "x"),
		onePublish + "&Subject=", onePublish + "&Subject=a%0Ab", onePublish + "&Subject=" + strings.Repeat("x", 101),
		onePublish + "&MessageGroupId=a+b", onePublish + "&MessageDeduplicationId=d", onePublish + "&MessageStructure=json", onePublish + "&MessageStructure=xml",
		"Publish" + toTopic + `&MessageStructure=json&Message={"default":1,"sqs":"x"}`,
		"PublishBatch" + toTopic + snsEntries(3, "x") + "&PublishBatchRequestEntries.member.2.MessageStructure=json",
		"Publish" + toFIFOTopic + "&Message=x&MessageDeduplicationId=d", "Publish" + toFIFOTopic + "&Message=x&MessageGroupId=g",
		"PublishBatch" + toFIFOTopic + snsEntries(1, "x"),
		"TagResource" + toResource + "&Tags.member.1.Key=aws:a&Tags.member.1.Value=",
		"TagResource" + toResource + numbered(2, "&Tags.member.#.Key=a&Tags.member.#.Value=#"),
	},
	"400 ParameterValueInvalid": {
		onePublish + snsMessageAttribute(1, "AWS.a", "String", "x"),
		onePublish + snsMessageAttribute(1, "a", "Text", "x"),
		onePublish + snsMessageAttribute(1, "a", "String", ""),
		onePublish + snsMessageAttribute(1, "a", "Number", "x"),
		onePublish + snsMessageAttribute(1, "a", "String.Array", "null"),
		onePublish + snsMessageAttribute(1, "a", "String.Array", "[ [1]]"),
		onePublish + numbered(33, strings.ReplaceAll(snsMessageAttribute(0, "a0", "String", "x"), "0", "#")),
	},
	"404 NotFound": {
		"Publish&Message=x" + toTopic + "2", "GetTopicAttributes" + toTopic + "2", "ListSubscriptionsByTopic" + toTopic + "2",
		"Subscribe" + sqsEndpoint + "q" + toTopic + "2", "SetTopicAttributes&AttributeName=Policy" + toTopic + "2",
		"Publish&Message=x&TopicArn=arn:aws:sns:us-east-1:123456789012:t", "Publish&Message=x&TopicArn=arn:aws:sns:us-east-1:missing:t",
		"GetSubscriptionAttributes&SubscriptionArn=" + snsARN + "t:0f8fad5b-d9cb-469f-a165-70867728950e",
	},
	"404 ResourceNotFound":             {"ListTagsForResource" + toResource + "2", "TagResource" + toResource + "2", "UntagResource" + toResource + "2"},
	"400 TagLimitExceeded":             {"TagResource" + toResource + numbered(51, "&Tags.member.#.Key=#&Tags.member.#.Value=")},
	"400 EmptyBatchRequest":            {"PublishBatch" + toTopic + "&PublishBatchRequestEntries="},
	"400 TooManyEntriesInBatchRequest": {"PublishBatch" + toTopic + snsEntries(11, "x")},
	"400 BatchRequestTooLong":          {"PublishBatch" + toTopic + snsEntries(2, strings.Repeat("x", 128<<10+1))},
	"400 InvalidBatchEntryId":          {"PublishBatch" + toTopic + "&PublishBatchRequestEntries.member.1.Id=a.b"},
	"400 BatchEntryIdsNotDistinct":     {"PublishBatch" + toTopic + numbered(2, "&PublishBatchRequestEntries.member.#.Id=a")},
	"400 InvalidAction":                {"CreatePlatformApplication", "AddPermission", "GetCallerIdentity"},
}

func snsEntries(n int, message string) string {
	return numbered(n, "&PublishBatchRequestEntries.member.#.Id=#&PublishBatchRequestEntries.member.#.Message="+message)
}

func TestSNSValidation(t *testing.T) {
	r, subscription := newSNSRig(t)
	for want, forms := range snsRequests {
		for _, form := range forms {
			before := r.stored("q")
			r.wantSNS(want, strings.Replace(form, " SUBSCRIPTION", subscription, 1))
			if published := want == "" && strings.HasPrefix(form, "Publish"); (r.stored("q") > before) != published {
				t.Errorf("after %.200s the queue has %d messages instead of %d", form, r.stored("q"), before)
			}
		}
	}
}

// SQS clients may send any value in the Version parameter. Their requests must work
// even if the value is the API version of SNS or STS.
func TestSQSActionsAcceptTheVersionOfAnotherService(t *testing.T) {
	r := newSQSRig(t)
	for i, version := range []string{"2010-03-31", "2011-06-15"} {
		got := r.sns("SendMessage&QueueUrl=q&MessageBody=x&Version=" + version)
		if !strings.Contains(got.body, `<SendMessageResponse xmlns="http://queue.amazonaws.com/`) || r.stored("q") != uint64(i+1) {
			t.Errorf("with the version %s, a send got %d %s", version, got.status, got.body)
		}
	}
}

func TestSNSFIFOBatchContinuesAfterAMessageThatMatchesNothing(t *testing.T) {
	r, _ := newSNSRig(t)
	r.broker.intercept = func(c *fsm.Command) *fsm.Outcome {
		sends := c.Sends()
		i := slices.IndexFunc(sends, func(s fsm.Command) bool { return s.Payload == "2" || s.Payload == "4" })
		if i < 0 {
			return nil
		}
		var stored fsm.Result
		if i > 0 {
			stored = r.broker.apply(fsm.SendInOrder(sends[:i]))
		}
		return &fsm.Outcome{Result: fsm.Result{Code: fsm.CodeNoSubscription, Sent: stored.Sent}}
	}
	r.wantSNS("", "Subscribe"+toFIFOTopic+sqsEndpoint+"q.fifo")
	const entry = "&PublishBatchRequestEntries.member.#."
	got := r.wantSNS("", "PublishBatch"+toFIFOTopic+numbered(5, entry+"Id=#"+entry+"Message=#"+entry+"MessageGroupId=g"+entry+"MessageDeduplicationId=#"))
	if !slices.Equal(got.all("Id"), []string{"1", "3", "5", "2", "4"}) || len(got.all("Code")) != 2 || r.stored("q:fifo") != 3 {
		t.Errorf("%d messages are stored after %s", r.stored("q:fifo"), got.body)
	}
}

func TestSNSErrorsHaveThePhrasesThatProgramsMatch(t *testing.T) {
	r, _ := newSNSRig(t)
	account := func(id string) string {
		return "Subscribe" + toFIFOTopic + sqsEndpoint + "q" + snsAttribute("FilterPolicy", `{"account":[`+id+`]}`)
	}
	r.wantSNS("", account("1234567890123456789"))
	for form, want := range map[string]string{
		account("1234567890123456788"):                                 "Subscription already exists with different attributes",
		"CreateTopic&Name=t" + snsAttribute("DisplayName", "x"):        "Topic already exists with different attributes",
		"CreateTopic&Name=t&Tags.member.1.Key=a&Tags.member.1.Value=b": "Topic already exists with different tags",
		"GetTopicAttributes" + toTopic + "2":                           "Topic does not exist",
		"Subscribe" + toTopic + "&Protocol=https&Endpoint=x":           "spoolraft work --url",
	} {
		if got := r.sns(form); !strings.Contains(got.body, want) {
			t.Errorf("%s: got %s, want %s", form, got.body, want)
		}
	}
}

func TestSNSKeepsIdentifiersAsTheyWereGiven(t *testing.T) {
	r := newSQSRig(t, func(c *Config) { c.SQS.Account = "012345678901" })
	const topic, queue = "arn:aws-cn:sns:cn-north-1:012345678901:t", "arn:aws-cn:sqs:cn-northwest-1:012345678901:q"
	created := r.wantSNS("", "CreateTopic&Name=t").all("TopicArn")
	subscription := r.wantSNS("", "Subscribe&Protocol=sqs&TopicArn="+topic+"&Endpoint="+queue).all("SubscriptionArn")[0]
	listed := r.wantSNS("", "ListSubscriptions")
	got := slices.Concat(created, listed.all("TopicArn"), listed.all("Endpoint"), listed.all("SubscriptionArn"))
	if want := []string{"arn:aws:sns:us-east-1:012345678901:t", topic, queue, subscription}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	r.wantSNS("", "Publish&Message=x&TopicArn="+topic)
	r.wantSNS("", "DeleteTopic"+toTopic)
	body := r.ok("ReceiveMessage", `"QueueUrl":"/012345678901/q"`).Messages[0].Body
	if !strings.Contains(body, `"TopicArn":"`+topic+`"`) || !strings.Contains(body, "SubscriptionArn="+subscription+`"`) {
		t.Errorf("the notification is %s", body)
	}
}

func TestSNSSubscriptionsDecideHowCopiesAreStored(t *testing.T) {
	for _, subscribedAt := range []fsm.Version{fsm.Topics, fsm.LastVersion} {
		r := newSQSRigAt(t, subscribedAt)
		r.wantSNS("", "CreateTopic&Name=t.fifo"+snsAttribute("FifoTopic", "true"))
		r.ok("CreateQueue", `"QueueName":"dead"`)
		r.ok("CreateQueue", `"QueueName":"gone"`)
		r.wantSNS("", "Subscribe"+toFIFOTopic+sqsEndpoint+"q")
		r.wantSNS("", "Subscribe"+toFIFOTopic+sqsEndpoint+"gone"+snsAttribute("RedrivePolicy", toDeadLetters))
		r.ok("DeleteQueue", `"QueueUrl":"gone"`)
		r.upgrade()
		for _, id := range []string{"1", "2"} {
			r.wantSNS("", "Publish"+toFIFOTopic+"&Message=x&MessageGroupId=g&MessageDeduplicationId="+id)
			for _, queue := range []string{"q", "dead"} {
				if got := r.ok("ReceiveMessage", `"AttributeNames":["All"],"QueueUrl":"`+queue+`"`).Messages; len(got) != 1 || got[0].Attributes["MessageGroupId"] != "" {
					t.Errorf("subscribed at version %d: after publish %s, %s delivered %+v", subscribedAt, id, queue, got)
				}
			}
			r.broker.intercept = func(c *fsm.Command) *fsm.Outcome {
				if c.Op == fsm.OpSubscribe {
					t.Error("a second publish rewrote a subscription")
				}
				return nil
			}
		}
	}
}

func TestSNSSubscribingAgainAppliesAnEarlierRedrivePolicy(t *testing.T) {
	r := newSQSRigAt(t, fsm.Topics)
	r.wantSNS("", "CreateTopic&Name=t")
	r.ok("CreateQueue", `"QueueName":"dead"`)
	form := "Subscribe" + toTopic + sqsEndpoint + "q" + snsAttribute("RedrivePolicy", toDeadLetters)
	r.wantSNS("", form)
	r.upgrade()
	r.wantSNS("", form)
	r.ok("DeleteQueue", `"QueueUrl":"q"`)
	r.broker.apply(fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: "t", Payload: "native"})
	if got := r.ok("ReceiveMessage", `"QueueUrl":"dead"`).Messages; len(got) != 1 {
		t.Errorf("the dead-letter queue delivered %+v", got)
	}
}

func TestSNSProgramStartsTwiceOnANativeTopic(t *testing.T) {
	r := newSQSRig(t)
	r.broker.apply(fsm.Command{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: "t"})
	for range 2 {
		r.wantSNS("", "CreateTopic&Name=t&Tags.member.1.Key=a&Tags.member.1.Value=b")
		r.wantSNS("", "SetTopicAttributes"+toTopic+"&AttributeName=DisplayName&AttributeValue=x")
	}
}

func TestSNSReportsTheConditionsOfTheCluster(t *testing.T) {
	r, _ := newSNSRig(t)
	for want, outcome := range map[string]fsm.Outcome{
		"500 InternalError":      {Err: fsm.ErrUnknown},
		"503 ServiceUnavailable": {Err: fsm.ErrNotApplied},
		"400 Throttling":         {Result: fsm.Result{Code: fsm.CodeSpoolFull, Quota: fsm.QuotaMessages}},
		"403 AuthorizationError": {Result: fsm.Result{Code: fsm.CodeSpoolSuspended}},
	} {
		proposals := 0
		r.broker.intercept = func(*fsm.Command) *fsm.Outcome { proposals++; return &outcome }
		if r.wantSNS(want, onePublish); proposals != 1 {
			t.Errorf("%s: the publish was proposed %d times", want, proposals)
		}
		r.wantSNS(want, "PublishBatch"+toTopic+snsEntries(2, "x"), attempt("1")...)
	}
}

func TestSNSDoesNotRejectBecauseOfALaggingState(t *testing.T) {
	r, _ := newSNSRig(t)
	r.broker.lagging = r.broker.machine.ImageAt(r.broker.nowMs)
	r.broker.apply(fsm.Command{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: "t2", Metadata: &fsm.Metadata{Text: "{}"}})
	r.broker.apply(fsm.Command{Op: fsm.OpUpdateTopic, Spool: fsm.DefaultSpool, Topic: "t", Metadata: &fsm.Metadata{Revision: 1, Text: `{"attributes":{"MaximumMessageSize":"300000"}}`}})
	r.wantSNS("", "Publish&Message=x"+toTopic+"2")
	r.wantSNS("", "Publish"+toTopic+"&Message="+strings.Repeat("x", 300_000))
}

func TestSNSRetriesMustHaveTheSameContent(t *testing.T) {
	r, _ := newSNSRig(t)
	const form = "Publish" + toTopic + `&Message={"default":"x"}`
	first := r.wantSNS("", form, attempt("1")...).all("MessageId")
	if retry := r.wantSNS("", form, attempt("2")...).all("MessageId"); !slices.Equal(retry, first) || r.stored("q") != 1 {
		t.Errorf("the retry got %s instead of %s, and %d messages are stored", retry, first, r.stored("q"))
	}
	r.wantSNS("", form+"&Subject=s", attempt("3")...)
	r.wantSNS("", form+"&MessageStructure=json", attempt("4")...)
	if got := r.stored("q"); got != 3 {
		t.Errorf("%d messages are stored, want 3", got)
	}
}

func TestSNSNeedsAdminOnlyToChangeSomething(t *testing.T) {
	r, subscription := newSNSRig(t, withKeys(t))
	const denied = "403 AuthorizationError"
	for form, want := range map[string][3]string{ // Each value lists the outcomes for a key with the read, send and receive scope, in that order.
		"CreateTopic&Name=t":                          {denied, "", ""},
		"CreateTopic&Name=new":                        {denied, denied, denied},
		"Subscribe" + toTopic + sqsEndpoint + "q":     {denied, denied, ""},
		"Subscribe" + toFIFOTopic + sqsEndpoint + "q": {denied, denied, denied},
		"Unsubscribe" + subscription:                  {denied, denied, denied},
		"DeleteTopic" + toTopic:                       {denied, denied, denied},
		"GetSubscriptionAttributes" + subscription:    {},
		onePublish: {denied, "", denied},
	} {
		for i, key := range []string{"read-key", "send-key", "recv-key"} {
			r.wantSNS(want[i], form, "X-Amz-Security-Token", key)
		}
	}
}

func TestSNSListingsHavePagesOfAHundred(t *testing.T) {
	r, _ := newSNSRig(t)
	r.broker.apply(fsm.Command{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: "hidden:name"})
	for i := range 150 {
		r.wantSNS("", fmt.Sprint("CreateTopic&Name=n", i))
		r.wantSNS("", fmt.Sprint("Subscribe&TopicArn=", snsARN, "n", i, sqsEndpoint, "q"))
	}
	for action, total := range map[string]int{"ListTopics": 152, "ListSubscriptions": 151} {
		first := r.wantSNS("", action+"&NextToken=")
		second := r.wantSNS("", action+"&NextToken="+strings.Join(first.all("NextToken"), ""))
		all := slices.Concat(first.all("TopicArn"), second.all("TopicArn"))
		if len(first.all("TopicArn")) != 100 || second.all("NextToken") != nil || len(all) != total || len(slices.Compact(all)) != total {
			t.Errorf("%s returned %d and then %d items", action, len(first.all("TopicArn")), len(second.all("TopicArn")))
		}
	}
}

// A MessageGroupId in a send to a standard queue becomes the message's tenant. A stored message may have it
// in its protocol data instead.
func TestSQSGroupBecomesTheTenant(t *testing.T) {
	r := newSQSRig(t)
	r.broker.apply(fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: "x", Envelope: fsm.Envelope{}.WithProtocolData("g\x06stored")})
	var sent []fsm.Command
	r.broker.intercept = func(c *fsm.Command) *fsm.Outcome { sent = append(sent, *c); return nil }
	r.ok("SendMessage", oneMessage+`,"MessageGroupId":"sent"`)
	if tenant := sent[0].Envelope.Tenant(); tenant != "sent" {
		t.Errorf("the send has the tenant %q", tenant)
	}
	const receive = `,"MaxNumberOfMessages":10,"AttributeNames":["All"]`
	var groups []string
	for _, m := range r.ok("ReceiveMessage", toQueue+receive).Messages {
		groups = append(groups, m.Attributes["MessageGroupId"])
	}
	if !slices.Equal(groups, []string{"stored", "sent"}) {
		t.Errorf("received the groups %q", groups)
	}

	sent[0].Queue = "q:fifo"
	r.broker.apply(sent[0])
	if m := r.ok("ReceiveMessage", `"QueueUrl":"q.fifo"`+receive).Messages[0]; m.Attributes["MessageGroupId"] != m.MessageID {
		t.Errorf("a FIFO queue reports a tenant as the group %q", m.Attributes["MessageGroupId"])
	}
}

// FuzzSNS sends arbitrary parameters to an arbitrary action, and then receives from the subscribed queue.
// Every response must be well-formed and must not be a server error.
func FuzzSNS(f *testing.F) {
	for _, action := range sqs.OtherActions {
		f.Add(action.Name + " SUBSCRIPTION" + toTopic + "&Name=n&Message=%01&AttributeName=FilterPolicy&AttributeValue={}" + snsEntries(1, "x"))
	}
	for _, forms := range snsRequests {
		for _, form := range forms {
			if len(form) < 300 {
				f.Add(form)
			}
		}
	}
	f.Fuzz(func(t *testing.T, form string) {
		if strings.Contains(form, "Receive") { // A ReceiveMessage could be handled as an SQS action and start a long poll.
			return
		}
		r, subscription := newSNSRig(t)
		for _, form := range []string{strings.Replace(form, " SUBSCRIPTION", subscription, 1), "GetSubscriptionAttributes" + subscription} {
			if got := r.sns(form); got.status >= http.StatusInternalServerError {
				t.Fatalf("%d %s", got.status, got.body)
			}
		}
		r.ok("ReceiveMessage", toQueue)
	})
}
