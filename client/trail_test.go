package client_test

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// value returns the result of a call that must succeed.
func value[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// withDeadLetters creates a queue and its dead-letter queue.
func withDeadLetters(t *testing.T, c *client.Client, settings client.Settings) (queue, dead string) {
	dead = value(c.CreateQueue(t.Context(), t.Name()+"-dead", client.Settings{})).Name
	settings.DeadLetterQueue = &dead
	return newQueue(t, c, settings), dead
}

func TestAMessageKeepsItsStableIDAndLeavesATrail(t *testing.T) {
	t.Parallel()
	c, ctx := newClient(t), t.Context()
	queue, dead := withDeadLetters(t, c, client.Settings{})
	value(c.Send(ctx, queue, client.Message{Key: t.Name(), Payload: []byte("order")}))
	first := value(c.Receive(ctx, queue, 0))
	stableID := value(first.StableID())
	must(t, c.Fail(ctx, first.Lease))

	letter := value(c.ReceiveBatch(ctx, dead, 2, time.Minute))[0]
	listed := value(c.Messages(ctx, dead, client.MessageList{Handles: true})).Items[0]
	inspected := value(c.Inspect(ctx, listed.Handle))
	want := fmt.Sprint(stableID, first.ID, first.CreatedAt)
	for where, got := range map[string]string{
		"batch":      fmt.Sprint(value(letter.StableID()), letter.FirstID, letter.FirstCreatedAt),
		"listing":    fmt.Sprint(listed.StableID, listed.FirstID, listed.FirstCreatedAt),
		"inspection": fmt.Sprint(inspected.StableID, inspected.FirstID, inspected.FirstCreatedAt),
	} {
		if got != want {
			t.Errorf("the %s has %s, want %s", where, got, want)
		}
	}

	must(t, c.Ack(ctx, letter.Lease))
	for _, lookup := range []client.Lookup{{ID: first.ID}, {Key: t.Name()}} {
		steps := value(c.FindTrail(ctx, lookup)).Items
		if len(steps) != 2 || steps[0].Ended != "dead-lettered" || steps[1].Ended != "acked" {
			t.Fatalf("%+v finds %+v", lookup, steps)
		}
		if steps[0].MovedTo != (client.Place{Queue: dead, ID: letter.ID}) || steps[0].EndedBetween.To.IsZero() {
			t.Errorf("the move is %+v", steps[0])
		}
	}
}

// Programs act on the results of Find and FindKey, so these must not gain other messages.
func TestFindFollowsNoMoveAndNoPublish(t *testing.T) {
	t.Parallel()
	c, ctx := newClient(t), t.Context()
	queue, dead := withDeadLetters(t, c, client.Settings{})
	sent := value(c.Send(ctx, queue, client.Message{Key: t.Name()}))
	must(t, c.Fail(ctx, value(c.Receive(ctx, queue, 0)).Lease))
	value(c.Receive(ctx, dead, time.Minute))
	topic := value(c.CreateTopic(ctx, t.Name(), client.TopicSettings{})).Name
	value(c.Subscribe(ctx, topic, queue, client.SubscribeOptions{}))
	published := value(c.Publish(ctx, topic, client.Message{Key: t.Name()}))

	if trail := value(c.FindTrail(ctx, client.Lookup{Key: t.Name()})); len(trail.Items) != 3 || len(trail.Publishes) != 1 {
		t.Errorf("the trail is %+v", trail)
	}
	for _, found := range [][]client.Found{value(c.Find(ctx, sent.ID)), value(c.FindKey(ctx, t.Name()))} {
		if len(found) != 1 || found[0].ID != sent.ID {
			t.Errorf("found %+v", found)
		}
	}
	must(t, c.DeleteQueue(ctx, queue, ""))
	for _, id := range []string{sent.ID, published.ID} {
		if found := value(c.Find(ctx, id)); len(found) > 0 {
			t.Errorf("%s finds %+v", id, found)
		}
	}
}

func TestCoalescingCountsAndWarns(t *testing.T) {
	t.Parallel()
	var warnings []string
	c, ctx := newClient(t, func(c *client.Config) { c.OnWarning = func(w string) { warnings = append(warnings, w) } }), t.Context()
	queue, _ := withDeadLetters(t, c, client.Settings{Coalesce: new("debounce")})
	for _, group := range []string{"doc", "doc", "", ""} {
		value(c.Send(ctx, queue, client.Message{Group: group}))
	}
	q := value(c.QueueCounts(ctx, queue))
	if q.Settings.Coalesce != "debounce" || q.Stats.ReplacedTotal != 1 || q.Stats.UngroupedTotal != 2 {
		t.Errorf("the queue is %+v", q)
	}
	if ofQueue := value(c.QueueWarnings(ctx, queue)); len(warnings) != 1 || len(ofQueue) != 1 {
		t.Errorf("the sends warned %q, and the queue %q", warnings, ofQueue)
	}
}

func TestARetriedCancellationSparesALaterSend(t *testing.T) {
	t.Parallel()
	c, ctx := newClient(t), t.Context()
	spool := value(c.CreateSpool(ctx, "cancellation", client.SpoolSettings{})).Name
	var queue, later string
	send := func(group string) string { return value(c.Send(ctx, queue, client.Message{Group: group})).ID }
	c = newClient(t, func(c *client.Config) {
		c.Spool, c.OnRetry = spool, func(*client.Error) { later = send("a") }
	})
	queue = newQueue(t, c, client.Settings{})
	running, second, other, third := send("a"), send("a"), send("b"), send("a")
	value(c.Receive(ctx, queue, 0))
	if _, err := c.CancelGroup(ctx, queue, ""); !errors.Is(err, client.Failed) {
		t.Errorf("without a group, the error is %v", err)
	}

	fault(t, c, client.FaultRule{Fault: "drop", Operation: "discard", Spool: spool, Count: 1})
	got := value(c.CancelGroup(ctx, queue, "a"))
	if want := (client.Cancellation{Cancelled: []string{second}, Running: []string{running}, Changed: []string{third}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	var left []string
	for _, m := range value(c.Messages(ctx, queue, client.MessageList{})).Items {
		left = append(left, m.ID)
	}
	if want := []string{running, other, later}; !reflect.DeepEqual(left, want) {
		t.Errorf("the queue holds %v, want %v", left, want)
	}
}

func TestACancellationStaysWithinItsTenant(t *testing.T) {
	t.Parallel()
	c, ctx := newClient(t), t.Context()
	queue := newQueue(t, c, client.Settings{})
	ids := map[string]string{}
	for _, tenant := range []string{"", "a", "b"} {
		ids[tenant] = value(c.Send(ctx, queue, client.Message{Tenant: tenant, Group: "g"})).ID
	}
	if got := value(c.CancelTenantGroup(ctx, queue, "a", "g")).Cancelled; !reflect.DeepEqual(got, []string{ids["a"]}) {
		t.Errorf("the tenant's cancellation removed %v of %v", got, ids)
	}
	if got := value(c.CancelGroup(ctx, queue, "g")).Cancelled; !reflect.DeepEqual(got, []string{ids[""]}) {
		t.Errorf("the cancellation without a tenant removed %v of %v", got, ids)
	}
}
