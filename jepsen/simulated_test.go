package main

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/mutant"
)

func TestTheSearchContinuesAfterAnotherRule(t *testing.T) {
	const simulator = `#!/bin/sh
case "$2 $4" in
"1 1000") echo "FAILED seed=33 rule=reads cpu=2s saved=33.txt: a wrong read" ;;
"34 967") echo "FAILED seed=40 rule=time cpu=1s saved=40.txt: a wrong time" ;;
esac
`
	p := &planted{out: t.TempDir()}
	if err := os.WriteFile(p.binary(mutant.Simulator), []byte(simulator), 0o700); err != nil {
		t.Fatal(err)
	}
	f, err := p.simulate(t.Context(), mutant.Bug{Rules: []string{"time"}})
	if err != nil || f.by == nil || f.tries != 40 || f.after != 3*time.Second || !slices.Equal(f.others, []string{"simulator/reads"}) {
		t.Errorf("a bug that breaks its rule gives %+v, %v", f, err)
	}
	if f, err = p.simulate(t.Context(), mutant.Bug{Rules: []string{"keys"}}); err != nil || f.by != nil {
		t.Errorf("a bug that breaks only other rules gives %+v, %v", f, err)
	}
}
