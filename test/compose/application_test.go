//go:build docker

package compose

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/internal/releases"
	"github.com/spoolraft/spoolraft/internal/testtool"
	"github.com/spoolraft/spoolraft/test/parts"
)

// TestApplicationGuide follows the guide from an empty directory.
func TestApplicationGuide(t *testing.T) {
	compose := testtool.Need(t, testtool.CurrentCompose)
	p := newProject(t)
	p.mustRun("make", "image", "IMAGE="+p.name+":test")
	t.Cleanup(func() { p.mustRun(compose, "--project-name", p.name, "down", "--remove-orphans", "--volumes") })
	shell := exec.Command("bash")
	shell.Dir, shell.Env = p.dir, append(p.env, "REPO="+p.root)
	parts.RunPage(t, shell, "../../docs/guides/compose.md", 10, strings.NewReplacer("docker compose", compose))
}

// TestUpgradeOfTheFile starts the file of the latest release, and applies the one for applications with the manual's command.
func TestUpgradeOfTheFile(t *testing.T) {
	compose := testtool.Need(t, testtool.CurrentCompose)
	p := newProject(t)
	p.compose = []string{compose}
	p.mustRun("make", "image", "IMAGE="+p.name+":test")
	released := filepath.Join(p.dir, "released.yml")
	if err := os.WriteFile(released, []byte(releases.Latest().File(t, "docker-compose.yml")), 0o600); err != nil {
		t.Fatal(err)
	}
	p.dir, p.env = p.root, append(p.env, "COMPOSE_FILE=docker-compose.app.yml")
	cli := func(line string) string {
		return p.run(strings.Fields("exec -T n1 /spoolraft " + line + " --key dev")...)
	}
	p.run("--file", released, "up", "-d", "--wait")
	cli("queue create orders")
	for _, service := range services {
		cli("send orders before-" + service)
		p.run("up", "-d", "--wait", service)
	}
	for _, service := range services {
		if got := cli("recv orders --ack --raw"); got != "before-"+service {
			t.Errorf("received %q", got)
		}
	}
}
