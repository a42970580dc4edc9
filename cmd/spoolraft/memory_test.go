package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// The test fills nodes that have the minimum memory budget until they reject sends. The stored
// messages must still be deduplicated and receivable, even after all nodes restart, and no node may
// exceed its budget.
func TestFullNodesStayWithinMemory(t *testing.T) {
	testtier.Need(t, testtier.All, "takes long")
	needsProcesses(t)
	const (
		budgetMiB = 64
		senders   = 6
		most      = 1_000_000 // The senders stop at this many messages, which would need several times the memory limit.
	)
	limit := fmt.Sprintf("--memory=%dMiB", budgetMiB)
	members := newClusterFrom(t, parts.Build(t), limit) // Build without the race detector, which would make filling the nodes several times slower.
	members[0].put(queuePath, `{"dedupWindowSeconds":3600}`)
	first := members[0].sendUntilStored("first")
	var stored, unconfirmed atomic.Int64
	before := disruptions(members)
	full := make(chan error, senders)
	for i := range senders {
		go func() { full <- members[i%len(members)].fill(fmt.Sprint(i), most, &stored, &unconfirmed) }()
	}
	for range senders {
		if err := <-full; err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d messages fit", stored.Load())
	if n := disruptions(members) - before; unconfirmed.Load() > int64(senders*n) {
		t.Errorf("%d batches were unconfirmed, which %d elections and broken links do not explain", unconfirmed.Load(), n)
	}
	for _, m := range members {
		m.remembers("first", first)
	}
	for _, m := range members {
		m.checkPeakMemory(budgetMiB)
		if code := m.proc.signal(syscall.SIGTERM); code != 0 {
			t.Errorf("%s ended with %d", m.id, code)
		}
	}
	startAll(t, members, limit)
	for _, m := range members {
		m.remembers("first", first)
	}
	for i, left := 0, stored.Load()+1; left > 0; i++ {
		left -= members[i%len(members)].drain(i)
	}
	members[0].sendUntilStored("the cluster has capacity again")
	for _, m := range members {
		if !m.proc.Running() {
			t.Errorf("%s has died", m.id)
		}
		m.checkPeakMemory(budgetMiB)
	}
}

// checkPeakMemory compares the peak resident memory of the node's process with its budget. The budget does
// not cover mapped files, such as the program, whose pages the kernel can drop.
func (m *member) checkPeakMemory(budgetMiB int) {
	m.t.Helper()
	if runtime.GOOS != "linux" {
		return
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.proc.cmd.Process.Pid))
	if err != nil {
		m.t.Fatal(err)
	}
	mib := func(field string) (n int) {
		_, rest, _ := strings.Cut(string(status), field+":")
		if _, err := fmt.Sscan(rest, &n); err != nil {
			m.t.Fatal(field, err)
		}
		return n >> 10
	}
	peak, files := mib("VmHWM"), mib("RssFile")+mib("RssShmem")
	m.t.Logf("%s peaked at %d MiB, with %d MiB of mapped files", m.id, peak, files)
	if peak-files > budgetMiB {
		m.t.Errorf("%s exceeded its budget of %d MiB", m.id, budgetMiB)
	}
}

// disruptions counts the elections and the new links between nodes so far. A busy machine can cause both.
func disruptions(members []*member) (n int) {
	for _, m := range members {
		log := m.proc.stderr.String()
		n += strings.Count(log, "this node leads") + strings.Count(log, "linked to a peer")
	}
	return n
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
func (m *member) fill(sender string, most int64, stored, unconfirmed *atomic.Int64) error {
	for n := 0; stored.Load() < most; n++ {
		items := make([]string, 1000)
		for i := range items {
			items[i] = fmt.Sprintf(`{"payload":"x","delaySeconds":1,"dedupString":"%s-%d-%d"}`, sender, n, i)
		}
		got, err := m.sendUntilKnown(`{"items":[`+strings.Join(items, ",")+`]}`, unconfirmed)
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

// sendUntilKnown repeats a batch of keyed sends until every item has a known outcome. It counts the
// responses that leave an outcome unknown before the server's timeout, which the caller must explain. A key
// may be in flight only after an unknown outcome. A 503 changes nothing, and is how a node slows senders down.
func (m *member) sendUntilKnown(body string, unconfirmed *atomic.Int64) (got batchResponse, err error) {
	const serverTimeout = 10 * time.Second
	var a response
	for end, unknown := time.Now().Add(waitLimit), false; time.Now().Before(end); time.Sleep(poll) {
		start := time.Now()
		got = batchResponse{}
		if a, err = m.call(http.MethodPost, queuePath+"/send-batch", body); err != nil {
			return got, err
		}
		if json.Unmarshal([]byte(a.body), &got) != nil {
			break
		}
		has := map[int]bool{a.status: true}
		for _, item := range got.Items {
			has[item.Status] = true
		}
		if has[http.StatusInternalServerError] {
			if unknown = true; time.Since(start) < serverTimeout {
				unconfirmed.Add(1)
			}
		} else if again := has[http.StatusServiceUnavailable] || unknown && has[http.StatusConflict]; !again {
			if a.status != http.StatusOK {
				break
			}
			return got, nil
		}
	}
	return got, fmt.Errorf("%s responds to a batch with %d %.200s", m.id, a.status, a.body)
}

// drain receives messages, acks them and returns how many there were. Both requests are safe to repeat
// after an election.
func (m *member) drain(round int) int64 {
	got := m.batch(fmt.Sprint(queuePath, "/recv-batch?max=1000&waitSeconds=5&receiveKey=round-", round), "")
	if len(got.Items) == 0 {
		m.t.Fatal("messages are missing")
	}
	acks := make([]string, len(got.Items))
	for i, item := range got.Items {
		acks[i] = fmt.Sprintf(`{"lease":%q,"op":"ack"}`, item.Lease)
	}
	statuses := make([]int, len(acks))
	await.Until(m.t, "a known outcome for each ack", func() bool {
		for i, item := range m.batch("/v1/spools/default/settle-batch", `{"items":[`+strings.Join(acks, ",")+`]}`).Items {
			switch {
			case statuses[i] == http.StatusNoContent, item.Status == http.StatusServiceUnavailable:
			case statuses[i] == http.StatusInternalServerError && item.Status == http.StatusGone:
				statuses[i] = http.StatusNoContent // The unconfirmed attempt took effect.
			case item.Status == http.StatusNoContent, item.Status == http.StatusInternalServerError:
				statuses[i] = item.Status
			default:
				m.t.Fatalf("ack %d of %d at %s: %+v", i, len(acks), m.id, item)
			}
		}
		return !slices.ContainsFunc(statuses, func(status int) bool { return status != http.StatusNoContent })
	})
	return int64(len(acks))
}
