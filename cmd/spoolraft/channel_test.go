package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// A channel may call its own cluster only if --channel-allow lists the cluster's address. Without that
// restriction, a client with only the send scope could trigger the channel, and so act with the API key
// that the channel is configured to use in its own requests.
func TestAChannelCallsItsOwnCluster(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	for allowed, status := range map[string]int{"": http.StatusBadGateway, "127.0.0.1": http.StatusOK} {
		m := newMember(t, "n1")
		m.env = []string{"SPOOLRAFT_SECRET_OWN=any"}
		var args []string
		if allowed != "" {
			args = append(args, "--channel-allow", allowed)
		}
		m.start(args...)
		m.awaitReady()
		if a, err := m.call("PUT", "/v1/channels/own", `{"steps":[{"http":{"url":"http://127.0.0.1/","headers":{"Authorization":"Bearer any"}}}]}`); err != nil || a.status != http.StatusBadRequest {
			t.Errorf("a secret that is written out: %d %s %v", a.status, a.body, err)
		}
		m.put(queuePath, "")
		m.put("/v1/channels/own", fmt.Sprintf(`{"steps":[{"http":{"url":"http://%s%s/send","headers":{"Authorization":"Bearer ${SPOOLRAFT_SECRET_OWN}"}}}]}`, m.http, queuePath))
		if a, err := m.call("POST", "/v1/channels/own/deliver", "x"); err != nil || a.status != status {
			t.Errorf("with %q allowed it answers %d %s %v", allowed, a.status, a.body, err)
		}
		a, err := m.call("GET", "/v1/spools/default/stats", "")
		if stored := strings.Contains(a.body, `"total":1`); err != nil || stored != (status == http.StatusOK) {
			t.Errorf("with %q allowed the message is stored %v: %s %v", allowed, stored, a.body, err)
		}
	}
}

func TestAGracefulShutdownFinishesASlowDelivery(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	m := newMember(t, "n1")
	m.start()
	running, finish := make(chan struct{}), make(chan struct{})
	step := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
		close(running)
		select {
		case <-finish:
		case <-q.Context().Done():
		}
	}))
	defer step.Close()
	m.awaitReady()
	m.put("/v1/channels/slow", `{"deduplication": {"header": "K", "on_backend_error": "deny"}, "timeout_ms": 120000, "steps": [{"http": {"url": "`+step.URL+`"}}]}`)
	delivered := make(chan error, 1)
	go func() {
		q, _ := http.NewRequestWithContext(t.Context(), "POST", "http://"+m.http+"/v1/channels/slow/deliver", nil)
		q.Header = http.Header{"Authorization": {"Bearer any"}, "K": {"k"}}
		response, err := http.DefaultClient.Do(q) // The tests' shared client has too short a timeout.
		if err == nil {
			if response.Body.Close(); response.StatusCode != http.StatusOK {
				err = fmt.Errorf("status %d", response.StatusCode)
			}
		}
		delivered <- err
	}()
	select {
	case <-running:
	case err := <-delivered:
		t.Fatalf("the delivery ended before its step: %v", err)
	}
	_ = m.proc.cmd.Process.Signal(syscall.SIGTERM)
	await.Until(t, "the shutdown waits for the delivery", func() bool { return strings.Contains(m.proc.stderr.String(), "waits for running channel deliveries") })
	close(finish)
	if err := <-delivered; err != nil {
		t.Errorf("the delivery gives %v", err)
	}
	await.Until(t, "the node exits", func() bool { return !m.proc.Running() })
}
