package sqs

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

// This file has the helpers of the SNS tests.

var (
	noTopic          = plain("NotFound", 404)
	invalidParameter = plain("InvalidParameter", 400)
	unauthorized     = plain("AuthorizationError", 403)
)

// sns returns a client with the session's node, credentials and retries.
func (s *session) sns() *sns.Client {
	o := s.Options()
	return sns.New(sns.Options{BaseEndpoint: o.BaseEndpoint, Region: o.Region, HTTPClient: direct, Credentials: o.Credentials, Retryer: o.Retryer})
}

// topic is a topic together with the session that accesses it.
type topic struct {
	*session
	name string
	arn  *string
}

func (s *session) createTopic(name string, attributes ...string) *topic {
	s.Helper()
	return &topic{s, name, do(s, s.sns().CreateTopic, &sns.CreateTopicInput{Name: &name, Attributes: pairs(attributes...)}).TopicArn}
}

func (s *session) standardTopic() *topic {
	s.Helper()
	return s.createTopic(unique("topic"))
}

func (s *session) fifoTopic(attributes ...string) *topic {
	s.Helper()
	return s.createTopic(unique("topic")+".fifo", append(attributes, "FifoTopic", "true")...)
}

func (t *topic) nativePath() string {
	return "/v1/spools/" + t.spool + "/topics/" + strings.Replace(t.name, ".fifo", ":fifo", 1)
}

func (t *topic) subscribeInput(q *queue, attributes ...string) *sns.SubscribeInput {
	return &sns.SubscribeInput{TopicArn: t.arn, Protocol: new("sqs"), Endpoint: q.arn(), Attributes: pairs(attributes...)}
}

// subscribe subscribes q to the topic, and returns the ARN of the subscription.
func (t *topic) subscribe(q *queue, attributes ...string) *string {
	t.Helper()
	return do(t, t.sns().Subscribe, t.subscribeInput(q, attributes...)).SubscriptionArn
}

// rawSubscriber creates a standard queue and subscribes it with raw delivery.
func (t *topic) rawSubscriber(attributes ...string) *queue {
	t.Helper()
	q := t.standard()
	t.subscribe(q, append(attributes, "RawMessageDelivery", "true")...)
	return q
}

// message returns the input for publishing body to the topic. Each attribute takes three arguments: its
// name, its type and its value.
func (t *topic) message(body string, attributes ...string) *sns.PublishInput {
	in := &sns.PublishInput{TopicArn: t.arn, Message: &body, MessageAttributes: map[string]types.MessageAttributeValue{}}
	for a := attributes; len(a) > 0; a = a[3:] {
		value := types.MessageAttributeValue{DataType: &a[1], StringValue: &a[2]}
		if a[1] == "Binary" {
			value.StringValue, value.BinaryValue = nil, []byte(a[2])
		}
		in.MessageAttributes[a[0]] = value
	}
	return in
}

func (t *topic) publish(body string, attributes ...string) *sns.PublishOutput {
	t.Helper()
	return do(t, t.sns().Publish, t.message(body, attributes...))
}

func (t *topic) batch(bodies ...string) *sns.PublishBatchInput {
	in := &sns.PublishBatchInput{TopicArn: t.arn}
	for i, body := range bodies {
		in.PublishBatchRequestEntries = append(in.PublishBatchRequestEntries, types.PublishBatchRequestEntry{Id: new(fmt.Sprint("e", i)), Message: &body})
	}
	return in
}

// notification receives the queue's only visible message, and returns it with its decoded body.
func (q *queue) notification() (m sqstypes.Message, body object) {
	q.Helper()
	got := do(q, q.ReceiveMessage, q.receiveInput(10, 0)).Messages
	if len(got) != 1 {
		q.Fatalf("received %q, want one notification", bodies(got))
	}
	check(q, json.Unmarshal([]byte(*got[0].Body), &body))
	return got[0], body
}

// dropPublishResponses injects faults that lose the first response to a single publish and to a batch. The
// client must retry both, and each subscriber must get each message once.
func (s *session) dropPublishResponses(publish func(t *topic, bodies ...string)) {
	s.Helper()
	t := s.standardTopic()
	subscribers := []*queue{t.rawSubscriber(), t.rawSubscriber()}
	var want []string
	for _, fault := range []string{"drop", "500"} {
		for _, bodies := range [][]string{{"single"}, {"batch", "batch", "batch"}} {
			occurred := s.injectRule(object{"fault": fault, "spool": s.spool, "topic": t.name})
			publish(t, bodies...)
			occurred()
			want = append(want, bodies...)
		}
	}
	publish(t, "single") // A new call with the same content is a new message.
	for _, q := range subscribers {
		q.receive(10, append(want, "single")...)
	}
}
