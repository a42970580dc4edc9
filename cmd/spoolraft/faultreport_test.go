package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

func outcomesOf(cases []trialCase) string {
	var words []string
	for _, c := range cases {
		words = append(words, c.Case+":"+c.Outcome)
	}
	return strings.Join(words, " ")
}

func TestFaultsTestRunsEverySelectedCase(t *testing.T) {
	tr := newTrial(t)
	got := tr.run("--case drop --case reset,409 --skip 409 --api "+tr.dev(), "-echo no-key", false)
	if outcomesOf(got) != "drop:repeated reset:passed" || !strings.Contains(got[0].Output, "attempt 2 of order-1") || got[1].Output != "" {
		t.Errorf("got %+v", got)
	}
	for _, flags := range []string{"--case drop,dorp", "--skip dorp", "--case drop --skip drop", "--case drop,", "--parallel --context other"} {
		if r := runCLI(t, nil, slices.Concat([]string{"faults", "test", "--sent", tr.sent}, strings.Fields(flags), []string{"--", "true"})...); r.code != 2 {
			t.Errorf("%s: %+v", flags, r)
		}
	}
}

func TestFaultsTestDecodesPayloads(t *testing.T) {
	tr := newTrial(t)
	api := " --api " + tr.dev()
	tr.run("--case drop --decode gunzip"+api, "-gzip", true)
	for _, tt := range []struct{ flags, producer, seen string }{
		{"", "-gzip", "a binary payload"},
		{"--decode gunzip", "-wrap", "--decode failed"},
		{"--decode gunzip", "-gzip changes-payload", "stored `ORDER-1` where the most similar line has `order-1`"},
	} {
		if got := tr.run("--case none "+tt.flags+api, tt.producer, false)[0]; got.Outcome != "changed" || !strings.Contains(got.Seen, tt.seen) {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}

func TestAStoppedFaultsTestReportsItsFinishedCases(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		t.Run(signal.String(), func(t *testing.T) {
			tr := newTrial(t)
			junit := filepath.Join(t.TempDir(), "reports", "faults.xml")
			p := launch(t, nil, "faults", "test", "--json", "--junit", junit, "--sent", tr.sent, "--api", tr.dev(), "--key", "k", "--case", "none,delay", "--", tr.producer)
			await.Until(t, "the first case", func() bool { return strings.Contains(p.stderr.String(), "passed") })
			p.signal(signal)
			var report struct {
				Passed bool
				Cases  []trialCase
				NotRun []string
			}
			err := json.Unmarshal([]byte(p.stdout.String()), &report)
			if err != nil || report.Passed || p.cmd.ProcessState.Success() || outcomesOf(report.Cases) != "none:passed" || !slices.Contains(report.NotRun, "delay") {
				t.Errorf("got %s (%v)", p.stdout.String(), err)
			}
			if file, err := os.ReadFile(junit); !strings.Contains(string(file), `<error message="stopped by a signal`) {
				t.Errorf("got %s (%v)", file, err)
			}
		})
	}
}

func TestAFaultsTestThatCannotRunPrintsNoJSON(t *testing.T) {
	tr := newTrial(t)
	junit := filepath.Join(t.TempDir(), "faults.xml")
	r := runCLI(t, nil, "faults", "test", "--json", "--junit", junit, "--sent", tr.sent, "--api", tr.dev(), "--key", "k", "--reports", "attempt", "--", tr.producer, "-echo")
	if r.code != 1 || r.stdout != "" {
		t.Errorf("got %+v", r)
	}
	if file, err := os.ReadFile(junit); !strings.Contains(string(file), `<error message="--reports matches`) {
		t.Errorf("got %s (%v)", file, err)
	}
}

func TestCasesSideBySideHaveTheSameVerdicts(t *testing.T) {
	testtier.Need(t, testtier.All, "starts many clusters")
	for producer, passes := range map[string]bool{"key-per-attempt": false, "logs-refusals": true} {
		t.Run(producer, func(t *testing.T) {
			tr := newTrial(t)
			// The producer fails if a running copy has its number.
			script := `mkdir "$0/$SPOOLER_TEST_PROCESS" || exit; "$@"; status=$?; rmdir "$0/$SPOOLER_TEST_PROCESS"; exit $status`
			run := func(flags ...string) string {
				return outcomesOf(tr.report(slices.Concat([]string{"faults", "test", "--json", "--seed", "1", "--sent", tr.sent, "--reports", "^refused:", "--case", "none,drop,503,leader,full"},
					flags, []string{"--", "sh", "-c", script, t.TempDir(), tr.producer, producer}), passes))
			}
			if inTurn, sideBySide := run("--outage", "1s"), run("--outage", "1s", "--parallel"); inTurn != sideBySide {
				t.Errorf("in turn: %s\nside by side: %s", inTurn, sideBySide)
			}
		})
	}
}

func TestAKeyedImportRetriesAfterATimeout(t *testing.T) {
	testtier.Need(t, testtier.All, "waits for timeouts")
	for name, command := range map[string]string{"send": "", "publish": "--topic"} {
		t.Run(name, func(t *testing.T) {
			tr := newTrial(t)
			tr.report(slices.Concat([]string{"faults", "test", "--json", "--sent", tr.sent, "--api", tr.dev(), "--case", "delay,delay-after"}, strings.Fields(command),
				[]string{"--", "sh", "-c", `"$0" "$1" "$SPOOLER_QUEUE" --lines --dedup-key run`, binary, name}), true)
		})
	}
}

func TestAKeyedImportWaitsForASlowCluster(t *testing.T) {
	testtier.Need(t, testtier.All, "waits for a slow response")
	env := []string{"SPOOLER_API=" + newTrial(t).dev(), "SPOOLER_KEY=k"}
	orders := filepath.Join(t.TempDir(), "orders.txt")
	if err := os.WriteFile(orders, []byte("a\nb\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"queue create orders --dedup-window 1h", "faults add delay --delay 25s --when after --operation send_batch"} {
		if r := runCLI(t, env, strings.Fields(command)...); r.code != 0 {
			t.Fatalf("%s: %+v", command, r)
		}
	}
	r := runCLI(t, env, "send", "orders", "--lines", "--file", orders, "--dedup-key", "run")
	if r.code != 0 || r.stdout != "2 sent, 2 stored, 0 of them already there\n" {
		t.Errorf("got %+v", r)
	}
}
