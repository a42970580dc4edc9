//go:build browser

package console

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
)

// Bulk jobs discard, recover and move a queue's messages, and continue after the user leaves the page.
// They skip messages that arrived after the confirmation dialog was opened.
func TestBulkJobs(t *testing.T) {
	node, c, _ := startNode(t)
	fill(t, c, "orders", 30)
	fill(t, c, "later", 0)
	many := make(chan struct{}, 400)
	for range cap(many) {
		many <- struct{}{}
	}
	close(many)
	fill(t, c, "exports", 0)
	done := make(chan error)
	for range 8 {
		go func() {
			var err error
			for range many {
				if _, e := c.SendBatch(t.Context(), "exports", make([]client.Message, 1000)); e != nil {
					err = e
				}
			}
			done <- err
		}()
	}
	for range 8 {
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	counts := func(queue string) client.Stats {
		t.Helper()
		s, err := c.Stats(t.Context(), client.List{}, queue)
		if err != nil {
			t.Fatal(err)
		}
		return s.Queues.Items[0].Stats
	}
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues/orders?state=visible", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)

	b.count("Visible", "30")
	b.press("Move all")
	b.see("Move all 30 visible messages of queue orders in spool default?")
	b.screenshot("move")
	b.write("", "none"+kb.Enter)
	b.shows("dialog [role=alert]", `none`)
	if _, err := c.Send(t.Context(), "orders", client.Message{Payload: []byte("since")}); err != nil {
		t.Fatal(err)
	}
	b.write("to", strings.Repeat("\b", len("none"))+"later"+kb.Enter)
	b.see("Moved 30 visible messages to later")
	if here, there := counts("orders").Total, counts("later").Total; here != 1 || there != 30 {
		t.Errorf("%d messages stayed and %d were moved, not 1 and 30", here, there)
	}

	b.open("#/queues/exports", "Waiting consumers")
	b.count("All", "400,000")
	b.press("Purge queue")
	b.see("Discard all 400,000 messages of queue exports in spool default?")
	b.write("", kb.Escape)
	b.press("Purge queue")
	b.click("dialog button.danger")
	b.see("Discarding messages:")
	do(b, "reload", chromedp.Reload())
	b.see("Discarding messages:")
	b.press("Stop")
	b.see("The job was stopped.")
	b.screenshot("jobs")
	if left := counts("exports").Total; left == 0 || left == 400_000 {
		t.Errorf("%d messages are left of a job that was stopped", left)
	}
}
