package monitoring

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// failure is a row of failures.md.
type failure struct {
	way, incident string
	result        string // the alert, or the reason why there is no incident
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func failures(t *testing.T) (all []failure) {
	for _, row := range regexp.MustCompile(`(?m)^\|.*`).FindAllString(readText(t, "failures.md"), -1)[2:] {
		cells := strings.Split(row, "|")
		if len(cells) != 6 {
			t.Fatalf("this row does not have four cells: %s", row)
		}
		cell := func(i int) string { return strings.Trim(cells[i], " `") }
		all = append(all, failure{cell(2), cell(3), cell(4)})
	}
	return all
}

// checkTableOfFailures checks that each row has a reason, or an incident whose test waits for the row's alert.
func checkTableOfFailures(t *testing.T, incidents []incident) {
	awaited := map[string][]string{}
	for _, i := range incidents {
		awaited[i.job] = i.alerts
	}
	for _, m := range mishaps {
		awaited[m.name] = []string{m.alert}
	}
	reason := regexp.MustCompile(`^(Unseen|Ambiguous): .+\.$`)
	for _, f := range failures(t) {
		explained := f.incident == "" && reason.MatchString(f.result)
		if !explained && !slices.Contains(awaited[f.incident], f.result) {
			t.Errorf("failures.md has neither a reason nor an incident that raises %q for: %s", f.result, f.way)
		}
	}
}

func TestTableOfFailuresHasEveryErrorAndMishap(t *testing.T) {
	page, rows := readText(t, "failures.md"), failures(t)
	kinds := regexp.MustCompile("(?m)^\\| \\d\\w\\w \\| (`\\w+`)").FindAllStringSubmatch(readText(t, "../../docs/reference/errors.md"), -1)
	if len(kinds) == 0 {
		t.Fatal("the reference has no errors")
	}
	for _, kind := range kinds {
		if !strings.Contains(page, kind[1]) {
			t.Errorf("failures.md does not say whether the error %s stops messages", kind[1])
		}
	}
	for _, m := range mishaps {
		if !slices.ContainsFunc(rows, func(f failure) bool { return f.incident == m.name && f.result == m.alert }) {
			t.Errorf("failures.md has no row for %s with %s", m.name, m.alert)
		}
	}
}
