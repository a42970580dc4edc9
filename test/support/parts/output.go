package parts

import (
	"regexp"
	"slices"
	"strings"
)

// This file compares a command's output with the output on a page. docs/contributing/documentation.md has the
// rules for authors.

const (
	duration  = `-?(?:\d+(?:\.\d+)?(?:ns|µs|ms|s|m|h))+`
	timeOfDay = `-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)`
	uuid      = `[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`
)

// mask describes a value that varies between runs. The first group of onPage finds the value on a page, and
// printed is what a command may print in its place.
type mask struct {
	onPage  *regexp.Regexp
	printed string
}

func newMask(onPage, printed string) mask { return mask{regexp.MustCompile(onPage), printed} }

var ellipsis = newMask(`(\.\.\.)`, `.*`)

// masks are tried in order.
var masks = []mask{
	ellipsis,

	// Times. One after the 2020s was chosen by the example, so it must match.
	newMask(`\b(202\d`+timeOfDay+`)`, `\d{4}`+timeOfDay),
	newMask(`\b(202\d{5}T\d{6}(?:\.\d+)?Z)`, `\d{8}T\d{6}(?:\.\d+)?Z`),

	// Random ids. A hexadecimal one needs a letter, which tells it from a number.
	newMask(`(`+uuid+`)`, uuid),
	newMask(`\b(?:srk|msg)_([\w-]{16,})`, `[\w-]{16,}`),
	newMask(`(?i:\b(?:lease|handle|asOf))(?:":"|:? +)([\w-]{16,})`, `[\w-]{16,}`),
	newMask(`\b(?:\d+|([0-9a-f]{12,}))\b`, `[0-9a-f]{12,}`),

	// Measured durations. A setting, such as 5m, must match.
	newMask(`\b(?:heard of for|took|clocks by) (`+duration+`)\b`, duration),
	newMask(`\b(`+duration+`) ago\b`, duration),
	newMask(`\b((?:\d+[hm])*\d+\.\d+(?:µs|ms|s))\b`, duration),

	// Positions in the log, and the results of elections.
	newMask(`\bentries (\d+ to \d+)\b`, `\d+ to \d+`),
	newMask(`\b(?:entry |term |term":)(\d+)\b`, `\d+`),
	newMask(`\b([\w-]+) leads,`, `[\w-]+`),

	newMask(`( {2,})`, ` {2,}`),
}

// varyingColumns says what a cell may hold in each column of a table whose values vary.
var varyingColumns = map[string]string{
	"ROLE": `(?:leader|voter)`, "LAG": `\d+`, "APPLIED": `\d+`, "INDEX": `\d+`, "TERM": `\d+`, "CLOCK": duration,
	"VERSION": `v?\d+\.\d+\.\d+\S*`, "MEMORY": `\d+%`, "DISK": `\d+%`, "HANDLE": `[\w-]{16,}`,
}

var (
	padding     = regexp.MustCompile(` {2,}`)
	tableHeader = regexp.MustCompile(`^[A-Z]+  [A-Z ]+$`)
	leaderRow   = regexp.MustCompile(`(?m)^\S+ {2,}leader {2,}`)
)

// matches reports whether got is the output that a page shows, apart from the values that vary between runs.
func matches(want, got string) bool {
	var header []string
	linesMatch := matchLines(want, got, func(line string) string {
		cells := padding.Split(line, -1)
		if tableHeader.MatchString(line) {
			header = slices.Clone(cells)
		}
		if len(cells) != len(header) {
			return masked(line, masks)
		}
		for i, cell := range cells {
			cells[i] = masked(cell, masks)
			value, columnVaries := varyingColumns[header[i]]
			showsValue := regexp.MustCompile(`^` + value + `$`).MatchString(cell) // Anything else, such as "-", must match.
			if columnVaries && showsValue {
				cells[i] = value
			}
		}
		return strings.Join(cells, padding.String())
	})
	// Any node may lead, but the number of leaders must be right.
	shown, printed := len(leaderRow.FindAllString(want, -1)), len(leaderRow.FindAllString(got, -1))
	ellipsisHidesLeader := shown < printed && strings.Contains(want, "...")
	leadersMatch := shown == printed || ellipsisHidesLeader
	return linesMatch && leadersMatch
}

// matchesExactly is like matches, but masks nothing except an ellipsis.
func matchesExactly(want, got string) bool {
	return matchLines(want, got, func(line string) string { return masked(line, []mask{ellipsis}) })
}

// matchLines matches got against the patterns of want's lines. An ellipsis that stands alone matches any number of lines.
func matchLines(want, got string, patternOf func(line string) string) bool {
	var b strings.Builder
	for line := range strings.Lines(want) {
		if strings.TrimSpace(line) == "..." {
			b.WriteString(`(?:.*\n)*`)
		} else {
			b.WriteString(patternOf(strings.TrimSuffix(line, "\n")) + `\n`)
		}
	}
	return regexp.MustCompile(`\A` + b.String() + `\z`).MatchString(got)
}

// masked returns a pattern that matches text literally, except where one of the masks applies.
func masked(text string, masks []mask) string {
	for _, m := range masks {
		for _, at := range m.onPage.FindAllStringSubmatchIndex(text, -1) {
			if from, to := at[2], at[3]; from >= 0 {
				return masked(text[:from], masks) + m.printed + masked(text[to:], masks)
			}
		}
	}
	return regexp.QuoteMeta(text)
}
