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
	// RunPage feeds the shell through its standard input, which the page's "read" command must not be able to
	// consume. If it does consume a line, it prints the end-of-output marker itself, so that RunPage reports a
	// failure instead of waiting forever for the marker.
	if err := os.WriteFile(page, []byte("```console\n$ read -r line && echo \"read $line"+mark+"\" # prints nothing\n$ echo next\nnext\n```\n"), 0o600); err != nil {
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

func TestHiddenOutputIsNotMasked(t *testing.T) {
	dir := t.TempDir()
	const shown = "NODE  LAG  VERSION\nn1    0    0.9.0\ndigest c825a830ccd2d5ee\n"
	const block = "```console\n$ status\n" + shown + "```\n"
	for _, c := range []struct {
		name, text string
		isMasked   bool
	}{
		{"visible.md", block, true},
		{"setup.md", "<!-- setup: visible.md -->\n", true},
		{"check.md", "<!-- check: visible.md -->\n", false},
		{"comment.md", "<!--\n" + block + "-->\n", false},
		{"stand-in.md", "<!-- " + StandIn + "a step.\n" + block + "-->\n", false},
	} {
		page := filepath.Join(dir, c.name)
		if err := os.WriteFile(page, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		status := steps(t, page)[0]
		if err := status.verify(shown, "0"); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		for from, to := range map[string]string{"0.9.0": "0.8.0", " 0 ": " 7 ", "c825": "0f0f"} {
			if err := status.verify(strings.Replace(shown, from, to, 1), "0"); (err == nil) != c.isMasked {
				t.Errorf("%s with %q in place of %q: %v", c.name, to, from, err)
			}
		}
	}
}

func TestAReaderTypesNoCheck(t *testing.T) {
	dir := t.TempDir()
	block := func(command string) string { return "```console\n$ " + command + "\n```\n" }
	checks := "<!-- check: check.md -->\n<!--\n" + block("X=${X}c") + "-->\n"
	standIn := "<!-- " + StandIn + "a step.\n" + block("X=${X}s") + "-->\n"
	for name, text := range map[string]string{
		"setup.md":    block("X=${X}n"),
		"check.md":    "<!-- setup: setup.md -->\n",
		"all.md":      checks + standIn + block("echo $X\nncs"),
		"as-typed.md": checks + standIn + block("echo $X\ns"),
		"last.md":     standIn + block("echo $X\ns") + checks,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	RunPage(t, exec.CommandContext(t.Context(), "bash"), filepath.Join(dir, "all.md"), 4, strings.NewReplacer())
	RunPageAsTyped(t, exec.CommandContext(t.Context(), "bash"), filepath.Join(dir, "as-typed.md"), strings.NewReplacer())
	if !MayDependOnChecks(t, filepath.Join(dir, "all.md")) || MayDependOnChecks(t, filepath.Join(dir, "last.md")) {
		t.Error("only a command after a check may depend on it")
	}
}
