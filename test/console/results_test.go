//go:build browser

package console

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
)

func TestResults(t *testing.T) {
	const markup = "<img/src=x>"
	node, c, _ := startNode(t, "--insecure-any-key=false", "--keys", keyFile(t, "dev\n"))
	_, err := c.PutKey(t.Context(), client.Key{ID: client.KeyID("reader"), Name: "reader", Scopes: []string{"read"}})
	must(t, err)
	fill(t, c, "exports", 0)
	b := signIn(t, node.URL, "dev", sizes[0])
	b.open("#/queues/exports", "The queue is empty.")
	b.await("no tab for finished messages", `!document.querySelector('.states').innerText.includes('Finished')`)
	b.press("Settings")
	b.replace("resultRetentionSeconds", "1d")
	b.click("dialog button.main")
	b.see("Results kept for 1d")

	lease := func(tenant string, n int) []*client.Delivery {
		t.Helper()
		_, err := c.SendBatch(t.Context(), "exports", slices.Repeat([]client.Message{{Tenant: tenant}}, n))
		must(t, err)
		deliveries, err := c.ReceiveBatch(t.Context(), "exports", n, time.Minute)
		must(t, err)
		return deliveries
	}
	store := func(route string, d *client.Delivery, output string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), "POST", node.URL+"/v1/spools/default/"+route, strings.NewReader(output))
		must(t, err)
		r.Header.Set("Authorization", "Bearer dev")
		r.Header.Set("Spooler-Lease", d.Lease)
		response, err := http.DefaultClient.Do(r)
		must(t, err)
		response.Body.Close()
		if response.StatusCode != http.StatusNoContent {
			t.Fatalf("%s: %s", route, response.Status)
		}
	}
	var acks []client.Settle
	for _, d := range lease("big", 101) {
		acks = append(acks, client.Settle{Lease: d.Lease, Op: client.OpAck})
	}
	_, err = c.SettleBatch(t.Context(), acks)
	must(t, err)
	own := lease(markup, 2)
	store("progress", own[0], markup+" 50%")
	_, err = c.SettleBatch(t.Context(), []client.Settle{{Lease: own[1].Lease, Op: client.OpDiscard}})
	must(t, err)

	b.open("#/messages?find="+own[0].ID, "Progress: "+markup+" 50%")
	b.shows(`[aria-label=Statuses]`, `Running`)
	b.screenshot("status")
	b.press("Inspect")
	b.shows("dialog", `Progress\s+`+markup+` 50%`)
	b.write("", kb.Escape)
	store("ack-with-result", own[0], markup+" 31 rows")
	b.open("#/messages?find="+own[0].ID+"&again", "Succeeded")

	b.open("#/queues/exports", "Finished")
	b.count("Finished", "103")
	b.screenshot("only-results")
	b.press("Delete queue")
	b.shows("dialog", `Delete queue exports`)
	b.see("deletes the results of the last 1d")
	b.await("the offer to drain", `!!document.querySelector('[name=drain]')`)
	b.write("", kb.Escape)
	b.press("Finished")
	b.see("Failed messages that are still in the queue are not here")
	b.shows("tbody", `^`+own[0].ID+`\s+Succeeded\s+`+markup+`\s+1\s[^]*Result of 19 B[^]*`+own[1].ID+`\s+Cancelled`)
	b.screenshot("finished")
	b.pressIn(own[0].ID, "Result")
	b.shows("dialog pre", `^`+markup+` 31 rows$`)
	b.write("", kb.Escape)
	b.press("Next page")
	b.await("the last three", `document.querySelectorAll('tbody tr').length === 3`)
	b.press("Cancelled")
	b.await("the cancelled one", `document.querySelectorAll('tbody tr').length === 1`)
	b.write("tenant", "big"+kb.Enter)
	b.see("No such message is kept.")
	b.press("All")
	b.see("Next page")

	b.press("← Queue exports")
	b.press("Purge the tenant’s results")
	b.see("This also removes the kept results and statuses of the tenant’s finished messages.")
	b.click("dialog button.main")
	b.open("#/queues/exports", "Finished")
	b.count("Finished", "2")

	reader := signIn(t, node.URL, "reader", sizes[0])
	reader.open("#/queues/exports/results", "Reading results needs the peek scope.")
	reader.see("Succeeded")
	reader.await("no button for a result", `!document.querySelector('tbody button')`)
}
