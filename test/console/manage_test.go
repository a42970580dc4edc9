//go:build browser

package console

import (
	"errors"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// The user creates, changes and deletes spools, API keys and channels in the console.
func TestManage(t *testing.T) {
	node, c, payments := startNode(t, "--insecure-any-key=false", "--keys", keyFile(t, "dev\n"))
	fill(t, c, "orders", 0)
	fill(t, payments, "orders", 0)
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/spools", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	manageSpools(b)
	manageKeys(b, node, c)
	manageChannels(b)
}

func manageSpools(b *browser) {
	b.press("New spool")
	b.write("name", "shop")
	b.write("maxMessages", "100")
	b.screenshot("new-spool")
	b.write("maxDataBytes", "1 GiB"+kb.Enter)
	b.see("0 B of 1 GiB")
	b.pressIn("shop", "Quotas")
	b.replace("maxMessages", "2000"+kb.Enter)
	b.see("0 of 2,000")
	b.pressIn("shop", "Quotas")
	b.replace("maxMessages", kb.Backspace+kb.Enter)
	b.await("no limit of messages", `!document.body.innerText.includes('0 of 2,000') && document.body.innerText.includes('0 B of 1 GiB')`)
	b.pressIn("shop", "Suspend")
	b.see("Suspend spool shop?")
	b.click("dialog button.danger")
	b.see("suspended")
	b.pressIn("shop", "Resume")
	b.click("dialog button.main")
	b.await("the spool at work", `!/suspended/.test(document.body.innerText)`)
	b.pressIn("shop", "Delete")
	b.see("Delete spool shop?")
	b.click("dialog button.danger")
	b.await("no spool shop", `!/shop/.test(document.body.innerText)`)
}

// manageKeys checks that a new API key grants the selected access, and none once it is revoked.
func manageKeys(b *browser, node *parts.Node, c *client.Client) {
	t := b.t
	b.press("API keys")
	b.press("New API key")
	b.write("name", "web-shop")
	b.click("[name=send]")
	b.write("spools", "payments")
	b.write("queues", "ord*")
	do(b, "set the expiry", chromedp.Evaluate[string](`document.querySelector('[name=expiresAt]').value = '2999-06-30T12:00'`))
	b.screenshot("new-key")
	do(b, "be on a page without TLS", chromedp.Evaluate[bool](`Reflect.defineProperty(crypto, 'subtle', { value: undefined, configurable: true })`))
	b.write("", kb.Enter)
	b.see("Use the command spoolraft key create instead")
	do(b, "be on one with TLS", chromedp.Evaluate[bool](`delete crypto.subtle`))
	b.press("Create")
	b.see("It is shown only once")
	b.screenshot("key-made")
	shop, err := client.New(client.Config{Nodes: []string{node.URL}, Spool: "payments", Key: do(b, "read the key", chromedp.Evaluate[string](`document.querySelector('pre.key').textContent`))})
	if err != nil {
		t.Fatal(err)
	}
	send := func() error {
		_, err := shop.Send(t.Context(), "orders", client.Message{Payload: []byte("two lamps")})
		return err
	}
	if err := send(); err != nil {
		t.Error("the new key can't send:", err)
	}
	b.press("Close")
	b.see("web-shop")
	b.screenshot("keys")
	b.pressIn("web-shop", "Edit")
	b.click("[name=send]")
	b.click("[name=read]")
	b.press("Save")
	b.await("its scope", `document.querySelector('tbody').innerText.includes('read')`)
	if keys, err := c.Keys(t.Context()); err != nil || len(keys) != 1 || len(keys[0].Scopes) != 1 || keys[0].Scopes[0] != "read" || !keys[0].IsLimited() || keys[0].ExpiresAt.Year() != 2999 {
		t.Errorf("the cluster has %+v (%v)", keys, err)
	}
	b.see("payments; queues ord*")
	b.pressIn("web-shop", "Edit")
	do(b, "clear the limit and the expiry", chromedp.Evaluate[bool](`!document.querySelectorAll('[name=queues], [name=expiresAt]').forEach(input => input.value = '')`))
	b.press("Save")
	b.await("a key without either", `!/ord\*|2999/.test(document.querySelector('tbody').innerText)`)
	late, err := c.PutKey(t.Context(), client.Key{ID: client.KeyID("late"), Name: "support", Scopes: []string{"read", "peek"}})
	must(t, err)
	b.see("read, peek")
	b.pressIn("support", "Edit")
	must(t, c.DeleteKey(t.Context(), late.ID))
	b.press("Save")
	b.see("was revoked in the meantime, and stays revoked")
	b.press("Cancel")
	b.await("only the other key", `!/support/.test(document.body.innerText)`)
	b.pressIn("web-shop", "Revoke")
	b.see("Revoke API key web-shop?")
	b.click("dialog button.danger")
	b.await("no key", `!/web-shop/.test(document.body.innerText)`)
	var refused *client.Error
	if err := send(); !errors.As(err, &refused) || refused.Status != 401 {
		t.Error("a revoked key is answered", err)
	}
}

// manageChannels checks that if the server rejects a channel's configuration, the editor highlights the
// invalid part.
func manageChannels(b *browser) {
	b.press("Channels")
	b.see("There are no channels")
	selected := func(want string) {
		b.t.Helper()
		b.await(want+" selected", `(area => area === document.activeElement && area.value.slice(area.selectionStart, area.selectionEnd) === '`+want+`')(document.querySelector('textarea'))`)
	}

	b.press("New channel")
	b.write("name", "hooks")
	b.replace("config", `{"timeout_ms": 100, "steps": [{"enqueue": {"queue": "orders"}}, {"enqueue": {"queue": "orders", "delay": 5}}]}`)
	b.press("Save")
	b.see("$.steps[1].enqueue.delay")
	selected(`"delay"`)
	b.screenshot("editor")
	b.replace("config", `{"steps": [`)
	b.press("Save")
	b.see("not valid JSON")
	b.replace("config", `{"deduplication": {"header": "Order", "connector": "store"}, "steps": [{"enqueue": {"queue": "orders"}}]}`)
	b.press("Save")
	b.shows("tbody tr", `hooks[^]*connector.*store`)

	b.press("New connector")
	b.write("name", "store")
	b.replace("config", `{"type": "cache", "backend": "raft"}`)
	b.press("Save")
	b.await("the channel with its keys there", `document.querySelector('tbody').innerText.includes('loaded')`)
	b.pressIn("hooks", "Status")
	b.see("claimed total")
	b.screenshot("channel-status")
	b.press("Close")
	b.pressIn("hooks", "Edit")
	b.await("its configuration", `/"connector": "store"/.test(document.querySelector('textarea').value)`)
	b.press("Cancel")
	b.pressIn("store", "Delete")
	b.see("Delete connector store?")
	b.click("dialog button.danger")
	b.shows("tbody tr", `hooks[^]*connector.*store`)
	b.pressIn("hooks", "Delete")
	b.see("Delete channel hooks?")
	b.click("dialog button.danger")
	b.see("There are no channels")
}
