package workers

import (
	"io"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// trickle is a body that yields one byte per pollEvery until fast is set.
type trickle struct {
	io.ReadCloser
	fast *atomic.Bool
}

func (b trickle) Read(p []byte) (int, error) {
	if !b.fast.Load() {
		time.Sleep(pollEvery)
		p = p[:1]
	}
	return b.ReadCloser.Read(p)
}

// slowLink carries the first response that has messages at once, and later ones slowly until fast is set.
type slowLink struct {
	responses atomic.Int64
	fast      atomic.Bool
	shrunk    atomic.Bool // whether a receive has asked for one message since then
	orders    []string
}

// startOnSlowLink starts a worker, and returns when a slow download has begun.
func startOnSlowLink(s *site, concurrency int) (*slowLink, *process) {
	link := new(slowLink)
	for _, order := range numbered(0, 6) {
		link.orders = append(link.orders, order+strings.Repeat(".", 2000))
	}
	s.send(link.orders...)
	wantsPayloads := func(r *http.Request) bool {
		return strings.HasPrefix(path.Base(r.URL.Path), "recv") && !r.URL.Query().Has("leasesOnly")
	}
	s.proxy(func(r *http.Request) {
		if count, _ := strconv.Atoi(r.URL.Query().Get("max")); wantsPayloads(r) && link.fast.Load() && count <= 1 {
			link.shrunk.Store(true)
		}
	}, func(r *http.Response) {
		if wantsPayloads(r.Request) && r.StatusCode == http.StatusOK && link.responses.Add(1) > 1 {
			r.Body = trickle{r.Body, &link.fast}
		}
	})
	worker := s.start("--concurrency", strconv.Itoa(concurrency))
	s.await("a slow download begins", func(c client.Counts) bool { return link.responses.Load() > 1 && c.AckedTotal > 0 })
	return link, worker
}

// slowDownload checks a batch that takes longer to arrive than its leases and the worker's timeouts last.
// Every message must run once without a retry, and the worker must then ask for less.
func slowDownload(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(15), MaxRetries: new(0)})
	link, worker := startOnSlowLink(s, 16)
	outlastLeases([]longJob{{s, worker}})
	link.fast.Store(true)
	if stats := s.awaitIdle(); stats.Failed != 0 {
		t.Fatalf("the queue is %+v", stats.Stats)
	}
	s.await("the worker asks for one message", func(client.Counts) bool { return link.shrunk.Load() })
	worker.stop()
	s.wantOnce("start ", link.orders...)
}

// stopDuringDownload checks that a stopping worker releases a batch without waiting for its payloads.
func stopDuringDownload(t *testing.T, k kind, on target) { stopOnSlowLink(t, k, on, 16) }

// stopDuringRefill checks the same for a receive that carries an ack, which a worker with one slot always makes.
func stopDuringRefill(t *testing.T, k kind, on target) { stopOnSlowLink(t, k, on, 1) }

func stopOnSlowLink(t *testing.T, k kind, on target, concurrency int) {
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0)})
	_, worker := startOnSlowLink(s, concurrency)
	worker.stop()
	if stats := s.stats(); stats.Pending != 0 || stats.Failed != 0 || stats.ReleasedTotal == 0 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
}

// sharedRenewals checks that a worker renews many leases in a few requests.
func sharedRenewals(t *testing.T, k kind, on target) {
	const jobs = 30
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(15), MaxRetries: new(0)})
	var requests atomic.Int64
	s.proxy(func(r *http.Request) {
		if route := path.Base(r.URL.Path); route == "renew" || route == "settle-batch" {
			requests.Add(1)
		}
	})
	var payloads []string
	for _, order := range numbered(0, jobs) {
		payloads = append(payloads, "stuck "+order)
	}
	s.send(payloads...)
	worker := s.start("--concurrency", strconv.Itoa(jobs), "--drain-timeout", "1")
	s.awaitLines("start ", jobs)
	requests.Store(0)
	before := s.messages("pending")
	s.await("every lease is renewed", func(client.Counts) bool {
		return slices.EqualFunc(before, s.messages("pending"), func(a, b client.MessageInfo) bool { return b.LeaseExpiresAt.After(a.LeaseExpiresAt) })
	})
	if n := requests.Load(); len(before) != jobs || n > jobs/2 {
		t.Errorf("%d requests renewed %d leases", n, len(before))
	}
	worker.stop()
}
