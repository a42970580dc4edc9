//go:build docker

package compose

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// testHarness has the fault harness start a second cluster from the project's image. It must inject each kind
// of container fault without an error, and find no violation.
func (p *project) testHarness(t *testing.T) {
	faults := []string{"kill", "stop", "pause", "partition"}
	tools := []testtool.Tool{testtool.Docker}
	if len(p.compose) == 1 {
		tools = append(tools, testtool.DockerCompose)
	}
	cmd := exec.Command("go", "run", "./jepsen", "run", "--deploy", "compose", "--image", p.name+":test", "--out", t.TempDir(),
		"--faults", strings.Join(faults, ","), "--every", "1s", "--time", "10s", "--rate", "30", "--seed", "1", "--patience", "3m")
	cmd.Dir, cmd.Env = p.root, testtool.Env(t, tools...)
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	for _, fault := range faults {
		if !regexp.MustCompile(`(?m)^  fault ` + fault + ` +\d+ times(;|$)`).Match(out) {
			t.Errorf("the fault %s failed or was not injected", fault)
		}
	}
}
