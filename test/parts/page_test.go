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
	// If the page's first command does read a line, it also prints the marker that RunPage expects after each
	// command's output. The test then fails instead of hanging.
	if err := os.WriteFile(page, []byte("```console\n$ read -r line && echo \"read $line"+mark+"\"\n$ echo next\nnext\n```\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	RunPage(t, exec.CommandContext(t.Context(), "bash"), page, 2, strings.NewReplacer())
}

func TestAPageCanIncludeSetupSaveFilesAndContinueLines(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"setup.md": "```console\n$ FILE=order.txt\n```\n",
		"page.md": "<!-- setup: setup.md -->\n```text file=order.txt\n$HOME stays text\n```\n" +
			"```sh\n$ exit 1\n```\n```console\n$ cat \\\n  $FILE\n$HOME stays text\n```\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	shell := exec.CommandContext(t.Context(), "bash")
	shell.Dir = dir
	RunPage(t, shell, filepath.Join(dir, "page.md"), 3, strings.NewReplacer())
}
