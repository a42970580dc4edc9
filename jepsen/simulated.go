package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/checker"
	"github.com/spoolraft/spoolraft/test/support/mutant"
)

// simulatedRuns is the number of seeds that the cluster simulator may try in order to find one
// deliberately planted bug.
const simulatedRuns = 1000

// simulatorFailure matches the line with which the simulator reports a failed run.
var simulatorFailure = regexp.MustCompile(`(?m)^FAILED seed=(\d+) rule=(\w+) cpu=(\S+) saved=.*?\.txt: (.*)$`)

// simulate runs generated schedules with the bug until one breaks a rule that the bug names.
func (p *planted) simulate(ctx context.Context, m mutant.Bug) (finding, error) {
	f, dir := finding{bug: m}, filepath.Join(p.out, m.Name+"-simulator")
	first, deadline := max(p.seed, 1), time.Now().Add(time.Hour)
	for next := first; f.by == nil && f.tries < simulatedRuns && time.Now().Before(deadline); next = f.seed + 1 {
		cmd := exec.CommandContext(ctx, p.binary(mutant.Simulator), "-seed", fmt.Sprint(next), "-runs", fmt.Sprint(simulatedRuns-f.tries), "-time", time.Until(deadline).String(), "-out", dir)
		cmd.Env = append(os.Environ(), mutant.Switch(m.Name))
		out, err := cmd.Output()
		if ctx.Err() != nil {
			return f, fmt.Errorf("the runs were interrupted: %w", ctx.Err())
		}
		if !f.judgeSimulation(string(out), first) {
			f.problem = err
			break
		}
	}
	return f, nil
}

// judgeSimulation reads the simulator's output, and reports whether a run has failed. It adds the CPU time
// of all runs up to the failure to f.after.
func (f *finding) judgeSimulation(out string, firstSeed uint64) bool {
	match := simulatorFailure.FindStringSubmatch(out)
	if match == nil {
		return false
	}
	f.seed, _ = strconv.ParseUint(match[1], 10, 64) // The regular expression has matched the seed and the CPU time, so parse errors are ignored.
	cpu, _ := time.ParseDuration(match[3])
	f.after += cpu
	f.tries = int(f.seed-firstSeed) + 1
	if rule := match[2]; slices.Contains(f.bug.Rules, rule) {
		f.by = &checker.Violation{Checker: "simulator", Rule: rule, Text: match[4]}
	} else if other := "simulator/" + rule; !slices.Contains(f.others, other) {
		f.others = append(f.others, other)
	}
	return true
}
