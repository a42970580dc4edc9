//go:build browser

package console

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

func TestTrailsAndGroups(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary and a browser")
	nodes := parts.StartClusterOf(t, binary(t), 1)
	c, err := client.New(client.Config{Nodes: parts.URLs(nodes), Key: "dev"})
	must(t, err)
	fill(t, c, "dead", 0)
	b := openBrowser(t, nodes[0].URL+"/console/")
	b.open("", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("1 of 1 voter is healthy")
	timelines(t, b, c)
	cancelledGroup(t, b, c)
	coalescingQueue(t, b, c)
}

// timelines follows an order to the dead-letter queue and back, and finds a publish that has no copy.
func timelines(t *testing.T, b *browser, c *client.Client) {
	_, err := c.CreateQueue(t.Context(), "orders", client.Settings{DeadLetterQueue: new("dead"), DedupWindowSeconds: new(600)})
	must(t, err)
	_, err = c.Send(t.Context(), "orders", client.Message{Payload: []byte("a lamp"), Key: "order-1042"})
	must(t, err)
	failNext(t, c, "orders", "card declined")
	b.open("#/messages?find=order-1042", "failed in orders")
	b.see("Found 1 message for order-1042")
	b.press("Redrive")
	b.click("dialog button.main")
	b.shows(".timeline ol", `^orders 2-1: Dead-lettered at .* to dead 1-1\ndead 1-1: Moved at .* to orders 2-2\norders 2-2: Visible now$`)
	b.screenshot("timeline")
	d, err := c.Receive(t.Context(), "orders", stepTimeout)
	must(t, err)
	must(t, c.Ack(t.Context(), d.Lease))
	b.open("#/messages?find=2-1", "orders 2-2: Acked")

	_, err = c.CreateTopic(t.Context(), "paid", client.TopicSettings{})
	must(t, err)
	_, err = c.Subscribe(t.Context(), "paid", "orders", client.SubscribeOptions{Filter: []byte(`{"type": ["refund"]}`)})
	must(t, err)
	_, err = c.Publish(t.Context(), "paid", client.Message{Key: "payment-7"})
	must(t, err)
	b.open("#/messages?find=payment-7", "No copy is stored")

	_, err = c.Subscribe(t.Context(), "paid", "orders", client.SubscribeOptions{RemoveFilter: true})
	must(t, err)
	_, err = c.Publish(t.Context(), "paid", client.Message{Key: "payment-8"})
	must(t, err)
	d, err = c.Receive(t.Context(), "orders", stepTimeout)
	must(t, err)
	must(t, c.Discard(t.Context(), d.Lease))
	b.open("#/messages?find=payment-8", "1 copy ended without an ack")
	b.shows(".timeline ol", `^orders 2-3: Discarded at`)
	b.screenshot("lost-copy")
}

// loseOneDiscard is a script that drops the response to the page's next discard.
const loseOneDiscard = `(real => { window.fetch = async (address, options) => {
	const response = await real(address, options);
	if (!String(address).endsWith('/discard')) return response;
	window.fetch = real;
	throw new TypeError('lost');
}; })(window.fetch.bind(window))`

// cancelledGroup checks that a cancellation spares the running message, other groups and a later send.
func cancelledGroup(t *testing.T, b *browser, c *client.Client) {
	fill(t, c, "reminders", 0)
	send := func(group string) {
		_, err := c.Send(t.Context(), "reminders", client.Message{Payload: []byte("remind " + group), Group: group})
		must(t, err)
	}
	for _, group := range []string{"user-7", "user-7", "user-8", "user-7"} {
		send(group)
	}
	_, err := c.Receive(t.Context(), "reminders", 0)
	must(t, err)
	b.open("#/queues/reminders", "Purge queue")
	b.press("user-7")
	b.await("only the group's messages", `document.querySelectorAll('[aria-label=Messages] tbody tr').length === 3`)
	b.await("no action on the whole queue", `!/Purge queue|Move all/.test(document.querySelector('main').innerText)`)
	b.screenshot("group")

	b.press("Cancel waiting")
	b.see("Cancel 2 waiting messages of group user-7")
	do(b, "lose a response", chromedp.Evaluate[any](loseOneDiscard))
	b.click("dialog button.danger")
	b.see("This node is not responding")
	send("user-7")
	b.click("dialog button.danger")
	b.see("Cancelled 2 messages. 1 message was in flight and stayed.")
	b.write("", kb.Escape)
	if q, err := c.QueueCounts(t.Context(), "reminders"); err != nil || q.Stats.Total != 3 {
		t.Errorf("the queue has %+v (%v)", q.Stats.Stats, err)
	}
}

func coalescingQueue(t *testing.T, b *browser, c *client.Client) {
	b.open("#/queues", "reminders")
	b.press("New queue")
	b.write("queue", "reindex")
	b.write("deadLetterQueue", "dead")
	b.write("coalesce", "throttle"+kb.Enter)
	b.see("Coalescing: throttle")
	for range 2 {
		_, err := c.Send(t.Context(), "reindex", client.Message{Group: "doc-7"})
		must(t, err)
	}
	b.shows(".overview", `Replaced\s+1`)
	b.press("Settings")
	b.await("no field for coalescing", `!!document.querySelector('dialog') && !document.querySelector('[name=coalesce]')`)
	b.open("#/send?queue=reindex", "Send a message")
	b.click("form button.main")
	b.shows(".log", `Warning:.*group`)
	b.open("#/queues/reindex", "Sent without a group")
	b.shows(".notice", `Warning:.*group`)
	b.screenshot("coalescing")
}
