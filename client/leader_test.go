package client_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	wait "github.com/spoolraft/spoolraft/test/support/await"
)

// The client reaches the nodes only through proxies, whose URLs have a path prefix that the nodes never
// see. It must still find the leader.
func TestClientFollowsTheLeader(t *testing.T) {
	nodes, err := startCluster(t.TempDir(), 3)
	if err != nil {
		t.Fatal(err)
	}
	var proxies []string
	var last atomic.Pointer[node] // the node that got the latest write
	for _, n := range nodes {
		t.Cleanup(n.stop)
		target, _ := url.Parse(n.URL)
		forward := http.StripPrefix("/queue", httputil.NewSingleHostReverseProxy(target))
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				last.Store(n)
			}
			forward.ServeHTTP(w, r)
		}))
		t.Cleanup(proxy.Close)
		proxies = append(proxies, proxy.URL+"/queue")
	}
	c := newClient(t, func(c *client.Config) { c.Nodes = proxies })
	queue := newQueue(t, c, client.Settings{})
	sent := 0
	reachLeader := func(what string) {
		wait.Until(t, what, func() bool {
			sent++
			if _, err := c.Send(t.Context(), queue, client.Message{Key: fmt.Sprint(sent)}); err != nil {
				t.Fatal(err)
			}
			return last.Load().member.Leads()
		})
	}
	reachLeader("the client finds the leader")

	next := (slices.Index(nodes, last.Load()) + 2) % len(nodes)
	wait.Until(t, "leadership moves", func() bool {
		_, _ = nodes[next].member.Transfer(t.Context(), fmt.Sprint("n", next+1)) // The error is ignored, because the next line checks which node is the leader.
		return nodes[next].member.Leads()
	})
	reachLeader("the client follows a transfer")

	if err := last.Load().member.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	reachLeader("the client finds the successor of a stopped leader")
}
