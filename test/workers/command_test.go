package workers

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// shellSite is a test environment (see [site]) that can start "spoolraft work" with any arguments.
type shellSite struct {
	*site
	binary    string
	container *syscall.SysProcAttr // nil unless the worker runs in a PID namespace
}

func (s shellSite) command(args ...string) *exec.Cmd {
	cmd := exec.Command(s.binary, append([]string{"work", "--spool", s.spool}, args...)...)
	cmd.SysProcAttr = s.container
	return cmd
}

func (s shellSite) work(args ...string) *process { return s.run(s.command(args...)) }

// testCommand tests the behavior that only "spoolraft work" has. Every subtest also proves that no child
// process is left behind, because [process.stop] and [process.wait] return only when no process holds the
// worker's output open.
func testCommand(t *testing.T, binary string) {
	nodes := parts.StartClusterOf(t, binary, 1)
	each := together{t: t}
	defer each.Wait()
	tests := map[string]func(*testing.T, shellSite){
		"input": commandInput, "reason": commandReason, "children": commandChildren, "killed": commandOfKilledWorker,
		"group-signal": commandGetsSignalToo, "finishes": commandFinishes, "unrunnable": commandCannotStart, "exit-codes": commandExitCodes,
		"spool": commandUsesWorkersSpool,
	}
	maps.Copy(tests, systemCommandTests)
	for name, test := range tests {
		each.runInTurn(name, func(t *testing.T) {
			test(t, shellSite{site: newSite(t, kind{name: "shell"}, nodes, client.Settings{MaxRetries: new(0)}), binary: binary})
		})
	}
}

func (s shellSite) read(name string) []byte {
	text, err := os.ReadFile(filepath.Join(s.dir, name))
	must(s.t, err)
	return text
}

