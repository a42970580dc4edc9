package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/jepsen/internal/runner"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// jepsen runs the command, and returns its exit code and output.
func jepsen(args ...string) (code int, out, errOut string) {
	var o, e bytes.Buffer
	code = command(context.Background(), args, &o, &e)
	return code, o.String(), e.String()
}

func TestUsage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		args string
		code int
		says string
	}{
		"nothing":           {"", exitPassed, "jepsen check DIR"},
		"list":              {"list", exitPassed, "power-all"},
		"help of run":       {"run --help", exitPassed, "-workload"},
		"help of matrix":    {"matrix --help", exitPassed, "-parallel"},
		"unknown command":   {"fly", exitUsage, `no command "fly"`},
		"unknown flag":      {"run --fly", exitUsage, "fly"},
		"unknown workload":  {"run --deploy fake --workload fly", exitUsage, `no workload "fly"`},
		"unknown fault":     {"run --deploy fake --faults fly --time 1ms", exitUsage, `no fault "fly"`},
		"unknown deploy":    {"run --deploy fly", exitUsage, `no deployment "fly"`},
		"unknown bug":       {"run --deploy fake --plant fly", exitUsage, `no bug "fly"`},
		"bug elsewhere":     {"run --deploy process --plant forget-keys", exitUsage, "forget-keys"},
		"bad number":        {"run --concurrency 0", exitUsage, "--concurrency"},
		"limit elsewhere":   {"run --deploy fake --messages 5", exitUsage, "ordered-pipeline"},
		"all dropped":       {"run --drop-responses 1", exitUsage, "less than 1"},
		"drops, no proxy":   {"run --deploy compose --drop-responses 0.2", exitUsage, "--deploy process"},
		"delay, no proxy":   {"run --deploy compose --link-delay 5ms", exitUsage, "--deploy process"},
		"long delay":        {"run --link-delay 1s", exitUsage, "between 0 and 100ms"},
		"backlog elsewhere": {"run --deploy fake --backlog-mib 64", exitUsage, "--workload backlog"},
		"SQS elsewhere":     {"run --deploy compose --workload sqs-fifo", exitUsage, "--deploy process"},
		"extra argument":    {"run --deploy fake fly", exitUsage, "fly"},
		"matrix of none":    {"matrix --workloads fly -- --deploy fake", exitUsage, `no workload "fly"`},
		"check nothing":     {"check", exitUsage, "directory"},
		"check nowhere":     {"check /no/such/directory", exitNoRun, "history"},
	} {
		args := strings.Fields(c.args)
		if len(args) > 0 && args[0] == "run" {
			args = append(args[:1:1], append([]string{"--out", t.TempDir()}, args[1:]...)...)
		}
		code, out, errOut := jepsen(args...)
		if code != c.code || !strings.Contains(out+errOut, c.says) || strings.Contains(errOut, "help requested") {
			t.Errorf("%s: exit %d, output %q, errors %q", name, code, out, errOut)
		}
	}
}

func TestFakeBugsCanBePlanted(t *testing.T) {
	for name, usual := range fakeBugs {
		if o, err := parse([]string{"--deploy", "fake", "--plant", name, "--binary", "none"}, io.Discard); err != nil || o.plant != usual {
			t.Errorf("%s: %+v, %v", name, o, err)
		}
	}
}

func TestRunAndCheckAgain(t *testing.T) {
	testtier.Need(t, testtier.All, "builds a server and starts processes")
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "new", "run")
	args := []string{"run", "--deploy", "fake", "--workload", "mixed", "--faults", "kill-leader,partition", "--every", "1s", "--time", "3s", "--patience", "3m", "--seed", "5", "--out", dir}
	code, out, errOut := jepsen(args...)
	if code != exitPassed || !strings.Contains(out, "PASSED") || !strings.Contains(out, "seed 5") {
		t.Fatalf("exit %d: %s %s", code, out, errOut)
	}
	for _, name := range []string{runner.HistoryFile, "summary.txt", "report.html"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Error(err)
		}
	}
	if code, out, _ := jepsen("check", dir); code != exitPassed || !strings.Contains(out, "PASSED") {
		t.Errorf("checked again: exit %d, %s", code, out)
	}
	if code, _, errOut := jepsen(args...); code != exitUsage || !strings.Contains(errOut, "holds a run already") {
		t.Errorf("into the same directory again: exit %d, %s", code, errOut)
	}
}

func TestTimedLinesIsSafeForConcurrentUse(t *testing.T) {
	var out bytes.Buffer
	logf := timedLines(&out)
	var tellers sync.WaitGroup
	for range 8 {
		tellers.Go(func() { logf("kill %s \n", "n1") })
	}
	tellers.Wait()
	if n := strings.Count(out.String(), " s  kill n1\n"); n != 8 {
		t.Errorf("%d of 8 lines are whole:\n%s", n, out.String())
	}
}

func TestRunRefusesDirectoryOfAbortedRun(t *testing.T) {
	dir := t.TempDir()
	cell := filepath.Join(dir, "keyed-send+kill", workName)
	if err := os.MkdirAll(cell, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"run", "--deploy", "fake", "--time", "1ms", "--out", filepath.Dir(cell)},
		{"matrix", "--workloads", "keyed-send", "--faults", "pause kill", "--binary", "none", "--out", dir, "--", "--deploy", "fake", "--time", "1ms"},
	} {
		if code, out, errOut := jepsen(args...); code != exitUsage || !strings.Contains(errOut, "holds a run already") {
			t.Errorf("%v: exit %d, output %q, errors %q", args, code, out, errOut)
		}
	}
}

// testMatrix runs a matrix on a server whose planted bugs are all off.
func testMatrix(t *testing.T, binary string) {
	dir := filepath.Join(t.TempDir(), "matrix")
	code, out, errOut := jepsen("matrix", "--out", dir, "--seed", "5", "--parallel", "2", "--binary", binary, "--workloads", "mixed,window", "--faults", "kill pause,kill",
		"--", "--nodes", "1", "--time", "1s", "--rate", "300", "--patience", "3m")
	if code != exitPassed {
		t.Fatalf("exit %d: %s %s", code, out, errOut)
	}
	table, err := os.ReadFile(filepath.Join(dir, "matrix.txt"))
	if err != nil || !strings.HasSuffix(out, string(table)) || strings.Count(string(table), verdictPassed) != 4 {
		t.Errorf("table %q, %v; output %q", table, err, out)
	}
	if _, err := os.Stat(filepath.Join(dir, "window+pause+kill", runner.HistoryFile)); err != nil {
		t.Error(err)
	}
}

func testViolationIsExitCode1(t *testing.T) {
	dir := t.TempDir()
	flags := strings.Fields("--deploy fake --plant refuse-committed --nodes 1 --time 1s --seed 5 --patience 3m")
	code, out, errOut := jepsen(append([]string{"run", "--out", dir}, flags...)...)
	if code != exitViolation || !strings.Contains(out, "refused-but-there") {
		t.Fatalf("exit %d: %s %s", code, out, errOut)
	}
	if code, _, _ := jepsen("check", dir); code != exitViolation {
		t.Errorf("checked again: exit %d", code)
	}
	code, out, _ = jepsen(append([]string{"matrix", "--out", t.TempDir(), "--binary", "none", "--workloads", "keyed-send", "--faults", "kill", "--"}, flags...)...)
	if code != exitViolation || !strings.Contains(out, verdictFailed) {
		t.Errorf("in a matrix: exit %d, %s", code, out)
	}
}
