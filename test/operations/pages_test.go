package operations

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// pageTimeout bounds the examples of one page. Installing Python packages takes minutes on a busy machine.
const pageTimeout = 15 * time.Minute

// pagePorts lists the addresses that the examples on a page may use. Each address lacks the last digit of
// its port, so it stands for ten ports.
var pagePorts = []string{"127.0.0.1:808", "127.0.0.1:700", "127.0.0.1:794", "127.0.0.1:639", "127.0.0.1:844"}

// pageMachines is the IP address prefix that the documentation pages use in examples with several
// machines, where the nodes use their default ports. The test replaces it with a loopback prefix.
const pageMachines = "10.0.1."

// TestPages runs every page under docs/ that has a console block, a setup or a check. It skips a page whose "run by"
// comment names another test.
func TestPages(t *testing.T) {
	testtier.Need(t, testtier.All, "starts processes")
	t.Parallel()
	binary := parts.Build(t)
	for _, path := range pages(t, "docs") {
		if text := read(t, path); !runsByItself(text) && !hasOwnChecks(text) {
			continue
		}
		t.Run(strings.TrimPrefix(path, "docs/"), func(t *testing.T) {
			t.Parallel()
			runPage(t, binary, filepath.Join(root, path), pageTimeout)
		})
	}
}

// TestPagesAsTyped runs pages without their hidden checks, so that no example needs a step that the reader cannot see.
func TestPagesAsTyped(t *testing.T) {
	testtier.Need(t, testtier.All, "starts processes")
	t.Parallel()
	binary := parts.Build(t)
	for _, path := range pages(t, "docs") {
		page := filepath.Join(root, path)
		if !parts.MayDependOnChecks(t, page) {
			continue
		}
		t.Run(strings.TrimPrefix(path, "docs/"), func(t *testing.T) {
			if !runsByItself(read(t, path)) {
				t.Fatal("another test runs this page, so its checks must come after its last example")
			}
			t.Parallel()
			inShell(t, binary, pageTimeout, func(shell *exec.Cmd, local *strings.Replacer) {
				parts.RunPageAsTyped(t, shell, page, local)
			})
		})
	}
}

// A setup that is no page of the manual must say which of the reader's steps it replaces.
func TestHiddenSetupsAreStandIns(t *testing.T) {
	setup := regexp.MustCompile(`(?m)^<!-- setup: (\S+) -->`)
	for _, path := range pages(t, "docs") {
		for _, match := range setup.FindAllStringSubmatch(read(t, path), -1) {
			other := filepath.Join(filepath.Dir(path), match[1])
			if !strings.HasPrefix(other, "docs/") && !strings.HasPrefix(read(t, other), parts.StandIn) {
				t.Errorf("%s has the setup %s, which does not begin with %q. Show its commands, or make it a check.", path, other, parts.StandIn)
			}
		}
	}
}

func runsByItself(page string) bool {
	hasExamples := strings.Contains(page, "\n```console\n") || strings.Contains(page, "\n<!-- setup: ")
	return hasExamples && !strings.Contains(page, "\n<!-- run by: ")
}

// hasOwnChecks reports whether a page includes a check that no other test runs.
func hasOwnChecks(page string) bool {
	return strings.Contains(page, "\n<!-- check: ") && !strings.Contains(page, "\n<!-- run by: ")
}

// Every command that a runbook mentions in its text must also appear in one of its examples. The tests run
// only the examples, so they would not detect a mistake in any other command.
func TestRunbooksRunTheirCommands(t *testing.T) {
	named, run := regexp.MustCompile("`(spoolraft [^`]+)`"), regexp.MustCompile("(?s)```console\n.*?```")
	for _, page := range []string{"backup-and-restore", "drills", "membership"} {
		text := read(t, "docs/operations/"+page+".md")
		examples := strings.Join(run.FindAllString(text, -1), "")
		for _, command := range named.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(examples, command[1]) {
				t.Errorf("%s.md names %s, but no example runs it", page, command[0])
			}
		}
	}
}

func runPage(t *testing.T, binary, page string, timeout time.Duration) {
	inShell(t, binary, timeout, func(shell *exec.Cmd, local *strings.Replacer) { parts.RunPage(t, shell, page, 1, local) })
}

// inShell gives run a shell in an empty directory, with the repository as $REPO, and free ports in place of the manual's.
func inShell(t *testing.T, binary string, timeout time.Duration, run func(shell *exec.Cmd, local *strings.Replacer)) {
	goEnv, err := exec.Command("go", "env", "GOENV").Output() // The shell below gets its own XDG_CONFIG_HOME, so it needs GOENV to find the user's Go settings.
	if err != nil {
		t.Fatal(err)
	}
	work := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash")
	shell.Cancel = func() error { return shell.Process.Signal(syscall.SIGTERM) } // SIGTERM lets the shell kill its jobs.
	shell.Dir = work
	shell.Env = append(os.Environ(), "REPO="+checkout(t), "XDG_CONFIG_HOME="+work, "TMPDIR="+t.TempDir(), "SPOOLER_API=", "SPOOLER_KEY=",
		"GOENV="+strings.TrimSpace(string(goEnv)),
		"PATH="+filepath.Dir(binary)+string(os.PathListSeparator)+os.Getenv("PATH"))
	var ports []string
	for _, prefix := range pagePorts {
		ports = append(ports, prefix, reservePorts(t))
	}
	ports = append(ports, pageMachines, parts.LoopbackNetwork())
	run(shell, strings.NewReplacer(ports...))
	if !t.Failed() {
		return
	}
	for _, pattern := range []string{"*.log", "data/*.log"} {
		logs, _ := filepath.Glob(filepath.Join(work, pattern)) // The pattern is valid.
		for _, path := range logs {
			text, _ := os.ReadFile(path)
			t.Logf("%s\n%s", path, text[max(0, len(text)-4<<10):])
		}
	}
}

// reserved holds the first port of each port range that is in use by the test of a documentation page.
var reserved sync.Map

// reservePorts reserves ten consecutive free ports, and returns their loopback address without the port's
// last digit. The ports lie above the range of parts.FreeAddress and below the kernel's ephemeral range,
// so nothing else takes a port before its node starts.
func reservePorts(t *testing.T) string {
	t.Helper()
	for range 1000 {
		first := 30_000 + 10*rand.IntN(276)
		if _, taken := reserved.LoadOrStore(first, true); taken {
			continue
		}
		t.Cleanup(func() { reserved.Delete(first) })
		if free(first) {
			return fmt.Sprint("127.0.0.1:", first/10)
		}
	}
	t.Fatal("no ports are free")
	return ""
}

// free reports whether the ten ports starting at first are unused.
func free(first int) bool {
	for port := first; port < first+10; port++ {
		address := fmt.Sprintf("127.0.0.1:%d", port)
		l, err := net.Listen("tcp", address)
		if err != nil {
			return false
		}
		l.Close()
		u, err := net.ListenPacket("udp", address)
		if err != nil {
			return false
		}
		u.Close()
	}
	return true
}
