//go:build browser

package console

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
)

func TestTopics(t *testing.T) {
	node, c, _ := startNode(t)
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/topics", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("There are no topics.")
	for name, steps := range map[string]func(*testing.T, *browser, *client.Client){"missed copies": missedCopies, "exact filter": exactFilter} {
		t.Run(name, func(t *testing.T) { steps(t, &browser{t: t, ctx: b.ctx, console: b.console}, c) })
	}
}

// missedCopies follows a subscriber whose queue was deleted from the front page to its repair. The pages must not
// render filters as markup.
func missedCopies(t *testing.T, b *browser, c *client.Client) {
	_, err := c.CreateTopic(t.Context(), "orders", client.TopicSettings{})
	must(t, err)
	for queue, filter := range map[string]string{"billing": `{"type":["<b>paid</b>"]}`, "shipping": "", "audit": ""} {
		fill(t, c, queue, 0)
		_, err = c.Subscribe(t.Context(), "orders", queue, client.SubscribeOptions{Filter: json.RawMessage(filter)})
		must(t, err)
	}
	must(t, c.DeleteQueue(t.Context(), "audit", ""))
	message := client.Message{Payload: []byte("two lamps")}
	sent, err := c.Publish(t.Context(), "orders", message)
	must(t, err)

	b.open("#/cluster", "1 copy missed in topic orders of spool default")
	b.screenshot("cluster-missed-copies")
	b.open("#/topics", "Reached no queue")
	b.shows("tbody tr", `orders 1 queue unavailable\s+3\s+1\s+0\s+1\s+0`)
	b.screenshot("topics")
	b.open("#/queues", "Subscribed queues are missing")
	b.press("1 copy missed in topic orders")
	b.see("The queue audit does not exist.")
	b.shows("tbody tr", `billing\s+attributes \{"type":\["<b>paid</b>"\]\}\s+0\s+1\s+0`)

	b.press("Try a filter")
	b.write("attributes", "type=refund")
	b.press("Try it")
	b.shows(".outcome", `store 1 copy\.\s+audit\s+Missed\..*\s+billing\s+Filtered out\..*type.*\s+shipping\s+Gets a copy`)
	b.screenshot("try-message")
	b.press("Close")

	fill(t, c, "undelivered", 0)
	b.pressIn("audit", "Edit")
	b.write("deadLetterQueue", "undelivered"+kb.Enter)
	b.see("dead letters to undelivered")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var publisher sync.WaitGroup
	publisher.Go(func() {
		for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
			_, _ = c.Publish(t.Context(), "orders", message)
		}
	})
	b.shows(".legend", `Published [0.]*[1-9]`)
	b.shows("tbody tr", `shipping\s+All messages\s+\d+\s+0\s+0\s+0\s+[0.]*[1-9]`)
	b.screenshot("topic")
	stop()
	publisher.Wait()

	b.press("shipping")
	b.shows(".sources", `Subscribes to topic\s+orders`)
	b.press("Inspect")
	b.shows("dialog dl", `Topic\s+orders\s+Publish ID\s+`+sent.ID)

	fill(t, c, "audit", 0)
	b.open("#/queues", "Subscribers missed copies earlier.")
	b.screenshot("queues-missed-copies")
	b.press("Dismiss")
	b.open("#/queues/undelivered", "Takes dead letters from topic")
	b.see("Redrive all")
	b.screenshot("dead-lettered-copies")
	b.open("#/cluster", " in undelivered of spool default")
	b.await("no dismissed notice", `!document.body.innerText.includes('missed copies')`)
}

// exactFilter tries, stores and edits a filter whose number a float64 would round to its neighbour.
func exactFilter(t *testing.T, b *browser, c *client.Client) {
	const account, neighbour = "9007199254740993", "9007199254740992"
	const filter = `{"account":[` + account + `]}`
	fill(t, c, "ledger", 0)
	b.open("#/topics", "New topic")
	b.press("New topic")
	b.write("topic", "transfers"+kb.Enter)
	b.see("No queue subscribes")
	b.press("Subscribe")
	b.write("queue", "ledger")
	b.write("filter", `{},"a":1`)
	b.click("dialog button.main")
	b.see("The filter is not valid JSON")
	b.replace("filter", filter)
	b.write("attributes", "account="+neighbour)
	b.press("Try it")
	b.see("The filter does not match, because")
	b.replace("attributes", "account="+account)
	b.write("tenant", kb.Enter)
	b.see("The filter matches.")
	b.screenshot("subscribe")
	b.click("[name=unordered]")
	b.click("dialog button.main")
	b.see("attributes " + filter)

	b.pressIn("ledger", "Edit")
	b.click("[name=snsEnvelope]")
	b.click("dialog button.main")
	b.see("SNS envelope · unordered")
	b.press("Subscribe")
	b.write("queue", "ledger"+kb.Enter)
	b.see("The queue ledger already subscribes")
	b.press("Cancel")
	topic, err := c.Topic(t.Context(), "transfers")
	must(t, err)
	if got := string(topic.Subscriptions[0].Filter); got != filter || topic.Stats.PublishedTotal != 0 {
		t.Errorf("the stored filter is %s, after %d publishes", got, topic.Stats.PublishedTotal)
	}

	b.press("Publish a message")
	b.see("To a topic")
	b.write("attributes", "account="+neighbour)
	b.click("form button.main")
	b.see("201 Reached no queue.")
	b.replace("attributes", "account="+account)
	b.click("form button.main")
	b.shows("ol.log li", `201 Stored\. Publish \d+-\d+ of topic transfers .* as 1 copy`)
	b.screenshot("publish")

	b.open("#/messages?find=TRANS", "Matching topics")
	b.open("#/messages?find=transfers", "Filtered out")
	b.pressIn("ledger", "Edit")
	b.replace("filter", `{"tenant":["acme"]}`)
	b.click("dialog button.main")
	b.see("Check the subscription of ledger.")
	b.see(`attributes {"tenant":["acme"]}`)

	b.pressIn("ledger", "Unsubscribe")
	b.click("dialog button.main")
	b.see("No queue subscribes")
	b.press("Delete topic")
	b.click("dialog button.main")
	b.see("New topic")
}
