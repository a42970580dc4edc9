package cluster

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// TestMain fails if a test leaves a node's goroutine running.
func TestMain(m *testing.M) {
	if some := make([]byte, 32<<20); syscall.Mlock(some) == nil { // Test whether this process is allowed to lock memory.
		storage.BoltLocked = syscall.Munlock(some) == nil
	}
	// Keep the tests' files in memory if there is space, because an fsync takes real time even in virtual time.
	flag.Parse()
	if free, _, err := storage.DiskSpace("/dev/shm"); err == nil && free > 2<<30 && flag.Lookup("test.bench").Value.String() == "" {
		os.Setenv("TMPDIR", "/dev/shm")
	}
	code := m.Run()
	if left := leftovers(); code == 0 && left != "" {
		fmt.Fprintln(os.Stderr, "goroutines left behind:\n"+left)
		code = 1
	}
	os.Exit(code)
}

func leftovers() (left string) {
	for end := time.Now().Add(5 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		buf := make([]byte, 8<<20)
		buf = buf[:runtime.Stack(buf, true)]
		left = ""
		for _, g := range strings.Split(string(buf), "\n\n") {
			if (strings.Contains(g, "spoolraft/cluster.") || strings.Contains(g, "spoolraft/cluster/internal/") || strings.Contains(g, "hashicorp/")) && !strings.Contains(g, "TestMain") {
				left += g + "\n\n"
			}
		}
		if left == "" {
			return ""
		}
	}
	return left
}

// long leaves a test out of the quick tier. Use it if the test needs seconds of real time.
func long(t *testing.T) {
	t.Helper()
	testtier.Need(t, testtier.All, "takes long")
}
