package cli

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// Untrusted text cannot send control sequences to a terminal.
func TestVisible(t *testing.T) {
	for text, want := range map[string]string{
		"grüße\n\t☃": "grüße\n\t☃", "\x1b[2Jgone": `\x1b[2Jgone`, "a\rb\x00": `a\rb\x00`, "\xff\uFFFD": `\xff` + "\uFFFD", "a\u202eb": `a\u202eb`,
	} {
		if got := term.Visible(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// Numeric flags are decimal even with a leading zero.
func TestDecimals(t *testing.T) {
	for text, want := range map[string]string{"010": `"maxRetries":10`, "0": `"maxRetries":0`, "00": `"maxRetries":0`} {
		got, requests := run(t, "", []string{"queue", "create", "q", "--max-retries", text}, reply{status: 201, body: queueJSON})
		if got.code != exit.Done || requests[0].body != "{"+want+"}" {
			t.Errorf("--max-retries %s: exit code %d, sent %q", text, got.code, requests[0].body)
		}
	}
}

// The error for an invalid flag value says which values are accepted.
func TestFlagErrorsNameValidValues(t *testing.T) {
	for flag, want := range map[string]string{"--max-retries=1MiB": "must be a whole number", "--json=yes": "must be true or false"} {
		if got := runAlone("", []string{"queue", "create", "q", flag}); got.code != exit.Usage || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: exit code %d, stderr %q", flag, got.code, got.stderr)
		}
	}
}

// The error names a stray character that was pasted with an API key, but does not reveal the
// key.
func TestPastedKeys(t *testing.T) {
	for key, found := range map[string]string{"secret\n": "U+000A", "secret\u200b": "U+200B", "sec ret": "U+0020"} {
		got := runAlone("", []string{"ack", "l", "--key", key})
		if got.code != exit.Usage || !strings.Contains(got.stderr, found) || strings.Contains(got.stderr, "secret") {
			t.Errorf("%q: exit code %d, stderr %q", key, got.code, got.stderr)
		}
	}
}
