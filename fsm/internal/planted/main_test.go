package main

import (
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/internal/mutant"
	"github.com/spoolraft/spoolraft/internal/scenario"
	"github.com/spoolraft/spoolraft/internal/testtier"
)

// The nightly suite planted-fsm searches for every bug.
func TestASampleOfBugsIsFound(t *testing.T) {
	testtier.Need(t, testtier.All, "builds and runs the tests of the state machine")
	t.Chdir("../../..")
	if err := run(scenario.Sample(slices.Clone(mutant.MachineBugs), 10), 10, t.Output()); err != nil {
		t.Fatal(err)
	}
}
