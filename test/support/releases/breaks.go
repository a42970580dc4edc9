package releases

import (
	_ "embed"
	"slices"
	"strings"
	"testing"
)

//go:embed breaks.txt
var deliberateBreaks string

// CheckBreaks fails the test unless the breaks that a check has found are exactly those that breaks.txt lists for it.
func CheckBreaks(t testing.TB, check string, found []string) {
	t.Helper()
	unlisted, stale := compareBreaks(deliberateBreaks, check, found)
	if len(unlisted) > 0 {
		t.Errorf("These changes break programs of the latest release. Undo them, or add these lines to test/support/releases/breaks.txt:\n%s", strings.Join(unlisted, "\n"))
	}
	if len(stale) > 0 {
		t.Errorf("These breaks no longer exist. Remove them from test/support/releases/breaks.txt:\n%s", strings.Join(stale, "\n"))
	}
}

// compareBreaks returns the lines that the list lacks for a check, and those that it has in excess.
func compareBreaks(list, check string, found []string) (unlisted, stale []string) {
	prefix, lines := check+": ", strings.Split(list, "\n")
	for _, what := range slices.Compact(slices.Sorted(slices.Values(found))) {
		if !slices.Contains(lines, prefix+what) {
			unlisted = append(unlisted, prefix+what)
		}
	}
	for _, line := range lines {
		if what, ours := strings.CutPrefix(line, prefix); ours && !slices.Contains(found, what) {
			stale = append(stale, line)
		}
	}
	return unlisted, stale
}
