package releases

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// No check would notice that a line with a misspelled name is stale.
func TestEachBreakNamesItsCheck(t *testing.T) {
	valid := regexp.MustCompile(`^(#|(go|python|typescript|openapi|cli|variables|metrics|chart): \S)`)
	for line := range strings.Lines(deliberateBreaks) {
		if !valid.MatchString(line) {
			t.Errorf("this line of breaks.txt names no check: %q", line)
		}
	}
}

func TestUnlistedAndStaleBreaks(t *testing.T) {
	const list = "# cli: a comment\ncli: listed\ncli: stale\nchart: new\n"
	unlisted, stale := compareBreaks(list, "cli", []string{"new", "listed", "new"})
	if !slices.Equal(unlisted, []string{"cli: new"}) || !slices.Equal(stale, []string{"cli: stale"}) {
		t.Errorf("the unlisted breaks are %q, and the stale ones %q", unlisted, stale)
	}
}
