//go:build browser

package console

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// startNode starts a one-node cluster that accepts the API key "dev". It returns the node, and
// clients for the spools "default" and "payments".
func startNode(t *testing.T, flags ...string) (node *parts.Node, c, payments *client.Client) {
	t.Helper()
	testtier.Need(t, testtier.All, "starts the binary and a browser")
	node = parts.StartClusterOf(t, binary(t), 1, flags...)[0]
	var clients [2]*client.Client
	for i, spool := range []string{"", "payments"} {
		var err error
		if clients[i], err = client.New(client.Config{Nodes: []string{node.URL}, Key: "dev", Spool: spool}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := clients[0].CreateSpool(t.Context(), "payments", client.SpoolSettings{}); err != nil {
		t.Fatal(err)
	}
	return node, clients[0], clients[1]
}

// keyFile writes a file of API keys and returns its path.
func keyFile(t *testing.T, lines string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// fill creates a queue and sends messages to it.
func fill(t *testing.T, c *client.Client, queue string, messages int) {
	t.Helper()
	_, err := c.CreateQueue(t.Context(), queue, client.Settings{MaxRetries: new(0)})
	if err == nil && messages > 0 {
		_, err = c.SendBatch(t.Context(), queue, make([]client.Message, messages))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func proxyTo(t *testing.T, node *parts.Node) http.Handler {
	t.Helper()
	target, err := url.Parse(node.URL)
	if err != nil {
		t.Fatal(err)
	}
	return httputil.NewSingleHostReverseProxy(target)
}

// underPath starts a reverse proxy that serves the node under a path prefix.
func underPath(t *testing.T, node *parts.Node, path string) string {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle(path+"/", http.StripPrefix(path, proxyTo(t, node)))
	proxy := httptest.NewServer(mux)
	t.Cleanup(proxy.Close)
	return proxy.URL + path
}

// The URL alone determines which messages a page shows, even behind a proxy.
func TestAddress(t *testing.T) {
	node, c, payments := startNode(t)
	fill(t, c, "orders", 1)
	fill(t, payments, "orders", 3)
	b := openBrowser(t, underPath(t, node, "/queue")+"/console")

	b.open("", "Sign in to spoolraft") // The URL has no trailing slash.
	b.open("/#/spools/payments/queues/orders?state=visible", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.count("Visible", "3")
	b.press("Discard all")
	b.see("Discard all 3 visible messages of queue orders in spool payments?")
	b.write("", kb.Escape)

	b.await("a list of spools", `[...document.querySelectorAll('select[name=spool] option')].map(one => one.value).join() === 'default,payments'`)
	b.write("spool", kb.ArrowUp)
	b.see("1 queue in spool default")
	b.press("orders")
	b.count("All", "1")
	for range 2 {
		do(b, "go back", chromedp.Evaluate[any](`history.back()`))
	}
	b.count("Visible", "3")
	b.await("the spool of that queue", `document.querySelector('[name=spool]').value === 'payments'`)

	b.open("/#/queues/orders", "Waiting consumers") // A URL without a spool uses the spool that was shown last.
	b.count("Visible", "3")
	b.await("its spool", `location.hash === '#/spools/payments/queues/orders'`)
}
