package workers

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// briefThenFull checks that a fast worker takes a brief lease, and gives a long job the queue's five minutes.
func briefThenFull(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{})
	var grantedMs atomic.Int64
	s.proxy(func(*http.Request) {}, func(r *http.Response) {
		if ms, err := strconv.Atoi(r.Header.Get("Spooler-Lease-Remaining-Ms")); err == nil && strings.Contains(r.Request.URL.Path, "/recv") {
			grantedMs.Store(int64(ms))
		}
	})
	worker := s.start()
	for i := 0; grantedMs.Load() == 0 || grantedMs.Load() > 25_000; i++ {
		if i == 100 {
			t.Fatalf("after %d quick jobs, a lease still has %d ms", i, grantedMs.Load())
		}
		s.send(numbered(i, 1)...)
		s.awaitIdle()
	}
	s.send("wait 1")
	s.awaitLines("start wait", 1)
	s.await("the long job has its full lease", func(c client.Counts) bool {
		pending := s.messages("pending")
		return len(pending) == 1 && pending[0].LeaseExpiresAt.After(c.SampledAt.Add(4*time.Minute))
	})
	s.touch("go")
	worker.stop()
	s.wantOnce("start wait ", "1")
}

// purgeStopsTheHandler checks that a handler hears of a purge, although its lease never expires.
func purgeStopsTheHandler(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(0)})
	s.send("wait 1")
	worker := s.start()
	s.awaitLines("start wait", 1)
	_, err := s.OpenJob(t.Context(), "q", client.Job{ID: "purge", Action: client.DiscardAll})
	must(t, err)
	s.send("order")
	s.awaitLines("done order", 1) // The worker has only one slot.
	s.touch("go")
	worker.stop()
}

// longJobIsLogged checks that a handler which outlasts its lease is reported again and again, and keeps running.
func longJobIsLogged(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(4)})
	s.send("wait 1")
	worker := s.start()
	worker.awaitLogs("has been running for", 2)
	s.touch("go")
	s.awaitLines("done wait", 1)
	worker.stop()
}

// notNow checks that the error uses no retry, and keeps the worker from offering its backlog to the busy service.
func notNow(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0)})
	var payloads []string
	for i := range 50 {
		payloads = append(payloads, "later "+strconv.Itoa(i))
	}
	s.send(payloads...)
	began := time.Now()
	worker := s.start()
	s.awaitLines("start ", 2)
	const delay = 3 * time.Second
	if starts, pauses := len(s.out.lines("start ")), int(time.Since(began)/delay); starts > 1+pauses {
		t.Errorf("the worker started %d messages in the time of %d pauses", starts, pauses)
	}
	hasReason := func(m client.MessageInfo) bool { return strings.Contains(m.Reason, "the service is busy") }
	if !slices.ContainsFunc(s.messages(""), hasReason) {
		t.Error("no message has the reason")
	}
	s.touch("go")
	s.awaitIdle()
	worker.stop()
	s.wantOnce("done ", payloads...)
}

// longLastAttempt checks that a last attempt holds up other jobs only briefly, and then survives a crash beside them.
func longLastAttempt(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(4), MaxRetries: new(1)})
	crash := func(worker *process) {
		worker.signal(syscall.SIGKILL)
		worker.wait()
	}
	s.send("wait 1")
	worker := s.start("--concurrency", "2")
	s.awaitLines("start wait", 1)
	crash(worker)
	worker = s.start("--concurrency", "2")
	s.awaitLines("start wait", 2)
	s.send("order")
	s.await("the other job is acked", func(c client.Counts) bool { return c.AckedTotal == 1 })
	crash(worker)
	s.touch("go")
	worker = s.start()
	if stats := s.awaitIdle(); stats.AckedTotal != 2 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
	worker.stop()
}
