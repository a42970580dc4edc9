//go:build docker

package compose

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/releases"
	"github.com/spoolraft/spoolraft/test/support/testtool"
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

// TestTwoApplications runs two copies of the guide's application side by side, one with the guide's variables
// in .env and one without ports. Neither may have a fixed port or an anonymous volume.
func TestTwoApplications(t *testing.T) {
	compose := testtool.Need(t, testtool.CurrentCompose)
	p := newProject(t)
	p.mustRun("make", "image", "IMAGE="+p.name+":test")
	guide, err := os.ReadFile("../../docs/guides/compose.md")
	if err != nil {
		t.Fatal(err)
	}
	file := regexp.MustCompile("(?s)```yaml file=compose.yaml\n(.*?)```").FindStringSubmatch(string(guide))[1]
	withoutPorts := regexp.MustCompile("(?s)```yaml\n(  n1: .*?)```").FindStringSubmatch(string(guide))[1]
	freePorts := strings.Join(regexp.MustCompile(`SPOOLRAFT_\w*PORT_\d`).FindAllString(string(guide), -1), "=0\n") + "=0\n"
	for name, files := range map[string]map[string]string{
		"moved":  {"compose.yaml": file, ".env": freePorts},
		"closed": {"compose.yaml": regexp.MustCompile(`  n1: .*\n.*\n`).ReplaceAllLiteralString(file, withoutPorts)},
	} {
		dir := t.TempDir()
		files["queues.d/orders.yaml"] = "dedupWindowSeconds: 3600\n"
		if err := os.Mkdir(filepath.Join(dir, "queues.d"), 0o755); err != nil {
			t.Fatal(err)
		}
		for path, text := range files {
			if err := os.WriteFile(filepath.Join(dir, path), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		run := func(args ...string) string {
			t.Helper()
			return p.mustRun("env", append([]string{"-C", dir, "REPO=" + p.root, "SPOOLRAFT_IMAGE=" + p.name + ":test", compose, "-p", p.name + name}, args...)...)
		}
		if published := regexp.MustCompile(`published: "[1-9].*`).FindAllString(run("config"), -1); len(published) > 0 {
			t.Fatalf("%s still has fixed ports: %q", name, published)
		}
		t.Cleanup(func() { run("down", "--volumes") })
		run("up", "-d", "--wait")
		containers := strings.Fields(run("ps", "--quiet"))
		volumes := p.mustRun("docker", append([]string{"inspect", "--format", `{{range .Mounts}}{{.Name}} {{end}}`}, containers...)...)
		if got := strings.Fields(volumes); len(got) != len(services) {
			t.Errorf("%s has the volumes %q, want one for each node", name, got)
		}
	}
}

// TestUpgradeOfTheFile starts the file and the image of the latest release, and applies the one for applications with the manual's command.
func TestUpgradeOfTheFile(t *testing.T) {
	compose := testtool.Need(t, testtool.CurrentCompose)
	p := newProject(t)
	p.compose = []string{compose}
	p.mustRun("make", "image", "IMAGE="+p.name+":test")
	released := p.releasedFile()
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

// releasedFile builds the image of the latest release, and returns the path of that release's Compose file, which runs it.
func (p *project) releasedFile() string {
	p.t.Helper()
	release, source, image := releases.Latest(), p.t.TempDir(), p.name+":released"
	file := strings.ReplaceAll(release.File(p.t, "docker-compose.yml"), "${SPOOLRAFT_IMAGE:-spoolraft:latest}", image)
	path := filepath.Join(p.dir, "released.yml")
	if err := errors.Join(releases.Unpack(release.Commit, source), os.WriteFile(path, []byte(file), 0o600)); err != nil {
		p.t.Fatal(err)
	}
	p.mustRun("make", "-C", source, "image", "IMAGE="+image)
	p.t.Cleanup(func() { p.mustRun("docker", "rmi", "--force", image) })
	return path
}
