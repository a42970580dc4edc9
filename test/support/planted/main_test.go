package main

import (
	"testing"

	"github.com/spoolraft/spoolraft/test/support/mutant"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

func TestEveryBugIsFound(t *testing.T) {
	testtier.Need(t, testtier.All, "builds and runs the tests of the state machine")
	t.Chdir("../../..")
	if err := run(mutant.MachineBugs, 10, t.Output()); err != nil {
		t.Fatal(err)
	}
}
