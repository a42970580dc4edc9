package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
)

// A node re-executes itself with a larger timer slack, the time by which Linux may delay a timer to group
// wakeups. The node must keep its process id.
func TestServeRelaxesTimers(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has a timer slack")
	}
	m := newMember(t, "n1")
	m.start()
	m.awaitReady()
	slack, err := os.ReadFile(fmt.Sprintf("/proc/%d/timerslack_ns", m.proc.cmd.Process.Pid))
	if errors.Is(err, os.ErrPermission) {
		t.Skipf("the slack of another process can be read by root only: %v", err)
	}
	if err != nil || strings.TrimSpace(string(slack)) != "1000000" {
		t.Errorf("the slack is %s ns, %v", slack, err)
	}
}
