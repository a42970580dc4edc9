package sqs

import (
	"errors"
	"net/url"
	"regexp"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// Each test in this file covers a mistake that users have found in another
// implementation of the SQS protocol.

func TestPitfall01ErrorTypeNamesTheShape(t *testing.T) {
	s := connect(t)
	var got object
	s.call(jsonRequest, "GetQueueUrl", object{"QueueName": "missing"}).decode(t, &got)
	equal[any](t, "__type", got["__type"], "com.amazonaws.sqs#QueueDoesNotExist")
	_, err := s.GetQueueUrl(t.Context(), &sqs.GetQueueUrlInput{QueueName: new("missing")})
	if _, typed := errors.AsType[*types.QueueDoesNotExist](err); !typed {
		t.Errorf("the SDK does not recognize the error: %v", err)
	}
}

func TestPitfall02EveryJSONErrorHasTheQueryErrorHeader(t *testing.T) {
	q := connect(t).standard()
	q.call(jsonRequest, "GetQueueUrl", object{"QueueName": "missing"}).failed(t, "json", noQueue)
	q.call(jsonRequest, "GetQueueUrl", object{"QueueName": "missing"}, "X-Amzn-Query-Mode", "true").failed(t, "json", noQueue)
	q.call(jsonRequest, "Unheard", object{}).failed(t, "json", invalidAction)
	q.call(jsonRequest, "SendMessage", object{"QueueUrl": q.url}).failed(t, "json", missingParameter)
	q.as(token("wrong")).call(jsonRequest, "ListQueues", object{}).failed(t, "json", unknownClient)
}

func TestPitfall03JSONIsAnsweredInJSON(t *testing.T) {
	q := connect(t).standard()
	got := q.call(jsonRequest, "SendMessage", object{"QueueUrl": q.url, "MessageBody": "one"}, "Accept", "text/xml")
	equal(t, "Content-Type", got.header.Get("Content-Type"), jsonType)
	equal[any](t, "MessageId", got.fields(t)["MessageId"], *q.receive(1, "one")[0].MessageId)
}

func TestPitfall04JSONRequestsToTheRootAreRouted(t *testing.T) {
	q := connect(t).standard()
	q.callAt(q.node.sqs+"/", jsonRequest, "SendMessage", object{"QueueUrl": q.url, "MessageBody": "root"}).ok(t)
	q.callAt(*q.url, jsonRequest, "SendMessage", object{"QueueUrl": q.url, "MessageBody": "path"}).ok(t)
	q.receive(10, "root", "path")
}

func textAttribute(dataType, value string) types.MessageAttributeValue {
	return types.MessageAttributeValue{DataType: &dataType, StringValue: &value}
}

func binaryAttribute(dataType string, value ...byte) types.MessageAttributeValue {
	return types.MessageAttributeValue{DataType: &dataType, BinaryValue: value}
}

type messageAttributes = map[string]types.MessageAttributeValue

func TestPitfall05AttributesOfEachTypeHaveAnMD5(t *testing.T) {
	q := connect(t).standard()
	custom := messageAttributes{"s": textAttribute("String.name", "Zoë"), "n": textAttribute("Number.int", "7"), "B": binaryAttribute("Binary.png", 1, 2)}
	for want, attributes := range map[string]messageAttributes{
		"235c5c510d26fb653d073faed50ae77c": {"timestamp": textAttribute("Number", "1493147359900")}, // AWS returned this checksum.
		"a75af2162064b5620e337e05d8ca0cb3": {"n": textAttribute("Number", "1"), "b": binaryAttribute("Binary", 0, 0xff)},
		attributesMD5(custom):              custom,
	} {
		sent := do(t, q.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("body"), MessageAttributes: attributes})
		got := q.receive(1, "body")[0]
		equal(t, "MD5 of the send", sent.MD5OfMessageAttributes, &want)
		equal(t, "MD5 of the receive", got.MD5OfMessageAttributes, &want)
		equal(t, "attributes", got.MessageAttributes, attributes)
	}
}

