//go:build browser

package console

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/testtool"
	"github.com/spoolraft/spoolraft/test/parts"
)

// dropResponses starts a proxy in front of the node. The proxy forwards requests for the queue
// "lost", but never returns their responses.
func dropResponses(t *testing.T, node *parts.Node) string {
	t.Helper()
	proxy := proxyTo(t, node)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.URL.Path, "/queues/lost/") {
			proxy.ServeHTTP(w, r)
			return
		}
		proxy.ServeHTTP(httptest.NewRecorder(), r)
		<-r.Context().Done()
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// The send form suggests queue names, shows the equivalent shell command, and sends a file
// unchanged.
func TestSendForm(t *testing.T) {
	node, c, _ := startNode(t)
	if _, err := c.CreateQueue(t.Context(), "orders", client.Settings{DedupWindowSeconds: new(3600)}); err != nil {
		t.Fatal(err)
	}
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues/orders", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.press("Send a message")
	b.await("the queue that it came from", `document.querySelector('[name=queue]')?.value === 'orders'`)
	b.replace("queue", "ORD")
	b.await("its name", `document.querySelector('datalist option')?.value === 'orders'`)
	b.replace("queue", "orders")
	b.write("key", "o'hara")
	const payload = "@two lamps, $5 & \"it's\"\n"
	b.write("payload", strings.ReplaceAll(payload, "\n", kb.Enter))
	b.captureClipboard()
	b.press("Copy as curl")
	shell := exec.CommandContext(t.Context(), "sh", "-c", b.copied())
	shell.Env = append(testtool.Env(t, testtool.Curl), "SPOOLER_KEY=dev")
	if out, err := shell.CombinedOutput(); err != nil || !strings.Contains(string(out), "201 Created") {
		t.Errorf("%v of %s\n%s", err, b.copied(), out)
	}
	b.click("form button.main")
	b.see("200 Duplicate.")

	file := filepath.Join(t.TempDir(), "picture")
	picture := string([]byte{0xff, 0, '\r', '\n'})
	if err := os.WriteFile(file, []byte(picture), 0o600); err != nil {
		t.Fatal(err)
	}
	do(b, "choose a file", chromedp.SetUploadFiles("[name=file]", []string{file}))
	b.replace("key", "picture")
	b.click("form button.main")
	b.see("201 Stored.")
	for _, want := range []string{payload, picture} {
		if d, err := c.Receive(t.Context(), "orders", 0); err != nil || string(d.Payload) != want {
			t.Errorf("a message has %q (%v), not %q", d.Payload, err, want)
		}
	}
}

// Neither a double click nor a lost response may duplicate a message that has no deduplication
// key.
func TestSendOnce(t *testing.T) {
	node, c, _ := startNode(t)
	fill(t, c, "orders", 0)
	fill(t, c, "lost", 0)
	b := openBrowser(t, dropResponses(t, node)+"/console/")
	stored := func(queue string, want int64) {
		t.Helper()
		s, err := c.Stats(t.Context(), client.List{}, queue)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Queues.Items[0].Stats.Total; got != want {
			t.Errorf("%s has %d messages, not %d", queue, got, want)
		}
	}
	answers := func(n string) {
		t.Helper()
		b.await(n+" answers", `document.querySelectorAll('ol.log li').length === `+n)
	}

	b.open("#/send", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("Send a message")
	b.write("queue", "orders")
	b.write("payload", "charge 100 EUR")
	b.click("form button.main")
	answers("1")
	b.click("form button.main")
	b.write("", kb.Enter)
	b.press("Allow another copy")
	b.write("", kb.Enter) // "Allow another copy" has moved the focus to the Send button, so Enter sends.
	answers("2")
	stored("orders", 2)

	b.write("queue", strings.Repeat("\b", len("orders"))+"lost"+kb.Enter+kb.Enter)
	b.see("Sending…")
	b.see("No response: the message may have been stored. Check queue lost in spool default")
	b.write("", kb.Enter)
	b.press("Allow another copy")
	answers("3")
	stored("lost", 1)
	b.open("#/queues/lost", "Loading…") // The user can still leave the page.
	b.press("Queues")
	b.see("2 queues in spool default")
}
