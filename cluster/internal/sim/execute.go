package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Each simulation runs in a process of its own. A node's panic then ends only that simulation, and the
// goroutines that Raft leaves behind do not matter.

// dirVariable is the environment variable that tells a process to simulate the schedule on its standard
// input. Its value is the directory for the run.
const dirVariable = "SPOOLRAFT_SIMULATE_IN"

// mountVariable is the environment variable that tells a process that it has its own mount namespace.
const mountVariable = "SPOOLRAFT_SIMULATE_MOUNTS"

// hangTime is how long one simulated second may take in real time.
const hangTime = time.Minute

// Execute runs the simulation that s describes in a child process. The child is a copy of this program,
// whose main function must call [Serve] first. An error means that the simulation produced no result,
// neither a pass nor a failure.
func Execute(ctx context.Context, s Schedule) (r Report, err error) {
	program, err := os.Executable()
	if err != nil {
		return r, err
	}
	dir, err := os.MkdirTemp("/dev/shm", "spoolraft-sim-") // Prefer a directory in memory, where a real fsync costs nothing.
	if err != nil {
		if dir, err = os.MkdirTemp("", "spoolraft-sim-"); err != nil {
			return r, err
		}
	}
	defer os.RemoveAll(dir)
	var stdout, stderr bytes.Buffer
	start := func(mounts bool) (*exec.Cmd, error) {
		cmd := exec.CommandContext(ctx, program)
		cmd.Env = append(os.Environ(), dirVariable+"="+dir, "GOMAXPROCS=1", "GOGC=400", "GORACE=halt_on_error=1 atexit_sleep_ms=0")
		if mounts && ownMounts(cmd) {
			cmd.Env = append(cmd.Env, mountVariable+"=1")
		}
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(s.String()), &stdout, &stderr
		return cmd, cmd.Start()
	}
	cmd, err := start(s.needsMounts())
	if errors.Is(err, os.ErrPermission) {
		cmd, err = start(false)
	}
	if err != nil {
		return r, err
	}
	if err := cmd.Wait(); ctx.Err() != nil {
		return r, ctx.Err()
	} else if cmd.ProcessState == nil {
		return r, err
	}
	if json.Unmarshal(stdout.Bytes(), &r) != nil {
		firstLine, _, _ := strings.Cut(strings.TrimLeft(stderr.String(), "=\n"), "\n")
		r.Rule, r.Violation = string(ruleCrash), fmt.Sprintf("%v: %s", cmd.ProcessState, firstLine)
	}
	r.CPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	if r.Rule != "" {
		log, _ := os.ReadFile(filepath.Join(dir, "log")) // Ignore the error, because the process may have ended before it created the log.
		r.Log = string(log) + stderr.String()
	}
	return r, nil
}

// Serve does the work of a process that [Execute] has started, and exits. In any other process it
// returns at once.
func Serve() {
	dir := os.Getenv(dirVariable)
	if dir == "" {
		return
	}
	text, err := io.ReadAll(os.Stdin)
	check(err)
	s, err := Parse(string(text))
	check(err)
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	check(err)
	var seconds atomic.Int64
	go exitIfHung(&seconds)
	// Go offers virtual time only to tests, so run the simulation as a test.
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "simulation", F: func(t *testing.T) {
		synctest.Test(t, func(*testing.T) {
			exit(simulate(s, dir, os.Getenv(mountVariable) != "", log, func() { seconds.Add(1) }))
		})
	}}}, nil, nil)
}

// exitIfHung runs in real time, and prints all goroutines if virtual time stands still.
func exitIfHung(seconds *atomic.Int64) {
	for before := int64(-1); seconds.Load() != before; time.Sleep(hangTime) {
		before = seconds.Load()
	}
	check(pprof.Lookup("goroutine").WriteTo(os.Stderr, 2))
	exit(Report{Rule: string(ruleHang), Violation: "virtual time stands still; look for a goroutine that runs or waits for a mutex"})
}

func exit(r Report) {
	check(json.NewEncoder(os.Stdout).Encode(r))
	os.Exit(0)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// Describe explains a failed run, with its schedule and its log.
func Describe(s Schedule, r Report) string {
	return fmt.Sprintf("%s\nSchedule:\n%v\nSeed %d breaks the rule %q: %s\n", r.Log, s, s.Seed, r.Rule, r.Violation)
}
