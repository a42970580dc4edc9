package cli

import (
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestCancelAGroup(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.exits(exit.Done, "", "running\nsecond\nthird\n", "send q --lines --group a --force")
	s.ok("send q other --group b")
	s.lease("q")
	if listed := s.messages("peek q --all --group b"); len(listed) != 1 {
		t.Errorf("group b has %+v", listed)
	}
	s.exits(exit.Usage, "--group", "", "cancel q")
	s.ok("faults add drop --operation discard --count 1")
	s.prints("cancel q --group a", "Cancelled 1-2 Running 1-1 Changed 1-3")
	s.holds("q", "running", "other")
	s.prints("messages q --group b", "EXPIRES 1-4 visible")
	s.prints("cancel q --group c --json", `{"cancelled":[],"running":[],"changed":[]}`)
	s.ok("send q owned --group b --tenant acme")
	s.prints("cancel q --group b --tenant acme", "Cancelled 1-5 Running")
	s.holds("q", "running", "other")
}

func TestCoalescingIsShown(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create dead")
	s.exits(exit.Refused, "dead", "", "queue create q --coalesce throttle")
	s.exits(exit.Done, "warning: ", "", "queue create q --coalesce throttle --dead-letter-queue dead") // It has no deduplication window.
	s.exits(exit.Refused, "", "", "queue update q --coalesce debounce")
	s.exits(exit.Done, "", "old\nnew\n", "send q --lines --group a --force")
	s.exits(exit.Done, "warning: ", "", "send q ungrouped")
	s.holds("q", "new", "ungrouped")
	s.prints("queue get q", "Coalesce throttle", "Replaced 1 Ungrouped 1")
	s.prints("stats q --wide", "REPLACED UNGROUPED")
	s.exits(exit.Done, "2-1  replaced at", "", "find 2-1 --trail")
}
