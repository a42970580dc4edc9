package testtool

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// skipRecorder is a testing.TB that records the reason for a skip instead of ending the test.
type skipRecorder struct {
	testing.TB
	reason string
}

func (r *skipRecorder) Skip(args ...any) { r.reason = fmt.Sprint(args...) }

func (r *skipRecorder) Skipf(format string, args ...any) { r.reason = fmt.Sprintf(format, args...) }

// machineWith makes these shell scripts the only programs that the package can find.
func machineWith(t *testing.T, scripts map[string]string) (dir string) {
	dir = t.TempDir()
	for name, script := range scripts {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("TESTTOOL_PATH", dir)
	t.Setenv("XDG_CACHE_HOME", dir)
	t.Setenv("TEST_TIER", "all")
	return dir
}

func TestMissingToolsSkip(t *testing.T) {
	machineWith(t, nil)
	for _, tool := range All {
		if tool.Name == FUSE.Name {
			continue // FUSE is not looked up in PATH, so machineWith cannot hide it.
		}
		tool.elsewhere = nil
		r := &skipRecorder{TB: t}
		if Need(r, tool); !strings.HasPrefix(r.reason, tool.Name+" is missing: ") || strings.HasSuffix(r.reason, ": ") {
			t.Errorf("%s: want a skip that says how to get the tool, got %q", tool.Name, r.reason)
		}
	}
}

func TestAMissingToolIsNotInstalled(t *testing.T) {
	const record = `: > "$0.ran"`
	dir := machineWith(t, map[string]string{"apt-get": record, "micromamba": record, "flock": record})
	for want, tool := range map[string]Tool{"apt-get install ": Redis, "micromamba create ": Helm} {
		if _, err := Find(tool); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want the advice %q, got %v", tool.Name, want, err)
		}
	}
	if ran, _ := filepath.Glob(filepath.Join(dir, "*.ran")); len(ran) > 0 {
		t.Errorf("installers ran: %v", ran)
	}
}

func TestTheQuickTierLeavesToolsAlone(t *testing.T) {
	machineWith(t, map[string]string{"redis-server": ""})
	for tier, want := range map[string]string{"": "needs TEST_TIER=ci: runs redis-server", "ci": "", "all": "", "nightly": ""} {
		t.Setenv("TEST_TIER", tier)
		r := &skipRecorder{TB: t}
		if Need(r, Redis); r.reason != want {
			t.Errorf("TEST_TIER=%s: got the skip %q, want %q", tier, r.reason, want)
		}
	}
}

func TestDockerNeedsAnEngine(t *testing.T) {
	machineWith(t, map[string]string{"docker": "echo 'no engine' >&2; exit 1"})
	r := &skipRecorder{TB: t}
	if Need(r, Docker); !strings.Contains(r.reason, "no engine") {
		t.Errorf("with only a client, got the skip %q", r.reason)
	}
	dir := machineWith(t, map[string]string{"docker": ""})
	r = &skipRecorder{TB: t}
	if path := Need(r, Docker); path != filepath.Join(dir, "docker") || r.reason != "" {
		t.Errorf("with an engine, got %q and the skip %q", path, r.reason)
	}
}

// TestOnlyATestThatAsksFindsATool runs itself again through tools/hide-tools.sh, as "make test" does. It
// checks that a tool is then available only to code that requests it from this package.
func TestOnlyATestThatAsksFindsATool(t *testing.T) {
	if os.Getenv("RUN_BY_ITSELF") == "" {
		dir := machineWith(t, map[string]string{"docker": "", "unlisted": ""})
		again := exec.Command("../../../tools/hide-tools.sh", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		again.Env = append(os.Environ(), "RUN_BY_ITSELF=1", "TESTTOOL_PATH=", "PATH="+dir+":"+os.Getenv("PATH"), "TESTTOOL_LINKS="+t.TempDir())
		if out, err := again.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	if err := Command(t, Docker).Run(); err != nil {
		t.Error("a command that asked:", err)
	}
	shell := func(script, path string) error {
		cmd := exec.Command("sh", "-c", script)
		cmd.Env = []string{"PATH=" + path}
		return cmd.Run()
	}
	if err := shell("docker && ! unlisted", Dir(t, Docker)); err != nil {
		t.Error("a shell that asked for one tool:", err)
	}
	for _, program := range []string{"docker", "unlisted"} {
		if exec.Command(program).Run() == nil || shell(program, os.Getenv("PATH")) == nil {
			t.Errorf("%s runs without a request for it", program)
		}
	}
}
