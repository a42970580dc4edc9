package client_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// A worker holds a slot during the request, so it must not wait for an upgrade.
func TestPostponeIsRefusedAtOnceDuringAnUpgrade(t *testing.T) {
	var requests atomic.Int64
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"kind": "upgrade_pending", "message": "Upgrade the other nodes"}`)
	}))
	defer node.Close()
	c, err := client.New(client.Config{Nodes: []string{node.URL}, Key: "test"})
	must(t, err)
	if err := c.Postpone(t.Context(), "lease", time.Second, "busy"); !errors.Is(err, client.Refused) || requests.Load() != 1 {
		t.Errorf("after %d requests: %v", requests.Load(), err)
	}
}
