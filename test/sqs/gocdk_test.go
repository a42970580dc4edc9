package sqs

import (
	"context"
	"reflect"
	"testing"
	"unsafe"

	"gocloud.dev/pubsub"
	"gocloud.dev/pubsub/awssnssqs"
	"gocloud.dev/pubsub/driver"
	"gocloud.dev/pubsub/drivertest"
)

// TestGoCDKConformance runs the suite that Go CDK has for its drivers, with its driver for AWS. Each harness
// connects to the next of the three nodes.
func TestGoCDKConformance(t *testing.T) {
	t.Parallel()
	for _, route := range []string{"queue", "topic", "raw-topic"} {
		t.Run(route, func(t *testing.T) {
			t.Parallel()
			drivertest.RunConformanceTests(t, func(_ context.Context, t *testing.T) (drivertest.Harness, error) {
				c := sharedCluster(t)
				return &cdkHarness{session: c.connect(t, c.nodes[sessions.Add(1)%int64(len(c.nodes))]), route: route}, nil
			}, nil)
		})
	}
}

// cdkHarness creates the topics and subscriptions of one test. On the route "queue", both are the same queue.
type cdkHarness struct {
	*session
	route string
	queue *queue
	topic *topic
}

// driverOf returns the driver inside a portable type. The suite needs the drivers, which package awssnssqs
// does not export.
func driverOf[Driver, Portable any](portable *Portable) Driver {
	field := reflect.ValueOf(portable).Elem().FieldByName("driver")
	return reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem().Interface().(Driver)
}

func (h *cdkHarness) sender(ctx context.Context, queueURL, topicARN string) driver.Topic {
	var sender *pubsub.Topic
	if h.route == "queue" {
		sender = awssnssqs.OpenSQSTopic(ctx, h.Client, queueURL, nil)
	} else {
		sender = awssnssqs.OpenSNSTopic(ctx, h.sns(), topicARN, nil)
	}
	h.Cleanup(func() { _ = sender.Shutdown(context.Background()) })
	return driverOf[driver.Topic](sender)
}

func (h *cdkHarness) receiver(ctx context.Context, queueURL string) driver.Subscription {
	receiver := awssnssqs.OpenSubscription(ctx, h.Client, queueURL, nil)
	h.Cleanup(func() { _ = receiver.Shutdown(context.Background()) })
	return driverOf[driver.Subscription](receiver)
}

func (h *cdkHarness) CreateTopic(ctx context.Context, _ string) (driver.Topic, func(), error) {
	if h.route == "queue" {
		h.queue = h.standard()
		return h.sender(ctx, *h.queue.url, ""), func() {}, nil
	}
	h.topic = h.standardTopic()
	return h.sender(ctx, "", *h.topic.arn), func() {}, nil
}

func (h *cdkHarness) CreateSubscription(ctx context.Context, _ driver.Topic, _ string) (driver.Subscription, func(), error) {
	switch h.route {
	case "topic":
		h.queue = h.standard()
		h.topic.subscribe(h.queue)
	case "raw-topic":
		h.queue = h.topic.rawSubscriber()
	}
	return h.receiver(ctx, *h.queue.url), func() {}, nil
}

func (h *cdkHarness) missingQueue() string { return h.node.sqs + "/000000000000/missing" }

func (h *cdkHarness) MakeNonexistentTopic(ctx context.Context) (driver.Topic, error) {
	return h.sender(ctx, h.missingQueue(), "arn:aws:sns:"+region+":000000000000:missing"), nil
}

func (h *cdkHarness) MakeNonexistentSubscription(ctx context.Context) (driver.Subscription, func(), error) {
	return h.receiver(ctx, h.missingQueue()), func() {}, nil
}

func (*cdkHarness) Close() {}

func (*cdkHarness) MaxBatchSizes() (sends, acks int) { return 10, 10 }

func (h *cdkHarness) SupportsMultipleSubscriptions() bool { return h.route != "queue" }
