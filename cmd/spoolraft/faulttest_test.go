package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

var buildProducer = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "build", "-o", binary+"-producer", "./testdata/producer").CombinedOutput()
})

// trial prepares a run of "faults test" with the producer in testdata.
type trial struct {
	t              *testing.T
	sent, producer string
	temp           string // the temporary directory of the command
}

func newTrial(t *testing.T) trial {
	t.Helper()
	needsProcesses(t)
	t.Parallel()
	if out, err := buildProducer(); err != nil {
		t.Fatalf("the producer does not build: %v\n%s", err, out)
	}
	sent := filepath.Join(t.TempDir(), "my orders.txt")
	if err := os.WriteFile(sent, []byte("\ufefforder-1\r\norder-2\r\n\r\norder-3\r\norder-4"), 0o600); err != nil {
		t.Fatal(err)
	}
	return trial{t, sent, binary + "-producer", t.TempDir()}
}

func (tr trial) writeOrders(count int) {
	var lines strings.Builder
	for n := range count {
		lines.WriteString("order-" + strconv.Itoa(n) + "\n")
	}
	if err := os.WriteFile(tr.sent, []byte(lines.String()), 0o600); err != nil {
		tr.t.Fatal(err)
	}
}

type trialCase struct {
	Case, Outcome, Mistake, Remedy, Reason, Repeat, Seen, Output string
	Sent, Stored, Injected                                       int
	Lost, Repeated                                               []string
}

func (tr trial) run(flags, producerArgs string, passes bool) []trialCase {
	tr.t.Helper()
	args := slices.Concat([]string{"faults", "test", "--json", "--sent", tr.sent}, strings.Fields(flags), []string{"--", tr.producer}, strings.Fields(producerArgs))
	return tr.report(args, passes)
}

// report runs a command, and checks that its exit code and its report agree and that it leaves no data.
func (tr trial) report(args []string, passes bool) []trialCase {
	tr.t.Helper()
	r := runCLI(tr.t, []string{"TMPDIR=" + tr.temp, "SPOOLER_KEY=k"}, args...)
	var report struct {
		Passed bool
		Cases  []trialCase
	}
	err := json.Unmarshal([]byte(r.stdout), &report)
	if err != nil || report.Passed != passes || r.code != map[bool]int{true: 0, false: 1}[passes] {
		tr.t.Fatalf("%+v (%v)", r, err)
	}
	for _, c := range report.Cases {
		if !strings.Contains(r.stderr, "\n"+c.Case+" ") || !strings.Contains(r.stderr, c.Mistake+c.Reason) {
			tr.t.Errorf("the text lacks %+v:\n%s", c, r.stderr)
		}
	}
	tr.wantNoData()
	return report.Cases
}

func (tr trial) wantNoData() {
	tr.t.Helper()
	if left, err := os.ReadDir(tr.temp); err != nil || len(left) > 0 {
		tr.t.Errorf("the command left %v (%v)", left, err)
	}
}

// dev starts a server with fault injection, and returns its address.
func (tr trial) dev() string {
	return nodeLine.FindStringSubmatch(devStarted(tr.t, nil, "--faults").stdout.String())[1]
}

func (tr trial) wantNoTraces(api string) {
	tr.t.Helper()
	for _, what := range []string{"faults", "queue", "topic", "spool"} {
		if r := runCLI(tr.t, nil, what, "list", "--api", api, "--key", "k"); r.code != 0 || strings.Contains(r.stdout, "faults-test") {
			tr.t.Errorf("%s list: %+v", what, r)
		}
	}
}

func TestFaultsTestPassesACorrectProducer(t *testing.T) {
	cases := newTrial(t).run("--attempt-timeout 2s --outage 1s", "-timeout 2s", true)
	var names []string
	for _, c := range cases {
		names = append(names, c.Case)
		if c.Case == "items" && c.Outcome == "left-out" {
			continue
		}
		if c.Outcome != "passed" || c.Sent != 4 || c.Stored != 4 || (c.Injected == 0) != (c.Case == "none") {
			t.Errorf("%+v", c)
		}
	}
	if got := strings.Join(names, " "); got != "none drop reset refuse cut 409 500 502 504 503 delay delay-after all leader items 429 full suspended unavailable quorum unknown unreachable" {
		t.Errorf("the cases are %s", got)
	}
}

