package sqs

import (
	"crypto/md5"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

func hexMD5(data []byte) string { return fmt.Sprintf("%x", md5.Sum(data)) }

// attributesMD5 is the digest that the SQS Developer Guide defines.
func attributesMD5(attributes messageAttributes) string {
	var data []byte
	add := func(field []byte) { data = append(binary.BigEndian.AppendUint32(data, uint32(len(field))), field...) }
	for _, name := range keys(attributes) {
		a := attributes[name]
		add([]byte(name))
		add([]byte(*a.DataType))
		if a.StringValue != nil {
			data = append(data, 1)
			add([]byte(*a.StringValue))
		} else {
			data = append(data, 2)
			add(a.BinaryValue)
		}
	}
	return hexMD5(data)
}

func TestOnlyRequestedAttributesAreReturned(t *testing.T) {
	q := connect(t).standard("VisibilityTimeout", "0")
	all := messageAttributes{"a.x": textAttribute("String", "1"), "a.y": textAttribute("String", "2"), "ab": textAttribute("Number", "3"), "größe": binaryAttribute("Binary", 4)}
	do(t, q.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("body"), MessageAttributes: all})
	for requested, want := range map[string]string{
		"": "", "unknown": "", "All": "a.x a.y ab größe", "*": "a.x a.y ab größe", ".*": "a.x a.y ab größe", "ab größe": "ab größe",
		"a.*": "a.x a.y ab", // As on AWS, "a.*" matches the prefix "a", without the dot.
	} {
		m := do(t, q.ReceiveMessage, &sqs.ReceiveMessageInput{QueueUrl: q.url, MessageAttributeNames: strings.Fields(requested), WaitTimeSeconds: 20}).Messages[0]
		equal(t, "attributes for "+requested, strings.Join(keys(m.MessageAttributes), " "), want)
		equal(t, "system attributes", m.Attributes, nil)
		var digest *string
		if want != "" {
			digest = new(attributesMD5(m.MessageAttributes))
		}
		equal(t, "MD5 for "+requested, m.MD5OfMessageAttributes, digest)
	}
	var got struct{ Messages []struct{ Attributes object } }
	q.call(jsonRequest, "ReceiveMessage", object{"QueueUrl": q.url, "AttributeNames": list{"SenderId"}, "MessageSystemAttributeNames": list{"ApproximateReceiveCount"}}).decode(t, &got)
	equal(t, "both lists of system attributes", got.Messages[0].Attributes, object{"SenderId": "ops", "ApproximateReceiveCount": "8"})
}

func TestSystemAttributes(t *testing.T) {
	q := connect(t).standard()
	const trace = "Root=1-5759e988-bd862e3fe1be46a994272793;Sampled=1"
	sent := do(t, q.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("body"), MessageGroupId: new("tenant"),
		MessageSystemAttributes: map[string]types.MessageSystemAttributeValue{"AWSTraceHeader": {DataType: new("String"), StringValue: new(trace)}}})
	equal(t, "MD5", sent.MD5OfMessageSystemAttributes, new(attributesMD5(messageAttributes{"AWSTraceHeader": textAttribute("String", trace)})))
	equal(t, "SequenceNumber", sent.SequenceNumber, nil)
	m := q.receive(1, "body")[0]
	want := pairs("SenderId", "ops", "AWSTraceHeader", trace, "MessageGroupId", "tenant", "ApproximateReceiveCount", "1")
	for _, name := range []string{"SentTimestamp", "ApproximateFirstReceiveTimestamp"} {
		recent(t, name, m.Attributes[name])
		want[name] = m.Attributes[name]
	}
	equal(t, "first receive", m.Attributes, want)
	q.hide(1, m)
	want["ApproximateReceiveCount"] = "2"
	equal(t, "second receive", q.next("body").Attributes, want)
}

func TestAGroupDoesNotSerializeAStandardQueue(t *testing.T) {
	q := connect(t).standard()
	q.sendTo(new("tenant"), "one", "two")
	q.receive(1, "one")
	q.receive(1, "two")
}

func TestAnEarlierHandleWorksInAStandardQueue(t *testing.T) {
	q := connect(t).standard()
	q.send("one")
	stale := q.receive(1, "one")[0]
	q.hide(0, stale)
	current := q.receive(1, "one")[0]
	q.hide(0, stale)
	q.receive(1, "one")
	q.delete(stale)
	equal(t, "stored", q.stats().Total, 0)
	q.delete(current)
	refused(t, invalidValue, q.ChangeMessageVisibility, q.hideInput(current, 5))
}

func TestTheRequestOverridesTheQueuesTimes(t *testing.T) {
	q := connect(t).standard("DelaySeconds", "900")
	q.send("delayed")
	q.call(jsonRequest, "SendMessage", object{"QueueUrl": q.url, "MessageBody": "now", "DelaySeconds": 0}).ok(t)
	for range 2 {
		got := q.query("ReceiveMessage", object{"QueueUrl": q.url, "VisibilityTimeout": 0, "MaxNumberOfMessages": 10})
		equal(t, "bodies", got.text("Message", "Body"), "now")
	}
	q.awaitCounts(1, 0, 1)

	waiting := q.standard("ReceiveMessageWaitTimeSeconds", "20")
	waiting.send("before")
	waiting.hide(1, waiting.receive(1, "before")...)
	got := waiting.query("ReceiveMessage", object{"QueueUrl": waiting.url}).text("Message", "Body")
	equal(t, "a receive without WaitTimeSeconds", got, "before")
}

func TestTheLargestMessages(t *testing.T) {
	q := connect(t).standard()
	const limit = 1 << 20
	for name, p := range protocols {
		// Both protocols escape "<", so the request is several times as large as the message.
		body := strings.Repeat("<", limit)
		q.call(p, "SendMessage", object{"QueueUrl": q.url, "MessageBody": body}).ok(t)
		q.delete(q.receive(1, body)...)
		q.call(p, "SendMessage", object{"QueueUrl": q.url, "MessageBody": strings.Repeat("é", limit/2) + "x"}).failed(t, name, invalidValue)
	}
	// An attribute's name, type and decoded value all count toward the size limit.
	attributes := messageAttributes{"b": binaryAttribute("Binary", make([]byte, limit-len("b"+"Binary"+"x"))...)}
	do(t, q.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("x"), MessageAttributes: attributes})
	equal(t, "MD5", q.receive(1, "x")[0].MD5OfMessageAttributes, new(attributesMD5(attributes)))
	refused(t, invalidValue, q.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("xx"), MessageAttributes: attributes})
	half := strings.Repeat("x", limit/2)
	refused(t, prefixed("BatchRequestTooLong"), q.SendMessageBatch, q.entries(half, half, "x"))
	equal(t, "sent", len(do(t, q.SendMessageBatch, q.entries(half, half)).Successful), 2)
}

func TestAnInvalidEntryFailsAlone(t *testing.T) {
	s := connect(t)
	for _, create := range queueKinds {
		q := create(s, "MaximumMessageSize", "1024")
		got := do(t, q.SendMessageBatch, q.entries("one", strings.Repeat("x", 1025), "nul\x00", "four"))
		equal(t, "failed", failures(got.Failed), []string{"e1 InvalidParameterValue sender", "e2 InvalidMessageContents sender"})
		q.receive(10, "one", "four")
		equal(t, "members without a failure", keys(s.call(jsonRequest, "SendMessageBatch",
			object{"QueueUrl": q.url, "Entries": list{object{"Id": "a", "MessageBody": "b", "MessageGroupId": "g"}}}).fields(t)), []string{"Successful"})
	}
}
