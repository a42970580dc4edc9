// Package testtier decides which tests run. The variable TEST_TIER selects a tier, and each tier includes
// those before it. A test that asks for no tier is a quick test, which a plain go test runs.
package testtier

import (
	"cmp"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// Tier is a set of tests.
type Tier string

const (
	Quick   Tier = "quick"   // make test: needs only Go and Git
	CI      Tier = "ci"      // .ci/run: adds the main tests that start processes or need outside tools
	All     Tier = "all"     // make test-all: adds slow tests, planted bugs and earlier releases
	Nightly Tier = "nightly" // make nightly: adds what repeats the other tests at a high cost
)

var order = []Tier{Quick, CI, All, Nightly}

// Runs reports whether this run includes a tier. It panics if TEST_TIER names no tier, because a
// misspelling would otherwise pass without running the tests.
//
// Call it from a test and not from TestMain, where Go's test cache does not notice the variable.
func Runs(tier Tier) bool {
	if inOtherProject() {
		return true
	}
	selected := cmp.Or(Tier(os.Getenv("TEST_TIER")), Quick)
	if !slices.Contains(order, selected) {
		panic(fmt.Sprintf("TEST_TIER is %q, but must be one of %q", selected, order))
	}
	if selected != Quick {
		NeverCache()
	}
	return slices.Index(order, tier) <= slices.Index(order, selected)
}

// Need skips the test unless this run includes a tier. The reason says what makes the test costly, such as
// "starts processes". A benchmark is never skipped, because it runs only on request.
func Need(t testing.TB, tier Tier, reason string) {
	t.Helper()
	if _, isBenchmark := t.(*testing.B); !isBenchmark && !Runs(tier) {
		t.Skipf("needs TEST_TIER=%s: %s", tier, reason)
	}
}

// Cases returns how many generated cases a test tries: a few in the tiers before [All], and otherwise all.
func Cases(few, all int) int {
	if Runs(All) {
		return all
	}
	return few
}

// inOtherProject reports whether the tests are those of a project that imports one of our helpers, such as
// redistest. Our tiers must not skip them.
func inOtherProject() bool {
	build, ok := debug.ReadBuildInfo()
	return ok && !strings.HasPrefix(build.Path, "github.com/spoolraft/spoolraft/")
}
