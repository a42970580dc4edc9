package console

import (
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/parts"
)

func TestConsole(t *testing.T) {
	if testing.Short() {
		t.Skip("starts the binary and a browser")
	}
	nodes := parts.StartCluster(t, 3)
	clientOf := func(spool string) *client.Client {
		c, err := client.New(client.Config{Nodes: parts.URLs(nodes[1:]), Key: "dev", Spool: spool}) // the console is at another
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	c := clientOf("")
	seed(t, c, clientOf("team-a"))
	go traffic(t.Context(), c)
	b := openBrowser(t, nodes[0].URL+"/console/")

	b.open("", "Your key")
	b.shoot("key")
	b.write("", "dev"+kb.Enter) // it has the focus
	b.see("3 of 3 voters are well")
	b.see("1 channel in quarantine")
	b.see("team-a holds 960 of 1,000 messages")
	b.open("#/spools/team-a/queues", "1 queue in the spool team-a")
	b.open("#/cluster", "10 in the spool default") // whichever spool is shown
	b.shoot("cluster")
	leader, err := c.TransferLead(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}

	b.open("#/spools/default/queues", "10,004 queues")
	b.await("a few points of a line", `document.querySelector('.chart .stroke').getAttribute('d')?.split('L').length > 2`)
	b.see("orders")
	b.await("dedup hits of other nodes", `[...document.querySelectorAll('.chart')].some(chart => /^Dedup hits.s\s+[1-9]/.test(chart.innerText))`)
	b.shoot("queues")
	b.press("Next page")
	b.see("tenant-00046")
	b.see("26 to 50 of 10,004")
	b.press("Previous page")
	b.see("emails")
	b.write("match", "T-.*99[0-9]$"+kb.Enter)
	b.see("10,004 queues in the spool default, 100 of them listed.")
	b.see("tenant-00990")
	for _, column := range []struct{ name, first string }{
		{"Messages", "exports"}, {"Visible", "exports"}, {"Delayed", "orders"}, {"Pending", "orders"}, {"Failed", "orders"},
		{"Size", "exports"}, {"Oldest", "orders"}, {"Sent/s", "emails"}, {"Acked/s", "emails"}, {"Queue", "emails"},
	} {
		b.open("#/queues", "tenant-00000")
		b.click("//th/a[. = '" + column.name + "']")
		b.await(column.first+" first by "+column.name, `document.querySelector('tbody a')?.textContent === '`+column.first+`'`)
	}

	b.open("#/cluster", "Elections")
	b.see(leader + " leads")
	b.await("an election", `/[1-9] elections? since/.test(document.body.innerText)`)
	b.open("#/queues", "orders")
	b.tabTo("Failed")
	b.write("", kb.Enter)
	b.await("the one queue of them", `document.querySelectorAll('tbody tr').length === 1`)
	b.tabTo("orders")
	b.write("", kb.Enter)
	b.see("failed 10")
	b.shoot("queue")
	b.press("failed 10")
	b.see("Recover all failed")
	b.press("Inspect")
	b.see(`"order": 1000`)
	b.shoot("inspect")
	b.write("", kb.Escape)
	b.click("tbody tr:nth-child(1) input")
	b.click("tbody tr:nth-child(2) input")
	b.press("Discard 2")
	b.see("Discard 2 failed messages of orders in the spool default?")
	b.shoot("confirm")
	b.click("dialog button.danger")
	b.see("failed 8")
	b.press("Recover all failed")
	b.click("dialog button.main")
	b.see("No failed messages.")
	s, err := c.Stats(t.Context(), client.List{}, "orders")
	if got := s.Queues.Items[0].Stats; err != nil || got.DiscardedTotal != 2 || got.Failed != 0 || got.Visible != 56 {
		t.Errorf("the queue is %+v (%v)", got, err)
	}

	b.press("all ")
	b.press("Inspect") // the dialog goes with its page, or Send could not be used
	b.open("#/send", "Press Send twice")
	b.write("queue", "orders")
	b.write("key", "order-1")
	b.write("payload", "two lamps")
	b.click("form button.main")
	b.see("201 Stored.")
	b.click("form button.main")
	b.see("200 Stored already.")
	b.shoot("send")

	b.open("#/channels", "1 channel in quarantine")
	b.shoot("channels")

	b.open("#/spools", "Choose one")
	b.see("960 of 1,000")
	b.shoot("spools")
	b.press("team-a")
	b.see("1 queue in the spool team-a")

	nodes[2].Kill()
	b.open("#/cluster", "n3 is not reached.")
	b.see("2 of 3 voters are well")
	b.shoot("node-down")

	nodes[1].Kill()
	b.open("#/queues", "What you see may be behind. There is no leader")
	b.see("1 queue in the spool team-a")
	b.press("thumbnails")
	b.see("What you see may be behind.")
	b.press("Inspect")
	b.see(`"order": 10`)
	b.write("", kb.Escape)
	b.shoot("no-majority")
	nodes[0].Kill()
	b.see("This node does not answer.")
}

// TestWhatAKeyMaySee: the console opens with a page that the key may see, and offers no other.
func TestWhatAKeyMaySee(t *testing.T) {
	if testing.Short() {
		t.Skip("starts the binary and a browser")
	}
	const lines = "all\nreader scopes=read\nsender scopes=send\noperator scopes=admin\nworker scopes=receive\ntenant spools=team-a\nold blocked\n"
	node := parts.StartCluster(t, 1, "--insecure-any-key=false", "--keys", keyFile(t, lines))[0]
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
	b.open("", "Your key")
	for _, test := range []struct{ key, sees, pages string }{
		{"old", "This key is blocked", ""},
		{"nobody", "This node does not know that key", ""},
		{"schlüssel", "No key has the character ü", ""},
		{"all", "n1 leads. 1 of 1 voter is well", "Cluster Spools Queues Send Channels Keys"},
		{"operator", "n1 leads. 1 of 1 voter is well", "Cluster Spools Channels Keys"},
		{"sender", "Press Send twice", "Send"},
		{"worker", "No page for this key", ""},
		{"reader", "1 queue in the spool default", "Queues"},
		{"tenant", "1 queue in the spool team-a", "Queues Send"},
	} {
		b.write("", test.key+kb.Enter)
		b.see(test.sees)
		b.await("the pages "+test.pages, `[...document.querySelectorAll('nav a')].filter(link => link.checkVisibility()).map(link => link.textContent).join(' ') === "`+test.pages+`"`)
		if test.pages != "" || test.key == "worker" {
			b.press("Forget key")
		}
	}
	b.write("", "reader"+kb.Enter)
	b.press("orders")
	b.see("all 1")
	b.see("takes the scope receive")
	b.await("nothing that it may not do", `!/Inspect|Discard|Recover/.test(document.body.innerText)`)
	b.shoot("read-key")
}
