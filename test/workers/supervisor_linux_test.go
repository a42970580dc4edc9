package workers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spoolraft/spoolraft/client"
)

var systemCommandTests = map[string]func(*testing.T, shellSite){
	"output": commandOutputIsComplete, "helpers": commandLeavesHelpers, "failed": commandFailsAndLeavesHelper, "hung-filter": commandWithHungFilter,
	"jobs": commandLeavesJobs, "descendants": commandDescendants, "daemon": commandStartsDaemon, "terminal": commandPrompts, "jobs-timeout": commandOutlastsTimeout,
	"process-1": unshared(workerIsProcessOne), "unshared-output": unshared(commandOutputIsComplete), "unshared-descendants": unshared(commandDescendants),
}

// unshared runs a test with the worker in a new PID namespace. /proc is not remounted, so it still shows
// the pids of the outer namespace.
func unshared(test func(*testing.T, shellSite)) func(*testing.T, shellSite) {
	return func(t *testing.T, s shellSite) {
		s.container = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
		probe := exec.Command("true")
		if probe.SysProcAttr = s.container; probe.Run() != nil {
			t.Skip("needs the right to create a PID namespace")
		}
		test(t, s)
	}
}

// These scripts show the ways in which a command can leave a process running after it exits. In each
// script, the leftover process runs the shell function "step" (see [shellSite.workLeftovers]). The "done"
// line that the function prints ends up in the worker's output.
var (
	backgroundJobs = []string{
		`step &`,
		`step | gzip | gunzip &`,
		`set -m; step &`,
	}
	outputFilters = []string{
		`exec > >(step; cat)`,
		`exec > >(step | gzip | gunzip)`,
		`exec > >(trap '' INT; step)`,
		`exec > >(step < /dev/null & wait)`,
		`echo config | step &`,
		`mkfifo fifo; step < fifo & : > fifo`,
	}
)

// workLeftovers sends each script as a message, and starts a worker that runs the scripts. Each script
// calls the shell function "step" in a process that the script leaves behind. That function waits until
// the script has exited, and then until the file "go" exists.
func (s shellSite) workLeftovers(scripts []string, flags ...string) *process {
	s.send(scripts...)
	const script = `export script=$$
		step() {
			while kill -0 $script 2> /dev/null; do sleep 0.1; done
			echo "start $SPOOLER_MESSAGE_ID" >&3
			until [ -e go ] || [ ! -e "$PWD" ]; do sleep 0.3; done
			echo "done $SPOOLER_MESSAGE_ID"
		}
		export -f step; exec 3>&1; eval "$(cat)"`
	return s.work(append(flags, "q", "--concurrency", fmt.Sprint(len(scripts)), "--", "bash", "-c", script)...)
}

// finishSteps checks that no message is acked while its "step" function is still running. It then lets the
// functions finish, and waits for the acks.
func (s shellSite) finishSteps(count int) {
	s.awaitLines("start ", count)
	if stats := s.stats(); stats.Pending != int64(count) {
		s.t.Errorf("while the steps run, the queue is %+v", stats.Stats)
	}
	s.touch("go")
	s.awaitLines("done ", count)
	if stats := s.awaitIdle(); stats.Total != 0 {
		s.t.Errorf("the queue is %+v", stats.Stats)
	}
}

// commandOutputIsComplete checks that the worker does not ack a message until the processes that the
// command's output is piped through have exited. The worker must wait for them even beyond --linger, the
// time limit for the command's other background processes.
func commandOutputIsComplete(t *testing.T, s shellSite) {
	worker := s.workLeftovers(outputFilters, "--linger", "3")
	worker.awaitLogs("still being processed", len(outputFilters))
	s.finishSteps(len(outputFilters))
	worker.stop()
}

// commandLeavesJobs checks that the worker waits for a command's background jobs, for up to --linger,
// before it acks the message.
func commandLeavesJobs(t *testing.T, s shellSite) {
	worker := s.workLeftovers(backgroundJobs, "--linger", "600")
	s.finishSteps(len(backgroundJobs))
	worker.stop()
}

// commandLeavesHelpers runs commands that exit with 0 but leave a background process that never ends. It checks
// that the worker stops each such process, and fails the message without a retry.
func commandLeavesHelpers(t *testing.T, s shellSite) {
	scripts := append([]string{
		`sleep 600 &`,
		`(trap 'exit 0' TERM; step) &`,
		`(trap '' TERM; step) &`,
		`exec > >(sort); sleep 600 &`, // The filter ends only once the sleep process is stopped.
	}, backgroundJobs...)
	_, err := s.UpdateQueue(t.Context(), "q", client.Settings{MaxRetries: new(5)})
	must(t, err)
	worker := s.workLeftovers(scripts, "--linger", "3")
	if stats := s.awaitIdle(); stats.AckedTotal != 0 || stats.Failed != int64(len(scripts)) {
		t.Errorf("the queue is %+v", stats.Stats)
	}
	for _, m := range s.messages("failed") {
		if m.Retries != 0 || !strings.Contains(m.Reason, "outlasted --linger") {
			t.Errorf("got %+v", m)
		}
	}
	worker.awaitLog("without waiting for them")
	worker.stop()
}

