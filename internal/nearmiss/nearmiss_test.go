package nearmiss

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/typos"
)

func TestEveryMistakeLeadsToItsName(t *testing.T) {
	for _, name := range []string{"Spooler-Dedup-String", "Spoolraft-Call", "SPOOLER_KEY", "waitSeconds"} {
		names := Names("Other-Name", name)
		for _, typed := range append(typos.Of(name), strings.ToLower(name)) {
			if got := Meant(typed, names); got != name {
				t.Errorf("%s is taken for %q, want %s", typed, got, name)
			}
		}
	}
}

func TestOtherNamesAreNoMistakes(t *testing.T) {
	names := Names("Spooler-Priority", "SPOOLER_KEY", "SPOOLRAFT_QUEUES")
	for _, other := range []string{"", "Priority", "SPOOLRAFT_KEYS", "SPOOLER_API_KEY", "SPOOLER_QUEUE", "SPOOLER_YEK", strings.Repeat("Spooler-Priority", 9)} {
		if got := Meant(other, names); got != "" {
			t.Errorf("%s is taken for %s", other, got)
		}
	}
}

func TestMeantAllocatesNothing(t *testing.T) {
	names := Names("Spooler-Priority")
	if n := testing.AllocsPerRun(10, func() { Meant("Content-Length", names) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestANearMissMattersOnlyWhileTheVariableIsUnset(t *testing.T) {
	t.Setenv("SPOOLER_SPOOL", "")
	t.Setenv("SPOOLER_SPOOLS", "staging")
	if _, err := Getenv("SPOOLER_SPOOL"); err == nil {
		t.Error("the near miss was ignored")
	}
	if _, err := Getenv("SPOOLER_SPOOL", "SPOOLER_SPOOLS"); err != nil {
		t.Errorf("a known variable: %v", err)
	}
	t.Setenv("SPOOLER_SPOOL", "test")
	if value, err := Getenv("SPOOLER_SPOOL"); value != "test" || err != nil {
		t.Errorf("%q, %v", value, err)
	}
}
