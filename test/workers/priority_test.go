package workers

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// BenchmarkUrgent measures how soon each worker starts an urgent job behind a million bulk messages. Their
// payloads take twice the node's memory, so most are on disk.
func BenchmarkUrgent(b *testing.B) {
	binary := parts.Build(b)
	for _, k := range workerKinds(b, binary) {
		b.Run(k.name, func(b *testing.B) {
			s := newSite(b, k, parts.StartClusterOf(b, binary, 1, "--memory", "512MiB"), client.Settings{})
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(s.passBacklog(1_000_000).Seconds()*1000, "ms-to-urgent")
		})
	}
}

func urgentFirst(t *testing.T, k kind, on target) {
	newSite(t, k, on, client.Settings{}).passBacklog(200)
}

// passBacklog checks that a worker holds no bulk message that it cannot start. All its slots are busy when
// the urgent messages arrive behind a backlog, and those must be the next that it starts. It returns the
// time until the first of them has started, which includes up to 0.2 seconds for a bulk handler to end.
func (s *site) passBacklog(size int) time.Duration {
	const slots, urgent, part = 4, 40, 10_000
	t := s.t
	bulk := client.Message{Payload: []byte("wait " + filler.Text(1024))}
	for left := size; left > 0; left -= part {
		_, err := s.SendBatch(t.Context(), "q", slices.Repeat([]client.Message{bulk}, min(left, part)))
		must(t, err)
	}
	worker := s.start("--concurrency", strconv.Itoa(slots))
	s.awaitLines("start wait", slots)
	if leased := s.stats().Pending; leased != slots {
		t.Errorf("%d messages are leased for %d slots", leased, slots)
	}
	var messages []client.Message
	for i := range urgent {
		messages = append(messages, client.Message{Key: strconv.Itoa(i), Priority: 5, Payload: fmt.Append(nil, "urgent ", i)})
	}
	_, err := s.SendBatch(t.Context(), "q", messages)
	must(t, err)
	freed := time.Now()
	s.touch("go")
	s.awaitLines("start urgent", 1)
	took := time.Since(freed)
	s.awaitLines("start urgent", urgent)
	worker.stop()

	// While the last urgent messages are leased but have not printed their lines, the other slots may begin bulk work.
	next := s.out.lines("start ")[slots:]
	passed := slices.IndexFunc(next, func(payload string) bool { return !strings.HasPrefix(payload, "urgent") })
	if passed >= 0 && passed <= urgent-slots {
		t.Errorf("a bulk job started after only %d of %d urgent ones", passed, urgent)
	}
	return took
}
