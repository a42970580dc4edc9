package sqs

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// TestManual runs the examples of the SQS and SNS pages, with boto3 and the SDKs for JavaScript and Go installed.
func TestManual(t *testing.T) {
	testtier.Need(t, testtier.All, "runs the manual's examples")
	t.Parallel()
	for _, page := range []string{"guides/sqs.md", "guides/sns.md"} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			work := t.TempDir()
			check(t, os.Symlink(filepath.Join(nodeModules(t, "javascript"), "node_modules"), filepath.Join(work, "node_modules")))
			path := []string{shared.dir, virtualenv(t, "requirements.txt"), os.Getenv("PATH")}
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			shell := exec.CommandContext(ctx, "bash")
			shell.Cancel = func() error { return shell.Process.Signal(syscall.SIGTERM) } // SIGTERM lets the shell kill its jobs.
			shell.Dir = work
			shell.Env = append(isolated(t), "PATH="+strings.Join(path, ":"), "TMPDIR="+t.TempDir(), "NODE_NO_WARNINGS=1")
			shell.Env = append(shell.Env, goBuildEnv(t)...)
			var addresses []string
			for _, port := range []string{"8080", "9324", "7000", "7946"} {
				addresses = append(addresses, "127.0.0.1:"+port, parts.FreeAddress(t))
			}
			parts.RunPage(t, shell, filepath.Join(root, "docs", page), 5, strings.NewReplacer(addresses...))
		})
	}
}

// goBuildEnv returns the variables with which a page builds a Go program against this module's dependencies.
// The page's shell has an empty home and no network, so it needs the caches of the user who runs the test.
func goBuildEnv(t *testing.T) []string {
	t.Helper()
	repo, err := filepath.Abs(root)
	check(t, err)
	env := []string{"REPO=" + repo, "GOPROXY=off"}
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOFLAGS", "CGO_ENABLED"} {
		value, err := exec.Command("go", "env", name).Output()
		check(t, err)
		env = append(env, name+"="+strings.TrimSpace(string(value)))
	}
	return env
}
