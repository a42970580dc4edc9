package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func inMonths(months int) string {
	return time.Now().UTC().AddDate(0, months, 0).Format(time.RFC3339)
}

func TestMistakenTimesAndPrioritiesSendNothing(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	for flags, says := range map[string]string{
		"--deliver-at 2027-03-01T09:00:00":             "--deliver-at must be an RFC 3339 time with an offset",
		"--deliver-at 1803891600":                      "--deliver-at must be an RFC 3339 time with an offset",
		"--deliver-at " + inMonths(130):                "more than ten years",
		"--deliver-at " + inMonths(1) + " --delay 10s": "not both",
		"--priority 10":                                "0 to 9",
		"--priority -1":                                "0 to 9",
		"--drop-times":                                 "requires --batch",
		"--deliver-at 2027-02-30T09:00+01":             "its day is out of range",
		"--keep-times":                                 "requires --batch",
	} {
		s.exits(exit.Usage, says, "", "send q x "+flags)
	}
	s.exits(exit.Refused, "use --deliver-at", "", "send q x --delay 30d")
	s.exits(exit.Usage, "in each item", `{"payload": "x"}`, "send q --batch --priority 1")
	s.exits(exit.Usage, "--priority", "", "schedule put s --every 1h --queue q --priority 10")
	s.holds("q")
}

func TestAnExportKeepsPrioritiesAndTimes(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, queue := range []string{"q", "kept", "usual", "early"} {
		s.ok("queue create " + queue)
	}
	s.ok("send q failed")
	s.ok("nack --delay 1h " + s.messages("recv q")[0].Lease)
	due := inMonths(13)
	s.ok("send q reminder --priority 2 --deliver-at " + due)
	s.exits(exit.Done, "", "reset\n", "send q --lines --priority 5")
	s.prints("messages q", "PRIORITY")
	export := s.ok("peek q --all --json")

	describe := func(queue string) (text string) {
		for _, m := range s.messages("peek --all " + queue) {
			text += fmt.Sprintf("%s %d %s %v; ", *m.Payload, m.Priority, m.State, m.VisibleAt == due)
		}
		return text
	}
	respelled := strings.Replace(export, due, strings.NewReplacer("T", " ", "Z", "+00").Replace(due), 1)
	for _, test := range []struct{ queue, flag, warning, want string }{
		{"kept", "--keep-times", "", "failed 0 delayed false; reminder 2 delayed true; "},
		{"usual", "", "delayed messages (1)", "failed 0 visible false; reminder 2 delayed true; "},
		{"early", "--drop-times", "", "failed 0 visible false; reminder 2 visible false; "},
	} {
		s.exits(exit.Done, test.warning, respelled, "send "+test.queue+" --batch "+test.flag)
		if got, want := describe(test.queue), test.want+"reset 5 visible false; "; got != want {
			t.Errorf("with %q, the copies are %q, want %q", test.flag, got, want)
		}
	}
	unreadable := strings.Replace(export, due, strings.TrimSuffix(due, "Z"), 1)
	s.exits(exit.Usage, "no offset", unreadable, "send usual --batch")
	s.exits(exit.Done, "", unreadable, "send early --batch --drop-times")
	s.prints("recv q", "Priority 5")
	s.prints("schedule put s --every 1h --queue q --priority 3", "Priority 3")
}

// Otherwise a reminder that is inserted before an equal one would take that one's key, and be dropped.
func TestImportKeysIncludeTheDeliveryTime(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --dedup-window 1h")
	first, second := inMonths(1), inMonths(2)
	item := func(at string) string { return `{"payload": "pay", "deliverAt": "` + at + `"}` }
	s.exits(exit.Done, "", item(second), "send q --batch --dedup-key import")
	s.exits(exit.Done, "", item(first)+item(second), "send q --batch --dedup-key import")
	if got := s.messages("peek q --all"); len(got) != 2 || got[0].VisibleAt != second || got[1].VisibleAt != first {
		t.Errorf("the queue holds %+v", got)
	}
}
