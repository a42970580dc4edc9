package workers

import (
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// startAndFreeze starts a worker, and freezes it while the response with its first message is on its way.
func (s *site) startAndFreeze(see func(*http.Request), edit func(http.Header)) *process {
	granted, frozen := make(chan struct{}), make(chan struct{})
	defer close(frozen)
	var first sync.Once
	s.proxy(see, func(r *http.Response) {
		if strings.Contains(r.Request.URL.Path, "/recv") && r.StatusCode == http.StatusOK {
			first.Do(func() {
				edit(r.Header)
				close(granted)
			})
			<-frozen
		}
	})
	worker := s.start()
	select {
	case <-granted:
	case <-worker.exited:
	}
	worker.signal(syscall.SIGSTOP)
	await.UntilState(s.t, "the worker is frozen", func() (bool, string) {
		state, _ := exec.Command("ps", "-o", "state=", "-p", strconv.Itoa(worker.cmd.Process.Pid)).Output()
		return strings.Contains(string(state), "T"), string(state)
	})
	return worker
}

// frozenDuringPoll checks that a thawed worker does not start a message that another consumer has finished. The
// freeze is shorter than the worker's timeouts, which would hide the fault.
func frozenDuringPoll(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(2)})
	s.send("old")
	worker := s.startAndFreeze(func(*http.Request) {}, func(http.Header) {})
	_, err := s.UpdateQueue(t.Context(), "q", client.Settings{LeaseTimeoutSeconds: new(300)})
	must(t, err)
	d, err := s.Receive(t.Context(), "q", time.Minute)
	if d == nil {
		t.Fatalf("the message did not return: %v", err)
	}
	must(t, s.Ack(t.Context(), d.Lease))
	worker.signal(syscall.SIGCONT)
	s.send("new")
	s.awaitIdle()
	worker.stop()
	s.wantOnce("start ", "new")
}

// shortFreeze checks that a worker whose lease may have run out, but has not, asks the cluster again, and then runs the message.
func shortFreeze(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(60), MaxRetries: new(0)})
	s.send("order")
	var thawed, confirmed atomic.Bool
	worker := s.startAndFreeze(func(r *http.Request) {
		if thawed.Load() && !strings.HasSuffix(r.URL.Path, "/ack") && len(s.out.lines("start ")) == 0 {
			confirmed.Store(true)
		}
	}, func(h http.Header) { h.Set("Spooler-Lease-Remaining-Ms", "8000") })
	time.Sleep(8 * time.Second) // This is the duration of the freeze.
	thawed.Store(true)
	worker.signal(syscall.SIGCONT)
	if stats := s.awaitIdle(); stats.AckedTotal != 1 || !confirmed.Load() {
		t.Errorf("the queue is %+v, and a request preceded the handler: %v", stats.Stats, confirmed.Load())
	}
	worker.stop()
}

// ownSettlement checks that a handler which has acked its message runs beyond the end of its lease.
func ownSettlement(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(4)})
	s.send("settle")
	worker := s.start()
	end := s.awaitIdle().SampledAt.Add(5 * time.Second)
	s.await("the lease would have expired", func(c client.Counts) bool { return c.SampledAt.After(end) })
	s.touch("go")
	worker.stop()
	s.wantOnce("done ", "settle")
}

// ownPostponement checks that a handler's postponement uses no retry, keeps its reason and the retention, and
// is not followed by the worker's ack.
func ownPostponement(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0)})
	s.send("busy 1")
	sent := s.messages("visible")
	worker := s.start()
	s.await("the message is settled", func(c client.Counts) bool { return c.Delayed+c.Failed == 1 })
	worker.stop()

	s.wantOnce("done ", "busy 1")
	got := s.messages("delayed")[0]
	if got.Retries != 0 || got.Reason != "the service is busy" || !got.ExpiresAt.Equal(sent[0].ExpiresAt) {
		t.Errorf("the message %+v became %+v", sent[0], got)
	}
	if log := worker.log.lines(""); slices.ContainsFunc(log, func(line string) bool { return strings.Contains(line, "delivered again") }) {
		t.Errorf("the worker settled the message too: %q", log)
	}
}
