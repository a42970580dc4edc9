//go:build browser

package console

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	cdp "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
)

// The user creates, changes and deletes a queue in the console, and downloads a payload byte
// for byte.
func TestQueueAndPayload(t *testing.T) {
	node, _, payments := startNode(t)
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/spools/payments/queues", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("0 queues in spool payments")
	b.press("New queue")
	b.see("New queue in spool payments")
	b.write("", "orders"+kb.Tab+"1h 30m"+kb.Enter)
	b.see("Deduplication window 1h 30m")
	b.press("Settings")
	b.see("Settings of queue orders in spool payments")
	b.replace("leaseTimeoutSeconds", "90")
	b.replace("recvRateLimit", "6000/m"+kb.Enter)
	b.see("Lease timeout 1m 30s")
	if q, err := payments.Queue(t.Context(), "orders"); err != nil || q.Settings.RecvRateLimit == nil || *q.Settings.RecvRateLimit != (client.RateLimit{IntervalMicros: 10_011, Burst: 5}) {
		t.Errorf("the queue is %+v (%v)", q.Settings, err)
	}
	b.see("Rate limit 6000/m")
	b.press("Settings")
	b.replace("recvRateLimit", "0.5/s burst 7"+kb.Enter)
	b.see("Rate limit 0.5/s burst 7")
	b.press("Settings")
	b.replace("dedupWindowSeconds", "2h")
	b.submit("forgets the deduplication keys of the last 90m")
	b.screenshot("settings")
	b.click("[name=forget]")
	b.press("Save")
	b.see("Deduplication window 2h")
	if q, err := payments.Queue(t.Context(), "orders"); err != nil || q.Settings.RecvRateLimit == nil || *q.Settings.RecvRateLimit != (client.RateLimit{IntervalMicros: 2_000_000, Burst: 7}) {
		t.Errorf("the queue is %+v (%v)", q.Settings, err)
	}

	const payload = `{"id":12345678901234567890,"note":"a, \"b\": {c}","none":[],"of":[1,2]}`
	if _, err := payments.Send(t.Context(), "orders", client.Message{Payload: []byte(payload)}); err != nil {
		t.Fatal(err)
	}
	b.await("the beginning of it in the list", `document.querySelector('[aria-label=Messages] tbody').innerText.includes('{"id":12345678901234567890,')`)
	b.press("Inspect")
	b.await("lines", `document.querySelector('dialog pre')?.textContent === `+"`"+`{
  "id": 12345678901234567890,
  "note": "a, \\"b\\": {c}",
  "none": [],
  "of": [
    1,
    2
  ]
}`+"`")
	b.screenshot("payload")
	b.captureClipboard()
	b.press("Copy")
	if got := b.copied(); got != payload {
		t.Errorf("copied is %s", got)
	}
	dir := t.TempDir()
	if _, err := chromedp.CallBrowser(b.ctx, cdp.SetDownloadBehavior, cdp.SetDownloadBehaviorParams{Behavior: cdp.SetDownloadBehaviorBehaviorAllow, DownloadPath: dir, BrowserContextID: chromedp.FromContext(b.ctx).BrowserContextID}); err != nil {
		t.Fatal(err)
	}
	b.press("Download")
	var got []byte
	for end := time.Now().Add(stepTimeout); string(got) != payload && time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if files, _ := filepath.Glob(filepath.Join(dir, "orders-*.json")); len(files) == 1 {
			got, _ = os.ReadFile(files[0])
		}
	}
	if string(got) != payload {
		t.Errorf("the file has %q", got)
	}
	b.write("", kb.Escape)

	b.press("Delete queue")
	b.see("Delete queue orders in spool payments and its 1 message?")
	b.screenshot("delete")
	b.click("dialog button.danger")
	b.see("0 queues in spool payments")
}

