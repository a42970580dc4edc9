//go:build browser

package console

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

func TestAChannelThatRejectsItsWebhooks(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary and a browser")
	t.Setenv("SPOOLRAFT_SECRET_HOOK", "secret")
	node := parts.StartClusterOf(t, binary(t), 1)[0]
	c, err := client.New(client.Config{Nodes: []string{node.URL}, Key: "dev"})
	if err == nil {
		_, err = c.PutChannel(t.Context(), "github", json.RawMessage(`{"max_body_bytes": 1000,
			"signature": {"form": "github", "secrets": ["${SPOOLRAFT_SECRET_HOOK}"]}, "steps": [{"enqueue": {"queue": "events"}}]}`))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{2000, 1, 1} {
		r, _ := http.NewRequestWithContext(t.Context(), "POST", node.URL+"/v1/channels/github/deliver", strings.NewReader(strings.Repeat("x", size)))
		r.Header.Set("X-Hub-Signature-256", "sha256=00")
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
	}
	b := openBrowser(t, node.URL+"/console/")
	b.open("", "Sign in to spoolraft")
	b.write("", "dev\r")
	b.see("healthy")
	b.open("#/channels", "1 channel is rejecting deliveries")
	b.see("This node rejected the latest 3 deliveries.")
	b.press("Status")
	b.shows("dialog", `invalid_signature[^]*does not match[^]*payload_too_large`)
	b.screenshot("rejecting")
}
