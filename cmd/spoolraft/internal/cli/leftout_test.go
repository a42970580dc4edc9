package cli

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestExportsSayWhatTheyLeftOut(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, queue := range []string{"blocked", "whole"} {
		s.ok("queue create --lease-timeout 1h", queue)
		s.exits(exit.Done, "", "a\nb\nc\n", "send --lines --group g", queue)
	}
	s.ok("send blocked later --delay 1h")
	s.exits(exit.Done, "received 1 messages and left out 2 visible, 1 delayed. "+perGroupAdvice, "", "recv blocked --count 1000 --wait 0 --json")
	s.exits(exit.Nothing, "2 visible, 1 leased, 1 delayed. A leased, delayed or failed message blocks", "", "recv blocked --count 1000 --wait 0 --ack")
	s.exits(exit.Done, "other states (1 leased, 1 delayed)", "", "peek blocked --count 1000 --json")
	for _, line := range []string{"peek whole --count 1000 --json", "recv whole --json --count 1000 --per-group 1000 --wait 0"} {
		if got := s.exits(exit.Done, "", "", line); got.stderr != "" || strings.Count(got.stdout, "\n") != 3 {
			t.Errorf("%s: %+v", line, got)
		}
	}
}

func TestMovesReportLeasedMessages(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create dead --lease-timeout 1h")
	s.ok("queue create q --dead-letter-queue dead")
	for range 2 {
		s.ok("send q x")
		s.ok("fail", s.lease("q"))
	}
	s.await("dead", func(c client.Counts) bool { return c.Total == 2 })
	lease := s.lease("dead")
	s.exits(exit.Unknown, "moved 1 messages and skipped 1", "", "queue redrive dead")
	s.exits(exit.Done, "passed over 1", "", "queue move dead --to q")
	s.ok("release", lease)
	if got := s.exits(exit.Done, "", "", "queue redrive dead"); got.stderr != "" || s.counts("q").Total != 2 {
		t.Errorf("the last redrive: %+v", got)
	}
}
