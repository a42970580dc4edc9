//go:build docker

package compose

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

var services = []string{"n1", "n2", "n3"}

// project is the Compose project that runs the test's cluster.
type project struct {
	t       *testing.T
	began   time.Time
	name    string
	root    string   // the root directory of the repository
	dir     string   // the base directory for paths in the compose files
	compose []string // the command that runs Compose
	env     []string

	containers map[string]string // the container id of each service

	mu   sync.Mutex
	urls map[string]string // the API URL of each service
}

// start builds the image and starts the cluster.
func start(t *testing.T) *project {
	t.Helper()
	p := newProject(t)
	image := []string{"image", "IMAGE=" + p.name + ":test"}
	if !testtier.Runs(testtier.All) {
		// The real build, without cgo, would compile every package again. This one links those of the other tests.
		image = append(image, "STATIC=go build -ldflags='-s -w -linkmode=external -extldflags=-static'")
	}
	p.mustRun("make", image...)
	p.run("up", "--detach")
	for _, service := range services {
		p.containers[service] = p.run("ps", "--quiet", service)
	}
	return p
}

// newProject returns a project whose cluster and image are removed when the test ends.
func newProject(t *testing.T) *project {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	var id [4]byte
	_, _ = rand.Read(id[:]) // rand.Read never fails.
	p := &project{t: t, began: time.Now(), name: "spoolraft-test-" + hex.EncodeToString(id[:]), root: root, dir: t.TempDir(), compose: composeCommand(t), containers: map[string]string{}, urls: map[string]string{}}
	image := p.name + ":test"
	p.env = append(testtool.Env(t, testtool.Docker), "COMPOSE_PROJECT_NAME="+p.name, "SPOOLRAFT_IMAGE="+image,
		"SPOOLRAFT_PORT_1=0", "SPOOLRAFT_PORT_2=0", "SPOOLRAFT_PORT_3=0",
		"SPOOLRAFT_SQS_PORT_1=0", "SPOOLRAFT_SQS_PORT_2=0", "SPOOLRAFT_SQS_PORT_3=0")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("logs of the nodes:\n%s", p.try("logs", "--no-color", "--tail=200"))
		}
		if out, err := p.command("down", "--volumes", "--timeout", "5").CombinedOutput(); err != nil {
			t.Errorf("compose down: %v\n%s", err, out)
		}
		if out, err := testtool.Command(p.t, testtool.Docker, "rmi", "--force", image).CombinedOutput(); err != nil {
			t.Errorf("docker rmi: %v\n%s", err, out)
		}
	})
	return p
}

// log writes a message with a timestamp to the test log.
func (p *project) log(format string, args ...any) {
	p.t.Helper()
	p.t.Logf("%3.0fs "+format, append([]any{time.Since(p.began).Seconds()}, args...)...)
}

// composeCommand returns the command for the Compose plugin or the standalone program. It skips the test
// if neither is installed, or if no Docker engine is running.
func composeCommand(t *testing.T) []string {
	t.Helper()
	if testtool.Command(t, testtool.Docker, "compose", "version").Run() == nil {
		return []string{testtool.Need(t, testtool.Docker), "compose"}
	}
	return []string{testtool.Need(t, testtool.DockerCompose)}
}

// command returns a Compose command with the given arguments.
func (p *project) command(args ...string) *exec.Cmd {
	all := slices.Concat(p.compose[1:], []string{"--project-directory", p.dir}, args)
	cmd := exec.Command(p.compose[0], all...)
	cmd.Dir, cmd.Env = p.root, p.env
	return cmd
}

func (p *project) run(args ...string) string {
	p.t.Helper()
	out, err := p.command(args...).CombinedOutput()
	if err != nil {
		p.t.Fatalf("compose %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// try is like [project.run], but returns an error as text instead of stopping the test. The cleanup uses
// it to fetch the logs of a failed test, and must continue even if that fails.
func (p *project) try(args ...string) string {
	out, err := p.command(args...).CombinedOutput()
	if err != nil {
		return fmt.Sprintf("compose %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// mustRun runs any command in the repository's root, and fails the test on an error.
func (p *project) mustRun(name string, args ...string) string {
	p.t.Helper()
	if name == "docker" {
		name = testtool.Need(p.t, testtool.Docker)
	}
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = p.root, testtool.Env(p.t, testtool.Docker)
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// url returns the URL of a service's API.
func (p *project) url(service string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if url := p.urls[service]; url != "" {
		return url, nil
	}
	out, err := testtool.Command(p.t, testtool.Docker, "port", p.containers[service], "8080/tcp").Output()
	address, _, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	if err != nil || address == "" {
		return "", fmt.Errorf("no port of %s: %w", service, err)
	}
	p.urls[service] = "http://" + address
	return p.urls[service], nil
}

// forget drops the cached URL of a service, because a restart may change its port.
func (p *project) forget(service string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.urls, service)
}
