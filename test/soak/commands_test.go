//go:build docker

package soak

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// path returns the path of a file in the operator's directory.
func (c *cluster) path(name string) string { return filepath.Join(c.home, name) }

func (c *cluster) read(name string) string {
	text, err := os.ReadFile(c.path(name))
	must(c.t, err)
	return string(text)
}

func (c *cluster) write(name, text string) (path string) {
	must(c.t, os.WriteFile(c.path(name), []byte(text), 0o600))
	return c.path(name)
}

// source returns the absolute path of a file in the checkout.
func (c *cluster) source(name string) string {
	path, err := filepath.Abs(filepath.Join("../..", name))
	must(c.t, err)
	return path
}

// command returns a command that runs in the operator's directory, with the cluster's address, key and CA.
func (c *cluster) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), program, args...)
	cmd.Dir = c.home
	cmd.Env = append(testtool.Unhidden(), "XDG_CONFIG_HOME="+c.home, "SPOOLER_API="+c.url(apiPort), "SPOOLER_KEY="+c.key,
		"SSL_CERT_FILE="+c.path("public.crt"), "NODE_EXTRA_CA_CERTS="+c.path("public.crt"))
	return cmd
}

func (c *cluster) cli(args ...string) string {
	c.t.Helper()
	return c.run(c.command(c.current.binary, args...))
}

func (c *cluster) docker(args ...string) string {
	c.t.Helper()
	return c.run(testtool.Command(c.t, testtool.Docker, args...))
}

// run returns the standard output of a command that must succeed.
func (c *cluster) run(cmd *exec.Cmd) string {
	c.t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("%v: %v\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// launch starts a program whose standard error goes to a log among the results.
func (c *cluster) launch(name string, cmd *exec.Cmd) *parts.Process {
	log, err := os.OpenFile(filepath.Join(c.out, name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	must(c.t, err)
	defer log.Close()
	cmd.Stderr = log
	return parts.Launch(c.t, cmd)
}

// expect waits for a condition, and fails the test without stopping it, so that a run shows all its faults.
func (c *cluster) expect(what string, end time.Time, holds func() bool) {
	c.t.Helper()
	for ; !holds(); sleep.For(c.t.Context(), 250*time.Millisecond) {
		if time.Now().After(end) {
			c.t.Errorf("gave up waiting until %s", what)
			return
		}
	}
}
