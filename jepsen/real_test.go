package main

import (
	"bytes"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/jepsen/internal/checker"
	"github.com/spoolraft/spoolraft/jepsen/internal/nemesis"
	"github.com/spoolraft/spoolraft/jepsen/internal/report"
	"github.com/spoolraft/spoolraft/test/support/mutant"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// shortRuns lists runs on real processes that must find no violation.
var shortRuns = map[string]string{
	"mixed":      "--workload mixed --faults kill-leader,pause --time 15s --every 2s --seed 101 --patience 3m",
	"keyed-send": "--workload keyed-send --faults power-all --link-delay 5ms --fsync-delay 10ms --time 15s --every 4s --seed 102 --patience 3m",
	"lifecycle":  "--workload lifecycle --faults partition-leader --time 15s --every 3s --seed 103 --patience 3m",
	"delivery":   "--workload delivery --faults kill-leader,drop-answers --link-delay 2ms --time 15s --every 3s --seed 104 --patience 3m",

	"calls":        "--workload calls --faults kill-leader,drop-answers --time 8s --every 1s --rate 100 --seed 109 --patience 3m",
	"revocation":   "--workload revocation --faults partition,kill --time 8s --every 1s --rate 100 --seed 108 --patience 3m",
	"results":      "--workload results --faults kill-leader,partition --time 8s --every 1s --rate 100 --seed 110 --patience 3m",
	"backlog":      "--workload backlog --backlog-mib 48 --time 8s --every 1s --rate 50 --seed 107 --patience 5m",
	"sqs-standard": "--workload sqs-standard --faults kill-leader,drop-answers --time 8s --every 1s --rate 50 --seed 105 --patience 3m",
	"sqs-fifo":     "--workload sqs-fifo --faults kill-leader,drop-answers --time 8s --every 1s --rate 50 --seed 106 --patience 3m",
}

// parallelRuns is the number of concurrent runs. It can exceed the number of cores, because a
// run mostly waits.
const parallelRuns = 3

// TestRealServer runs each configuration in shortRuns against real server processes, where the harness
// must find no violation. It also verifies that the harness or the simulator detects each planted bug that
// is quick to find, and nothing while those bugs are off.
func TestRealServer(t *testing.T) {
	testtier.Need(t, testtier.CI, "builds servers and starts processes")
	t.Parallel()
	dir := t.TempDir()
	binary := filepath.Join(dir, "spoolraft")
	if err := mutant.Build(t.Context(), mutant.Server, nil, binary); err != nil {
		t.Fatal(err)
	}
	var runs sync.WaitGroup
	defer runs.Wait()
	room := make(chan struct{}, parallelRuns)
	begin := func(name string, test func(*testing.T)) {
		room <- struct{}{}
		runs.Go(func() {
			defer func() { <-room }()
			t.Run(name, test)
		})
	}
	for name, args := range shortRuns {
		begin("clean "+name, func(t *testing.T) {
			if name != "keyed-send" {
				testtier.Need(t, testtier.All, "runs another workload")
			}
			testCleanRun(t, binary, args)
		})
	}
	if !testtier.Runs(testtier.All) { // The planted bugs need their own builds of the server and the simulator.
		return
	}
	p, err := parsePlanted([]string{"--quick", "--tries", "8", "--out", dir}, io.Discard)
	if err == nil {
		err = p.build(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	begin("matrix", func(t *testing.T) { testMatrix(t, p.binary(mutant.Server)) })
	begin("exit code", testViolationIsExitCode1)
	begin("clean simulation", func(t *testing.T) {
		if out, err := exec.Command(p.binary(mutant.Simulator), "-seed", "1", "-runs", "1", "-out", t.TempDir()).CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
	for _, m := range p.bugs {
		begin(m.Name, func(t *testing.T) {
			for _, search := range p.searches(m) {
				f, err := search(t.Context(), m)
				if err != nil || f.by == nil {
					t.Errorf("%s: error %v; found something else: %v", m.Breaks, err, f.others)
				}
				t.Logf("run %d: %s", f.tries, f.verdict())
			}
		})
	}
}

// testCleanRun verifies that a run of the unmodified server has no violations. If the run did too little work
// for that to be meaningful, as can happen on a busy machine, a longer one must pass too.
func testCleanRun(t *testing.T, binary, args string) {
	o, err := parse(append(strings.Fields(args), "--binary", binary), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if nemesis.NeedsDisks(o.faultNames()) {
		testtool.Need(t, testtool.FUSE)
	}
	for range 3 {
		var log bytes.Buffer
		o.out = t.TempDir()
		s, err := o.execute(t.Context(), &log)
		if err != nil || !s.Passed() {
			t.Fatalf("%v\n%s", err, log.Bytes())
		}
		if len(s.Faults) > 0 && !slices.ContainsFunc(s.Results, func(c checker.Result) bool {
			return c.Checked == 0 && slices.Contains([]string{"log", "hashes", "messages", "accounting"}, c.Checker)
		}) {
			return
		}
		t.Log(log.String())
		o.duration *= 2
	}
	t.Error("no fault was injected, or a checker had nothing to look at")
}

func TestPlantedUsage(t *testing.T) {
	for args, says := range map[string]string{
		"planted --help": "-only", "planted --only fly": `no bug "fly"`, "planted --tries 0": "--tries", "planted fly": "no arguments",
	} {
		code, out, errOut := jepsen(strings.Fields(args)...)
		if want := map[bool]int{true: exitPassed, false: exitUsage}[strings.Contains(args, "help")]; code != want || !strings.Contains(out+errOut, says) {
			t.Errorf("%s: exit %d, %q %q", args, code, out, errOut)
		}
	}
}

// A bug can list flags for the harness's run command. That command must accept them.
func TestBugsHaveValidFlags(t *testing.T) {
	p := &planted{out: t.TempDir()}
	for _, m := range mutant.ServerBugs {
		if m.Run == "" {
			continue
		}
		o, err := p.options(m, 0)
		if err != nil {
			t.Error(err)
		} else if o.duration > 30e9 || o.plant != m.Name || o.seed == 0 {
			t.Errorf("the run of %s takes %v and plants %q", m.Name, o.duration, o.plant)
		}
	}
}

func resultsOf(name, rule string, at int64) []checker.Result {
	return []checker.Result{{Checker: name, Violations: []checker.Violation{{Checker: name, Rule: rule, At: at}}}}
}

// A bug counts as detected only if one of its expected checkers reports a violation.
func TestOnlyExpectedCheckersDetectABug(t *testing.T) {
	f := finding{bug: mutant.Bug{Name: "bug", Checkers: []string{"keys"}}}
	s := &report.Summary{Began: 2e9, Length: 9e9, Results: resultsOf("leases", "x", 3e9)}
	f.judge(s)
	if f.by != nil || len(f.others) != 1 || f.verdict() != "NOT FOUND" {
		t.Errorf("found by another: %+v", f)
	}
	s.Results = resultsOf("keys", "late", 0)
	f.judge(s)
	s.Results = resultsOf("keys", "appended-twice", 5e9)
	f.judge(s)
	if f.by == nil || f.by.Rule != "appended-twice" || f.after != 3e9 || !strings.Contains(f.verdict(), "3.0 s") {
		t.Errorf("found: %+v, %s", f, f.verdict())
	}
	var out bytes.Buffer
	if err := writeFindings([]finding{f, {bug: mutant.Bug{Name: "other"}}}, &out); err != nil || !strings.Contains(out.String(), "NOT FOUND") {
		t.Errorf("%v, table:\n%s", err, out.String())
	}
}

func TestTheSimulatorMustBreakANamedRule(t *testing.T) {
	const out = "a log\nFAILED seed=7 rule=reads cpu=2.5s saved=out/7.txt: a stale read\n8 runs from seed 5\n"
	f := finding{bug: mutant.Bug{Rules: []string{"keys", "reads"}}}
	if !f.judgeSimulation(out, 5) || f.tries != 3 || f.verdict() != "found by simulator/reads after 2.5 s: a stale read" {
		t.Errorf("found: %+v, %s", f, f.verdict())
	}
	f = finding{bug: mutant.Bug{Rules: []string{"keys"}}}
	if f.judgeSimulation("8 runs from seed 5\n", 5) || !f.judgeSimulation(out, 5) || f.verdict() != "NOT FOUND" {
		t.Errorf("found by another rule: %+v", f)
	}
}