func TestFaultsTestPassesCurlWithAnIdempotencyKey(t *testing.T) {
	tr := newTrial(t)
	tr.writeOrders(2)
	const producer = `while read -r order; do
		"$0" -fs --max-time 2 --retry 15 --retry-delay 1 --retry-all-errors "$SPOOLER_SEND_URL" \
			-H "Authorization: Bearer $SPOOLER_KEY" -H "Idempotency-Key: \"$order\"" -d "$order" || exit
	done`
	args := []string{"faults", "test", "--json", "--sent", tr.sent, "--case", "drop,409,500", "--", "sh", "-c", producer, testtool.Need(t, testtool.Curl)}
	for _, c := range tr.report(args, true) {
		if c.Outcome != "passed" || c.Stored != 2 || c.Injected == 0 {
			t.Errorf("%+v", c)
		}
	}
}

func TestProducersWithoutKeysPassEveryCase(t *testing.T) {
	testtier.Need(t, testtier.All, "starts many clusters")
	tr := newTrial(t)
	sender := filepath.Join(t.TempDir(), "sender")
	if out, err := exec.Command("go", "build", "-o", sender, "./testdata/sender").CombinedOutput(); err != nil {
		t.Fatalf("the sender does not build: %v\n%s", err, out)
	}
	const curl = `while read -r order; do
		"$0" -fs --max-time 10 --retry 10 --retry-delay 2 --retry-max-time 45 --retry-all-errors "$SPOOLER_SEND_URL" \
			-H "Authorization: Bearer $SPOOLER_KEY" -H "Idempotency-Key: $order" -d "$order" || exit
	done`
	for name, producer := range map[string][]string{
		"client": {sender},
		"send":   {"sh", "-c", `while read -r order; do "$0" send "$SPOOLER_QUEUE" "$order" || exit; done`, binary},
		"import": {"sh", "-c", `"$0" send "$SPOOLER_QUEUE" --lines`, binary},
		"curl":   {"sh", "-c", curl, testtool.Need(t, testtool.Curl)},
	} {
		t.Run(name, func(t *testing.T) {
			tr.t = t
			tr.report(slices.Concat([]string{"faults", "test", "--json", "--sent", tr.sent, "--parallel", "--outage", "1s", "--"}, producer), true)
		})
	}
}

func TestFaultsTestNamesEachMistake(t *testing.T) {
	for _, tt := range []struct{ producer, flags, outcome, mistake string }{
		{"no-key", "--case drop", "repeated", "no deduplication key"},
		{"key-per-attempt", "--case drop", "repeated", "a new key for each attempt"},
		{"-gzip no-key", "--case drop --decode gunzip", "repeated", "no deduplication key"},
		{"lost-connection-is-success", "--case reset", "lost", "treated as success"},
		{"gives-up", "--case refuse", "error", "does not fail over, or gives up too soon"},
		{"-batch reads-body-outside-loop", "--case cut", "error", "outside the retry loop"},
		{"4xx-is-final", "--case 409", "lost", "Every 4xx"},
		{"error-means-not-stored", "--case 500", "repeated", "nothing was stored"},
		{"parses-every-error", "--case 502", "error", "JSON parse error"},
		{"parses-every-error", "--case 504", "error", "JSON parse error"},
		{"ignores-503", "--case 503", "lost", "status is ignored"},
		{"no-timeout", "--case delay --attempt-timeout 1ms", "no-timeout", "no timeout"},
		{"-timeout 1s cancelled-means-not-stored", "--case delay-after", "repeated", "cancelled attempt"},
		{"hangs", "--case reset --attempt-timeout 1ms --hang-after 5s", "hung", "neither stores anything nor exits"},
		{"-batch ignores-items", "--case items", "lost", "check each item"},
		{"-batch ignores-items", "--case 409", "lost", ""},
		{"-batch ignores-items", "--case unavailable --topic", "lost", "failed items"},
		{"4xx-is-final", "--case 429", "lost", "A 429 is skipped"},
		{"4xx-is-final", "--case suspended", "lost", "skipped silently"},
		{"gives-up-silently", "--case full", "lost", "skipped silently"},
		{"-echo gives-up-silently", "--case unavailable", "lost", "goes on silently"},
		{"-wrap no-key", "--case drop --topic", "repeated", "no deduplication key"},
		{"-together checks-first-item", "--case items", "lost", "stored in part"},
		{"-together checks-first-item", "--case items --topic", "lost", "stored in part"},
		{"key-per-ten-attempts", "--case unknown", "repeated", "outside every loop"},
		{"logs-refusals", "--case full", "lost", "--reports"},
		{"logs-refusals", "--case full --reports ^failed", "lost", "--reports"},
		{"", "--case unavailable --attempt-timeout 1ms --hang-after 4s", "left-out", ""},
		{"one-key", "", "lost", "a key of its own"},
		{"changes-payload", "", "changed", "differs from its line"},
		{"", "--case leader", "left-out", ""},
	} {
		t.Run(tt.producer+" "+tt.flags, func(t *testing.T) {
			tr := newTrial(t)
			api := tr.dev()
			got := tr.run("--api "+api+" "+tt.flags, tt.producer, false)
			if len(got) != 1 || got[0].Outcome != tt.outcome || !strings.Contains(got[0].Mistake, tt.mistake) {
				t.Errorf("got %+v", got)
			}
			tr.wantNoTraces(api)
		})
	}
}

