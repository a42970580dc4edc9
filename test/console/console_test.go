//go:build browser

package console

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

func TestConsole(t *testing.T) {
	testtier.Need(t, testtier.CI, "starts the binary and a browser")
	nodes := parts.StartClusterOf(t, binary(t), 3)
	clientOf := func(spool string) *client.Client {
		// The client uses only the nodes that do not serve the console in this test.
		c, err := client.New(client.Config{Nodes: parts.URLs(nodes[1:]), Key: "dev", Spool: spool})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	c := clientOf("")
	seed(t, c, clientOf("team-a"))
	go traffic(t.Context(), c)
	b := openBrowser(t, nodes[0].URL+"/console/")

	b.open("", "Sign in to spoolraft")
	b.screenshot("key")
	b.write("", "dev"+kb.Enter) // The key field has the focus.
	b.see("3 of 3 voters are healthy")
	b.see("1 channel is quarantined")
	b.see("team-a holds 960 of 1,000 messages")
	b.open("#/spools/team-a/queues", "1 queue in spool team-a")
	b.open("#/cluster", "10 in orders of spool default") // This page does not depend on the selected spool.
	b.see("Traffic in spool team-a")
	b.shows(".legend", `Total 960`)
	b.screenshot("cluster")
	leader, err := c.TransferLead(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}

	b.open("#/spools/default/queues", "10,004 queues")
	b.await("a few points of a line", `document.querySelector('.chart .stroke').getAttribute('d')?.split('L').length > 2`)
	b.see("orders")
	b.shows(".legend", `Duplicates [1-9]`) // The chart must include duplicates that were sent to other nodes.
	b.screenshot("queues")
	b.press("Next page")
	b.see("tenant-00046")
	b.see("26 to 50 of 10,004")
	b.press("Previous page")
	b.see("emails")
	b.write("match", "T-.*99[0-9]$"+kb.Enter)
	b.see("10,004 queues in spool default, 100 of them listed.")
	b.see("tenant-00990")
	for _, column := range []struct{ name, first string }{
		{"Messages", "exports"}, {"Visible", "exports"}, {"Delayed", "orders"}, {"In flight", "orders"}, {"Failed", "orders"},
		{"Size", "exports"}, {"Longest wait", "orders"}, {"Last receive", "orders"}, {"Sent/s", "emails"}, {"Acked/s", "emails"}, {"Queue", "emails"},
	} {
		b.open("#/queues", "tenant-00000")
		// A click aims at a position, which a refresh of the table can change. A key reaches the link wherever it is.
		do(b, "sort by "+column.name, chromedp.SendKeys("//th/a[. = '"+column.name+"']", kb.Enter))
		b.await(column.first+" first by "+column.name, `document.querySelector('tbody a')?.textContent === '`+column.first+`'`)
	}

	b.open("#/cluster", "Elections")
	b.see(leader + " became the leader")
	b.await("an election", `/[1-9] elections? since/.test(document.body.innerText)`)
	b.open("#/queues", "orders")
	b.tabTo("Failed")
	b.write("", kb.Enter)
	b.await("the one queue of them", `document.querySelectorAll('tbody tr').length === 1`)
	b.tabTo("orders")
	b.write("", kb.Enter)
	b.count("Failed", "10")
	b.screenshot("queue")
	b.press("Failed ")
	b.see("Recover all")
	b.press("Inspect")
	b.see(`"order": 1000`)
	b.screenshot("inspect")
	b.write("", kb.Escape)
	b.click("tbody tr:nth-child(1) input")
	b.click("tbody tr:nth-child(2) input")
	b.press("Discard 2")
	b.see("Discard 2 failed messages of queue orders in spool default?")
	b.screenshot("confirm")
	b.click("dialog button.danger")
	b.count("Failed", "8")
	b.press("Recover all")
	b.click("dialog button.main")
	b.see("No failed messages.")
	s, err := c.Stats(t.Context(), client.List{}, "orders")
	if got := s.Queues.Items[0].Stats; err != nil || got.DiscardedTotal != 2 || got.Failed != 0 || got.Visible != 56 {
		t.Errorf("the queue is %+v (%v)", got, err)
	}

	b.press("All ")
	b.press("Inspect") // Navigating must close this dialog, or it would block the Send button.
	b.open("#/send", "Send a message")
	b.write("queue", "orders")
	b.write("key", "order-1")
	b.write("payload", "two lamps")
	b.click("form button.main")
	b.see("201 Stored.")
	b.click("form button.main")
	b.see("200 Duplicate.")
	b.screenshot("send")

	b.open("#/channels", "1 channel is quarantined")
	b.screenshot("channels")

	b.open("#/spools", "Select a spool")
	b.see("960 of 1,000")
	b.screenshot("spools")
	b.press("team-a")
	b.see("1 queue in spool team-a")

	nodes[2].Kill()
	b.open("#/cluster", "n3 is unreachable.")
	b.see("2 of 3 voters are healthy")
	b.shows("tbody tr", `n3[^]*Unreachable[^]*`+strings.TrimPrefix(nodes[2].URL, "http://"))
	b.screenshot("node-down")

	nodes[1].Kill()
	b.open("#/queues", "This data may be stale. There is no leader")
	b.see("1 queue in spool team-a")
	b.press("thumbnails")
	b.see("This data may be stale.")
	b.press("Inspect")
	b.see(`"order": 10`)
	b.write("", kb.Escape)
	b.screenshot("no-majority")
	nodes[0].Kill()
	b.see("This node is not responding")
}

// The console opens on a page that the API key may access, and does not link to pages that it
// may not.
func TestPagesFollowKeyPermissions(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary and a browser")
	const lines = "all\nreader scopes=read\nsender scopes=send\noperator scopes=admin\nworker scopes=receive\ntenant spools=team-a\nold blocked\n"
	node := parts.StartClusterOf(t, binary(t), 1, "--insecure-any-key=false", "--keys", keyFile(t, lines))[0]
	for _, spool := range []string{"", "team-a"} {
		c, err := client.New(client.Config{Nodes: []string{node.URL}, Key: "all", Spool: spool})
		if err != nil {
			t.Fatal(err)
		}
		if spool != "" {
			_, err = c.CreateSpool(t.Context(), spool, client.SpoolSettings{})
		}
		if err == nil {
			_, err = c.CreateQueue(t.Context(), "orders", client.Settings{})
		}
		if err == nil {
			_, err = c.Send(t.Context(), "orders", client.Message{Payload: []byte("two lamps")})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	b := openBrowser(t, node.URL+"/console/")
	b.open("", "Sign in to spoolraft")
	for _, test := range []struct{ key, sees, pages string }{
		{"old", "This API key is blocked", ""},
		{"nobody", "This node does not recognize the API key", ""},
		{"schlüssel", "An API key cannot contain the character ü", ""},
		{"all", "n1 is the leader. 1 of 1 voter is healthy", "Cluster Spools Queues Topics Schedules Send Channels API keys"},
		{"operator", "n1 is the leader. 1 of 1 voter is healthy", "Cluster Spools Channels API keys"},
		{"sender", "Send a message", "Send"},
		{"worker", "No pages for this API key", ""},
		{"reader", "1 queue in spool default", "Queues Topics Schedules"},
		{"tenant", "1 queue in spool team-a", "Queues Topics Schedules Send"},
	} {
		b.write("", test.key+kb.Enter)
		b.see(test.sees)
		b.await("the pages "+test.pages, `[...document.querySelectorAll('nav a')].filter(link => link.checkVisibility()).map(link => link.textContent).join(' ') === "`+test.pages+`"`)
		if test.pages != "" || test.key == "worker" {
			b.press("Sign out")
		}
	}
	b.write("", "reader"+kb.Enter)
	b.await("a field for the spool, since this key cannot list them", `document.querySelector('input[name=spool]')?.value === 'default'`)
	b.replace("spool", "team-a"+kb.Enter)
	b.see("1 queue in spool team-a")
	b.press("orders")
	b.count("All", "1")
	b.see("need the receive scope")
	b.await("nothing that it may not do", `!/Inspect|Discard|Recover/.test(document.body.innerText)`)
	b.screenshot("read-key")
}
