//go:build browser

package console

import (
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// lossyProxy is a proxy that lets the node act on a change, and then answers it with 504.
type lossyProxy struct {
	url         string
	losses      atomic.Int64 // how many responses it has yet to lose
	hideTickets atomic.Bool  // as a node that has just started does
}

func startLossyProxy(t *testing.T, node *parts.Node) *lossyProxy {
	t.Helper()
	p, proxy := &lossyProxy{}, proxyTo(t, node)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		changes := r.Method != http.MethodGet && !strings.HasSuffix(r.URL.Path, "/preview") && !strings.HasSuffix(r.URL.Path, "/losses")
		switch {
		case r.URL.Path == "/v1/features" && p.hideTickets.Load():
			w.Header().Set("Content-Type", "application/json")
		case changes && p.losses.Load() > 0:
			p.losses.Add(-1)
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusGatewayTimeout)
		default:
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	p.url = server.URL
	return p
}

// wantTotal fails the test unless the queue has the given number of messages.
func wantTotal(t *testing.T, c *client.Client, queue string, want int64) {
	t.Helper()
	s, err := c.Stats(t.Context(), client.List{}, queue)
	must(t, err)
	if got := s.Queues.Items[0].Stats.Total; got != want {
		t.Errorf("%s has %d messages, not %d", queue, got, want)
	}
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
	fill(t, c, "copies", 0)
	_, err := c.CreateTopic(t.Context(), "events", client.TopicSettings{})
	must(t, err)
	_, err = c.Subscribe(t.Context(), "events", "copies", client.SubscribeOptions{})
	must(t, err)
	_, err = c.PutSchedule(t.Context(), "yearly", client.ScheduleSettings{Cron: "0 0 29 2 *", Queue: "copies"})
	must(t, err)
	proxy := startLossyProxy(t, node)
	b := openBrowser(t, proxy.url+"/console/")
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
	wantTotal(t, c, "orders", 2)

	proxy.losses.Store(2)
	b.write("payload", "1")
	b.click("form button.main")
	b.see("200 Stored. Message 1-3 of queue orders")
	wantTotal(t, c, "orders", 3)

	proxy.losses.Store(math.MaxInt64)
	b.write("payload", "2")
	b.click("form button.main")
	b.see("No response: the message may have been stored. Press Send again")
	proxy.losses.Store(0)
	b.click("form button.main")
	b.see("200 Stored. Message 1-4 of queue orders")
	wantTotal(t, c, "orders", 4)

	proxy.hideTickets.Store(true)
	proxy.losses.Store(1)
	b.write("payload", "3")
	b.click("form button.main")
	b.see("No response: the message may have been stored. Check queue orders in spool default")
	b.write("", kb.Enter)
	b.press("Allow another copy")
	answers("6")
	wantTotal(t, c, "orders", 5)
	proxy.hideTickets.Store(false)

	proxy.losses.Store(1)
	b.open("#/send?topic=events", "Publish a message")
	b.click("form button.main")
	b.see("200 Stored. Publish")
	wantTotal(t, c, "copies", 1)

	proxy.losses.Store(1)
	b.open("#/schedules", "yearly")
	b.pressIn("yearly", "Send now")
	b.click("dialog button.main")
	b.see("It is stored as")
	wantTotal(t, c, "copies", 2)
}
