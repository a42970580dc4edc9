package bench

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

//go:embed page.html
var pageText string

var pageTemplate = template.Must(template.New("page").Funcs(template.FuncMap{
	"whole": func(v float64) string { return thousands(int64(v)) },
	"count": thousands,
	"ms":    readable,
	"px":    func(v float64) string { return fmt.Sprintf("%.1f", v) },
}).Parse(pageText))

// WritePage writes the result as a self-contained HTML page.
func (r *Result) WritePage(w io.Writer) error {
	return pageTemplate.Execute(w, struct {
		*Result
		Charts []chart
	}{r, []chart{latencyChart(r.Latencies), rateChart(r.Timeline), timeChart(r.Timeline)}})
}

// WriteText writes a readable summary of the result.
func (r *Result) WriteText(w io.Writer) error {
	fmt.Fprintf(w, "%s\n%s\n\n", r.Subject(), r.HowMeasured())
	fmt.Fprintf(w, "%s messages/s", thousands(int64(r.MessagesPerSecond)))
	if r.Batch > 0 {
		fmt.Fprintf(w, " in %s calls/s", thousands(int64(r.OperationsPerSecond)))
	}
	if r.Publish {
		fmt.Fprintf(w, ", stored as %s copies/s", thousands(int64(r.CopiesPerSecond)))
	}
	fmt.Fprintf(w, " (%s in %.1f s)\n\n", thousands(r.Messages), r.Seconds)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "LATENCY, ms\tP50\tP90\tP99\tP99.9\tMAX\tCOUNT")
	for _, l := range r.Latencies {
		fmt.Fprintln(t, strings.Join([]string{
			l.Name, readable(l.P50Ms), readable(l.P90Ms), readable(l.P99Ms), readable(l.P999Ms), readable(l.MaxMs), thousands(l.Count),
		}, "\t"))
	}
	if len(r.Failures) > 0 {
		fmt.Fprintln(t, "\nFAILURES\t")
	}
	for _, kind := range slices.Sorted(maps.Keys(r.Failures)) {
		fmt.Fprintf(t, "%s\t%s\n", kind, thousands(r.Failures[kind]))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if warning := r.Warning(); warning != "" {
		_, err := fmt.Fprintf(w, "\n%s\n", warning)
		return err
	}
	return nil
}

// Subject describes the workload in one line.
func (r *Result) Subject() string {
	keyed := "without keys"
	if r.Keyed {
		keyed = "keyed"
	}
	parts := []string{string(r.Mode)}
	if r.Batch > 0 {
		parts[0] += fmt.Sprintf(" of %d, %s", r.Batch, r.Encoding)
	}
	if r.Groups > 0 {
		parts = append(parts, plural(r.Groups, "group"))
	}
	if r.Tenants > 0 {
		parts = append(parts, plural(r.Tenants, "tenant"))
	}
	if r.Publish {
		parts = append(parts, "published to every queue")
	}
	return strings.Join(append(parts,
		plural(r.Clients, "client"), fmt.Sprintf("%d bytes, %s", r.SizeBytes, keyed), plural(r.Nodes, "node"), plural(r.Queues, "queue")), " · ")
}

// HowMeasured explains how the latencies were measured.
func (r *Result) HowMeasured() string {
	switch {
	case r.RatePerSecond == 0:
		return "Closed loop: each client waits for a response before it sends the next request."
	case r.Mode == ModeWait:
		return fmt.Sprintf("%s messages per second were scheduled; latency is measured from the scheduled time to the receipt.", plain(r.RatePerSecond))
	default:
		return fmt.Sprintf("Open loop: %s operations per second were scheduled; latency is measured from the scheduled time.", plain(r.RatePerSecond))
	}
}

// Warning explains why the figures are unreliable, or returns "" if they are sound.
func (r *Result) Warning() string {
	switch {
	case r.Operations == 0:
		return "No operation succeeded."
	case r.Missed == 0:
		return ""
	case r.Mode == ModeWait:
		return fmt.Sprintf("%s that were sent were not received and acked within %d s of the end.", plural64(r.Missed, "message"), int(grace.Seconds()))
	default:
		return fmt.Sprintf("%s could not be started, because the cluster cannot sustain this rate with these clients. The latencies exclude them.", plural64(r.Missed, "operation"))
	}
}

func plural(n int, what string) string { return plural64(int64(n), what) }

func plural64(n int64, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return thousands(n) + " " + what + "s"
}

// readable formats milliseconds with about three significant digits.
func readable(ms float64) string {
	switch {
	case ms >= 99.95:
		return thousands(int64(ms + 0.5))
	case ms >= 9.995:
		return fmt.Sprintf("%.1f", ms)
	default:
		return fmt.Sprintf("%.2f", ms)
	}
}