func TestFaultsTestPassesAReportedRefusal(t *testing.T) {
	tr := newTrial(t)
	api := tr.dev()
	if got := tr.run("--case full --reports ^refused: --api "+api, "-echo logs-refusals", true); len(got) != 1 || got[0].Stored != 0 || !strings.Contains(got[0].Reason, "only its output") {
		t.Errorf("got %+v", got)
	}
	r := runCLI(t, nil, "faults", "test", "--sent", tr.sent, "--api", api, "--key", "k", "--case", "full", "--reports", "attempt", "--", tr.producer, "-echo")
	if r.code != 1 || !strings.Contains(r.stderr, "matches a run without faults") {
		t.Errorf("got %+v", r)
	}
	tr.wantNoTraces(api)
}

func TestFaultsTestClosesAPortAfterTheFirstSend(t *testing.T) {
	tr := newTrial(t)
	tr.writeOrders(60)
	if got := tr.run("--case all --seed 1 --api "+tr.dev(), "awaits-port-only-at-start", false)[0]; got.Outcome != "lost" {
		t.Errorf("got %+v", got)
	}
}

func TestFaultsTestKillsTheProducersNode(t *testing.T) {
	testtier.Need(t, testtier.Nightly, "starts another cluster")
	if got := newTrial(t).run("--case leader", "gives-up", false)[0]; got.Outcome != "error" || got.Injected != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestFaultsTestRemovesTheQuorum(t *testing.T) {
	testtier.Need(t, testtier.Nightly, "starts three more clusters")
	tr := newTrial(t)
	if got := tr.run("--case quorum", "-timeout 500ms gives-up-silently", false)[0]; got.Outcome != "lost" {
		t.Errorf("got %+v", got)
	}
	tr.run("--case quorum", "-timeout 500ms gives-up", true)
	if got := tr.run("--case unreachable", "lost-connection-is-success", false)[0]; got.Outcome != "lost" {
		t.Errorf("got %+v", got)
	}
}

func TestFaultsTestCountsFaultsAcrossNodes(t *testing.T) {
	tr := newTrial(t)
	tr.writeOrders(60)
	if got := tr.run("--case 500 --seed 1", "gives-up-silently", true)[0]; got.Injected != 6 {
		t.Errorf("got %+v", got)
	}
}

// The producer stores every line, but at a node that the test was not told of, so no fault strikes.
func TestFaultsTestFailsACaseWithoutAFault(t *testing.T) {
	tr := newTrial(t)
	members := newCluster(t, "--faults")
	producer := tr.producer
	tr.producer = "env"
	got := tr.run("--case drop --api http://"+members[0].http, "SPOOLER_API=http://"+members[1].http+" "+producer, false)[0]
	if got.Outcome != "untested" || got.Stored != 4 {
		t.Errorf("got %+v", got)
	}
}

func TestFaultsTestPrintsTheCommandThatRepeatsACase(t *testing.T) {
	tr := newTrial(t)
	tr.writeOrders(30)
	first := tr.run("--case 503 --api "+tr.dev(), "ignores-503", false)[0]
	shell := exec.CommandContext(t.Context(), "sh", "-c", strings.Replace(first.Repeat, "spoolraft faults test", binary+" faults test --json", 1))
	shell.Env = append(cleanEnv(), "SPOOLER_KEY=k")
	out, _ := shell.Output() // The case fails again.
	var again struct{ Cases [1]trialCase }
	if err := json.Unmarshal(out, &again); err != nil || len(first.Lost) < 2 || !slices.Equal(again.Cases[0].Lost, first.Lost) {
		t.Errorf("%s printed %s (%v), but the first run lost %q", first.Repeat, out, err, first.Lost)
	}
}

func TestFaultsTestLeavesNothingAfterASignal(t *testing.T) {
	for _, cluster := range []string{"temporary", "running"} {
		t.Run(cluster, func(t *testing.T) {
			tr := newTrial(t)
			args, api := []string{"faults", "test", "--sent", tr.sent, "--case", "delay"}, ""
			if cluster == "running" {
				api = tr.dev()
				args = append(args, "--api", api, "--key", "k")
			}
			// The producer reports its child, which ignores the request to stop.
			p := launch(t, []string{"TMPDIR=" + tr.temp}, append(args, "--", "sh", "-c", `trap '' TERM; sleep 1000 & echo "$! started"; wait`)...)
			await.Until(t, "the producer", func() bool { return strings.Contains(p.stderr.String(), " started") })
			started := []string{strings.Fields(p.stderr.String())[0]}
			children, _ := filepath.Glob("/proc/" + strconv.Itoa(p.cmd.Process.Pid) + "/task/*/children") // Only Linux has these.
			for _, file := range children {
				pids, _ := os.ReadFile(file)
				started = append(started, strings.Fields(string(pids))...)
			}
			p.signal(syscall.SIGTERM)
			for _, pid := range started {
				if command, _ := os.ReadFile("/proc/" + pid + "/cmdline"); len(command) > 0 {
					t.Errorf("%q is still running", command)
				}
			}
			tr.wantNoData()
			if api != "" {
				tr.wantNoTraces(api)
			}
		})
	}
}

func TestFaultsTestPassesAProducerThatCompletesItsBatch(t *testing.T) {
	tr := newTrial(t)
	tr.writeOrders(10)
	tr.run("--case items", "-together", true)
}

func TestFaultsTestFailsAnSQSBatchInPart(t *testing.T) {
	tr := newTrial(t)
	tr.writeOrders(2)
	// A FIFO batch gets an injected 500 as a whole, so only the quota fills the list Failed, which this producer ignores.
	const producer = `"$0" -fsS -o /dev/null --retry 5 --retry-delay 1 "$AWS_ENDPOINT_URL_SQS" --aws-sigv4 aws:amz:us-east-1:sqs --user test:test \
		-d Action=SendMessageBatch --data-urlencode "QueueUrl=$SQS_QUEUE_URL" $(for n in 0 1; do
		for field in Id MessageBody MessageGroupId MessageDeduplicationId; do echo -d SendMessageBatchRequestEntry.$((n+1)).$field=order-$n; done; done)`
	args := []string{"faults", "test", "--json", "--fifo", "--sent", tr.sent, "--case", "items", "--", "sh", "-c", producer, testtool.Need(t, testtool.Curl)}
	if got := tr.report(args, false)[0]; got.Outcome != "lost" || got.Stored != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestNoNodeOutlivesAKilledFaultsTest(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux ends a process with its parent")
	}
	tr := newTrial(t)
	p := launch(t, []string{"TMPDIR=" + tr.temp}, "faults", "test", "--sent", tr.sent, "--case", "none", "--", "sh", "-c", "echo started; exec sleep 1000")
	await.Until(t, "the producer", func() bool { return strings.Contains(p.stderr.String(), "started") })
	p.signal(syscall.SIGKILL)
	await.Until(t, "the end of the nodes", func() bool {
		processes, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		return !slices.ContainsFunc(processes, func(file string) bool {
			command, _ := os.ReadFile(file)
			return strings.Contains(string(command), tr.temp)
		})
	})
}

func TestConsumerTestGivesEveryCommandItsCluster(t *testing.T) {
	tr := newTrial(t)
	tr.writeOrders(20)
	var shell []string
	for _, name := range strings.Fields("SPOOLER_API SPOOLER_SPOOL SPOOLER_PUBLISH_URL SQS_QUEUE_URL SNS_TOPIC_ARN AWS_ENDPOINT_URL_SQS AWS_ENDPOINT_URL_SNS") {
		shell = append(shell, name+"=of-the-team")
	}
	identity := strings.Fields("AWS_PROFILE=mine AWS_REGION=eu-west-1 AWS_ACCESS_KEY_ID=mine AWS_SESSION_TOKEN=mine")
	shell = append(shell, identity...)
	const show = `env >&2; echo "for $SPOOLER_QUEUE" >&2`
	// An effect that exists already ends the test early.
	r := runCLI(t, shell, "faults", "test-consumer", "--sent", tr.sent, "--case", "none", "--reset", show, "--effects", show+"; echo order-1", "--", "true")
	if strings.Contains(r.stderr, "of-the-team") || strings.Count(r.stderr, "for faults-test-consumer") != 2 {
		t.Errorf("got %+v", r)
	}
	for _, variable := range identity {
		if strings.Count(r.stderr, variable) != 2 {
			t.Errorf("a command lost %s", variable)
		}
	}
}
