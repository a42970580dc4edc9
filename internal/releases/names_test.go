package releases

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/internal/testtier"
	"github.com/spoolraft/spoolraft/internal/testtool"
)

// matches returns the distinct matches of a pattern in the release's files, apart from its Go tests.
func (r Release) matches(t *testing.T, pattern, pathspec string) []string {
	t.Helper()
	out := r.git(t, "grep", "-ohIE", "--no-line-number", "--no-column", "--no-color", pattern, r.Commit, "--", ":/"+pathspec, ":/!*_test.go")
	found := strings.FieldsFunc(out, func(c rune) bool { return c == '\n' })
	if len(found) == 0 && r == Latest() {
		t.Fatalf("nothing in %s matches %s", pathspec, pattern)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// Each metric keeps its name, type and labels. TestMetricsReference checks the reference against what
// nodes export. The first two releases had no reference, so only their alerts and dashboards count.
func TestMetricsAreKept(t *testing.T) {
	const page = "docs/reference/metrics.md"
	reference := current(t, page)
	Each(t, func(t *testing.T, r Release) {
		for _, row := range r.matches(t, "^[|] `spoolraft_[^|]*[|][^|]*[|][^|]*", page) {
			labels := strings.LastIndex(row, "|") + 1
			now := regexp.MustCompile(regexp.QuoteMeta(row[:labels]) + "[^|]*").FindString(reference)
			lost := func(label string) bool { return !strings.Contains(now, strings.Trim(label, ",")) }
			if now == "" || slices.ContainsFunc(strings.Fields(row[labels:]), lost) {
				t.Errorf("this metric is gone, has another type or has lost a label: %s", row)
			}
		}
		for _, name := range r.matches(t, "spoolraft_[a-z0-9_]+", "deploy") {
			if !strings.Contains(reference, "| `"+strings.TrimSuffix(name, "_bucket")+"` |") {
				t.Errorf("the metric %s is gone, but the release's alerts or dashboard use it", name)
			}
		}
	})
}

// Each part of the product still names the environment variables that it read or set in a release.
func TestVariablesAreKept(t *testing.T) {
	const name = `(SPOOLER|SPOOLRAFT|OTEL)_[A-Z0-9_]*`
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
		for _, r := range All() {
			for _, variable := range r.matches(t, pattern, pathspec) {
				if !slices.Contains(kept, variable) {
					t.Errorf("the variable %s of release %s is gone from %s", strings.TrimLeft(variable, `"{`), r.Name, pathspec)
				}
			}
		}
	}
}

// The chart still has and reads every value of a released chart, and accepts that chart's values file.
func TestChartValuesAreKept(t *testing.T) {
	const file = "deploy/helm/values.yaml"
	Each(t, func(t *testing.T, r Release) {
		if r != Latest() && len(r.paths(t, file)) == 0 {
			return // The release had no chart.
		}
		released := r.File(t, file)
		parse := func(text string) (values map[string]any) {
			if err := yaml.Unmarshal([]byte(text), &values); err != nil {
				t.Fatal(err)
			}
			return values
		}
		checkValues(t, "", parse(released), parse(current(t, file)))
		var templates string
		testtier.NeverCache()
		for path := range strings.FieldsSeq(r.git(t, "ls-files", "--full-name", "-co", ":/deploy/helm/templates")) {
			templates += current(t, path)
		}
		const use = `\.Values(\.[A-Za-z0-9]+)+`
		used := regexp.MustCompile(use).FindAllString(templates, -1)
		for _, value := range r.matches(t, use, "deploy/helm/templates") {
			if !slices.Contains(used, value) {
				t.Errorf("no template reads %s any more", value)
			}
		}
		helm := testtool.Command(t, testtool.Helm, "template", root+"deploy/helm", "--kube-version", "1.30.0", "--values", "-", "--set", "image=spoolraft:1")
		helm.Stdin = strings.NewReader(released)
		current(t, "deploy/helm/values.schema.json") // Go's test cache does not see the files that Helm reads.
		if out, err := helm.CombinedOutput(); err != nil {
			t.Errorf("the chart rejects the released values: %v\n%s", err, out)
		}
	})
}

func checkValues(t *testing.T, prefix string, was, now map[string]any) {
	t.Helper()
	for name, value := range was {
		if _, kept := now[name]; !kept {
			t.Errorf("the chart value %s%s is gone", prefix, name)
		} else if nested, ok := value.(map[string]any); ok {
			later, _ := now[name].(map[string]any)
			checkValues(t, prefix+name+".", nested, later)
		}
	}
}