// commandOutlastsTimeout checks that a message is not acked if --timeout ends the wait for a background job.
func commandOutlastsTimeout(t *testing.T, s shellSite) {
	worker := s.workLeftovers(backgroundJobs, "--timeout", "2")
	if stats := s.awaitIdle(); stats.AckedTotal != 0 || stats.Failed != int64(len(backgroundJobs)) {
		t.Errorf("the queue is %+v", stats.Stats)
	}
	worker.stop()
}

// commandFailsAndLeavesHelper checks that the processes of a failed attempt end before the next
// attempt starts.
func commandFailsAndLeavesHelper(t *testing.T, s shellSite) {
	s.send("order")
	worker := s.work("q", "--linger", "0", "--", "sh", "-c", `(sleep 600; :) & echo start $!; exit 1`)
	s.awaitLines("start ", 1)
	s.awaitIdle()
	pid := s.out.lines("start ")[0]
	if running(pid) {
		t.Errorf("process %s outlived its failed command", pid)
	}
	worker.awaitLog("[" + pid + "]")
	worker.stop()
}

// commandWithHungFilter checks that a message is not acked if the worker stops while a process is still
// filtering the command's output.
func commandWithHungFilter(t *testing.T, s shellSite) {
	s.send("order")
	worker := s.work("q", "--linger", "600", "--drain-timeout", "0", "--", "bash", "-c", `exec > >(cat; echo start now; sleep 600; :)`)
	s.awaitLines("start ", 1)
	worker.stop()
	if stats := s.stats(); stats.Visible != 1 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
}

func running(pid string) bool {
	stat, err := os.ReadFile(filepath.Join("/proc", pid, "stat"))
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

// commandDescendants checks that cancelling a command also ends its descendants, no matter how they left
// the command's process group.
func commandDescendants(t *testing.T, s shellSite) {
	s.send("order")
	must(t, os.WriteFile(filepath.Join(s.dir, "step"), []byte("trap '' TERM; echo start $$; exec sleep 600 > /dev/null 2>&1"), 0o600))
	worker := s.work("q", "--drain-timeout", "0", "--", "sh", "-c", `
		timeout 600 sh step &
		(env -i timeout 600 sh step &)
		env -i setsid sh step &
		(setsid sh step &)
		wait`)
	s.awaitLines("start ", 4)
	worker.signal(syscall.SIGTERM)
	s.await("the message returns", func(c client.Counts) bool { return c.Visible == 1 })
	for _, pid := range s.out.lines("start ") {
		if s.container == nil && running(pid) { // Pids from another PID namespace cannot be checked here.
			t.Errorf("process %s outlived the cancellation", pid)
		}
		worker.awaitLog("[" + pid + "]")
	}
	worker.wait()
}

// commandStartsDaemon checks that a daemon, such as a shared SSH connection, outlives a command
// that succeeds.
func commandStartsDaemon(t *testing.T, s shellSite) {
	s.send("order")
	worker := s.work("q", "--linger", "600", "--", "sh", "-c", `setsid sh -c 'until [ -e go ] || [ ! -e "$PWD" ]; do sleep 0.2; done; echo done now' 2> /dev/null &`)
	s.awaitIdle()
	s.touch("go")
	s.awaitLines("done ", 1)
	worker.stop()
}

// commandPrompts checks that a command that prompts at a terminal fails, instead of being suspended
// forever by job control.
func commandPrompts(t *testing.T, s shellSite) {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, err)
	defer keyboard.Close()
	must(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	must(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, err)
	defer terminal.Close()

	s.send("order")
	cmd := s.command("q", "--", "sh", "-c", `read answer < /dev/tty`)
	cmd.Stdin, cmd.SysProcAttr = terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	worker := s.run(cmd)
	s.awaitIdle()
	worker.stop()
	if failed := s.messages("failed"); len(failed) != 1 || !strings.Contains(failed[0].Reason, "/dev/tty") {
		t.Errorf("the failed messages are %+v", failed)
	}
}

// workerIsProcessOne checks that a worker with pid 1 reaps orphans and still sees exit codes and stop
// signals. The worker must also find and stop the leftover "sleep 600", although /proc lists that process
// under its pid in the outer PID namespace.
func workerIsProcessOne(t *testing.T, s shellSite) {
	s.send("0", "3", "0 leaves a job")
	// A zombie still accepts signals, so the loop ends only when the orphan is reaped.
	worker := s.work("q", "--linger", "1", "--", "sh", "-c", `read code job; [ -z "$job" ] || sleep 600 & orphan=$(sleep 0.1 > /dev/null & echo $!); while kill -0 $orphan; do sleep 0.1; done; exit $code`)
	if stats := s.awaitIdle(); stats.AckedTotal != 1 || stats.Failed != 2 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
	worker.stop()
}