func TestPitfall06EmptyAttributesHaveNoMD5(t *testing.T) {
	q := connect(t).standard()
	got := q.call(jsonRequest, "SendMessage", object{"QueueUrl": q.url, "MessageBody": "body", "MessageAttributes": object{}, "MessageSystemAttributes": object{}})
	equal(t, "members", keys(got.fields(t)), []string{"MD5OfMessageBody", "MessageId"})
	equal(t, "MD5 of the receive", q.receive(1, "body")[0].MD5OfMessageAttributes, nil)
}

func TestPitfall07BodyMD5IsOfUTF8(t *testing.T) {
	q := connect(t).standard()
	const body = "Grüße, 世界 😀"
	equal(t, "MD5 of the send", *q.send(body).MD5OfMessageBody, hexMD5([]byte(body)))
	equal(t, "MD5 of the receive", *q.receive(1, body)[0].MD5OfBody, hexMD5([]byte(body)))
}

func TestPitfall08QueueURLHasTheHostThatTheClientCalled(t *testing.T) {
	q := connect(t).standard()
	for _, host := range []string{"queues.test:9324", "queues.test", "[::1]:1234"} {
		want := "http://" + host + "/000000000000/" + q.name
		for _, action := range []string{"GetQueueUrl", "CreateQueue"} {
			equal[any](t, action, q.call(jsonRequest, action, object{"QueueName": q.name}, "Host", host).fields(t)["QueueUrl"], want)
		}
		listed := q.call(jsonRequest, "ListQueues", object{"QueueNamePrefix": q.name}, "Host", host).fields(t)
		equal(t, "ListQueues", listed["QueueUrls"].(list)[0], any(want))
	}
}

func TestPitfall09AQueueIsFoundUnderAnyHost(t *testing.T) {
	q := connect(t).standard()
	urls := []string{"https://sqs.eu-west-1.example.test/000000000000/" + q.name, "http://other.test:1/default/" + q.name, q.name}
	for _, u := range urls {
		q.call(jsonRequest, "SendMessage", object{"QueueUrl": u, "MessageBody": u}).ok(t)
	}
	q.receive(10, urls...)
}

func TestPitfall10FIFOSuffixInAPath(t *testing.T) {
	q := connect(t).fifo()
	u, err := url.Parse(*q.url)
	check(t, err)
	equal(t, "path", u.Path, "/000000000000/"+q.name)
	q.callAt(*q.url, queryRequest, "SendMessage", object{"MessageBody": "one", "MessageGroupId": "g"}).ok(t)
	q.receive(1, "one")
}

var uuid = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-[1-8][0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)

func TestPitfall11MessageIDIsAUUID(t *testing.T) {
	s := connect(t)
	seen := map[string]bool{}
	for _, create := range queueKinds {
		q := create(s)
		for _, body := range []string{"one", "two"} {
			id := *q.send(body).MessageId
			if !uuid.MatchString(id) || seen[id] {
				t.Errorf("%s is not a new UUID", id)
			}
			seen[id] = true
			got := q.receive(1, body)[0]
			equal(t, "ID of the receive", *got.MessageId, id)
			q.delete(got)
		}
	}
}

func TestPitfall12StandardQueuesIgnoreAReceiveAttemptID(t *testing.T) {
	q := connect(t).standard()
	q.send("one", "two")
	in := &sqs.ReceiveMessageInput{QueueUrl: q.url, ReceiveRequestAttemptId: new("attempt")}
	equal(t, "first receive", bodies(do(t, q.ReceiveMessage, in).Messages), []string{"one"})
	equal(t, "second receive", bodies(do(t, q.ReceiveMessage, in).Messages), []string{"two"})
}

func TestPitfall13AnEmptyReceiveHasNoMessagesMember(t *testing.T) {
	q := connect(t).standard()
	equal(t, "JSON", q.call(jsonRequest, "ReceiveMessage", object{"QueueUrl": q.url}).fields(t), object{})
	equal(t, "XML", q.query("ReceiveMessage", object{"QueueUrl": q.url}).Children, nil)
}

