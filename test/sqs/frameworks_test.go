package sqs

import (
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sns"
	snstypes "github.com/aws/aws-sdk-go-v2/service/sns/types"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

func TestABatchReportsAStaleHandleAsInvalid(t *testing.T) {
	q := connect(t).fifo()
	q.send("gone")
	gone := q.receive(1, "gone")[0]
	q.delete(gone)
	changed := do(t, q.ChangeMessageVisibilityBatch, &sqs.ChangeMessageVisibilityBatchInput{
		QueueUrl: q.url, Entries: []types.ChangeMessageVisibilityBatchRequestEntry{{Id: new("e"), ReceiptHandle: gone.ReceiptHandle, VisibilityTimeout: 1}},
	})
	equal(t, "a change of a deleted message", failures(changed.Failed), []string{"e ReceiptHandleIsInvalid sender"})

	q.send("back")
	expired := q.receive(1, "back")[0]
	q.hide(0, expired)
	deleted := do(t, q.DeleteMessageBatch, &sqs.DeleteMessageBatchInput{
		QueueUrl: q.url, Entries: []types.DeleteMessageBatchRequestEntry{{Id: new("e"), ReceiptHandle: expired.ReceiptHandle}},
	})
	equal(t, "a delete with an expired handle", failures(deleted.Failed), []string{"e ReceiptHandleIsInvalid sender"})
}

// Each scope applies once it is reported, and the retry of a send under the other scope stays a duplicate.
func TestAChangedDeduplicationScopeApplies(t *testing.T) {
	s := connect(t)
	for _, scopes := range [][]string{{"queue", "messageGroup", "queue"}, {"messageGroup", "queue", "messageGroup"}} {
		q, topic := s.fifo("DeduplicationScope", scopes[0]), s.fifoTopic()
		copies := topic.rawSubscriber()
		send := func(group, id string) {
			q.sendKeyed("body", group, id)
			in := topic.message("body")
			in.MessageGroupId, in.MessageDeduplicationId = &group, &id
			do(t, topic.sns().Publish, in)
		}
		var ids []string
		stored := 0
		for _, scope := range scopes {
			q.set("DeduplicationScope", scope)
			ofTopic := map[string]string{"queue": "Topic", "messageGroup": "MessageGroup"}[scope]
			do(t, topic.sns().SetTopicAttributes, &sns.SetTopicAttributesInput{TopicArn: topic.arn, AttributeName: new("FifoThroughputScope"), AttributeValue: &ofTopic})
			ids = append(ids, unique("id"))
			for _, id := range ids {
				send("a", id)
			}
			send("b", ids[len(ids)-1])
			stored += map[string]int{"queue": 1, "messageGroup": 2}[scope]
			if scope == "messageGroup" { // Another group may now use the first id too.
				send(unique("group"), ids[0])
				stored++
			}
			equal(t, "messages under the scope "+scope, list{int(q.stats().Total), int(copies.stats().Total)}, list{stored, stored})
		}
	}
}

func TestASetupCallThatChangesNothingNeedsNoAdminKey(t *testing.T) {
	admin := connect(t)
	const policy = `{"Statement": [{"Effect": "Allow", "Sid": "a"}]}`
	dead := admin.standard()
	q, topic := admin.standard("VisibilityTimeout", "60", "Policy", policy, "RedrivePolicy", dead.policy(3)), admin.standardTopic()
	subscription := topic.subscribe(q, "RawMessageDelivery", "true")
	do(t, admin.TagQueue, &sqs.TagQueueInput{QueueUrl: q.url, Tags: pairs("team", "a")})
	do(t, admin.sns().TagResource, &sns.TagResourceInput{ResourceArn: topic.arn, Tags: []snstypes.Tag{{Key: new("team"), Value: new("a")}}})
	do(t, admin.sns().SetTopicAttributes, &sns.SetTopicAttributesInput{TopicArn: topic.arn, AttributeName: new("DisplayName"), AttributeValue: new("a")})

	s, ctx := admin.as(token(admin.newKey("receive"))), t.Context()
	setQueue := func(name string) func(string) error {
		return func(value string) error {
			_, err := s.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{QueueUrl: q.url, Attributes: pairs(name, value)})
			return err
		}
	}
	setTopic := func(name string) func(string) error {
		return func(value string) error {
			_, err := s.sns().SetTopicAttributes(ctx, &sns.SetTopicAttributesInput{TopicArn: topic.arn, AttributeName: &name, AttributeValue: &value})
			return err
		}
	}
	setSubscription := func(name string) func(string) error {
		return func(value string) error {
			_, err := s.sns().SetSubscriptionAttributes(ctx, &sns.SetSubscriptionAttributesInput{SubscriptionArn: subscription, AttributeName: &name, AttributeValue: &value})
			return err
		}
	}
	before := q.attributes()
	for _, test := range []struct {
		call        func(string) error
		same, other string
	}{
		{func(name string) error {
			_, err := s.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &name, Attributes: pairs("VisibilityTimeout", "60"), Tags: pairs("team", "a")})
			return err
		}, q.name, unique("missing")},
		{setQueue("Policy"), `{"Statement":[{"Sid":"a","Effect":"Allow"}]}`, ""},
		{setQueue("DelaySeconds"), "0", "1"},
		{setQueue("RedrivePolicy"), dead.policy(3), dead.policy(4)},
		{func(value string) error {
			_, err := s.TagQueue(ctx, &sqs.TagQueueInput{QueueUrl: q.url, Tags: pairs("team", value)})
			return err
		}, "a", "b"},
		{setTopic("DisplayName"), "a", ""},
		{setTopic("Policy"), "", policy},
		{func(value string) error {
			_, err := s.sns().TagResource(ctx, &sns.TagResourceInput{ResourceArn: topic.arn, Tags: []snstypes.Tag{{Key: new("team"), Value: &value}}})
			return err
		}, "a", "b"},
		{setSubscription("RawMessageDelivery"), "true", "false"},
		{setSubscription("FilterPolicy"), "", `{"a": ["b"]}`},
	} {
		if err := test.call(test.same); err != nil {
			t.Errorf("repeating %q: %v", test.same, err)
		}
		if err := test.call(test.other); err == nil || !strings.Contains(err.Error(), "StatusCode: 403") {
			t.Errorf("changing %q to %q: %v", test.same, test.other, err)
		}
	}
	equal(t, "attributes", q.attributes(), before)
}

func TestAnUnknownAccountNamesItsFlag(t *testing.T) {
	q := connect(t).standard()
	got := q.call(jsonRequest, "SendMessage", object{"QueueUrl": "https://sqs.us-east-1.amazonaws.com/123456789012/" + q.name, "MessageBody": "b"})
	if got.status != http.StatusBadRequest || !strings.Contains(got.body, "QueueDoesNotExist") || !strings.Contains(got.body, "--sqs-account") {
		t.Error(got)
	}
}

func TestAPublishMayHaveTheAttributesForSMS(t *testing.T) {
	topic := connect(t).standardTopic()
	q := topic.rawSubscriber()
	topic.publish("paid", "AWS.SNS.SMS.SMSType", "String", "Transactional", "kind", "String", "order")
	equal(t, "attributes that SQS can carry", len(q.receive(1, "paid")[0].MessageAttributes), 1)
}
