//go:build browser

package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestTenantsAndReasons(t *testing.T) {
	node, c, _ := startNode(t)
	// The proxy loses the response to the first job on the dead-letter queue.
	var opened atomic.Int32
	proxy := proxyTo(t, node)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/mail-dead/jobs/") && opened.Add(1) == 1 {
			w.WriteHeader(http.StatusBadGateway)
			w = httptest.NewRecorder()
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	b := openBrowser(t, server.URL+"/console/")
	b.open("#/queues", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("0 queues")
	for name, steps := range map[string]func(*testing.T, *browser, *client.Client){"noisy tenant": noisyTenant, "redrive": redriveByReason, "discard": discardByReason} {
		t.Run(name, func(t *testing.T) { steps(t, &browser{t: t, ctx: b.ctx, console: b.console}, c) })
	}
}

// noisyTenant checks that a queue's page shows which tenant has the largest backlog, and warns that
// another tenant's message is waiting for delivery. The page must not render a tenant's name as markup.
func noisyTenant(t *testing.T, b *browser, c *client.Client) {
	fill(t, c, "exports", 0)
	_, err := c.SendBatch(t.Context(), "exports", slices.Repeat([]client.Message{{Tenant: "<img/src=x>"}}, 19))
	must(t, err)
	_, err = c.Receive(t.Context(), "exports", time.Minute)
	must(t, err)
	b.open("#/send?queue=exports", "Send a message")
	b.write("tenant", "small")
	b.click("form button.main")
	b.see("201 Stored.")

	b.open("#/queues/exports", "2 tenants")
	b.press("2 tenants")
	b.press("Settings")
	b.write("tenantConcurrency", "1")
	b.click("dialog button.main")
	b.see("At most 1 in flight for each tenant")
	b.shows(".tenants tbody", `^<img/src=x> at its limit\s+18\s+95%\s+1\s+0\s+\d+s\s+small\s+1\s+5%\s+0`)
	b.see("A tenant has waited")
	b.see("tenant small")
	b.screenshot("tenants")

	b.click(".tenants tbody a")
	b.count("All", "19")
	b.count("Visible", "18")
	b.press("Discard all matches")
	b.see("Discard all 19 messages of tenant <img/src=x> in queue exports")
	b.click("dialog button.main")
	b.see("No messages of tenant <img/src=x>.")
	b.press("Show all")
	b.count("All", "1")
}

// failAll sends and fails n messages of several tenants. Each one's payload is its reason.
func failAll(t *testing.T, c *client.Client, queue string, n, tenants int, reasonOf func(int) string) {
	t.Helper()
	var messages []client.Message
	for i := range n {
		messages = append(messages, client.Message{Payload: []byte(reasonOf(i)), Tenant: fmt.Sprint("customer-", i%tenants)})
	}
	for batch := range slices.Chunk(messages, 1000) {
		_, err := c.SendBatch(t.Context(), queue, batch)
		must(t, err)
		deliveries, err := c.ReceiveBatch(t.Context(), queue, len(batch), time.Minute)
		must(t, err)
		var failures []client.Settle
		for _, d := range deliveries {
			failures = append(failures, client.Settle{Lease: d.Lease, Op: client.OpFail, Reason: string(d.Payload)})
		}
		_, err = c.SettleBatch(t.Context(), failures)
		must(t, err)
	}
}

// redriveByReason redrives more dead letters than one listing holds. Others lie between them.
func redriveByReason(t *testing.T, b *browser, c *client.Client) {
	fill(t, c, "mail-dead", 0)
	_, err := c.CreateQueue(t.Context(), "mail", client.Settings{DeadLetterQueue: new("mail-dead")})
	must(t, err)
	failAll(t, c, "mail", 1100, 14, func(i int) string {
		if i%25 == 0 {
			return "template not found"
		}
		return fmt.Sprintf("dial relay-%d: connection refused", i)
	})
	await.Until(t, "the messages are dead-lettered", func() bool {
		q, err := c.QueueCounts(t.Context(), "mail-dead")
		return err == nil && q.Stats.Total == 1100
	})

	b.open("#/queues/mail-dead", "Top failure reasons")
	b.see("14 tenants")
	b.await("three messages on the first screen", `document.querySelectorAll('td.reason')[2].getBoundingClientRect().bottom + scrollY <= innerHeight`)
	b.screenshot("dead-letters-of-tenants")
	b.press("dial …")
	b.see("Redrive all matches")
	b.press("Redrive all matches")
	b.see("Redrive all 1,056 messages of queue mail-dead")
	b.screenshot("redrive-by-reason")
	b.click("dialog button.main")
	b.see("status 502")
	b.click("dialog button.main")
	b.see("Redrove 1,056 messages with the reason")
	b.see("No message has this reason.")
	b.count("All", "44")
	if q, err := c.QueueCounts(t.Context(), "mail"); err != nil || q.Stats.Total != 1056 {
		t.Errorf("the source queue is %+v (%v)", q, err)
	}
}

// discardByReason checks that a job spares the messages that have another tenant or state, and those that
// fail while the dialog is open.
func discardByReason(t *testing.T, b *browser, c *client.Client) {
	fill(t, c, "charges", 0)
	reasonOf := func(i int) string { return []string{"declined", "timeout", "declined"}[i/2] }
	failAll(t, c, "charges", 6, 2, reasonOf)
	_, err := c.Send(t.Context(), "charges", client.Message{Tenant: "customer-0"})
	must(t, err)
	late, err := c.Receive(t.Context(), "charges", time.Minute)
	must(t, err)
	failAll(t, c, "charges", 6, 2, reasonOf)

	b.open("#/queues/charges?state=failed&tenant=customer-0&reason=declined", "in 6 failed messages of tenant customer-0")
	b.screenshot("tenant-and-reason")
	b.press("Discard all matches")
	b.see("Discard all 4 failed messages of tenant customer-0")
	must(t, c.Settle(t.Context(), client.Settle{Lease: late.Lease, Op: client.OpFail, Reason: "declined"}))
	b.click("dialog button.main")
	b.see("Discarded 4 failed messages of tenant customer-0 with the reason")
	b.open("#/queues/charges", "in 9 failed messages")
	b.shows(".reasons ol", `^5\s+declined\s+4\s+timeout$`)
}
