package releases

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// matches returns the distinct matches of a pattern in the release's files, apart from its Go tests.
func (r Release) matches(t *testing.T, pattern, pathspec string) []string {
	t.Helper()
	out := r.git(t, "grep", "-ohIE", "--no-line-number", "--no-column", "--no-color", pattern, r.Commit, "--", ":/"+pathspec, ":/!*_test.go")
	found := strings.FieldsFunc(out, func(c rune) bool { return c == '\n' })
	if len(found) == 0 {
		t.Fatalf("nothing in %s matches %s", pathspec, pattern)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// Each metric keeps its name, type and labels. TestMetricsReference checks the reference against what
// nodes export.
func TestMetricsAreKept(t *testing.T) {
	const page = "docs/reference/metrics.md"
	reference := current(t, page)
	var breaks []string
	for _, row := range Latest().matches(t, "^[|] `spoolraft_[^|]*[|][^|]*[|][^|]*", page) {
		name, labels := strings.Split(row, "`")[1], strings.LastIndex(row, "|")+1
		now := regexp.MustCompile(regexp.QuoteMeta(row[:labels]) + "[^|]*").FindString(reference)
		if now == "" {
			breaks = append(breaks, name+" is gone, or has another type")
			continue
		}
		for label := range strings.FieldsSeq(strings.ReplaceAll(row[labels:], ",", "")) {
			if !strings.Contains(now, label) {
				breaks = append(breaks, name+" has lost the label "+label)
			}
		}
	}
	CheckBreaks(t, "metrics", breaks)
}

// Each part of the product still names the environment variables that it read or set in the latest release.
func TestVariablesAreKept(t *testing.T) {
	const name = `(SPOOLER|SPOOLRAFT|OTEL)_[A-Z0-9_]*`
	var breaks []string
	for pathspec, pattern := range map[string]string{
		"cmd/*.go": `"` + name, "channel/*.go": `"` + name, "clients/python/src": `"` + name, "docker-compose*.yml": `[{]` + name,
		"docs/reference/configuration.md": name, // This page is generated, and has the variables that derive from flags.
	} {
		var kept []string
		inText := regexp.MustCompile(pattern)
		testtier.NeverCache()
		for path := range strings.FieldsSeq(Latest().git(t, "ls-files", "--full-name", "-co", "--exclude-standard", ":/"+pathspec)) {
			if !strings.HasSuffix(path, "_test.go") {
				kept = append(kept, inText.FindAllString(current(t, path), -1)...)
			}
		}
		for _, variable := range Latest().matches(t, pattern, pathspec) {
			if !slices.Contains(kept, variable) {
				breaks = append(breaks, fmt.Sprintf("%s is gone from %s", strings.TrimLeft(variable, `"{`), pathspec))
			}
		}
	}
	CheckBreaks(t, "variables", breaks)
}

// The chart still has and reads every value of the released chart, and accepts what remains of that chart's values.
func TestChartValuesAreKept(t *testing.T) {
	const file = "deploy/helm/values.yaml"
	r := Latest()
	parse := func(text string) (values map[string]any) {
		if err := yaml.Unmarshal([]byte(text), &values); err != nil {
			t.Fatal(err)
		}
		return values
	}
	released := parse(r.File(t, file))
	lost := removeLost(released, parse(current(t, file)))

	var templates string
	testtier.NeverCache()
	for path := range strings.FieldsSeq(r.git(t, "ls-files", "--full-name", "-co", ":/deploy/helm/templates")) {
		templates += current(t, path)
	}
	const use = `\.Values(\.[A-Za-z0-9]+)+`
	used := regexp.MustCompile(use).FindAllString(templates, -1)
	for _, value := range r.matches(t, use, "deploy/helm/templates") {
		if !slices.Contains(used, value) {
			lost = append(lost, strings.TrimPrefix(value, ".Values."))
		}
	}
	var breaks []string
	for _, name := range lost {
		breaks = append(breaks, "the value "+name+" is gone, or no template reads it")
	}
	CheckBreaks(t, "chart", breaks)

	remaining, err := yaml.Marshal(released)
	if err != nil {
		t.Fatal(err)
	}
	helm := testtool.Command(t, testtool.Helm, "template", root+"deploy/helm", "--kube-version", "1.30.0", "--values", "-", "--set", "image=spoolraft:1")
	helm.Stdin = bytes.NewReader(remaining)
	current(t, "deploy/helm/values.schema.json") // Go's test cache does not see the files that Helm reads.
	if out, err := helm.CombinedOutput(); err != nil {
		t.Errorf("the chart rejects the released values: %v\n%s", err, out)
	}
}

// removeLost removes from was the values that now lacks, and returns their paths.
func removeLost(was, now map[string]any) (lost []string) {
	for name, value := range was {
		if _, kept := now[name]; !kept {
			lost = append(lost, name)
			delete(was, name)
		} else if nested, ok := value.(map[string]any); ok {
			later, _ := now[name].(map[string]any)
			for _, path := range removeLost(nested, later) {
				lost = append(lost, name+"."+path)
			}
		}
	}
	return lost
}
