package parts

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestACommandDoesNotReadThePage(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.md")
	// The command prints the mark with what it has read, so that this fails where it would hang.
	if err := os.WriteFile(page, []byte("```console\n$ read -r line && echo \"read $line"+mark+"\"\n$ echo next\nnext\n```\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	RunPage(t, exec.CommandContext(t.Context(), "bash"), page, 2, strings.NewReplacer())
}
