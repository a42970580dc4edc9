package workers

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

// urlKind is the name of the worker "spoolraft work --url".
const urlKind = "url"

// startPosting starts a service, and a worker that posts to it.
func (s *site) startPosting(serve func(http.ResponseWriter, *http.Request, *process), flags ...string) *process {
	var worker *process
	service := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(w, r, worker) }))
	s.t.Cleanup(service.Close)
	worker = s.run(s.kind.command("q", append([]string{"--spool", s.spool, "--url", "http://" + service.Listener.Addr().String()}, flags...)))
	service.Config.ConnContext = withConnection
	service.Start()
	return worker
}

// serve is the handler that doc.go describes, as a service.
func (s *site) serve(w http.ResponseWriter, r *http.Request, worker *process) {
	payload, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	fmt.Fprintf(&s.out, "start %s\n", payload)
	if exists(filepath.Join(s.dir, "down")) {
		http.Error(w, "the database is down", http.StatusInternalServerError)
		return
	}
	switch strings.Fields(string(payload))[0] {
	case "poison":
		http.Error(w, "unexpected payload", http.StatusInternalServerError)
		return
	case "fatal":
		time.Sleep(200 * time.Millisecond)
		_ = worker.cmd.Process.Kill() // The test may have ended it already.
		fallthrough
	case "stuck":
		<-worker.exited
		return
	case "brief":
		time.Sleep(500 * time.Millisecond)
	case "invalid":
		http.Error(w, "no such customer", http.StatusUnprocessableEntity)
		return
	case "wait":
		for !exists(filepath.Join(s.dir, "go")) {
			if !sleep.For(r.Context(), pollEvery) {
				return
			}
		}
	}
	fmt.Fprintf(&s.out, "done %s\n", payload)
}

// brokenService checks that a backlog without any retries survives a service that rejects everything, with
// its retention and a reason, and that each message keeps one id of its own, in single receives and in batches.
func brokenService(t *testing.T, k kind, on target) {
	const messages = 20
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0), RetentionSeconds: new(3600)})
	s.send(numbered(0, messages)...)
	var repaired atomic.Bool
	var ids sync.Map
	worker := s.startPosting(func(w http.ResponseWriter, r *http.Request, _ *process) {
		if _, seen := ids.LoadOrStore(r.Header.Get("Webhook-Id"), true); !seen {
			fmt.Fprintln(&s.out, "new id")
		}
		if !repaired.Load() {
			http.Error(w, "wrong signature", http.StatusUnauthorized)
		}
	}, "--concurrency", "16")
	s.await("messages are released", func(c client.Counts) bool { return c.ReleasedTotal+c.FailedTotal >= messages })
	worker.awaitLog("401: wrong signature")
	s.await("the queue reports deliveries without an ack", func(c client.Counts) bool { return c.UnackedSeconds > 1 })
	reasons := ""
	for _, m := range s.messages("") {
		if reasons += m.Reason; m.ExpiresAt.Sub(m.CreatedAt) != time.Hour {
			t.Errorf("the retention of %+v has restarted", m)
		}
	}
	if !strings.Contains(reasons, "401: wrong signature") {
		t.Error("no message has the reason")
	}
	repaired.Store(true)
	if stats, ids := s.awaitIdle(), len(s.out.lines("new id")); stats.AckedTotal != messages || ids != messages {
		t.Errorf("the service saw %d ids, and the queue is %+v", ids, stats.Stats)
	}
	worker.stop()
}

// retryAfter checks that Retry-After delays a message whether or not the failure counts.
func retryAfter(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{})
	s.send("500", "429", "503")
	worker := s.startPosting(func(w http.ResponseWriter, r *http.Request, _ *process) {
		payload, _ := io.ReadAll(r.Body)
		status, _ := strconv.Atoi(string(payload))
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(status)
	})
	s.await("the messages are delayed", func(c client.Counts) bool { return c.Delayed == 3 })
	worker.stop()
	for i, m := range s.messages("")[:2] {
		if m.Retries != 1-i || m.VisibleAt.Sub(m.CreatedAt) < time.Hour {
			t.Errorf("message %d is %+v", i, m)
		}
	}
	if stats := s.stats(); stats.Pending != 0 || stats.NackedTotal != 1 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
}

// rejectedMessages checks that 422 fails a message at once, however many others have got it. Each message is posted once.
// A worker that prefetches may also release a message that has waited, but only before it has posted that.
func rejectedMessages(t *testing.T, k kind, on target) {
	const messages = 50
	var payloads []string
	for i := range messages {
		payloads = append(payloads, fmt.Sprint("invalid ", i))
	}
	for _, prefetches := range []bool{true, false} {
		s := newSite(t, k, on, client.Settings{})
		s.send(payloads...)
		worker := s.start("--concurrency", "4", fmt.Sprint("--no-prefetch=", !prefetches))
		stats := s.await("all have failed", func(c client.Counts) bool { return c.Failed == messages })
		worker.stop()
		requests := len(s.out.lines("start "))
		releasedNeedlessly := !prefetches && stats.ReleasedTotal != 0
		if requests != messages || stats.NackedTotal != 0 || releasedNeedlessly {
			t.Errorf("after %d requests, with prefetching %t, the queue is %+v", requests, prefetches, stats.Stats)
		}
	}
}

// refusedTenant checks that other tenants continue while one is told to stay away.
func refusedTenant(t *testing.T, k kind, on target) {
	const messages = 200
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0)})
	s.sendAs("large", numbered(0, 5*messages)...)
	worker := s.startPosting(func(w http.ResponseWriter, r *http.Request, _ *process) {
		if r.Header.Get("Spooler-Tenant") == "large" {
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}, "--concurrency", "4")
	s.await("the worker slows down", func(c client.Counts) bool { return c.Delayed >= 10 })
	s.sendAs("small", numbered(0, messages)...)
	stats := s.await("the other tenant is served", func(c client.Counts) bool { return c.AckedTotal == messages })
	worker.stop()
	if stats.NackedTotal != 0 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
}