func TestPitfall14AMadeUpHandleIsInvalid(t *testing.T) {
	s := connect(t)
	other := s.standard()
	other.send("one")
	foreign := other.receive(1, "one")[0]
	for _, create := range queueKinds {
		q := create(s)
		for _, m := range []types.Message{{ReceiptHandle: new("made-up")}, foreign} {
			refused(t, invalidHandle, q.DeleteMessage, q.deleteInput(m))
			refused(t, invalidHandle, q.ChangeMessageVisibility, q.hideInput(m, 0))
		}
	}
	other.awaitCounts(0, 1, 0)
}

func TestPitfall15AMadeUpHandleFailsOnlyItsEntry(t *testing.T) {
	q := connect(t).standard()
	q.send("one")
	good := q.receive(1, "one")[0].ReceiptHandle
	changed := do(t, q.ChangeMessageVisibilityBatch, &sqs.ChangeMessageVisibilityBatchInput{QueueUrl: q.url, Entries: []types.ChangeMessageVisibilityBatchRequestEntry{
		{Id: new("bad"), ReceiptHandle: new("made-up"), VisibilityTimeout: 3600}, {Id: new("good"), ReceiptHandle: good, VisibilityTimeout: 3600}}})
	equal(t, "failed changes", failures(changed.Failed), []string{"bad ReceiptHandleIsInvalid sender"})
	equal(t, "changes", changed.Successful, []types.ChangeMessageVisibilityBatchResultEntry{{Id: new("good")}})
	deleted := do(t, q.DeleteMessageBatch, &sqs.DeleteMessageBatchInput{QueueUrl: q.url, Entries: []types.DeleteMessageBatchRequestEntry{
		{Id: new("bad"), ReceiptHandle: new("made-up")}, {Id: new("good"), ReceiptHandle: good}}})
	equal(t, "failed deletes", failures(deleted.Failed), []string{"bad ReceiptHandleIsInvalid sender"})
	equal(t, "deletes", deleted.Successful, []types.DeleteMessageBatchResultEntry{{Id: new("good")}})
	equal(t, "stored", q.stats().Total, 0)
}

func failures(entries []types.BatchResultErrorEntry) (all []string) {
	for _, e := range entries {
		all = append(all, *e.Id+" "+*e.Code+map[bool]string{true: " sender", false: " server"}[e.SenderFault])
	}
	return all
}

func TestPitfall16AVisibleMessageIsDeletedWithItsLastHandle(t *testing.T) {
	q := connect(t).standard("VisibilityTimeout", "1")
	q.send("one")
	m := q.receive(1, "one")[0]
	q.awaitCounts(1, 0, 0)
	q.delete(m)
	equal(t, "stored", q.stats().Total, 0)
}

func TestPitfall17AFIFOHandleLastsAsLongAsItsVisibilityTimeout(t *testing.T) {
	const timeout = 2 * time.Second
	q := connect(t).fifo("VisibilityTimeout", "2")
	q.send("one")
	m := q.receive(1, "one")[0]
	q.awaitCounts(1, 0, 0)
	refused(t, invalidValue, q.DeleteMessage, q.deleteInput(m))

	await.Until(t, "an extension that arrives before the timeout", func() bool {
		start := time.Now()
		m = q.next("one")
		q.hide(3600, m)
		inTime := time.Since(start) < timeout
		if !inTime {
			q.hide(0, m)
		}
		return inTime
	})
	q.elapse(timeout)
	q.delete(m)
	equal(t, "stored", q.stats().Total, 0)
}

func TestPitfall18ALongPollEndsWhenAMessageBecomesVisible(t *testing.T) {
	q := connect(t).standard()
	do(t, q.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("late"), DelaySeconds: 2})
	got := do(t, q.ReceiveMessage, q.receiveInput(1, 20)).Messages
	if len(got) != 1 {
		t.Fatal("the end of a delay did not end the long poll")
	}
	woken := q.poll(1)
	q.hide(0, got[0])
	equal(t, "after a visibility timeout of 0", woken(), []string{"late"})
}