// commandInput checks that payloads, attributes and arguments arrive unchanged, and that no
// shell interprets them.
func commandInput(t *testing.T, s shellSite) {
	const trace, argument = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", "$(touch interpreted) *"
	payload := bytes.Repeat([]byte("\x00\xff$(touch interpreted)\n"), 10_000) // more than a pipe's buffer holds
	attributes := map[string]string{"tenant": "`touch interpreted` \x00 é"}
	sent, err := s.SendBatch(t.Context(), "q", []client.Message{
		{Payload: payload, Attributes: attributes, Group: "$HOME", Traceparent: trace},
		{Attributes: map[string]string{"large": strings.Repeat("x", 200_000)}},
	})
	must(t, err)
	worker := s.work("q", "--", "sh", "-c", `cat > "$SPOOLER_MESSAGE_ID"; env > "$SPOOLER_MESSAGE_ID.env"; echo "got $1$2."`, "sh", argument, "")
	if stats := s.awaitIdle(); stats.AckedTotal != 2 {
		t.Fatalf("the queue is %+v", stats.Stats)
	}
	worker.stop()
	s.wantOnce("got ", argument+".", argument+".")
	if !bytes.Equal(s.read(sent[0].ID), payload) || exists(filepath.Join(s.dir, "interpreted")) {
		t.Error("the payload was changed or interpreted")
	}
	variable := func(message int, name string) string {
		_, rest, _ := strings.Cut("\n"+string(s.read(sent[message].ID+".env")), "\n"+name+"=")
		value, _, _ := strings.Cut(rest, "\n")
		return value
	}
	for name, want := range map[string]string{
		"SPOOLER_SPOOL": s.spool, "SPOOLER_QUEUE": "q", "SPOOLER_MESSAGE_RETRIES": "0", "SPOOLER_GROUP": "$HOME", "TRACEPARENT": trace, "SPOOLER_ATTRIBUTES_OMITTED": "",
	} {
		if got := variable(0, name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	var got map[string]string
	if err := json.Unmarshal([]byte(variable(0, "SPOOLER_ATTRIBUTES")), &got); err != nil || !maps.Equal(got, attributes) {
		t.Errorf("the attributes are %q, %v", got, err)
	}
	if variable(1, "SPOOLER_ATTRIBUTES_OMITTED") != "true" {
		t.Error("attributes that fit in no variable are not reported as omitted")
	}
}

// commandReason checks that the end of a command's long error output becomes the failure reason, even if
// writes to the worker's log stall. The next delivery must get the reason, even if the reason contains a
// NUL byte.
func commandReason(t *testing.T, s shellSite) {
	_, err := s.UpdateQueue(t.Context(), "q", client.Settings{MaxRetries: new(1)})
	must(t, err)
	worker := s.work("q", "--", "sh", "-c", `echo "$SPOOLER_REASON" | tail -c 9; yes é | head -n 30000 >&2; printf 'a\0b the end\n\n' >&2; touch written; exit 3`)
	worker.log.mu.Lock()
	resume := sync.OnceFunc(worker.log.mu.Unlock)
	defer resume()
	s.send("order")
	s.await("the command has written more than the stalled log's pipe holds", func(client.Counts) bool { return exists(filepath.Join(s.dir, "written")) })
	resume()
	s.awaitIdle()
	worker.stop()
	reason := s.messages("failed")[0].Reason
	if !strings.HasPrefix(reason, "exit status 3: ") || !strings.HasSuffix(reason, "b the end") || strings.ContainsRune(reason, utf8.RuneError) {
		t.Errorf("the reason is %q", reason)
	}
	if !slices.Contains(s.out.lines(""), " the end") || len(worker.log.lines("é")) != 60_000 {
		t.Errorf("the command printed %q, and %d lines of its standard error were passed on", s.out.lines(""), len(worker.log.lines("é")))
	}
}

// commandChildren checks that a background sleep process is stopped, and that no message is acked,
// whether the command exits with 0 before or after its timeout.
func commandChildren(t *testing.T, s shellSite) {
	s.send("quick", "slow")
	worker := s.work("q", "--timeout", "5", "--concurrency", "2", "--", "sh", "-c", `(trap '' TERM; exec sleep 600) & trap 'exit 0' TERM; grep -q quick || wait`)
	stats := s.awaitIdle()
	worker.stop()
	if stats.AckedTotal != 0 || stats.Failed != 2 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
}

// commandUsesWorkersSpool checks that a command that runs the spoolraft CLI uses the worker's spool.
func commandUsesWorkersSpool(t *testing.T, s shellSite) {
	_, err := s.CreateQueue(t.Context(), "bills", client.Settings{})
	must(t, err)
	s.send("order")
	worker := s.work("q", "--", s.binary, "send", "bills")
	s.awaitIdle()
	worker.stop()
	if bills, err := s.QueueCounts(t.Context(), "bills"); bills.Stats.Total != 1 {
		t.Errorf("the worker's spool has %+v, %v", bills.Stats.Stats, err)
	}
}

// commandOfKilledWorker checks that the command dies with its worker, and that the message
// returns after --lease.
func commandOfKilledWorker(t *testing.T, s shellSite) {
	s.send("order")
	worker := s.work("q", "--lease", "5", "--", "sh", "-c", `echo start now; exec sleep 600`)
	s.awaitLines("start ", 1)
	worker.signal(syscall.SIGKILL)
	worker.wait()
	s.awaitIdle()
	if failed := s.messages("failed"); failed[0].FailedBy != "lease" {
		t.Errorf("the message is %+v", failed)
	}
}

// commandGetsSignalToo sends SIGTERM to both the worker and the command, as a supervisor may. The message
// must become visible again without using up a retry.
func commandGetsSignalToo(t *testing.T, s shellSite) {
	s.send("order")
	worker := s.work("q", "--", "sh", "-c", `echo start $$; exec sleep 600`)
	s.awaitLines("start ", 1)
	pid, err := strconv.Atoi(s.out.lines("start ")[0])
	must(t, err)
	worker.signal(syscall.SIGTERM)
	must(t, syscall.Kill(pid, syscall.SIGTERM))
	if state, stats := worker.wait(), s.stats(); !state.Success() || stats.Visible != 1 {
		t.Errorf("the worker ended with %v, and the queue is %+v", state, stats.Stats)
	}
}

// commandFinishes checks that after the first signal, a running command finishes and no new one
// starts.
func commandFinishes(t *testing.T, s shellSite) {
	s.send("first", "second")
	worker := s.work("q", "--", "sh", "-c", `echo start now; until [ -e go ]; do sleep 0.2; done`)
	s.awaitLines("start ", 1)
	worker.signal(syscall.SIGINT)
	worker.awaitLog("stopping")
	s.touch("go")
	if state, stats := worker.wait(), s.stats(); !state.Success() || stats.AckedTotal != 1 || stats.Visible != 1 {
		t.Errorf("the worker ended with %v, and the queue is %+v", state, stats.Stats)
	}
}

// commandCannotStart checks that a broken command stops the worker instead of failing every
// message.
func commandCannotStart(t *testing.T, s shellSite) {
	s.send("order")
	must(t, os.WriteFile(filepath.Join(s.dir, "script"), []byte("#!/no/such/interpreter\n"), 0o700))
	state := s.work("q", "--", "./script").wait()
	if stats := s.stats(); state.ExitCode() != 1 || stats.Visible != 1 || stats.NackedTotal != 0 {
		t.Errorf("the worker ended with %v, and the queue is %+v", state, stats.Stats)
	}
}

// commandExitCodes checks that a worker with invalid arguments exits without receiving a message. It also
// checks that a worker that fails after it has run commands exits with code 5, which means that something
// may have changed.
func commandExitCodes(t *testing.T, s shellSite) {
	s.send("order")
	for line, want := range map[string]int{
		"q": 2, "q cat": 2, "q -- no-such-program": 2, "q --concurrency 0 -- cat": 2, "q --timeout soon -- cat": 2, "missing -- cat": 4,
		"q --url=": 2, "q --url " + s.nodes[0] + " -- cat": 2, "q --header A:b -- cat": 2,
	} {
		if state := s.work(strings.Fields(line)...).wait(); state.ExitCode() != want {
			t.Errorf("work %s ended with %v, want %d", line, state, want)
		}
	}
	if stats := s.stats(); stats.Visible != 1 || stats.ReleasedTotal != 0 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
	worker := s.work("q", "--", "true")
	s.awaitIdle()
	must(t, s.DeleteQueue(t.Context(), "q", ""))
	if state := worker.wait(); state.ExitCode() != 5 {
		t.Errorf("when its queue was deleted, the worker ended with %v", state)
	}
}
