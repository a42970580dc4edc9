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

// brokenService checks that a backlog without any retries survives a service that rejects everything, and that
// each message keeps one id of its own, in single receives and in batches.
func brokenService(t *testing.T, k kind, on target) {
	const messages = 20
	s := newSite(t, k, on.nodes, client.Settings{MaxRetries: new(0)})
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
	repaired.Store(true)
	if stats, ids := s.awaitIdle(), len(s.out.lines("new id")); stats.AckedTotal != messages || ids != messages {
		t.Errorf("the service saw %d ids, and the queue is %+v", ids, stats.Stats)
	}
	worker.stop()
}

// retryAfter checks that Retry-After delays a message whether or not the failure counts, and that a worker
// which is stopped during its pause leaves nothing leased.
func retryAfter(t *testing.T, k kind, on target) {
	s := newSite(t, k, on.nodes, client.Settings{})
	s.send("500", "429", "503")
	worker := s.startPosting(func(w http.ResponseWriter, r *http.Request, _ *process) {
		payload, _ := io.ReadAll(r.Body)
		status, _ := strconv.Atoi(string(payload))
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(status)
	})
	s.await("the worker pauses", func(c client.Counts) bool { return c.Delayed >= 2 && c.Visible == 0 })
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
