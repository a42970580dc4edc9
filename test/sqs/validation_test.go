package sqs

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

type invalidRequest struct {
	action     string
	parameters object
	want       apiError
}

// rejects checks that each request fails in both protocols. If a request has no QueueUrl, rejects adds the
// URL of q.
func (q *queue) rejects(requests ...invalidRequest) {
	for _, r := range requests {
		parameters := object{"QueueUrl": q.url}
		maps.Copy(parameters, r.parameters)
		for name, p := range protocols {
			q.run(fmt.Sprintf("%s/%s/%.100s", name, r.action, toJSON(r.parameters)), func(s *session) {
				s.call(p, r.action, parameters).failed(s, name, r.want)
			})
		}
	}
}

func numbered[T any](n int, value T) object {
	all := object{}
	for i := range n {
		all[fmt.Sprint("n", i)] = value
	}
	return all
}

func TestInvalidQueuesAreRejected(t *testing.T) {
	s, _ := connect(t).inNewSpool("")
	q, fifo := s.standard(), s.fifo()
	before := q.attributes()
	for _, name := range []string{"a b", "a.b", "a:fifo", "é", "a/b", strings.Repeat("a", 81), "plain.fifo"} {
		q.rejects(invalidRequest{"CreateQueue", object{"QueueName": name}, invalidValue})
	}
	for _, name := range []string{"no-suffix", ".fifo", strings.Repeat("a", 76) + ".fifo"} {
		q.rejects(invalidRequest{"CreateQueue", object{"QueueName": name, "Attributes": object{"FifoQueue": "true"}}, invalidValue})
	}
	missing := strings.Replace(*q.arn(), q.name, "missing", 1)
	for want, attributes := range map[apiError][]object{
		attributeName: {{"Unknown": "1"}, {"visibilitytimeout": "1"}, {"QueueArn": "x"}, {"ApproximateNumberOfMessages": "1"},
			{"ContentBasedDeduplication": "true"}, {"DeduplicationScope": "queue"}, {"FifoThroughputLimit": "perQueue"}},
		attributeValue: {{"VisibilityTimeout": "-1"}, {"VisibilityTimeout": "43201"}, {"VisibilityTimeout": "soon"}, {"DelaySeconds": "901"},
			{"DelaySeconds": "1.5"}, {"MaximumMessageSize": "1023"}, {"MaximumMessageSize": "1048577"}, {"MessageRetentionPeriod": "59"},
			{"MessageRetentionPeriod": "1209601"}, {"ReceiveMessageWaitTimeSeconds": "21"}, {"KmsDataKeyReusePeriodSeconds": "59"},
			{"SqsManagedSseEnabled": "maybe"}, {"Policy": "not JSON"}},
		invalidValue: {{"RedrivePolicy": "not JSON"}, {"RedrivePolicy": `{"maxReceiveCount": 1}`}, {"RedrivePolicy": fifo.policy(1)},
			{"RedrivePolicy": toJSON(object{"deadLetterTargetArn": missing, "maxReceiveCount": 1})},
			{"RedrivePolicy": s.create("dead").policy(0)}, {"RedrivePolicy": s.create("dead").policy(1001)}},
	} {
		for _, a := range attributes {
			q.rejects(invalidRequest{"CreateQueue", object{"QueueName": "new", "Attributes": a}, want},
				invalidRequest{"SetQueueAttributes", object{"Attributes": a}, want})
		}
	}
	q.rejects([]invalidRequest{
		{"CreateQueue", nil, missingParameter},
		{"GetQueueUrl", nil, missingParameter},
		{"SetQueueAttributes", nil, missingParameter},
		{"SetQueueAttributes", object{"Attributes": object{"FifoQueue": "true"}}, attributeName},
		{"SetQueueAttributes", object{"Attributes": object{"DelaySeconds": "1", "VisibilityTimeout": "-1"}}, attributeValue},
		{"GetQueueAttributes", object{"AttributeNames": list{"Unknown"}}, attributeName},
		{"ListQueues", object{"MaxResults": 0}, invalidValue},
		{"ListQueues", object{"MaxResults": 1001}, invalidValue},
		{"ListDeadLetterSourceQueues", object{"MaxResults": 1001}, invalidValue},
		{"TagQueue", nil, missingParameter},
		{"TagQueue", object{"Tags": numbered(51, "v")}, invalidValue},
		{"TagQueue", object{"Tags": object{strings.Repeat("k", 129): "v"}}, invalidValue},
		{"TagQueue", object{"Tags": object{"k": strings.Repeat("v", 257)}}, invalidValue},
		{"UntagQueue", nil, missingParameter},
		{"StartMessageMoveTask", nil, missingParameter},
		{"StartMessageMoveTask", object{"SourceArn": missing}, notFound},
		{"StartMessageMoveTask", object{"SourceArn": q.arn()}, invalidValue},
		{"ListMessageMoveTasks", object{"SourceArn": missing}, notFound},
		{"ListMessageMoveTasks", object{"SourceArn": q.arn(), "MaxResults": 11}, invalidValue},
		{"CancelMessageMoveTask", nil, missingParameter},
	}...)
	fifo.rejects([]invalidRequest{
		{"SetQueueAttributes", object{"Attributes": object{"DeduplicationScope": "world"}}, attributeValue},
		{"SetQueueAttributes", object{"Attributes": object{"ContentBasedDeduplication": "maybe"}}, attributeValue},
		{"SetQueueAttributes", object{"Attributes": object{"RedrivePolicy": q.policy(1)}}, invalidValue},
	}...)
	equal(t, "attributes afterwards", q.attributes(), before)
	equal(t, "tags afterwards", q.tags(), nil)
	q.rejects(invalidRequest{"GetQueueUrl", object{"QueueName": "new"}, noQueue})

	s.create(strings.Repeat("a", 80))
	s.create(strings.Repeat("a", 75)+".fifo", "FifoQueue", "true")
}

