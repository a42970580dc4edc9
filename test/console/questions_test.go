//go:build browser

package console

import (
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
)

// The user finds the message order-1042, sees why it failed, recovers it, and empties the queue. The test
// logs how much effort each task takes, starting from the front page.
func TestCommonOperatorTasks(t *testing.T) {
	node, c, _ := startNode(t)
	if _, err := c.CreateQueue(t.Context(), "orders", client.Settings{DedupWindowSeconds: new(3600), MaxRetries: new(0)}); err != nil {
		t.Fatal(err)
	}
	sent, err := c.Send(t.Context(), "orders", client.Message{Key: "order-1042", Payload: []byte("two lamps")})
	if err != nil {
		t.Fatal(err)
	}
	d, err := c.Receive(t.Context(), "orders", time.Minute)
	if err == nil {
		err = c.Nack(t.Context(), d.Lease)
	}
	if err != nil {
		t.Fatal(err)
	}
	b := openBrowser(t, node.URL) // The root URL redirects to the console.
	b.open("", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("n1 is the leader. 1 of 1 voter is healthy")
	b.see("No elections since")
	b.await("no list of leader changes", `!document.querySelector('table.log').checkVisibility()`)
	start := time.Now()
	took := func(what string) {
		t.Logf("%s: %d clicks, %.1f s since the front page", what, b.clicks, time.Since(start).Seconds())
	}

	b.write("find", "order-1042"+kb.Enter)
	b.see("1 message for order-1042 in spool default")
	b.see("nacked, no retries left")
	took("where it is, and why it failed")
	b.press("Recover")
	b.see("Recover failed message " + sent.ID + " of queue orders in spool default?")
	b.click("dialog button.main")
	b.await("the message put back", `/\sVisible\s/.test(document.querySelector('[aria-label=Messages] tbody').innerText)`)
	took("put back")
	b.see("two lamps")
	b.screenshot("found")

	b.press("Cluster")
	b.see("1 of 1 voter is healthy")
	b.clicks, start = 0, time.Now()
	b.replace("find", "orders"+kb.Enter)
	b.press("Purge queue")
	b.see("Discard 1 message of queue orders in spool default?")
	b.click("dialog button.danger")
	b.see("Discarded 1 message")
	b.see("The queue is empty")
	took("emptied")

	b.open("/console/#/spools/default/messages?find=ORD", "Matching queues")
	b.open("/console/#/spools/default/messages?find="+sent.ID, "1 message for "+sent.ID)
	b.open("/console/#/spools/default/messages?find=999-1", "key 999-1. This spool has no record of how such a message ended, but another spool may hold it.")
	b.open("/console/#/spools/default/messages?find=order-7", "No message in spool default has")
	b.see("A key is found only within its deduplication window")
}
