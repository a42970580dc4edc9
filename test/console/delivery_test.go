//go:build browser

package console

import (
	"maps"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// failNext receives a message and fails it with a reason.
func failNext(t *testing.T, c *client.Client, queue, reason string) *client.Delivery {
	t.Helper()
	d, err := c.Receive(t.Context(), queue, time.Minute)
	must(t, err)
	must(t, c.Settle(t.Context(), client.Settle{Lease: d.Lease, Op: client.OpFail, Reason: reason}))
	return d
}

func TestDelivery(t *testing.T) {
	node, c, _ := startNode(t)
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("0 queues")
	for name, steps := range map[string]func(*testing.T, *browser, *client.Client){
		"a failure blocks a group": blockedGroup, "dead letters are redriven": deadLetters, "recovery restarts retention": expiringRecovery,
		"selected dead letters are redriven": selectedDeadLetters, "dead tasks are readable": deadTasks,
	} {
		t.Run(name, func(t *testing.T) { steps(t, &browser{t: t, ctx: b.ctx, console: b.console}, c) })
	}
}

// blockedGroup checks that the page shows why a queue is stuck and which consumers are active,
// and that it does not render user text as markup.
func blockedGroup(t *testing.T, b *browser, c *client.Client) {
	fill(t, c, "orders", 0)
	b.open("#/send?queue=orders", "Send a message")
	b.write("group", "customer-7")
	b.write("payload", "two lamps")
	b.write("attributes", "tenant")
	b.await("an attribute without a value rejected", `!document.querySelector('[name=attributes]').checkValidity()`)
	b.write("", "=<b>Zoë</b>"+kb.Enter+"query=a=b")
	b.click("form button.main")
	b.see("201 Stored.")
	_, err := c.Send(t.Context(), "orders", client.Message{Payload: []byte("a chair"), Group: "customer-7"})
	must(t, err)

	b.open("#/queues/orders", "No consumer is active.")
	b.shows(".overview", `Waiting consumers\s+0\s+Last receive\s+never`)
	d := failNext(t, c, "orders", "<img src=x> 100% declined\u202e")
	if want := map[string]string{"tenant": "<b>Zoë</b>", "query": "a=b"}; d.Group != "customer-7" || !maps.Equal(d.Attributes, want) {
		t.Errorf("the console sent group %q and attributes %v", d.Group, d.Attributes)
	}
	received := make(chan *client.Delivery, 1)
	go func() {
		d, _ := c.Receive(t.Context(), "orders", time.Minute)
		received <- d
	}()
	const reason = `<img src=x> 100% declined⟨U\+202E⟩`
	b.see("1 ordered group is blocked.")
	b.shows(".overview", `Waiting consumers\s+1\s+Last receive\s+(just now|.* ago)`)
	b.shows(".reasons li", `1\s+`+reason)
	b.shows("tbody tr", `group customer-7[^]*failed by the consumer[^]*`+reason)
	b.shows(".legend", `Wait 0s`) // Neither the failed message nor the blocked one is waiting for a consumer.
	b.screenshot("blocked-group")

	do(b, "use a phone", chromedp.EmulateViewport(390, 844))
	b.await("a message on the first screen", `document.querySelector('td.reason').getBoundingClientRect().bottom + scrollY <= innerHeight`)
	b.press("Charts and settings")
	b.see("Longest wait for a consumer")
	b.press("Charts and settings")
	do(b, "use a desktop", chromedp.EmulateViewport(sizes[0].width, sizes[0].height))

	b.open("#/queues", "orders group blocked by a failure")
	b.press("orders")
	b.press("Show failed messages")
	b.see("Recover all")
	b.press("Inspect")
	b.shows("dialog dl", reason+`\s+Retries\s+0[^]*Group\s+customer-7\s+Attributes\s+query = a=b\s+tenant = <b>Zoë</b>`)
	b.screenshot("inspect-failed")
	b.click(`//dialog//button[. = "Recover…"]`)
	b.see("Recover failed message " + d.ID)
	b.click("dialog button.main")
	if got := <-received; got == nil || got.ID != d.ID {
		t.Errorf("the waiting consumer got %+v instead of the recovered message", got)
	}
}

// deadLetters configures retries and a dead-letter queue, and then redrives the dead letters at
// a limited rate.
func deadLetters(t *testing.T, b *browser, c *client.Client) {
	fill(t, c, "bills", 3)
	fill(t, c, "bills-dead", 1) // This message is sent directly, so it has no origin queue.
	b.open("#/queues/bills", "No backoff")
	b.press("Settings")
	b.write("retryBackoff", "2s to 1m 30s")
	b.click("[name=unlimitedRetries]")
	b.write("deadLetterQueue", "bills-dead"+kb.Enter)
	b.see("Unlimited retries · Backoff 2s to 1m 30s")
	for _, reason := range []string{"card declined", "database timeout", "database timeout"} {
		failNext(t, c, "bills", reason)
	}
	b.press("bills-dead (4)")
	b.shows(".reasons ol", `^2\s+database timeout\s+1\s+card declined$`)
	b.see("failed in bills")
	b.screenshot("dead-letters")

	b.press("Redrive all")
	b.write("perSecond", "1")
	b.screenshot("redrive")
	b.click("dialog button.main")
	b.see("Redrove 3 messages")
	b.see("Skipped 1 whose original queue is unknown")
	if jobs, err := c.Jobs(t.Context(), "bills-dead"); err != nil || len(jobs) != 1 || !jobs[0].ToOrigin || jobs[0].PerSecond != 1 {
		t.Errorf("the jobs are %+v (%v)", jobs, err)
	}

	must(t, c.DeleteQueue(t.Context(), "bills-dead", ""))
	b.open("#/queues/bills", "The dead-letter queue bills-dead does not exist.")
	b.count("Visible", "3")
	b.await("no offer to redrive messages that are back in their origin", `!document.querySelector('main').innerText.includes('Redrive')`)
	b.press("Settings")
	b.replace("retryBackoff", kb.Backspace)
	b.click("[name=unlimitedRetries]")
	b.replace("deadLetterQueue", kb.Backspace+kb.Enter)
	b.see("0 retries · No backoff")
	b.await("no dead-letter queue", `!document.querySelector('main').innerText.includes('bills-dead does not')`)
}

// expiringRecovery uses the console's Recover buttons on failed messages that expire soon. Each must
// restart the retention.
func expiringRecovery(t *testing.T, b *browser, c *client.Client) {
	_, err := c.CreateQueue(t.Context(), "emails", client.Settings{RetentionSeconds: new(1800)})
	must(t, err)
	_, err = c.SendBatch(t.Context(), "emails", make([]client.Message, 3))
	must(t, err)
	for range 3 {
		failNext(t, c, "emails", "mailbox full")
	}
	list := func(state string) []client.MessageInfo {
		page, err := c.Messages(t.Context(), "emails", client.MessageList{State: state})
		must(t, err)
		return page.Items
	}
	before := list("failed")

	b.open("#/queues/emails?state=failed", "mailbox full")
	b.shows("tbody tr", `in (30m|2\dm)`)
	b.pressIn(before[0].ID, "Recover")
	b.click("dialog button.main")
	b.count("Failed", "2")
	b.pressIn(before[1].ID, "Recover")
	b.click("dialog button.main")
	b.count("Failed", "1")
	b.press("Recover all")
	b.click("dialog button.main")
	await.Until(t, "all messages are recovered", func() bool { return len(list("visible")) == 3 })
	for i, m := range list("visible") {
		if !m.ExpiresAt.After(before[i].ExpiresAt) {
			t.Errorf("message %s expires at %v, and before its recovery at %v", m.ID, m.ExpiresAt, before[i].ExpiresAt)
		}
	}
}
