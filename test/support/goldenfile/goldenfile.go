// Package goldenfile lets tests detect changes to stored and transmitted formats, by comparing them with
// append-only golden files.
//
// Each line of a golden file has a name and a text. Lines that were part of a release never change. Lines
// that were added since the last release follow a marker line, and go test -update rewrites only those
// lines. Making a release removes the marker.
package goldenfile

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the golden lines that are in no release yet")

// Marker is the line that precedes the unreleased lines.
const Marker = "--- in no release yet ---\n"

// Line is one entry of a golden file. Its name must be unique in that file.
type Line = struct{ Name, Text string }

// Check fails the test unless the file at path has exactly these lines.
func Check(t testing.TB, path string, lines []Line) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	released, want, _ := strings.Cut(string(data), Marker)
	unmatched := map[string]string{}
	for line := range strings.Lines(released) {
		name, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		unmatched[name] = text
	}
	var added strings.Builder
	seen := map[string]bool{}
	for _, l := range lines {
		switch text, isReleased := unmatched[l.Name]; {
		case seen[l.Name]:
			t.Errorf("%s: two lines are named %s", path, l.Name)
		case !isReleased:
			fmt.Fprintf(&added, "%s: %s\n", l.Name, l.Text)
		case text != l.Text:
			t.Errorf("%s: %s is released and must not change\ngot  %s\nwant %s", path, l.Name, l.Text, text)
		}
		seen[l.Name] = true
		delete(unmatched, l.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(unmatched)) {
		t.Errorf("%s: %s is released and must not be renamed or removed", path, name)
	}
	switch got := added.String(); {
	case got == want:
	case *update:
		if err := os.WriteFile(path, []byte(released+Marker+got), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s: the unreleased lines differ. If you meant that, run this test with -update.\ngot:\n%swant:\n%s", path, got, want)
	}
}
