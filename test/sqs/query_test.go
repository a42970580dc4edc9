package sqs

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestQueryProtocolQueues(t *testing.T) {
	s, _ := connect(t).inNewSpool("")
	dead := s.create("dead")
	address := s.query("CreateQueue", object{"QueueName": "orders", "Attributes": object{"RedrivePolicy": dead.policy(1)}, "tags": object{"a": "1"}}).text("QueueUrl")
	equal(t, "URL", address, s.node.sqs+"/"+s.spool+"/orders")
	equal(t, "GetQueueUrl", s.query("GetQueueUrl", object{"QueueName": "orders"}).text("QueueUrl"), address)
	equal(t, "ListQueues", s.query("ListQueues", nil).text("QueueUrl"), *dead.url+","+address)
	equal(t, "sources", s.query("ListDeadLetterSourceQueues", object{"QueueUrl": dead.url}).text("QueueUrl"), address)

	s.query("SetQueueAttributes", object{"QueueUrl": address, "Attributes": object{"DelaySeconds": "3"}})
	attributes := s.query("GetQueueAttributes", object{"QueueUrl": address, "AttributeNames": list{"DelaySeconds"}})
	equal(t, "attribute", attributes.text("Attribute", "Name")+"="+attributes.text("Attribute", "Value"), "DelaySeconds=3")
	s.query("TagQueue", object{"QueueUrl": address, "Tags": object{"b": "x + y"}})
	s.query("UntagQueue", object{"QueueUrl": address, "TagKeys": list{"a"}})
	tags := s.query("ListQueueTags", object{"QueueUrl": address})
	equal(t, "tag", tags.text("Tag", "Key")+"="+tags.text("Tag", "Value"), "b=x + y")

	if s.query("StartMessageMoveTask", object{"SourceArn": dead.arn()}).text("TaskHandle") == "" {
		t.Error("the move task has no handle")
	}
	dead.awaitTask("COMPLETED")
	tasks := s.query("ListMessageMoveTasks", object{"SourceArn": dead.arn()})
	equal(t, "status", tasks.text("ListMessageMoveTasksResultEntry", "Status"), "COMPLETED")
	s.query("PurgeQueue", object{"QueueUrl": address})
	s.query("DeleteQueue", object{"QueueUrl": address})
	s.call(queryRequest, "GetQueueUrl", object{"QueueName": "orders"}).failed(t, "query", noQueue)
}

func TestQueryProtocolMessages(t *testing.T) {
	q := connect(t).standard()
	const body = " <a> & \"b\" ]]> + %20 é\r\n\t😀 "
	attributes := object{"n": object{"DataType": "Number", "StringValue": "1"}, "b": object{"DataType": "Binary", "BinaryValue": "AP8="}}
	sent := q.query("SendMessage", object{"QueueUrl": q.url, "MessageBody": body, "MessageAttributes": attributes})
	equal(t, "MD5 of the body", sent.text("MD5OfMessageBody"), hexMD5([]byte(body)))
	equal(t, "MD5 of the attributes", sent.text("MD5OfMessageAttributes"), "a75af2162064b5620e337e05d8ca0cb3")
	m := q.query("ReceiveMessage", object{"QueueUrl": q.url, "AttributeNames": list{"SenderId"}, "MessageAttributeNames": list{"b"}})
	equal(t, "body", m.text("Message", "Body"), body)
	equal(t, "system attribute", m.text("Message", "Attribute", "Value"), "ops")
	equal(t, "binary attribute", m.text("Message", "MessageAttribute", "Value", "BinaryValue"), "AP8=")
	q.query("DeleteMessage", object{"QueueUrl": q.url, "ReceiptHandle": m.text("Message", "ReceiptHandle")})

	// Use ten entries to check that they are ordered by number. As text, entry 10 would sort before entry 2.
	ten := []string{"1", "2", "3", "4", "5", "6", "7", "8", "9", "10"}
	var entries list
	for _, id := range ten {
		entries = append(entries, object{"Id": id, "MessageBody": id})
	}
	equal(t, "sent", len(q.query("SendMessageBatch", object{"QueueUrl": q.url, "Entries": entries}).all("SendMessageBatchResultEntry")), 10)
	handle := q.receive(10, ten...)[0].ReceiptHandle
	entries = list{object{"Id": "good", "ReceiptHandle": handle, "VisibilityTimeout": 3600}, object{"Id": "bad", "ReceiptHandle": "x", "VisibilityTimeout": 1}}
	for _, action := range []string{"ChangeMessageVisibilityBatch", "DeleteMessageBatch"} {
		got := q.query(action, object{"QueueUrl": q.url, "Entries": entries})
		equal(t, action, got.text(action+"ResultEntry", "Id"), "good")
		equal(t, action, got.text("BatchResultErrorEntry", "Id")+" "+got.text("BatchResultErrorEntry", "SenderFault"), "bad true")
	}
	equal(t, "stored", q.stats().Total, 9)
}

func TestQueryProtocolAtAQueuesPath(t *testing.T) {
	s := connect(t)
	q, other := s.standard(), s.standard()
	get := func(values url.Values, accept string) response {
		return available(t, func() *http.Request {
			r, err := http.NewRequest("GET", *q.url+"?"+values.Encode(), nil)
			check(t, err)
			r.Header.Set("Accept", accept)
			return s.sign(r, "")
		})
	}
	get(url.Values{"Action": {"SendMessage"}, "MessageBody": {"a b+c"}}, "*/*").ok(t)
	q.receive(1, "a b+c")
	s.callAt(*q.url, queryRequest, "SendMessage", object{"QueueUrl": other.url, "MessageBody": "elsewhere"}).ok(t)
	other.receive(1, "elsewhere")

	var got struct {
		GetQueueAttributesResponse struct{ GetQueueAttributesResult struct{ Attribute any } }
	}
	get(url.Values{"Action": {"GetQueueAttributes"}, "AttributeName.1": {"All"}}, "application/json").ok(t).decode(t, &got)
	if got.GetQueueAttributesResponse.GetQueueAttributesResult.Attribute == nil {
		t.Error("the response in JSON lacks the structure of the XML")
	}
	s.callAt(*q.url, queryRequest, "CreateQueue", object{"QueueName": "new"}).failed(t, "query", invalidAction)
	s.callAt(*q.url, queryRequest, "ListQueues", nil).failed(t, "query", invalidAction)
	s.call(queryRequest, "Unheard", nil).failed(t, "query", invalidAction)
	unknown := get(nil, "*/*")
	equal(t, "status without an action", unknown.status, http.StatusNotFound)
	equal(t, "element without an action", strings.HasPrefix(unknown.body, "<UnknownOperationException>"), true)
}
