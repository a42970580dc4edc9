package testtier

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestGoCachesOnlyTheQuickTier(t *testing.T) {
	Need(t, All, "runs the go command")
	for tier, want := range map[Tier]bool{Quick: true, CI: false} {
		run := func() string {
			test := exec.Command("go", "test", "-vet=off", "-run", "TestEveryTierIncludesTheQuickOne", ".")
			test.Env = append(os.Environ(), "GOFLAGS=", "TEST_TIER="+string(tier))
			out, err := test.CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			return string(out)
		}
		run()
		if second := run(); strings.Contains(second, "(cached)") != want {
			t.Errorf("the second run of the tier %s prints %q", tier, second)
		}
	}
}

func TestEveryTierIncludesTheQuickOne(t *testing.T) {
	if !Runs(Quick) {
		t.Error("the quick tier does not run")
	}
}
