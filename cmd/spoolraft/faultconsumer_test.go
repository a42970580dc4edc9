package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

var buildConsumer = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "build", "-o", binary+"-consumer", "./testdata/consumer").CombinedOutput()
})

// consumerTrial prepares a run of "faults test-consumer" with the consumer in testdata.
type consumerTrial struct {
	trial
	effects string // the directory of the consumer's files
}

func newConsumerTrial(t *testing.T) consumerTrial {
	t.Helper()
	tr := consumerTrial{newTrial(t), t.TempDir()}
	if out, err := buildConsumer(); err != nil {
		t.Fatalf("the consumer does not build: %v\n%s", err, out)
	}
	tr.writeOrders(20)
	return tr
}

func (tr consumerTrial) args(mistake string, flags ...string) []string {
	return slices.Concat([]string{"faults", "test-consumer", "--json", "--seed", "1", "--outage", "2s", "--sent", tr.sent, "--effects", "ls " + tr.effects},
		flags, []string{"--", binary + "-consumer", tr.effects, mistake})
}

func (tr consumerTrial) wantNoProcesses() {
	tr.t.Helper()
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline") // Only Linux has these.
	for _, file := range files {
		if command, _ := os.ReadFile(file); bytes.Contains(command, []byte(tr.effects)) || bytes.Contains(command, []byte(tr.temp)) {
			tr.t.Errorf("%q is still running", command)
		}
	}
}

func TestConsumerTestPassesACorrectConsumer(t *testing.T) {
	tr := newConsumerTrial(t)
	var names []string
	for _, c := range tr.report(tr.args("none", "--producer", tr.producer), true) {
		names = append(names, c.Case)
		if c.Outcome != "passed" || c.Sent == 0 || c.Stored != c.Sent || (c.Injected == 0) != (c.Case == "none") {
			t.Errorf("%+v", c)
		}
	}
	if got := strings.Join(names, " "); got != "none again ack-then-kill together kill stop outage" {
		t.Errorf("the cases are %s", got)
	}
	tr.wantNoProcesses()

	if r := runCLI(t, nil, tr.args("none")...); r.code != 1 || !strings.Contains(r.stderr, "has an effect already") {
		t.Errorf("with the effects of the first run: %+v", r)
	}
	tr.report(tr.args("none", "--case", "none", "--reset", "rm "+tr.effects+"/*"), true)
}

func TestConsumerTestNamesEachMistake(t *testing.T) {
	for _, tt := range []struct {
		consumer, flags, outcome, mistake string
		nightly                           bool
	}{
		{"not-idempotent", "--case again", "repeated", "not idempotent", false},
		{"acks-first", "--case ack-then-kill", "lost", "acks before", false},
		{"checks-first", "--case together", "repeated", "checks and then acts", false},
		{"marks-first", "--case kill", "lost", "marked as done", false},
		{"acks-at-shutdown", "--case stop", "lost", "shutdown acks", true},
		{"exits", "--case outage", "exited", "exited with 0", true},
		{"stops-receiving", "--case outage --hang-after 10s", "hung", "never receives again", true},
		{"crashes", "", "error", "even without faults", true},
	} {
		t.Run(tt.consumer, func(t *testing.T) {
			if tt.nightly {
				testtier.Need(t, testtier.Nightly, "starts another cluster")
			}
			tr := newConsumerTrial(t)
			got := tr.report(tr.args(tt.consumer, strings.Fields(tt.flags)...), false)
			if len(got) != 1 || got[0].Outcome != tt.outcome || !strings.Contains(got[0].Mistake, tt.mistake) || got[0].Remedy == "" {
				t.Errorf("got %+v", got)
			}
			tr.wantNoProcesses()
		})
	}
}

func TestConsumerTestLeavesNothingAfterASignal(t *testing.T) {
	tr := newConsumerTrial(t)
	// The consumer's child ignores the request to stop, and has the directory among its arguments.
	p := launch(t, []string{"TMPDIR=" + tr.temp}, "faults", "test-consumer", "--sent", tr.sent, "--effects", "true", "--case", "none", "--",
		"sh", "-c", `trap '' TERM; (echo started; sleep 1000; :) & wait`, tr.effects)
	await.Until(t, "the consumer", func() bool { return strings.Contains(p.stderr.String(), "started") })
	if p.signal(syscall.SIGTERM) == 0 {
		t.Error("an interrupted test exited with 0")
	}
	tr.wantNoProcesses()
	tr.wantNoData()
}
