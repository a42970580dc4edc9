// Package scenario helps a test to compare a rule with earlier ones on generated scenarios.
package scenario

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// Sample returns n of the scenarios, which are the same in every run. It returns a tenth as many in the
// tiers before [testtier.All], and all scenarios in the nightly tier.
func Sample[S any](all []S, n int) []S {
	if testtier.Runs(testtier.Nightly) {
		return all
	}
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:testtier.Cases((n+9)/10, n)]
}

// Results holds one measurement of a scenario under each rule. Lower is better.
type Results struct{ Older, Latest, New float64 }

func (r Results) String() string {
	return fmt.Sprintf("older rule %.4g, previous rule %.4g, now %.4g", r.Older, r.Latest, r.New)
}

// Better returns the result of the better of the earlier rules.
func (r Results) Better() float64 { return min(r.Older, r.Latest) }

// Worst holds each rule's worst result, by the name of the measurement.
type Worst map[string]Results

// Add records the results of one scenario.
func (w Worst) Add(name string, r Results) {
	was := w[name]
	w[name] = Results{max(was.Older, r.Older), max(was.Latest, r.Latest), max(was.New, r.New)}
}

// Log logs one line for each measurement.
func (w Worst) Log(t *testing.T) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(w)) {
		t.Logf("%s: %v", name, w[name])
	}
}
