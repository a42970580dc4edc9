package workers

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

// prefetchedMessagesReturn checks that a worker fetches ahead of a fast handler, and gives those messages back unharmed
// and in their order when the handler hangs. A round shows nothing if the hanging message is the last of its response.
func prefetchedMessagesReturn(t *testing.T, k kind, on target) {
	const rounds, size = 10, 40
	s := newSite(t, k, on, client.Settings{})
	worker := s.start("--concurrency", "1")
	var sent []string
	var stats client.Counts
	for round := 0; round < rounds && stats.ReleasedTotal == 0; round++ {
		payloads := slices.Insert(numbered(round*size, size), size/2, "wait "+strconv.Itoa(round))
		sent = append(sent, payloads...)
		s.send(payloads...)
		s.awaitLines("start wait ", round+1)
		later := fmt.Sprint("order after round ", round) // A message that lost its place would follow this one.
		sent = append(sent, later)
		s.send(later)
		stats = s.await("only the hanging job is leased", func(c client.Counts) bool { return c.Pending == 1 })
		for _, m := range s.messages("visible") {
			if m.Retries != 0 {
				t.Errorf("message %s lost a retry", m.ID)
			}
		}
		s.touch("go")
		s.awaitIdle()
		must(t, os.Remove(filepath.Join(s.dir, "go")))
	}
	worker.stop()
	if stats.ReleasedTotal == 0 {
		t.Error("the worker never fetched ahead")
	}
	if started := s.out.lines("start "); !slices.Equal(started, sent) {
		t.Errorf("the jobs started in the order %q", started)
	}
}

// slowJobsGetNothingAhead relies on each job lasting longer than a prefetched message may wait.
func slowJobsGetNothingAhead(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{})
	s.send("brief 1", "brief 2", "brief 3", "brief 4")
	worker := s.start("--concurrency", "1")
	stats := s.awaitIdle()
	worker.stop()
	if stats.AckedTotal != 4 || stats.ReleasedTotal != 0 {
		t.Errorf("the queue is %+v", stats)
	}
}

// crashFailsOnlyWhatRan kills a fast worker on a queue without retries, where an expired lease fails its message.
func crashFailsOnlyWhatRan(t *testing.T, k kind, on target) {
	const before, after = 20, 20
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0)})
	s.send(slices.Insert(numbered(0, before+after), before, "wait 1")...)
	worker := s.start("--concurrency", "1", "--lease", "3")
	s.awaitLines("start wait ", 1)
	must(t, worker.cmd.Process.Kill())
	stats := s.await("the leases expire", func(c client.Counts) bool { return c.Pending == 0 })
	s.touch("go")
	if stats.Visible != after {
		t.Errorf("%d messages had not run, but the queue is %+v", after, stats)
	}
}
