package readme

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// The README's first promise: a send that is repeated with its key at any node is stored once.
func TestARepeatedSendIsStoredOnceAcrossAKilledLeader(t *testing.T) {
	nodes := parts.StartCluster(t, 3)
	request(t, nodes[0], http.MethodPut, "", `{"dedupWindowSeconds":3600}`)
	first := request(t, nodes[0], http.MethodPost, "/send", "two lamps")
	id := first.Header.Get("Spooler-Message-Id")
	if id == "" {
		t.Fatalf("the send got %s: %s", first.Status, first.body)
	}
	repeatAt := func(n *parts.Node) {
		t.Helper()
		if r := request(t, n, http.MethodPost, "/send", "two lamps"); r.StatusCode != http.StatusOK || r.Header.Get("Spooler-Message-Id") != id {
			t.Errorf("the repeat of %s at %s got %s %v", id, n.Name, r.Status, r.Header)
		}
	}

	var leader int
	await.Until(t, "a leader", func() bool {
		leader = slices.IndexFunc(nodes, func(n *parts.Node) bool {
			return request(t, n, http.MethodGet, "", "").Header.Get("Spooler-Leader") == "true"
		})
		return leader >= 0
	})
	nodes[leader].Kill()
	repeatAt(nodes[(leader+1)%3])
	repeatAt(nodes[(leader+2)%3])
	nodes[leader].Start(t)
	nodes[leader].AwaitReady(t)
	repeatAt(nodes[leader])

	if listing := request(t, nodes[leader], http.MethodGet, "/messages", "").body; strings.Count(listing, `"id":`) != 1 || !strings.Contains(listing, `"`+id+`"`) {
		t.Errorf("the queue should hold only %s, but holds %s", id, listing)
	}
}

type response struct {
	*http.Response
	body string
}

// request calls a route of the queue "orders", and retries as a producer must. Every send has the same key.
func request(t *testing.T, n *parts.Node, method, route, body string) (last response) {
	t.Helper()
	await.UntilState(t, "a final response from "+n.Name, func() (bool, string) {
		r, err := http.NewRequestWithContext(t.Context(), method, n.URL+"/v1/spools/default/queues/orders"+route, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer dev")
		if route == "/send" {
			r.Header.Set("Spooler-Dedup-String", "order-1042")
		} else if body != "" {
			r.Header.Set("Content-Type", "application/json")
		}
		got, err := http.DefaultClient.Do(r)
		if err != nil {
			return false, err.Error()
		}
		defer got.Body.Close()
		text, err := io.ReadAll(got.Body)
		last = response{got, string(text)}
		inFlight := route == "/send" && got.StatusCode == http.StatusConflict
		return err == nil && got.StatusCode < 500 && !inFlight, fmt.Sprint(got.Status, last.body, err)
	})
	return last
}
