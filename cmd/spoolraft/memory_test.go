package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/await"
	"github.com/spoolraft/spoolraft/test/parts"
)

// The test fills nodes that have the minimum memory budget until they reject sends. The stored
// messages must still be deduplicated and receivable, even after all nodes restart.
func TestFullNodesStayWithinMemory(t *testing.T) {
	needsProcesses(t)
	const (
		limit   = "--memory=64MiB"
		senders = 6
		most    = 1_000_000 // The senders stop at this many messages, which would need several times the memory limit.
	)
	members := newClusterFrom(t, parts.Build(t), limit) // Build without the race detector, which would make filling the nodes several times slower.
	members[0].put(queuePath, `{"dedupWindowSeconds":3600}`)
	first := members[0].sendUntilStored("first")
	var stored atomic.Int64
	full := make(chan error, senders)
	for i := range senders {
		go func() { full <- members[i%len(members)].fill(fmt.Sprint(i), most, &stored) }()
	}
	for range senders {
		if err := <-full; err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d messages fit", stored.Load())
	for _, m := range members {
		m.remembers("first", first)
	}
	for _, m := range members {
		if code := m.proc.signal(syscall.SIGTERM); code != 0 {
			t.Errorf("%s ended with %d", m.id, code)
		}
	}
	startAll(t, members, limit)
	for _, m := range members {
		m.remembers("first", first)
	}
	for i, left := 0, stored.Load()+1; left > 0; i++ {
		left -= members[i%len(members)].drain()
	}
	members[0].sendUntilStored("the cluster has capacity again")
	for _, m := range members {
		if !m.proc.Running() {
			t.Errorf("%s has died", m.id)
		}
	}
}

// batchResponse is the response to a batch request.
type batchResponse struct {
	Items []struct {
		Status  int
		Kind    string
		Details struct{ Limit string }
		Lease   string
	}
}

// batch repeats a batch request until it gets a response. An empty receive returns no items.
func (m *member) batch(path, body string) (got batchResponse) {
	m.t.Helper()
	await.UntilState(m.t, path+" at "+m.id, func() (bool, string) {
		a, err := m.call(http.MethodPost, path, body)
		if err == nil && a.status == http.StatusOK {
			got = batchResponse{}
			err = json.Unmarshal([]byte(a.body), &got)
		}
		return err == nil && a.status/100 == 2, fmt.Sprintf("%d %s %v", a.status, a.body, err)
	})
	return got
}

// fill sends messages until the cluster is full. The messages have delays and deduplication keys, because
// such messages take the most memory.
func (m *member) fill(sender string, most int64, stored *atomic.Int64) error {
	for n := 0; stored.Load() < most; n++ {
		items := make([]string, 1000)
		for i := range items {
			items[i] = fmt.Sprintf(`{"payload":"x","delaySeconds":1,"dedupString":"%s-%d-%d"}`, sender, n, i)
		}
		got, err := m.sendUntilKnown(`{"items":[` + strings.Join(items, ",") + `]}`)
		if err != nil {
			return err
		}
		refused := false
		for _, item := range got.Items {
			switch {
			case item.Status == http.StatusCreated || item.Status == http.StatusOK:
				stored.Add(1)
			case item.Status == http.StatusInsufficientStorage && item.Kind == "node_full" && item.Details.Limit == "memory":
				refused = true
			default:
				return fmt.Errorf("%s answers a send with %+v", m.id, item)
			}
		}
		if refused {
			return nil
		}
	}
	return fmt.Errorf("%d messages are stored, and none was refused", stored.Load())
}

// sendUntilKnown repeats a batch of keyed sends until every item has a known outcome. The retries are
// needed because a connection between nodes can time out on a busy machine. After 30 seconds,
// sendUntilKnown returns an error: a full cluster must report that it is full, and not keep responding
// with transient errors.
func (m *member) sendUntilKnown(body string) (got batchResponse, err error) {
	deadline := time.Now().Add(30 * time.Second)
	transient := func(status int) bool {
		return status == http.StatusServiceUnavailable || status == http.StatusInternalServerError || status == http.StatusConflict
	}
	for again := true; again; {
		a, err := m.call(http.MethodPost, queuePath+"/send-batch", body)
		if err != nil {
			return got, err
		}
		if time.Now().After(deadline) {
			return got, fmt.Errorf("%s still responds to a batch with %d %.200s", m.id, a.status, a.body)
		}
		if transient(a.status) {
			continue
		}
		got = batchResponse{}
		if err := json.Unmarshal([]byte(a.body), &got); err != nil || a.status != http.StatusOK {
			return got, fmt.Errorf("%s responds to a batch with %d %s", m.id, a.status, a.body)
		}
		again = false
		for _, item := range got.Items {
			again = again || transient(item.Status)
		}
	}
	return got, nil
}

// drain receives messages, acks them and returns how many there were.
func (m *member) drain() (acked int64) {
	got := m.batch(queuePath+"/recv-batch?max=1000&waitSeconds=5", "")
	if len(got.Items) == 0 {
		m.t.Fatal("messages are missing")
	}
	acks := make([]string, len(got.Items))
	for i, item := range got.Items {
		acks[i] = fmt.Sprintf(`{"lease":%q,"op":"ack"}`, item.Lease)
	}
	for i, item := range m.batch("/v1/spools/default/settle-batch", `{"items":[`+strings.Join(acks, ",")+`]}`).Items {
		if item.Status != http.StatusNoContent {
			m.t.Fatalf("ack %d of %d at %s: %+v", i, len(acks), m.id, item)
		}
		acked++
	}
	return acked
}
