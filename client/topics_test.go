package client_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

// newTopicSpool returns a spool with the topic "t", to which the queues "q" and "paid" subscribe. The
// queue "paid" gets only the messages with the attribute type=paid.
func newTopicSpool(t *testing.T) spool {
	t.Helper()
	s := newSpool(t, address, client.Settings{})
	s.create("paid", client.Settings{})
	_, err := s.CreateTopic(t.Context(), "t", client.TopicSettings{})
	must(t, err)
	_, err = s.Subscribe(t.Context(), "t", "q", client.SubscribeOptions{})
	must(t, err)
	_, err = s.Subscribe(t.Context(), "t", "paid", client.SubscribeOptions{Filter: json.RawMessage(`{"type": ["paid"]}`)})
	must(t, err)
	return s
}

var paid = map[string]string{"type": "paid"}

func (s spool) wantTotals(q, paid int64) {
	s.t.Helper()
	for queue, want := range map[string]int64{"q": q, "paid": paid} {
		if got, err := s.QueueCounts(s.t.Context(), queue); err != nil || got.Stats.Total != want {
			s.t.Errorf("%s has %d messages, want %d: %v", queue, got.Stats.Total, want, err)
		}
	}
}

func TestPublishReportsItsCopies(t *testing.T) {
	t.Parallel()
	s, ctx := newTopicSpool(t), t.Context()
	m := client.Message{Key: "k", Attributes: paid}
	first, err := s.Publish(ctx, "t", m)
	if err != nil || first.Duplicate || !reflect.DeepEqual(first.Copies, new(2)) {
		t.Fatalf("the publish returned %+v, %v", first, err)
	}
	if again, err := s.Publish(ctx, "t", m); err != nil || !again.Duplicate || again.ID != first.ID || again.Copies != nil {
		t.Errorf("the repeat returned %+v, %v", again, err)
	}
	// These attributes are too large for a header, so the client sends a batch.
	if large, err := s.Publish(ctx, "t", client.Message{Attributes: map[string]string{"a": strings.Repeat("x", 3000)}}); err != nil || !reflect.DeepEqual(large.Copies, new(1)) {
		t.Errorf("the large publish returned %+v, %v", large, err)
	}
	must(t, s.Unsubscribe(ctx, "t", "q"))
	if unrouted, err := s.Publish(ctx, "t", client.Message{}); err != nil || !reflect.DeepEqual(unrouted.Copies, new(0)) {
		t.Errorf("the publish without a match returned %+v, %v", unrouted, err)
	}
	s.wantTotals(2, 1)
}

func TestPublishSurvivesLostResponses(t *testing.T) {
	t.Parallel()
	s, ctx := newTopicSpool(t), t.Context()
	for _, operation := range []string{"publish", "publish_batch", "ack_and_send"} {
		s.fault(client.FaultRule{Fault: "drop", Operation: operation, Topic: "t", Count: 1})
	}
	if sent, err := s.Publish(ctx, "t", client.Message{Key: "a", Attributes: paid}); err != nil || sent.Attempts != 2 {
		t.Errorf("the publish returned %+v, %v", sent, err)
	}
	if results, err := s.PublishBatch(ctx, "t", []client.Message{{Key: "b", Attributes: paid}, {Key: "c"}}); err != nil || results[0].Attempts != 2 {
		t.Errorf("the batch returned %+v, %v", results, err)
	}
	s.wantTotals(3, 2)
	if sent, err := s.AckAndPublish(ctx, s.receive("paid").Lease, "t", client.Message{}); err != nil || sent.Attempts != 2 {
		t.Errorf("the ack-and-publish returned %+v, %v", sent, err)
	}
	s.wantTotals(4, 1)

	s.fault(client.FaultRule{Fault: "drop", Operation: "publish", Count: 1})
	if sent, err := s.Publish(ctx, "t", client.Message{}); err != nil || sent.Attempts != 2 {
		t.Errorf("a publish without a key returned %+v, %v", sent, err)
	}
	s.wantTotals(5, 1)
}

