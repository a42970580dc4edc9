package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/jepsen/internal/nemesis"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
)

// coverageLines is the number of failure modes in the table of COVERAGE.md.
const coverageLines = 71

// testDirs maps the package names in the table to their directories.
var testDirs = map[string]string{
	"fsm": "fsm", "snapshot": "snapshot", "cluster": "cluster", "discovery": "cluster/discovery", "httpapi": "httpapi",
	"stalecopy": "cluster/internal/stalecopy", "peer": "cluster/internal/peer", "arch": "test/arch", "server": "cmd/spoolraft",
	"propose": "cluster/internal/propose", "replica": "cluster/internal/replica", "membership": "cluster/internal/membership",
	"mesh": "cluster/internal/mesh",
}

// Every row of the table in COVERAGE.md must name a Go test, a fault schedule of the simulator, or a run
// of this harness. Each of these must exist.
func TestCoverageTableIsTrue(t *testing.T) {
	text, err := os.ReadFile("COVERAGE.md")
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile(`(?m)^\| (\d+) \| [^|]+ \| (.*) \|$`)
	name := regexp.MustCompile("`([^`]+)`")
	rows := row.FindAllStringSubmatch(string(text), -1)
	if len(rows) != coverageLines {
		t.Fatalf("the table has %d lines, want %d", len(rows), coverageLines)
	}
	for _, r := range rows {
		names := name.FindAllStringSubmatch(r[2], -1)
		if len(names) == 0 {
			t.Errorf("line %s names nothing", r[1])
		}
		for _, n := range names {
			if !exists(t, n[1]) {
				t.Errorf("line %s names %s, which does not exist", r[1], n[1])
			}
		}
	}
}

// exists reports whether name refers to something that can be run: a known workload and faults ("jepsen
// WORKLOAD + FAULTS"), a schedule file of the cluster simulator ("sim NAME"), or a Go test
// ("PACKAGE.TEST").
func exists(t *testing.T, name string) bool {
	if run, ok := strings.CutPrefix(name, "jepsen "); ok {
		w, faults, _ := strings.Cut(run, " + ")
		return slices.Contains(workload.Names(), w) && nemesis.Known(strings.Split(faults, ",")) == nil
	}
	if schedule, ok := strings.CutPrefix(name, "sim "); ok {
		_, err := os.Stat(filepath.Join("../cluster/internal/sim/testdata", schedule+".txt"))
		return err == nil
	}
	pkg, test, _ := strings.Cut(name, ".")
	dir, ok := testDirs[pkg]
	if !ok {
		return false
	}
	files, err := filepath.Glob(filepath.Join("..", dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		source, err := os.ReadFile(f)
		if err == nil && strings.Contains(string(source), "\nfunc "+test+"(") {
			return true
		}
	}
	return false
}