func TestInvalidMessagesAreRejected(t *testing.T) {
	s := connect(t)
	q, fifo := s.standard(), s.fifo("ContentBasedDeduplication", "false")
	text := object{"DataType": "String", "StringValue": "v"}
	invalid := []object{
		{"DelaySeconds": -1}, {"DelaySeconds": 901}, {"MessageDeduplicationId": "id"}, {"MessageGroupId": "a b"},
		{"MessageAttributes": numbered(11, text)}, {"MessageSystemAttributes": object{"Other": text}},
		{"MessageSystemAttributes": object{"AWSTraceHeader": object{"DataType": "Number", "StringValue": "1"}}},
	}
	for _, name := range []string{"AWS.x", "amazon.x", ".a", "a.", "a..b", "a b", "a!", strings.Repeat("a", 257)} {
		invalid = append(invalid, object{"MessageAttributes": object{name: text}})
	}
	for _, value := range []object{
		{"StringValue": "v"}, {"DataType": "Text", "StringValue": "v"}, {"DataType": "String", "StringValue": ""}, {"DataType": "String"},
		{"DataType": "String", "BinaryValue": "AA=="}, {"DataType": "Binary", "StringValue": "v"}, {"DataType": "Number", "StringValue": "many"},
		{"DataType": "String." + strings.Repeat("t", 250), "StringValue": "v"},
	} {
		invalid = append(invalid, object{"MessageAttributes": object{"a": value}})
	}
	for _, parameters := range invalid {
		parameters["MessageBody"] = "body"
		q.rejects(invalidRequest{"SendMessage", parameters, invalidValue})
	}
	q.rejects([]invalidRequest{
		{"SendMessage", object{"MessageBody": ""}, missingParameter},
		{"SendMessage", object{"MessageBody": "\x00"}, invalidContents},
		{"SendMessage", object{"MessageBody": "\uFFFE"}, invalidContents},
		{"ReceiveMessage", object{"MaxNumberOfMessages": 0}, invalidValue},
		{"ReceiveMessage", object{"MaxNumberOfMessages": 11}, invalidValue},
		{"ReceiveMessage", object{"WaitTimeSeconds": -1}, invalidValue},
		{"ReceiveMessage", object{"WaitTimeSeconds": 21}, invalidValue},
		{"ReceiveMessage", object{"VisibilityTimeout": 43201}, invalidValue},
		{"DeleteMessage", nil, missingParameter},
		{"ChangeMessageVisibility", object{"VisibilityTimeout": 1}, missingParameter},
	}...)
	fifo.rejects([]invalidRequest{
		{"SendMessage", object{"MessageBody": "b", "MessageDeduplicationId": "id"}, missingParameter},
		{"SendMessage", object{"MessageBody": "b", "MessageGroupId": "g"}, invalidValue},
		{"SendMessage", object{"MessageBody": "b", "MessageGroupId": strings.Repeat("g", 129), "MessageDeduplicationId": "id"}, invalidValue},
		{"SendMessage", object{"MessageBody": "b", "MessageGroupId": "g", "MessageDeduplicationId": "é"}, invalidValue},
		{"SendMessage", object{"MessageBody": "b", "MessageGroupId": "g", "MessageDeduplicationId": "id", "DelaySeconds": 1}, invalidValue},
		{"SendMessageBatch", object{"Entries": list{
			object{"Id": "a", "MessageBody": "b", "MessageGroupId": "g", "MessageDeduplicationId": "1"},
			object{"Id": "b", "MessageBody": "b", "MessageDeduplicationId": "2"}}}, invalidValue},
		{"ReceiveMessage", object{"ReceiveRequestAttemptId": strings.Repeat("a", 129)}, invalidValue},
	}...)
	equal(t, "stored", q.stats().AddedTotal+fifo.stats().AddedTotal, 0)

	q.send("one")
	handle := q.receive(1, "one")[0].ReceiptHandle
	q.rejects([]invalidRequest{
		{"ChangeMessageVisibility", object{"ReceiptHandle": handle}, missingParameter},
		{"ChangeMessageVisibility", object{"ReceiptHandle": handle, "VisibilityTimeout": -1}, invalidValue},
		{"ChangeMessageVisibility", object{"ReceiptHandle": handle, "VisibilityTimeout": 43201}, invalidValue},
	}...)
	q.awaitCounts(0, 1, 0)
}

