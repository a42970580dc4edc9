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
