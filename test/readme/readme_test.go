package readme

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/parts"
)

func TestTheTourPrintsWhatTheREADMESays(t *testing.T) {
	nodes := parts.StartCluster(t, 3, "--faults")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash")
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(nodes[0].Binary)+string(os.PathListSeparator)+os.Getenv("PATH"))
	parts.RunPage(t, shell, "../../README.md", 6, strings.NewReplacer("http://127.0.0.1:8080", nodes[0].URL, "http://127.0.0.1:8082", nodes[2].URL))
}
