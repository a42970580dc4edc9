package reference

import (
	"regexp"
	"strings"
	"testing"
	"text/template"

	"go.yaml.in/yaml/v3"
)

const manualURL = "https://github.com/spoolraft/spoolraft/blob/main/docs/"

type alert struct {
	Alert, Expr string
	Labels      struct{ Severity string }
	Annotations struct {
		Summary, Description string
		Runbook              string `yaml:"runbook_url"`
	}
}

// section returns the argument of the generated section that lists the alert.
func (a alert) section() string {
	switch {
	case strings.Contains(a.Labels.Severity, "critical"):
		return "critical"
	case strings.Contains(a.Expr, "spoolraft_channel_"):
		return "channel"
	case regexp.MustCompile(`spoolraft_(spool|topic|subscri|schedule)`).MatchString(a.Expr):
		return "queue"
	}
	return "cluster"
}

var (
	label         = regexp.MustCompile(`\$labels\.(\w+)`)
	optionalLabel = regexp.MustCompile(`(?:if|with|or|eq) \$labels\.(\w+)`)
)

// example expands an annotation as Prometheus does. A label stands for itself, an optional one is absent, and a
// query finds nothing. The cluster and the spool are left out where the sentence does not need them.
func example(t *testing.T, annotation string) string {
	labels := map[string]string{}
	for _, match := range label.FindAllStringSubmatch(annotation, -1) {
		labels[match[1]] = strings.ToUpper(match[1])
	}
	for _, match := range optionalLabel.FindAllStringSubmatch(annotation, -1) {
		labels[match[1]] = ""
	}
	always := func(text string) any { return func(...any) string { return text } }
	parsed, err := template.New("").Funcs(template.FuncMap{
		"humanize": always("N"), "humanize1024": always("N "), "humanizePercentage": always("N%"), "humanizeDuration": always("DURATION"),
		"printf": always("N"), "query": always(""), "first": always(""), "value": always(""), "label": always(""),
	}).Parse(`{{ $labels := . }}{{ $value := "N" }}` + annotation)
	must(t, err)
	var text strings.Builder
	must(t, parsed.Execute(&text, labels))
	return strings.NewReplacer(" of JOB", "", " in spool SPOOL", "").Replace(text.String())
}

// TestAlerts gives each alert a heading. Its runbook_url names that heading, or a page with a longer remedy.
func TestAlerts(t *testing.T) {
	var rules struct{ Groups []struct{ Rules []alert } }
	must(t, yaml.Unmarshal([]byte(read(t, "deploy/monitoring/alerts.yml")), &rules))
	sections := map[string]string{}
	for _, group := range rules.Groups {
		for _, a := range group.Rules {
			heading := a.Alert
			remedy, isInManual := strings.CutPrefix(a.Annotations.Runbook, manualURL)
			switch {
			case remedy == "operations/monitoring.md#"+strings.ToLower(a.Alert):
			case !isInManual, strings.HasPrefix(remedy, "operations/monitoring.md"):
				t.Errorf("%s needs a runbook_url that links to its own remedy", a.Alert)
			default:
				heading = "[" + a.Alert + "](../" + remedy + ")"
			}
			summary, description := example(t, a.Annotations.Summary), example(t, a.Annotations.Description)
			sections[a.section()] += "### " + heading + "\n\n" + summary + ". " + description + "\n\n"
		}
	}
	fill(t, "alerts", func(section string) string { return sections[section] })
}
