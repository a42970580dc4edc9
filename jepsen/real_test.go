package main

import (
	"bytes"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/internal/testtool"
	"github.com/spoolraft/spoolraft/jepsen/internal/checker"
	"github.com/spoolraft/spoolraft/jepsen/internal/mutant"
	"github.com/spoolraft/spoolraft/jepsen/internal/nemesis"
	"github.com/spoolraft/spoolraft/jepsen/internal/report"
)

// shortRuns lists runs on real processes that must find no violation.
var shortRuns = map[string]string{
	"mixed":      "--workload mixed --faults kill-leader,pause --time 15s --every 2s --seed 101 --patience 3m",
	"keyed-send": "--workload keyed-send --faults power-all --link-delay 5ms --fsync-delay 10ms --time 15s --every 4s --seed 102 --patience 3m",
	"lifecycle":  "--workload lifecycle --faults partition-leader --time 15s --every 3s --seed 103 --patience 3m",
	"delivery":   "--workload delivery --faults kill-leader,drop-answers --link-delay 2ms --time 15s --every 3s --seed 104 --patience 3m",

	"backlog":      "--workload backlog --backlog-mib 48 --time 8s --every 1s --rate 50 --seed 107 --patience 5m",
	"sqs-standard": "--workload sqs-standard --faults kill-leader,drop-answers --time 8s --every 1s --rate 50 --seed 105 --patience 3m",
	"sqs-fifo":     "--workload sqs-fifo --faults kill-leader,drop-answers --time 8s --every 1s --rate 50 --seed 106 --patience 3m",
}

// parallelRuns is the number of concurrent runs. It can exceed the number of cores, because a
// run mostly waits.
const parallelRuns = 3

// TestRealServer runs each configuration in shortRuns against real server processes, where the harness
// must find no violation. It also builds servers with deliberate bugs that are quick to find, and verifies
// that the harness detects each bug.
func TestRealServer(t *testing.T) {
	if testing.Short() {
		t.Skip("builds servers and starts processes")
	}
	t.Parallel()
	dir := t.TempDir()
	binary := filepath.Join(dir, "spoolraft")
	if err := mutant.BuildServer(t.Context(), binary); err != nil {
		t.Fatal(err)
	}
	p, err := parsePlanted([]string{"--quick", "--out", dir}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	room := make(chan struct{}, parallelRuns)
	begin := func(run func()) (done chan struct{}) {
		done = make(chan struct{})
		go func() {
			room <- struct{}{}
			defer func() { <-room; close(done) }()
			run()
		}()
		return done
	}
	clean, found := map[string]*cleanRun{}, make([]finding, len(p.bugs))
	waits := map[string]chan struct{}{}
	for name, args := range shortRuns {
		r := &cleanRun{args: append(strings.Fields(args), "--binary", binary, "--out", filepath.Join(dir, "clean-"+name))}
		clean[name] = r
		waits[name] = begin(func() { r.run(t) })
	}
	for i, m := range p.bugs {
		waits[m.Name] = begin(func() {
			var err error
			if found[i], err = p.runHarness(t.Context(), m); err != nil {
				found[i].problem = err
			}
		})
	}
	for name, r := range clean {
		t.Run("clean "+name, func(t *testing.T) { <-waits[name]; r.judge(t) })
	}
	for i, m := range p.bugs {
		t.Run(m.Name, func(t *testing.T) {
			<-waits[m.Name]
			if o, err := p.options(m, 0); err == nil && (nemesis.NeedsDisks(o.faultNames()) || o.fsyncDelay > 0) {
				testtool.Need(t, testtool.FUSE)
			}
			if found[i].by == nil {
				t.Errorf("%s: %s; found something: %v", m.Breaks, found[i].verdict(), found[i].others)
			}
			t.Log(found[i].verdict())
		})
	}
}

// cleanRun is a run of the unmodified server.
type cleanRun struct {
	args    []string
	log     bytes.Buffer
	summary *report.Summary
	skip    error
	err     error
}

func (r *cleanRun) run(t *testing.T) {
	o, err := parse(r.args, io.Discard)
	if err != nil {
		r.err = err
		return
	}
	if nemesis.NeedsDisks(o.faultNames()) {
		if _, r.skip = testtool.Find(testtool.FUSE); r.skip != nil {
			return
		}
	}
	r.summary, r.err = o.execute(t.Context(), &r.log)
}

// judge verifies that the run had no violations, and that it did enough work for that to be
// meaningful.
func (r *cleanRun) judge(t *testing.T) {
	if r.skip != nil {
		t.Skip(r.skip)
	}
	if r.err != nil || !r.summary.Passed() {
		t.Fatalf("%v\n%s", r.err, r.log.Bytes())
	}
	if len(r.summary.Faults) == 0 {
		t.Error("no fault was injected")
	}
	for _, c := range r.summary.Results {
		if c.Checked == 0 && (c.Checker == "log" || c.Checker == "hashes" || c.Checker == "messages" || c.Checker == "accounting") {
			t.Errorf("the checker %s had nothing to look at: %s", c.Checker, c.Note)
		}
	}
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

// The file that defines a deliberate bug can list flags for the harness's run command. That command must
// accept them.
func TestBugsHaveValidFlags(t *testing.T) {
	all, err := mutant.All()
	if err != nil {
		t.Fatal(err)
	}
	p := &planted{out: t.TempDir()}
	for _, m := range slices.DeleteFunc(all, func(m mutant.Mutant) bool { return m.Args == nil }) {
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
	f := finding{bug: mutant.Mutant{Name: "bug", Finder: []string{"keys"}}}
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
	if err := writeFindings([]finding{f, {bug: mutant.Mutant{Name: "other"}}}, &out); err != nil || !strings.Contains(out.String(), "NOT FOUND") {
		t.Errorf("%v, table:\n%s", err, out.String())
	}
}

func TestTheSimulatorMustBreakANamedRule(t *testing.T) {
	const out = "a log\nFAILED seed=7 rule=reads cpu=2.5s saved=out/7.txt: a stale read\n8 runs from seed 5\n"
	f := finding{bug: mutant.Mutant{Rules: []string{"keys", "reads"}}}
	if !f.judgeSimulation(out, 5) || f.tries != 3 || f.verdict() != "found by simulator/reads after 2.5 s: a stale read" {
		t.Errorf("found: %+v, %s", f, f.verdict())
	}
	f = finding{bug: mutant.Mutant{Rules: []string{"keys"}}}
	if f.judgeSimulation("8 runs from seed 5\n", 5) || !f.judgeSimulation(out, 5) || f.verdict() != "NOT FOUND" {
		t.Errorf("found by another rule: %+v", f)
	}
}