func TestCopiesNameTheirTopic(t *testing.T) {
	t.Parallel()
	s := newTopicSpool(t)
	sent, err := s.Publish(t.Context(), "t", client.Message{Payload: []byte("x"), Group: "g", Attributes: paid})
	must(t, err)
	s.wantInEveryFormat(client.Metadata{Attributes: paid, Group: "g", Topic: "t", PublishID: sent.ID})
	if listed := s.messages()[0]; listed.Topic != "t" || listed.PublishID != sent.ID {
		t.Errorf("the listing has %+v", listed)
	}
}

// wantInEveryFormat reads the only message in "q" by an inspection, a single receive, a batch receive and
// a consumer. Each must return the wanted metadata and the payload "x".
func (s spool) wantInEveryFormat(want client.Metadata) {
	s.t.Helper()
	check := func(format string, got client.Metadata, payload []byte) {
		s.t.Helper()
		if !reflect.DeepEqual(got, want) || string(payload) != "x" {
			s.t.Errorf("%s: the payload is %q and the metadata is %+v, want %+v", format, payload, got, want)
		}
	}
	inspected, err := s.Inspect(s.t.Context(), s.messages()[0].Handle)
	must(s.t, err)
	check("inspect", inspected.Metadata, inspected.Payload)
	d := s.receive("q")
	check("receive", d.Metadata, d.Payload)
	must(s.t, s.Release(s.t.Context(), d.Lease, 0))
	d = s.receiveBatch(1, client.ReceiveOptions{})[0]
	check("batch", d.Metadata, d.Payload)
	must(s.t, s.Release(s.t.Context(), d.Lease, 0))
	ctx, stop := context.WithCancel(s.t.Context())
	defer stop()
	must(s.t, (&client.Consumer{Client: s.Client, Queue: "q", Handle: func(work context.Context, d *client.Delivery) error {
		stop()
		check("consumer", d.Metadata, d.Payload)
		return cmp.Or(s.Release(work, d.Lease, 0), client.ErrSettled)
	}}).Run(ctx))
}

func TestTopicAdministration(t *testing.T) {
	t.Parallel()
	s, ctx := newTopicSpool(t), t.Context()
	created, err := s.CreateTopic(ctx, "t", client.TopicSettings{})
	must(t, err)
	updated, err := s.UpdateTopic(ctx, "t", created.UID, client.TopicSettings{RequireMatch: new(true)})
	if want := (client.AppliedTopicSettings{DedupWindowSeconds: 300, RequireMatch: true}); err != nil || updated.Settings != want {
		t.Errorf("the update returned %+v, %v", updated, err)
	}
	must(t, s.Unsubscribe(ctx, "t", "q"))
	second := func(_ any, err error) error { return err }
	for want, err := range map[error]error{
		client.TopicExists:          second(s.CreateTopic(ctx, "t", client.TopicSettings{})),
		client.TopicReplaced:        s.DeleteTopic(ctx, "t", created.UID+"0"),
		client.TopicNotFound:        second(s.Publish(ctx, "q", client.Message{})),
		client.NoSubscription:       second(s.Publish(ctx, "t", client.Message{})),
		client.SubscriptionNotFound: s.Unsubscribe(ctx, "t", "q"),
		// A filter that cannot be encoded must cause an error, and not an unfiltered subscription.
		client.Failed: second(s.Subscribe(ctx, "t", "paid", client.SubscribeOptions{Filter: json.RawMessage(`{type: paid}`)})),
	} {
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	_, err = s.Publish(ctx, "t", client.Message{Attributes: paid})
	must(t, err)
	topic, err := s.Topic(ctx, "t")
	must(t, err)
	const want = `paid active {"type":["paid"]} attributes 1`
	if sub := topic.Subscriptions[0]; fmt.Sprint(sub.Queue, " ", sub.State, " ", string(sub.Filter), " ", sub.FilterOn, " ", sub.CopiedTotal) != want {
		t.Errorf("the subscription is %+v", sub)
	}
	if page, err := s.Topics(ctx, client.List{}); err != nil || len(page.Items) != 1 || page.Items[0].SubscriptionCount != 1 || page.Items[0].Stats.PublishedTotal != 1 {
		t.Errorf("the listing is %+v, %v", page, err)
	}
	must(t, s.DeleteTopic(ctx, "t", created.UID))
	s.wantTotals(0, 1)
}
