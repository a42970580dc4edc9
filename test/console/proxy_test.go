//go:build browser

package console

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

func TestAProxysErrorsAreCalledThat(t *testing.T) {
	node, _, _ := startNode(t)
	target, err := url.Parse(node.URL)
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	var status atomic.Int64 // what the proxy answers by itself, or 0
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		own := int(status.Load())
		if own == 0 || !strings.HasPrefix(r.URL.Path, "/v1/") {
			forward.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "text/html")
		w.WriteHeader(own)
	}))
	defer proxy.Close()
	b := openBrowser(t, proxy.URL+"/console/")
	b.open("", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.shows("tbody tr", "Healthy")

	status.Store(http.StatusBadGateway)
	b.see("A proxy in front of this node responded with status 502. The node may be down. The data below is out of date. It is from")
	b.await("no claim of health", `!/healthy/i.test(document.body.innerText)`)
	b.screenshot("proxy-error")

	status.Store(0)
	b.open("#/queues", "0 queues")
	for own, text := range map[int64]string{http.StatusUnauthorized: "status 401. It may need you to sign in", http.StatusOK: "status 200."} {
		status.Store(own)
		b.see(text)
		b.see("The data below is out of date.")
	}
	status.Store(0)
	b.await("current data, and the key", `/0 queues/.test(document.body.innerText) && !/out of date/.test(document.body.innerText)`)
}
