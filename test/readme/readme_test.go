package readme

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/parts"
)

const readme = "../../README.md"

func TestTheTourPrintsWhatTheREADMESays(t *testing.T) { runTour(t) }

// runTour runs the README's console blocks on a new cluster. Its result replaces the README's addresses with that cluster's.
func runTour(t *testing.T) *strings.Replacer {
	t.Helper()
	nodes := parts.StartCluster(t, 3, "--faults")
	local := strings.NewReplacer("http://127.0.0.1:8081", nodes[1].URL, "http://127.0.0.1:8082", nodes[2].URL)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash")
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(nodes[0].Binary)+string(os.PathListSeparator)+os.Getenv("PATH"))
	parts.RunPage(t, shell, readme, 6, local)
	return local
}
