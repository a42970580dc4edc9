package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A new key gets its own line, even if the file does not end with a newline.
func TestKeyFileLines(t *testing.T) {
	for before, want := range map[string]int{"": 1, "old": 2, "old\n": 2} {
		file := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(file, []byte(before), 0o600); err != nil {
			t.Fatal(err)
		}
		c := keyCommand()
		c.SetOut(io.Discard)
		c.SetArgs([]string{"create", "web-shop", "--scopes", "send", "--file", file})
		if err := c.Execute(); err != nil {
			t.Fatal(err)
		}
		after, err := os.ReadFile(file)
		lines := strings.Split(strings.TrimSuffix(string(after), "\n"), "\n")
		if err != nil || len(lines) != want || !strings.HasPrefix(lines[want-1], "sha256:") || want == 2 && lines[0] != "old" {
			t.Errorf("%q became %q, %v", before, after, err)
		}
	}
}

// A key file in UTF-16 is left unchanged, because appending UTF-8 would make it unreadable.
func TestKeyFileInUTF16(t *testing.T) {
	const before = "\xff\xfeo\x00l\x00d\x00\r\x00\n\x00"
	file := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(file, []byte(before), 0o600); err != nil {
		t.Fatal(err)
	}
	got := runAlone("", []string{"key", "create", "web-shop", "--scopes", "send", "--file", file})
	after, err := os.ReadFile(file)
	if got.code != 1 || got.stdout != "" || !strings.Contains(got.stderr, "UTF-16") || string(after) != before || err != nil {
		t.Errorf("%+v, %q, %v", got, after, err)
	}
}
