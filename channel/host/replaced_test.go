package host_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/channel/redis"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/redistest"
)

// A failing store of deduplication keys is a common reason for an operator to change a connector or a
// channel. While the store is down, keys are waiting to be settled (recorded as done). These pending
// settlements must survive the change.
func TestPendingSettlementsSurviveAConfigurationChange(t *testing.T) {
	for changed, change := range map[string]func(r *rig, url string){
		"connector": func(r *rig, url string) { r.connector(url + "/0") },
		"channel":   func(r *rig, _ string) { r.channel("in", "store") },
	} {
		t.Run(changed, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			r := &rig{T: t, node: newNode(t, false)}
			steps := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				if r.runs.Add(1) == 1 {
					server.Kill()
				}
			}))
			defer steps.Close()
			r.steps = `"steps": [{"http": {"url": "` + steps.URL + `"}}]}`
			r.host = host.Start(host.Config{Node: r.node, Stores: map[string]channel.OpenStore{channel.BackendRedis: redis.Open}, Logger: slog.New(slog.DiscardHandler)})
			defer r.host.Close(t.Context())
			r.connector(server.URL())
			r.channel("in", "store")
			r.becomes("in", host.StateLoaded)
			for _, key := range []string{"claimed", "unchecked"} {
				if err := r.deliver("in", key); err != nil {
					t.Fatal(err)
				}
			}
			change(r, server.URL())
			server.Restart()
			await.UntilState(r, "both are settled", func() (bool, any) {
				n := r.gauge("spoolraft_channel_claims_total", "in", "settled")
				return n == 2, n
			})
			for _, key := range []string{"claimed", "unchecked"} {
				if got := r.kind(r.deliver("in", key)); got != channel.KindDuplicate {
					t.Errorf("a repeat of what was %s gives %q", key, got)
				}
			}
		})
	}
}

func (r *rig) connector(url string) {
	r.Helper()
	r.put(fsm.ConnectorDocument, "store", `{"type": "cache", "backend": "redis", "url": "`+url+`"}`)
}
