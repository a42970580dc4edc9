package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestADashIsStandardInput(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.ok("topic create t")
	s.ok(`topic subscribe t q --filter-on payload --filter {"n":[1]}`)
	s.exits(exit.Done, "", "one", "send q -")
	s.exits(exit.Done, "", "two\nthree\n", "send q - --lines")
	s.exits(exit.Done, "", `{"n":1}`, "publish t -")
	s.exits(exit.Done, "", "-", "send q")
	s.ok("send q", "")
	for _, line := range []string{"send q", "send q -", "send q --file -", "publish t -", "schedule put s - --cron @yearly --queue q"} {
		s.exits(exit.Usage, "standard input was empty", "", line)
	}
	s.holds("q", "one", "two", "three", `{"n":1}`, "-", "")
	s.exits(exit.Done, "", "tick", "schedule put s - --cron @yearly --queue q")
	s.prints("schedule get s", "Payload tick")
	s.exits(exit.Usage, "cannot be -", "", "key create k --scopes send --file -")
}

func TestAnOversizedFileIsRefused(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	path := filepath.Join(t.TempDir(), "sparse")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, 1<<40); err != nil {
		t.Fatal(err)
	}
	for line, code := range map[string]int{
		"send q --file": exit.Failed, "send q --lines --file": exit.Failed, "send q --batch --file": exit.Failed, "topic match t --file": exit.Failed,
		"channel put c": exit.Usage, "key revoke --secret-file": exit.Usage,
	} {
		s.exits(code, "larger than the limit", "", line, path)
	}
}

func TestAnImportThatReplacesMessagesNeedsForce(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create dead")
	s.ok("queue create q --coalesce throttle --dead-letter-queue dead --dedup-window 1h")
	s.ok("topic create t")
	s.ok("topic subscribe t q")
	for _, line := range []string{"send q --lines --group g", "publish t --lines --group g"} {
		s.exits(exit.Refused, "coalesce (q). Nothing was changed. To accept that, add --force", "one\ntwo\n", line)
	}
	s.exits(exit.Refused, "add --force", `{"items":[{"payload":"one","group":"g"}]}`, "send q --batch")
	s.holds("q")
	s.exits(exit.Done, "", "plain\n", "send q --lines")
	s.exits(exit.Done, "", "one\ntwo\n", "send q --lines --group g --force")
	s.holds("q", "plain", "two")
}

func TestANearMissOfTheWebhookSecretStopsTheWorker(t *testing.T) {
	t.Setenv("SPOOLRAFT_WEBHOOK_SECRET", "whsec_c2VjcmV0")
	newShell(t).exits(exit.Usage, "rename it to SPOOLER_WEBHOOK_SECRET", "", "work q --url "+newServer(t, &fake{t: t}))
}
