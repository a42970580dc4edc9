//go:build browser

package console

import (
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
)

// After a user signs out or their API key is revoked, the next user of the tab must see none of
// their data.
func TestSignOutClearsUserData(t *testing.T) {
	node, c, payments := startNode(t, "--insecure-any-key=false", "--keys", keyFile(t, "dev\nnext\n"))
	fill(t, payments, "orders", 0)
	if _, err := c.PutKey(t.Context(), client.Key{ID: client.KeyID("anna"), Name: "anna", Scopes: []string{"send", "receive", "read"}}); err != nil {
		t.Fatal(err)
	}
	const nothing = `location.hash === '' && !/two lamps|order-1042|orders|payments/.test(document.documentElement.textContent + document.title +
		[...document.querySelectorAll('input, textarea')].map(field => field.value) + JSON.stringify(sessionStorage))`
	b := openBrowser(t, node.URL+"/console/")

	b.open("#/spools/payments/send", "Sign in to spoolraft")
	b.write("", "anne"+kb.Enter)
	b.see("This node does not recognize the API key") // The key is mistyped. The send form in the URL must still open after the next attempt.
	b.write("", "anna"+kb.Enter)
	b.see("Send a message")
	b.write("queue", "orders")
	b.write("key", "order-1042")
	b.write("payload", "two lamps")
	b.click("form button.main")
	b.see("Not stored") // The queue has no deduplication window, so it rejects a send with a key.
	b.write("key", "\b\b\b\b\b\b\b\b\b\b")
	b.click("form button.main")
	b.see("201 Stored.")
	b.press("Sign out")
	b.see("Sign in to spoolraft")
	b.await("nothing of anna", nothing)
	b.write("", "next"+kb.Enter)
	b.see("1 of 1 voter is healthy")
	b.press("Send")
	b.see("Send a message")
	// The next user is allowed to list the spool "payments", but the form must not have that spool selected.
	b.await("nothing of anna", `document.querySelector('[name=spool]').value === 'default' && !/two lamps|order-1042|orders|payments/.test(`+
		`document.querySelector('main').textContent + [...document.querySelectorAll('input, textarea')].map(field => field.value))`)
	b.press("Sign out")

	b.open("#/spools/payments/queues/orders", "Sign in to spoolraft")
	b.write("", "anna"+kb.Enter)
	b.press("Inspect")
	b.see("two lamps")
	if err := c.DeleteKey(t.Context(), client.KeyID("anna")); err != nil {
		t.Fatal(err)
	}
	b.see("This node does not recognize the API key")
	b.await("nothing of anna", nothing)
}
