package main

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// TestCluster runs a series of scenarios on one cluster of three real processes. Each scenario
// starts from the state that the previous one left.
func TestCluster(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	members := newCluster(t)
	members[0].put(queuePath, `{"dedupWindowSeconds":3600}`)
	ids := map[string]string{} // message ids by deduplication key
	checkAll := func() {
		t.Helper()
		for key, id := range ids {
			for _, m := range members {
				m.remembers(key, id)
			}
		}
	}

	t.Log("a keyed send to each node, and again to the others")
	for _, m := range members {
		key := "at-" + m.id
		ids[key] = m.sendUntilStored(key)
	}
	checkAll()

	t.Log("the leader is killed, a survivor takes a send, the old leader comes back")
	old := leader(t, members)
	old.proc.Kill()
	for _, m := range members {
		if m != old {
			key := "without-leader-at-" + m.id
			ids[key] = m.sendUntilStored(key)
		}
	}
	old.start()
	old.awaitReady()
	checkAll()

	t.Log("each is stopped gently while the others go on")
	for _, m := range members {
		if code := m.proc.signal(syscall.SIGTERM); code != 0 {
			t.Errorf("%s ended with code %d", m.id, code)
		}
		for _, other := range members {
			if other != m {
				key := "without-" + m.id + "-at-" + other.id
				ids[key] = other.sendUntilStored(key)
			}
		}
		m.start()
		m.awaitReady()
	}
	checkAll()

	t.Log("all are killed and start again from disk")
	for _, m := range members {
		m.proc.Kill()
	}
	startAll(t, members)
	checkAll()

	t.Log("one comes back with new addresses, then all do")
	members[1].proc.signal(syscall.SIGTERM)
	members[1].peer, members[1].gossip = parts.FreeAddress(t), parts.FreeAddress(t)
	members[1].start()
	members[1].awaitReady()
	checkAll()
	for _, m := range members {
		m.proc.Kill()
	}
	newAddresses(t, members)
	startAll(t, members)
	checkAll()
}

// leader finds the leader from each node's own metrics.
func leader(t testing.TB, members []*member) *member {
	t.Helper()
	var found *member
	await.UntilState(t, "one leader", func() (bool, string) {
		found = nil
		state := ""
		for _, m := range members {
			a, err := m.call(http.MethodGet, "/metrics", "")
			if err != nil || a.status != http.StatusOK {
				return false, fmt.Sprintf("%s: %d %v", m.id, a.status, err)
			}
			if strings.Contains(a.body, leaderMetric) {
				if found != nil {
					return false, "two leaders"
				}
				found = m
			}
			state += m.id + " "
		}
		return found != nil, "none among " + state
	})
	return found
}

// During a graceful shutdown, the leader responds to a waiting receive instead of dropping it.
// The other nodes accept sends immediately afterwards.
func TestGracefulStop(t *testing.T) {
	needsProcesses(t)
	members := newCluster(t)
	members[0].put(queuePath, `{}`)
	m := leader(t, members)
	type result struct {
		response
		err error
	}
	waiting := make(chan result, 1)
	go func() {
		a, err := m.call(http.MethodPost, queuePath+"/recv?waitSeconds=10", "")
		waiting <- result{a, err}
	}()
	await.UntilState(t, "the receive waits", func() (bool, string) {
		a, err := m.call(http.MethodGet, "/metrics", "")
		// The two requests in flight are the receive and this request for the metrics.
		return err == nil && strings.Contains(a.body, "\nspoolraft_http_requests_in_flight 2\n"), a.body
	})
	if code := m.proc.signal(syscall.SIGTERM); code != 0 {
		t.Errorf("the leader ended with code %d", code)
	}
	if r := <-waiting; r.err != nil || r.status != http.StatusNoContent && r.status != http.StatusServiceUnavailable {
		t.Errorf("the waiting receive: %d %s %v", r.status, r.body, r.err)
	}
	for _, other := range members {
		if other == m {
			continue
		}
		a, err := other.call(http.MethodPost, queuePath+"/send", "x")
		if err != nil || a.status != http.StatusCreated {
			t.Errorf("send at %s right after the handover: %d %s %v", other.id, a.status, a.body, err)
		}
	}
}

// leaderMetric is the line of /metrics that only a leader has.
const leaderMetric = "\nspoolraft_raft_is_leader 1\n"
