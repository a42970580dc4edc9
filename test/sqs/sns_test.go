package sqs

import (
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"gocloud.dev/pubsub"
	"gocloud.dev/pubsub/awssnssqs"

	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestANotificationWrapsThePublishedMessage(t *testing.T) {
	topic := connect(t).standardTopic()
	dead := topic.standard()
	wrapped, raw := topic.standard("RedrivePolicy", dead.policy(2)), topic.rawSubscriber()
	subscription := topic.subscribe(wrapped)
	const text = "Grüße <&> \"100%\"\r\n😀"
	in := topic.message(text, "n", "Number", "5", "s", "String", "5", "b", "Binary", "\x00\xff")
	in.Subject, in.MessageGroupId = new("paid"), new("acme")
	id := *do(t, topic.sns().Publish, in).MessageId

	first, body := wrapped.notification()
	if timestamp, _ := body["Timestamp"].(string); !regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$`).MatchString(timestamp) {
		t.Errorf("the timestamp is %q", timestamp)
	}
	equal(t, "notification", body, object{
		"Type": "Notification", "MessageId": id, "TopicArn": *topic.arn, "Subject": "paid", "Message": text, "Timestamp": body["Timestamp"],
		"SignatureVersion": "1", "Signature": "dW5zaWduZWQ=", "SigningCertURL": "https://sns.us-east-1.amazonaws.com/SimpleNotificationService-unsigned.pem",
		"UnsubscribeURL":    "https://sns.invalid/?Action=Unsubscribe&SubscriptionArn=" + *subscription,
		"MessageAttributes": object{"n": object{"Type": "Number", "Value": "5"}, "s": object{"Type": "String", "Value": "5"}, "b": object{"Type": "Binary", "Value": "AP8="}},
	})
	equal(t, "attributes outside the notification", len(first.MessageAttributes), 0)
	equal(t, "tenant", first.Attributes["MessageGroupId"], "acme")
	wrapped.hide(0, first)
	wrapped.hide(0, wrapped.next(*first.Body))
	dead.next(*first.Body)

	m := raw.receive(10, text)[0]
	equal(t, "raw attributes", []string{*m.MessageAttributes["n"].DataType, *m.MessageAttributes["s"].DataType, string(m.MessageAttributes["b"].BinaryValue)},
		[]string{"Number", "String", "\x00\xff"})

	topic.publish("native consumers get the payload")
	equal(t, "payload", topic.node.v1(t, "POST", wrapped.nativePath()+"/recv", "").body, "native consumers get the payload")
	topic.publish("\x01\uffff")
	_, body = wrapped.notification()
	equal(t, "text that XML cannot carry", body["Message"], "\x01\uffff")
	topic.node.v1(t, "POST", topic.nativePath()+"/publish", "\xff")
	_, body = wrapped.notification()
	equal(t, "binary payload", list{body["Message"], body["MessageAttributes"]}, list{"/w==", object{"spoolraft.encoding": object{"Type": "String", "Value": "base64"}}})
}

func TestFiltersFollowTheTypesOfSNS(t *testing.T) {
	topic := connect(t).standardTopic()
	numbers := topic.rawSubscriber("FilterPolicy", `{"x": [{"numeric": [">", 4]}]}`)
	texts := topic.rawSubscriber("FilterPolicy", `{"x": ["5"]}`)
	orders := topic.rawSubscriber("FilterPolicy", `{"order": {"ip": [{"cidr": "10.0.0.0/8"}]}}`, "FilterPolicyScope", "MessageBody")
	const order = `{"order": {"ip": "10.1.2.3"}}`
	topic.publish("number", "x", "Number", "5")
	topic.publish("string", "x", "String", "5")
	topic.publish("array", "x", "String.Array", `["5", 6]`)
	topic.publish("binary", "x", "Binary", "5")
	structured := topic.message(toJSON(object{"default": "unused", "sqs": order}))
	structured.MessageStructure = new("json")
	do(t, topic.sns().Publish, structured)
	numbers.receive(10, "number", "array")
	texts.receive(10, "string", "array")
	orders.receive(10, order)
}

func TestSubscriptionsAreTheSameInBothAPIs(t *testing.T) {
	topic := connect(t).standardTopic()
	q, client := topic.standard(), topic.sns()
	dead := topic.standard()
	policy := toJSON(object{"deadLetterTargetArn": *dead.arn()})
	arn := topic.subscribe(q, "RawMessageDelivery", "True", "FilterPolicy", `{"a": [1], "b": [2]}`, "RedrivePolicy", policy)
	equal(t, "ARN of a repeat", topic.subscribe(q, "FilterPolicy", `{"b":[2],"a":[1]}`), arn)
	refused(t, invalidParameter, client.Subscribe, topic.subscribeInput(q, "RawMessageDelivery", "false"))

	topic.node.v1(t, "PUT", topic.nativePath()+"/subscriptions/"+q.name, `{"filter":{"a":{"b":[1]}},"filterOn":"payload","snsEnvelope":true,"deadLetterQueue":"`+dead.name+`"}`)
	get := &sns.GetSubscriptionAttributesInput{SubscriptionArn: arn}
	caller := do(t, sts.New(sts.Options{BaseEndpoint: &topic.node.sqs, Region: region, HTTPClient: direct, Credentials: topic.Options().Credentials}).GetCallerIdentity, &sts.GetCallerIdentityInput{})
	equal(t, "attributes", do(t, client.GetSubscriptionAttributes, get).Attributes, pairs(
		"SubscriptionPrincipal", *caller.Arn,
		"SubscriptionArn", *arn, "TopicArn", *topic.arn, "Owner", "000000000000", "Protocol", "sqs", "Endpoint", *q.arn(),
		"PendingConfirmation", "false", "ConfirmationWasAuthenticated", "true", "RedrivePolicy", policy,
		"RawMessageDelivery", "false", "FilterPolicy", `{"a":{"b":[1]}}`, "FilterPolicyScope", "MessageBody"))
	set := func(name, value string) *sns.SetSubscriptionAttributesInput {
		return &sns.SetSubscriptionAttributesInput{SubscriptionArn: arn, AttributeName: &name, AttributeValue: &value}
	}
	refused(t, invalidParameter, client.SetSubscriptionAttributes, set("FilterPolicyScope", "MessageAttributes"))
	do(t, client.SetSubscriptionAttributes, set("FilterPolicy", "{}"))
	do(t, client.SetSubscriptionAttributes, set("RawMessageDelivery", "true"))
	topic.publish("unfiltered")
	q.receive(10, "unfiltered")

	do(t, client.Unsubscribe, &sns.UnsubscribeInput{SubscriptionArn: arn})
	topic.publish("nobody gets this")
	topic.subscribe(q, "RawMessageDelivery", "true")
	do(t, client.Unsubscribe, &sns.UnsubscribeInput{SubscriptionArn: arn}) // The old ARN must not remove the new subscription.
	refused(t, noTopic, client.GetSubscriptionAttributes, get)
	topic.publish("again")
	q.receive(10, "again")
}

func TestAFIFOTopicOrdersAndDeduplicates(t *testing.T) {
	topic := connect(t).fifoTopic("ContentBasedDeduplication", "true")
	raw, wrapped, standard := topic.fifo(), topic.fifo(), topic.rawSubscriber()
	topic.subscribe(raw, "RawMessageDelivery", "true")
	topic.subscribe(wrapped)
	publish := func(group, body string) *sns.PublishOutput {
		in := topic.message(body)
		in.MessageGroupId = &group
		return do(t, topic.sns().Publish, in)
	}
	first, repeat := publish("g", "one"), publish("other", "one")
	equal(t, "ids of a duplicate", list{repeat.MessageId, repeat.SequenceNumber}, list{first.MessageId, first.SequenceNumber})
	m, body := wrapped.notification()
	equal(t, "ids of the copy", list{body["SequenceNumber"], m.Attributes["MessageGroupId"], m.Attributes["MessageDeduplicationId"]}, list{*first.SequenceNumber, "g", hexSHA256("one")})

	batch := topic.batch("two", "", "two", "three")
	for i := range batch.PublishBatchRequestEntries {
		batch.PublishBatchRequestEntries[i].MessageGroupId = new("g")
	}
	refused(t, invalidParameter, topic.sns().PublishBatch, batch)
	equal(t, "copies after an invalid batch", raw.stats().Total, 1)
	batch.PublishBatchRequestEntries[1].Message = new("two")
	got := do(t, topic.sns().PublishBatch, batch)
	equal(t, "outcomes", list{len(got.Successful), len(got.Failed)}, list{4, 0})
	do(t, topic.sns().SetTopicAttributes, &sns.SetTopicAttributesInput{TopicArn: topic.arn, AttributeName: new("FifoThroughputScope"), AttributeValue: new("MessageGroup")})
	publish("g", "four")
	publish("other", "four")
	equal(t, "copies", raw.stats().Total, 5)
	raw.receive(3, "one", "two", "three")
	equal(t, "group in a standard queue", standard.receive(3, "one", "two", "three")[0].Attributes["MessageGroupId"], "")
}

func TestEachQueueDelaysItsOwnCopy(t *testing.T) {
	topic := connect(t).standardTopic()
	delayed, prompt := topic.standard("DelaySeconds", "900"), topic.rawSubscriber()
	topic.subscribe(delayed)
	topic.publish("x")
	prompt.receive(10, "x")
	delayed.awaitCounts(0, 0, 1)
}

func TestTheGoSDKPublishesOnceAfterADroppedResponse(t *testing.T) {
	s, _ := connect(t).inNewSpool("")
	s.dropPublishResponses(func(topic *topic, bodies ...string) {
		if len(bodies) == 1 {
			topic.publish(bodies[0])
		} else {
			equal(t, "published", len(do(t, s.sns().PublishBatch, topic.batch(bodies...)).Successful), len(bodies))
		}
	})
}

func TestPublishesSurviveTheDeathOfALeader(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 3)
	leader, follower := c.roles(t)
	topic := c.connect(t, follower).standardTopic()
	subscribers := []*queue{topic.rawSubscriber(), topic.rawSubscriber("FilterPolicy", `{"a": ["b"]}`)}
	const publishers, each = 8, 25
	done := make(chan error, publishers)
	for range publishers {
		go func() {
			var err error
			for i := 0; i < each && err == nil; i++ {
				_, err = topic.sns().Publish(t.Context(), topic.message("same", "a", "String", "b"))
			}
			done <- err
		}()
	}
	await.Until(t, "a publish", func() bool { return subscribers[0].stats().Total > 0 })
	leader.Kill()
	for range publishers {
		check(t, <-done)
	}
	for _, q := range subscribers {
		equal(t, "copies", q.stats().Total, publishers*each)
	}
}

func TestAnARNReachesOnlyItsOwnSpool(t *testing.T) {
	admin := connect(t)
	a, _ := admin.inNewSpool("")
	b, _ := admin.inNewSpool("")
	name := unique("topic")
	mine, theirs, inDefault := a.createTopic(name), b.createTopic(name), admin.createTopic(name)
	queues := []*queue{mine.rawSubscriber(), theirs.rawSubscriber(), inDefault.rawSubscriber()}

	identity := do(t, sts.New(sts.Options{BaseEndpoint: &a.node.sqs, Region: region, HTTPClient: direct, Credentials: a.Options().Credentials}).GetCallerIdentity, &sts.GetCallerIdentityInput{})
	equal(t, "ARN of the topic", *mine.arn, "arn:aws:sns:"+region+":"+*identity.Account+":"+name)
	equal(t, "ARN of the caller", *identity.Arn, "arn:aws:iam::"+*identity.Account+":user/"+*identity.UserId)

	madeUp := &topic{arn: new(strings.Replace(*mine.arn, *identity.Account, "123456789012", 1))}
	for _, foreign := range []*topic{theirs, inDefault, madeUp} {
		refused(t, unauthorized, a.sns().Publish, foreign.message("foreign"))
		refused(t, unauthorized, a.sns().DeleteTopic, &sns.DeleteTopicInput{TopicArn: foreign.arn})
	}
	refused(t, unauthorized, a.sns().Unsubscribe, &sns.UnsubscribeInput{SubscriptionArn: theirs.subscribe(queues[1])})
	refused(t, noTopic, admin.sns().Publish, madeUp.message("made up"))
	a.create(queues[1].name)
	refused(t, invalidParameter, admin.sns().Subscribe, mine.subscribeInput(queues[1]))

	do(t, admin.sns().Publish, theirs.message("by account"))
	queues[0].receive(10)
	queues[1].receive(10, "by account")
	queues[2].receive(10)
}

func TestASignatureCountsForOneService(t *testing.T) {
	s := connect(t)
	for body, own := range map[string]string{
		"Action=ListQueues&QueueNamePrefix=none": "sqs", "Action=ListTopics&Version=2010-03-31": "sns", "Action=GetCallerIdentity&Version=2011-06-15": "sts",
	} {
		for _, service := range []string{"sqs", "sns", "sts", "iam"} {
			got := available(t, func() *http.Request {
				r := post(t, s.node.sqs+"/", body, "Content-Type", formType)
				check(t, v4.NewSigner().SignHTTP(t.Context(), s.credentials, r, hexSHA256(body), service, region, time.Now()))
				return r
			})
			if rejected := strings.Contains(got.body, "<Code>SignatureDoesNotMatch<"); rejected == (service == own) || !rejected && got.status != 200 {
				t.Errorf("%s, signed for %s: %v", body, service, got)
			}
		}
	}
}

func TestGoCDK(t *testing.T) {
	s := connect(t)
	standard, fifo := s.standardTopic(), s.fifoTopic()
	for topic, queues := range map[*topic][2]*queue{standard: {s.standard(), s.standard()}, fifo: {s.fifo(), s.fifo()}} {
		topic.subscribe(queues[0])
		topic.subscribe(queues[1], "RawMessageDelivery", "true")
		want := &pubsub.Message{Body: []byte("not text: \xff"), Metadata: pairs("a name", "a value")}
		if topic == fifo {
			want.BeforeSend = func(as func(any) bool) error {
				var entry *types.PublishBatchRequestEntry
				if !as(&entry) {
					return errors.New("the message is not a batch entry")
				}
				entry.MessageGroupId, entry.MessageDeduplicationId = new("g"), new("d")
				return nil
			}
		}
		publisher := awssnssqs.OpenSNSTopic(t.Context(), s.sns(), *topic.arn, nil)
		check(t, publisher.Send(t.Context(), want))
		check(t, publisher.Shutdown(t.Context()))
		for _, q := range queues {
			consumer := awssnssqs.OpenSubscription(t.Context(), s.Client, *q.url, nil)
			got, err := consumer.Receive(t.Context())
			check(t, err)
			equal(t, "message", list{got.Body, got.Metadata}, list{want.Body, want.Metadata})
			got.Ack()
			check(t, consumer.Shutdown(t.Context()))
			equal(t, "acknowledged", q.stats().AckedTotal, 1)
		}
	}
}
