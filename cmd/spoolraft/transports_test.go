package main

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/redistest"
)

// A channel that stores its deduplication keys in Redis detects duplicates across nodes. It rejects
// incoming events while Redis is down, and accepts them again when Redis restarts.
func TestRedis(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	server := redistest.Start(t)
	members := newCluster(t)
	for path, body := range map[string]string{
		queuePath:             `{}`,
		"/v1/connectors/keys": fmt.Sprintf(`{"type": "cache", "backend": "redis", "url": %q}`, server.URL()),
		"/v1/channels/payments": `{"steps": [{"enqueue": {"queue": "orders"}}],
			"deduplication": {"header": "Idempotency-Key", "connector": "keys", "on_backend_error": "deny"}}`,
	} {
		members[0].put(path, body)
	}
	deliver := func(m *member, key string, status int) {
		t.Helper()
		await.UntilState(t, fmt.Sprintf("%d for %s at %s", status, key, m.id), func() (bool, string) {
			a, err := m.call(http.MethodPost, "/v1/channels/payments/deliver", "paid", "Idempotency-Key", key)
			return err == nil && a.status == status, fmt.Sprintf("%d %s %v", a.status, a.body, err)
		})
	}
	deliver(members[0], "a", http.StatusOK)
	deliver(members[1], "a", http.StatusConflict)
	server.Kill()
	deliver(members[1], "b", http.StatusServiceUnavailable)
	server.Restart()
	deliver(members[2], "c", http.StatusOK)
	deliver(members[1], "c", http.StatusConflict)
}
