package main

import (
	"testing"

	"github.com/spoolraft/spoolraft/internal/mutant"
)

func TestEveryBugIsFound(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and runs the tests of the state machine")
	}
	t.Chdir("../../..")
	if err := run(mutant.MachineBugs, 10, t.Output()); err != nil {
		t.Fatal(err)
	}
}
