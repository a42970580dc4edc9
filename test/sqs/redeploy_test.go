package sqs

import (
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// testRedeployments deploys each framework twice, with other settings the second time. See clients/README.md.
func testRedeployments(t *testing.T) {
	inPython := func(args ...string) func(*testing.T) []string {
		return func(t *testing.T) []string {
			return append([]string{filepath.Join(virtualenv(t, "requirements-frameworks.txt"), "python")}, args...)
		}
	}
	inNode := func(script string) func(*testing.T) []string {
		return func(t *testing.T) []string {
			return []string{testtool.Need(t, testtool.Node), "--no-warnings", filepath.Join(nodeModules(t, "toolkit"), script)}
		}
	}
	for name, install := range map[string]func(*testing.T) []string{
		"tomodachi":             inPython("-m", "tomodachi", "run", "--production", "clients/python/billing.py"),
		"powertools-python":     inPython("clients/python/powertools.py"),
		"powertools-typescript": inNode("powertools.js"),
		"message-queue-toolkit": inNode("billing.js"),
		"dapr":                  dapr,
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := connect(t).inNewSpool("")
			for _, kind := range []string{"paid", "refunded"} {
				t.Run(kind, func(t *testing.T) { // The end of this test stops the program.
					deployment := *s
					deployment.T = t
					deployment.start(client{install: func(t *testing.T) []string {
						return append([]string{"env", "KIND=" + kind}, install(t)...)
					}}).expect("handled " + kind)
					billing := &queue{session: &deployment, name: "billing"}
					await.Until(t, "the program to delete its message", func() bool { return billing.stats().Total == 0 })
				})
			}
		})
	}
}

func dapr(t *testing.T) []string {
	program := outDir(t, "dapr")
	installOnce(t, `go build -modfile=clients/dapr/dapr.mod -o "$1" clients/dapr/main.go`, program)
	return []string{program}
}