func TestPitfall19WaitTimeZeroIsAllowed(t *testing.T) {
	q := connect(t).standard("ReceiveMessageWaitTimeSeconds", "20")
	// If the receive wrongly used the queue's wait time, it would return this message.
	do(t, q.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("late"), DelaySeconds: 19})
	equal(t, "response", q.call(jsonRequest, "ReceiveMessage", object{"QueueUrl": q.url, "WaitTimeSeconds": 0}).fields(t), object{})
}

func TestPitfall20DeduplicationOutlivesTheMessage(t *testing.T) {
	q := connect(t).fifo()
	first := q.send("once")
	q.delete(q.receive(1, "once")...)
	again := q.send("once")
	equal(t, "MessageId", again.MessageId, first.MessageId)
	equal(t, "SequenceNumber", again.SequenceNumber, first.SequenceNumber)
	q.receive(1)
}

func TestPitfall21OneReceiveHasSeveralMessagesOfAGroup(t *testing.T) {
	q := connect(t).fifo()
	q.send("1", "2", "3", "4")
	q.receive(3, "1", "2", "3")
}

func TestPitfall22AGroupInFlightGoesToNoOtherConsumer(t *testing.T) {
	q := connect(t).fifo()
	q.send("1", "2", "3")
	first := q.receive(1, "1")
	for _, n := range q.cluster.nodes {
		q.through(q.at(n)).receive(10)
	}
	q.sendTo(new("other"), "other")
	q.receive(10, "other")
	q.delete(first...)
	q.receive(10, "2", "3")
}

func TestPitfall23ADelayedMessageDoesNotBlockEarlierOnes(t *testing.T) {
	q := connect(t).fifo()
	q.send("early")
	q.set("DelaySeconds", "900")
	q.send("delayed")
	q.receive(10, "early")
	q.awaitCounts(0, 1, 1)
}

func TestPitfall24ARedrivenMessageIsNotDeadAgain(t *testing.T) {
	s := connect(t)
	for kind, create := range queueKinds {
		s.run(kind, func(s *session) {
			dead := create(s)
			q := create(s, "RedrivePolicy", dead.policy(2))
			q.send("poison")
			q.exhaust("poison", 2)
			dead.awaitCounts(1, 0, 0)
			do(s, s.StartMessageMoveTask, &sqs.StartMessageMoveTaskInput{SourceArn: dead.arn()})
			m := q.next("poison")
			equal(s, "receive count", m.Attributes["ApproximateReceiveCount"], "1")
			q.hide(0, m)
			q.next("poison")
			equal(s, "dead letters", dead.stats().Total, 0)
		})
	}
}

// exhaust receives a message several times without deleting it.
func (q *queue) exhaust(body string, times int) {
	q.Helper()
	for range times {
		q.hide(0, q.next(body))
	}
}

func TestPitfall25AttributesAreReadAsWritten(t *testing.T) {
	s := connect(t)
	dead := s.fifo()
	written := []string{
		"VisibilityTimeout", "0", "DelaySeconds", "900", "MaximumMessageSize", "1024", "MessageRetentionPeriod", "1209600",
		"ReceiveMessageWaitTimeSeconds", "20", "ContentBasedDeduplication", "false", "DeduplicationScope", "messageGroup",
		"FifoThroughputLimit", "perMessageGroupId", "KmsMasterKeyId", "alias/orders", "KmsDataKeyReusePeriodSeconds", "600",
		"RedrivePolicy", dead.policy(5), "RedriveAllowPolicy", `{"redrivePermission":"denyAll"}`,
		"Policy", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":["sqs:SendMessage"],"Resource":"a<b"}]}`,
	}
	created, changed := s.fifo(written...), s.fifo()
	changed.set(written...)
	for _, q := range []*queue{created, changed} {
		for _, n := range s.cluster.nodes {
			got := q.through(s.at(n)).attributes()
			for name, want := range pairs(written...) {
				equal(t, name, got[name], want)
			}
		}
	}
	changed.set("RedrivePolicy", "", "Policy", "")
	for _, name := range []string{"RedrivePolicy", "Policy"} {
		if value, there := changed.attributes()[name]; there {
			t.Errorf("%s is %q after it was removed", name, value)
		}
	}
}
