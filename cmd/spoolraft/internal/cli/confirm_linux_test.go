package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// atTerminal runs a command at which the user types an answer, and returns what the terminal shows.
func (s shell) atTerminal(line, answer string) (code int, shown string) {
	screen, terminal := openTerminal(s.t, 200)
	if _, err := io.WriteString(screen, answer+"\n"); err != nil {
		s.t.Fatal(err)
	}
	code = Run(s.t.Context(), s.args(line), terminal, io.Discard, terminal)
	terminal.Close()
	text, _ := io.ReadAll(screen)
	return code, string(text)
}

func TestDestructiveCommandsAskAndNameTheirSpool(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("spool create staging")
	in := func(line string) string { return line + " --spool staging" }
	for _, line := range []string{
		"queue create q --dedup-window 1h", "queue create dead", "queue create unique --coalesce throttle --dead-letter-queue dead",
		"topic create t", "topic subscribe t q", "schedule put s --cron @yearly --queue q", "send q x", "send q x --group g", "send q x", "send dead x",
	} {
		s.ok(in(line))
	}
	state := func() (all string) {
		for _, line := range []string{"queue list", "topic list", "schedule list"} {
			all += s.ok(in(line))
		}
		return all
	}
	for _, line := range []string{
		"cancel " + s.messages(in("peek q"))[0].ID, "cancel q --group g", "queue purge q", "queue move dead --to unique", "queue update q --dedup-window 2h",
		"topic unsubscribe t q", "topic delete t", "schedule delete s", "queue delete q",
	} {
		before := state()
		question := "In the spool staging at " + s.url + ", "
		if code, shown := s.atTerminal(in(line), ""); code != exit.Failed || !strings.Contains(shown, question) || state() != before {
			t.Errorf("%s without a yes: exit code %d, %q", line, code, shown)
		}
		if code, shown := s.atTerminal(in(line), "y"); code != exit.Done || state() == before {
			t.Errorf("%s with a yes: exit code %d, %q", line, code, shown)
		}
	}
	if code, shown := s.atTerminal(in("queue purge unique --force"), ""); code != exit.Done || !strings.Contains(shown, "acting on the spool staging at "+s.url) {
		t.Errorf("with --force: exit code %d, %q", code, shown)
	}
	s.exits(exit.Done, "acting on the spool staging at "+s.url, "", in("queue purge unique"))
	s.exits(exit.Usage, "coalesce (unique); to accept that, add --force", "", in("queue redrive dead"))
	s.ok(in("queue redrive dead --force"))
}

func TestABulkJobShowsItsProgress(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create from")
	s.ok("queue create to")
	s.exits(exit.Done, "", strings.Repeat("x\n", 6), "send from --lines")
	if code, shown := s.atTerminal("queue move from --to to --per-second 4", ""); code != exit.Done || !strings.Contains(shown, " of about 6 messages") {
		t.Errorf("exit code %d, %q", code, shown)
	}
}
