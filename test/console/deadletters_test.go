//go:build browser

package console

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// selectedDeadLetters navigates from the console's front page to the most common failure reason in a
// dead-letter queue. It then redrives only the messages with that reason.
func selectedDeadLetters(t *testing.T, b *browser, c *client.Client) {
	fill(t, c, "mail-dead", 0)
	_, err := c.CreateQueue(t.Context(), "mail:fifo", client.Settings{DeadLetterQueue: new("mail-dead"), DedupWindowSeconds: new(600)})
	must(t, err)
	const timeout = "HTTP 504 from the relay"
	reasons := []string{
		"mailbox ann@example.com is full (order 17)", "mailbox bob@example.org is full (order 18)", timeout, timeout, timeout, "HTTP 404 from the relay",
		"mailbox cy@example.net is full (order 9f3a-21)", "mailbox di@example.com is full (order 20)", timeout, "mailbox ed@example.com\nis full (order 21)",
		"user 'ann' is unknown", "user 'bob' is unknown", "user 'cy' is unknown", "user 'di' is unknown",
	}
	for i, reason := range reasons {
		_, err = c.Send(t.Context(), "mail:fifo", client.Message{Payload: []byte{'a' + byte(i)}, Key: fmt.Sprint("mail-", i)})
		must(t, err)
		failNext(t, c, "mail:fifo", reason)
	}
	await.Until(t, "the messages are dead-lettered", func() bool {
		q, err := c.QueueCounts(t.Context(), "mail-dead")
		return err == nil && q.Stats.Total == int64(len(reasons))
	})

	b.open("#/cluster", "14 in mail-dead of spool default")
	b.screenshot("cluster-dead-letters")
	b.open("#/queues", "14 dead letters")
	b.shows("tbody", `mail:fifo\s+14 in mail-dead`)
	b.screenshot("queues-dead-letters")
	b.press("14 dead letters")
	b.shows(".reasons ol", `^5\s+mailbox … is full \(order …\)\s+4\s+`+timeout+`\s+4\s+user … is unknown\s+1\s+HTTP 404 from the relay$`)
	b.screenshot("grouped-reasons")

	b.press("mailbox …")
	b.await("only the messages with the reason", `document.querySelectorAll('tbody tr').length === 5`)
	b.await("no action on all messages", `!document.querySelector('main').innerText.includes('Redrive all…')`)
	b.click(".tools .check input")
	b.screenshot("filtered-selection")
	b.press("Redrive 5 selected")
	b.click("dialog button.main")
	b.see("No message has this reason.")
	b.replace("reason", "http 404"+kb.Enter)
	b.await("the one message with the typed reason", `document.querySelectorAll('tbody tr').length === 1`)
	b.click(`//tbody//button[. = "Redrive"]`)
	b.click("dialog button.main")
	b.count("All", "8")
	var payloads []byte
	for range 6 {
		d, err := c.Receive(t.Context(), "mail:fifo", time.Minute)
		must(t, err)
		payloads = append(payloads, d.Payload...)
	}
	if string(payloads) != "abghjf" {
		t.Errorf("the redriven messages are %q", payloads)
	}

	b.open("#/messages?find=mail-2", "failed in mail:fifo")
	b.shows("tbody tr", `^mail-dead`)
	b.open("#/messages?find=mail.fifo", "Dead-letter queue")
}

// deadTasks lists dead letters whose long reasons were cut at every point of their last words.
func deadTasks(t *testing.T, b *browser, c *client.Client) {
	fill(t, c, "tasks-dead", 0)
	_, err := c.CreateQueue(t.Context(), "tasks", client.Settings{DeadLetterQueue: new("tasks-dead")})
	must(t, err)
	const place = " (at shop/tasks.py:12)"
	long := func(cause string, digits int) string {
		return fmt.Sprintf("ConnectionError: HTTPSConnectionPool(host='pay.example.com', port=443): Max retries exceeded with url: /v1/charges/%s "+
			"(Caused by %s(<urllib3.connection.HTTPSConnection object at 0x7f01>, 'Connection to pay.example.com timed out. (connect timeout=5)'))",
			strings.Repeat("7", digits), cause)
	}
	reasons := []string{"ValueError: <b>declined</b>" + place}
	for digits := 1; digits <= 40; digits++ {
		reasons = append(reasons, long("ConnectTimeoutError", digits)[:256])
		if digits <= 5 {
			reasons = append(reasons, long("NameResolutionError", digits)[:256-len(place)]+place)
		}
	}
	for i, reason := range reasons {
		_, err = c.Send(t.Context(), "tasks", client.Message{Payload: fmt.Appendf(nil, `{"task":"shop.tasks.charge","args":[%d]}`, i)})
		must(t, err)
		if i == 0 {
			d, err := c.Receive(t.Context(), "tasks", time.Minute)
			must(t, err)
			must(t, c.Nack(t.Context(), d.Lease))
		}
		failNext(t, c, "tasks", reason)
	}

	b.open("#/queues/tasks-dead", "shop.tasks.charge")
	b.shows(".reasons ol", `^40\s+.*ConnectTimeoutError.*…\s+5\s+.*NameResolutionError.*tasks.py:12\)\s+1\s+ValueError.*$`)
	b.shows("tbody tr", `Dead letter\s+2 attempts failed in tasks\s+ValueError: <b>declined</b>\s+\(at shop/tasks.py:12\)\s+shop.tasks.charge\s`)
	b.await("reasons of three lines at most", `[...document.querySelectorAll('.clamped')].every(e => e.clientHeight < 4 * parseFloat(getComputedStyle(e).lineHeight))`)
	b.screenshot("dead-tasks")
	b.click(".reasons a")
	b.await("all messages with the cause", `document.querySelectorAll('tbody tr').length === 40`)
}
