package cli

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestASuspendedSpoolIsDeletedWithItsContents(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("spool create shop")
	s.ok("spool create mail")
	for _, spool := range []string{"default", "shop", "mail"} {
		for _, line := range []string{"queue create dead", "queue create work --dead-letter-queue dead", "topic create events", "topic subscribe events work",
			"publish events lamp", "schedule put yearly --every 8760h --queue work tick"} {
			s.ok(line, "--spool", spool)
		}
	}
	for _, spool := range []string{"default", "shop"} {
		s.exits(exit.Refused, "suspend the spool first", "", "spool delete --force", spool)
		s.ok("spool update --suspend", spool)
	}
	s.exits(exit.Usage, "deletes all of its queues (2) and their messages (1 now)", "", "spool delete shop")
	s.ok("spool delete --force shop")
	s.ok("spool delete --force default")
	s.prints("spool get default", "suspended")

	s.ok("spool create shop")
	s.ok("spool update default --suspend=false")
	for spool, stays := range map[string]bool{"default": false, "shop": false, "mail": true} {
		for kind, name := range map[string]string{"queue": "work", "topic": "events", "schedule": "yearly"} {
			if list := s.ok(kind+" list --spool", spool); strings.Contains(list, name) != stays {
				t.Errorf("the %ss of %s are:\n%s", kind, spool, list)
			}
		}
	}
}