// The console must reveal invisible and bidirectional control characters, which could mislead
// the user. It must also show binary payloads of any size.
func TestHiddenCharactersAndBinaryPayloads(t *testing.T) {
	node, c, _ := startNode(t)
	fill(t, c, "orders", 0)
	for _, payload := range []string{"pay \u202e001\u202c EUR\u200b\r\n\tto Zoë ❤️", "\xff\x00PNG and 16 bytes", strings.Repeat("lamps ", 20_000) + "end"} {
		if _, err := c.Send(t.Context(), "orders", client.Message{Payload: []byte(payload)}); err != nil {
			t.Fatal(err)
		}
	}
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues/orders", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	shows := func(text string) {
		t.Helper()
		b.await(text, `document.querySelector('dialog pre')?.textContent.includes(`+strconv.Quote(text)+`) === true`)
	}
	b.see("117 KiB lamps lamps")
	b.see("ff 00 50 4e 47")

	b.pressIn("1-1", "Inspect")
	shows("pay ⟨U+202E⟩001⟨U+202C⟩ EUR⟨U+200B⟩⟨U+000D⟩\n\tto Zoë ❤️")
	b.screenshot("invisible")
	b.write("", kb.Escape)
	b.pressIn("1-2", "Inspect")
	shows("00000000  ff 00 50 4e 47 20 61 6e 64 20 31 36 20 62 79 74  ..PNG and 16 byt\n00000010  65 73  ")
	b.screenshot("hex")
	b.write("", kb.Escape)
	b.pressIn("1-3", "Inspect")
	b.see("Show all 120,003 characters")
	b.write("search", "LAMPS"+kb.Enter)
	b.see("2 of 20,000")
	b.replace("search", "l.mps (")
	b.see("No matches")
	b.replace("search", "s End")
	b.await("what is behind the beginning, in sight", `(mark => mark?.textContent === 's end' && mark.getBoundingClientRect().bottom <= mark.parentNode.getBoundingClientRect().bottom)(document.querySelector('mark'))`)
	b.screenshot("search")
	b.write("", kb.Escape)
	b.await("no dialog", `!document.querySelector('dialog')`)
	b.pressIn("1-3", "Inspect")
	b.press("Show all 120,003 characters")
	shows("lamps end")
	b.click("//dialog//label[. = 'Hex']")
	b.press("Show all")
	shows("0001d4c0  65 6e 64")

	_, err := c.UpdateQueue(t.Context(), "orders", client.Settings{RetentionSeconds: new(4 * 24 * 3600), Force: true})
	must(t, err)
	wrong := page.AddScriptToEvaluateOnNewDocumentParams{Source: `const now = Date.now; Date.now = () => now() + 24 * 3600_000`}
	if _, err := chromedp.Call(b.ctx, page.AddScriptToEvaluateOnNewDocument, wrong); err != nil {
		t.Fatal(err)
	}
	do(b, "reload with a clock that is a day ahead", chromedp.Reload())
	b.see("in 3d 23h")
}

// The focus stays in the list while the user discards several messages with the keyboard.
func TestFocus(t *testing.T) {
	node, c, _ := startNode(t)
	fill(t, c, "orders", 3)
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues/orders", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.press("Inspect")
	b.write("", kb.Escape+kb.Tab+kb.Enter) // Tab moves from the Inspect button to Discard. It skips Recover, which is shown only for failed messages.
	for _, message := range []string{"1-1", "1-2"} {
		b.see("Discard visible message " + message)
		do(b, "go back from Cancel to Discard", chromedp.KeyEvent(kb.Tab, chromedp.KeyModifiers(chromedp.ModifierShift)))
		b.write("", kb.Enter)
		b.await("the list without "+message, `!document.querySelector('dialog') && !document.querySelector('[aria-label=Messages] tbody').innerText.includes('`+message+`')`)
		b.write("", kb.Enter)
	}
	b.see("Discard visible message 1-3")

	do(b, "go on before the page has heard that the dialog is closed", chromedp.Evaluate[bool](`document.querySelector('dialog').close(), document.querySelector('[name=find]').focus(), true`))
	b.await("the focus where it was put", `!document.querySelector('dialog') && document.activeElement.name === 'find'`)
}
