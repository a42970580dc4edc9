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
)

// TestGuide starts without an image, as in a fresh clone, and runs the Compose section of the guide to testing retries.
func TestGuide(t *testing.T) {
	p := newProject(t)
	built, prebuilt, goImage := p.name+":test", p.name+":prebuilt", p.name+":go"
	p.mustRun("make", "image", "IMAGE="+prebuilt)
	t.Cleanup(func() { p.mustRun("docker", "rmi", "--force", prebuilt) })
	p.importGoImage(goImage)
	t.Cleanup(func() { p.mustRun("docker", "rmi", "--force", goImage) })

	// A copy of the Compose file with another default image leaves this machine's spoolraft:latest alone.
	// The copy also keeps Compose from asking a registry, and the build from needing a network.
	local := strings.NewReplacer("spoolraft:latest", built, "context: .", "context: "+p.root+"\n      network: none",
		"  restart:", "  pull_policy: never\n  restart:")
	file, fileErr := os.ReadFile("../../docker-compose.yml")
	guide, guideErr := os.ReadFile("../../docs/guides/testing-retries.md")
	page := filepath.Join(p.dir, "page.md")
	blocks := strings.Join(regexp.MustCompile("(?s)```console compose\n.*?```\n").FindAllString(string(guide), -1), "")
	if err := errors.Join(fileErr, guideErr,
		os.WriteFile(page, []byte(strings.ReplaceAll(blocks, "console compose", "console")), 0o600),
		os.WriteFile(filepath.Join(p.dir, "docker-compose.yml"), []byte(local.Replace(string(file))), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	address := parts.FreeAddress(t)
	_, port, _ := strings.Cut(address, ":")
	shell := exec.Command("bash")
	shell.Dir = p.dir
	shell.Env = append(p.env, "SPOOLRAFT_IMAGE=", "GO_IMAGE="+goImage, "SPOOLRAFT_PORT_1="+port)
	parts.RunPage(t, shell, page, 6, strings.NewReplacer("docker compose", strings.Join(p.compose, " "), "127.0.0.1:8081", address))

	const settings = "{{with .Config}}{{.User}} {{.Env}} {{.Volumes}} {{.ExposedPorts}} {{json .Healthcheck}} {{.Entrypoint}} {{.Cmd}}{{end}}"
	if got, want := p.mustRun("docker", "inspect", "--format", settings, built), p.mustRun("docker", "inspect", "--format", settings, prebuilt); got != want {
		t.Errorf("the Dockerfile gives the settings\n%s\nbut make image gives\n%s", got, want)
	}
}