var batchActions = []string{"SendMessageBatch", "DeleteMessageBatch", "ChangeMessageVisibilityBatch"}

// batch returns entries that have the required members of every batch action.
func batch(ids ...string) object {
	entries := list{}
	for _, id := range ids {
		entries = append(entries, object{"Id": id, "MessageBody": "body", "ReceiptHandle": "handle", "VisibilityTimeout": 1})
	}
	return object{"Entries": entries}
}

func TestInvalidBatchesAreRejected(t *testing.T) {
	q := connect(t).standard()
	for _, action := range batchActions {
		q.rejects([]invalidRequest{
			{action, batch(), prefixed("EmptyBatchRequest")},
			{action, batch(keys(numbered(11, 0))...), prefixed("TooManyEntriesInBatchRequest")},
			{action, batch("a", "b", "a"), prefixed("BatchEntryIdsNotDistinct")},
			{action, batch("a", "a.b"), prefixed("InvalidBatchEntryId")},
			{action, batch(strings.Repeat("a", 81)), prefixed("InvalidBatchEntryId")},
		}...)
	}
	equal(t, "stored", q.stats().AddedTotal, 0)
}

func TestEveryActionReportsAMissingQueue(t *testing.T) {
	q := connect(t).standard()
	q.send("one")
	parameters := batch("a")
	maps.Copy(parameters, object{"QueueUrl": *q.url + "-missing", "MessageBody": "b", "ReceiptHandle": q.receive(1, "one")[0].ReceiptHandle,
		"VisibilityTimeout": 1, "Attributes": object{"DelaySeconds": "1"}, "Tags": object{"a": "b"}, "TagKeys": list{"a"}})
	for _, action := range append([]string{"DeleteQueue", "PurgeQueue", "GetQueueAttributes", "SetQueueAttributes", "SendMessage", "ReceiveMessage",
		"DeleteMessage", "ChangeMessageVisibility", "TagQueue", "UntagQueue", "ListQueueTags", "ListDeadLetterSourceQueues"}, batchActions...) {
		q.rejects(invalidRequest{action, parameters, noQueue})
	}
}

func TestMalformedRequestsGetAnErrorInTheirProtocol(t *testing.T) {
	q := connect(t).standard()
	send := func(body string, headers ...string) response {
		got, err := roundTrip(q.sign(post(t, q.node.sqs+"/", body, headers...), body))
		check(t, err)
		return got
	}
	asJSON := []string{"Content-Type", jsonType, "X-Amz-Target", "AmazonSQS.SendMessage"}
	for _, body := range []string{`{"MessageBody": "b"`, `[]`, `{"MessageBody": {}}`, `{} {}`, strings.Repeat("[", 100_000)} {
		send(body, asJSON...).failed(t, "json", plain("SerializationException", 400))
	}
	send("Action=SendMessage&MessageBody=%zz", "Content-Type", formType).failed(t, "query", plain("MalformedQueryString", 400))
	huge, tooLarge := strings.Repeat(" ", 7<<20+1), apiError{"RequestEntityTooLargeException", "RequestEntityTooLarge", 413}
	send(huge, asJSON...).failed(t, "json", tooLarge)
	send(huge, "Content-Type", formType).failed(t, "query", tooLarge)

	// Unknown members are ignored, and null counts as absent.
	q.call(jsonRequest, "SendMessage", object{"QueueUrl": q.url, "MessageBody": "b", "DelaySeconds": nil, "MessageAttributes": nil, "Future": list{1}}).ok(t)
	q.receive(10, "b")
}
