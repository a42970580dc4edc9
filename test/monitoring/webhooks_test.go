package monitoring

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/parts"
)

// rejectWebhooks delivers to a channel whose queue does not exist.
func rejectWebhooks(t *testing.T, nodes []*parts.Node, s server) {
	_, err := clientOf(t, nodes...).PutChannel(t.Context(), "hook", json.RawMessage(`{"steps": [{"enqueue": {"queue": "deleted"}}]}`))
	must(t, err)
	s.awaitData(t, "the channel is watched", `spoolraft_channel_deliveries_total{channel="hook"}`)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, nodes[0].URL+"/v1/channels/hook/deliver", nil)
	must(t, err)
	r.SetBasicAuth("provider", "dev")
	for range 3 {
		response, err := http.DefaultClient.Do(r)
		must(t, err)
		response.Body.Close()
	}
}
