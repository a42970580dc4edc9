package httpapi

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// hiddenName replaces a user-chosen name in a metric label. It is not a valid name, so it cannot be
// confused with a real one.
const hiddenName = "(hidden)"

var (
	nameLabels = []string{"spool", "channel", "schedule", "queue", "topic"}
	// Hiding the names in labels normally merges the series that differ only in those names. Series that have
	// one of the partialLabels are omitted instead: only a limited number of queues and topics get their own
	// series, so a sum over them could be incomplete. The alertMetrics are merged despite having such a label,
	// so that the alerts on them still fire.
	partialLabels = []string{"queue", "topic"}
	alertMetrics  = []string{
		"spoolraft_subscription_skipped_total", "spoolraft_subscription_dead_lettered_total", "spoolraft_topic_unrouted_total",
		"spoolraft_topic_evicted_total", "spoolraft_subscriber_used_ratio", "spoolraft_subscriber_node_ratio",
	}
)

// nameless is a [prometheus.Gatherer] that hides the names that users have chosen. Series that
// differ only in those names become one series.
type nameless struct {
	from        prometheus.Gatherer
	labels      []string // the labels whose values are hidden
	placeholder string

	mu sync.Mutex
	// A merged counter is the sum of the increases of the original series, so that it does not fall
	// when one of them disappears. The map parts holds the last value of each original series, and
	// totals holds the merged counters. Both are keyed by the metric's name and labels.
	parts, totals map[string]float64
}

func withoutNames(from prometheus.Gatherer) prometheus.Gatherer {
	return &nameless{from: from, labels: nameLabels, placeholder: hiddenName, totals: make(map[string]float64)}
}

// withoutCustomers hides the names of schedules, which are often those of customers. An empty label is what the schedules
// of a spool have anyway if they are too many.
func withoutCustomers(from prometheus.Gatherer) prometheus.Gatherer {
	return &nameless{from: from, labels: []string{"schedule"}, totals: make(map[string]float64)}
}

// Gather implements [prometheus.Gatherer].
func (n *nameless) Gather() ([]*dto.MetricFamily, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	families, err := n.from.Gather()
	families = slices.DeleteFunc(families, func(f *dto.MetricFamily) bool {
		mergeable := f.GetType() == dto.MetricType_GAUGE || f.GetType() == dto.MetricType_COUNTER
		isPartial := hasLabel(f, partialLabels) && !slices.Contains(alertMetrics, f.GetName())
		return hasLabel(f, n.labels) && (isPartial || !mergeable)
	})
	before := n.parts
	n.parts = make(map[string]float64, len(before))
	for _, f := range families {
		if hasLabel(f, n.labels) {
			n.merge(f, before)
		}
	}
	return families, err
}

func hasLabel(f *dto.MetricFamily, names []string) bool {
	return slices.ContainsFunc(f.GetMetric()[0].GetLabel(), func(l *dto.LabelPair) bool { return slices.Contains(names, l.GetName()) })
}

// merge replaces the values of the hidden labels with the placeholder, in a family of gauges or
// counters. It then combines the series whose labels have become equal. The "before" parameter holds the
// values that the counters had in the previous Gather.
func (n *nameless) merge(f *dto.MetricFamily, before map[string]float64) {
	parts, merged := f.Metric, make(map[string]*dto.Metric)
	f.Metric = nil
	for _, part := range parts {
		labels := slices.Clone(part.Label) // The collector owns the original.
		for i, l := range labels {
			if slices.Contains(n.labels, l.GetName()) {
				labels[i] = &dto.LabelPair{Name: l.Name, Value: &n.placeholder}
			}
		}
		id := seriesID(f, labels)
		m := merged[id]
		if m == nil {
			m = &dto.Metric{Label: labels}
			merged[id], f.Metric = m, append(f.Metric, m)
		}
		switch value, soFar := part.GetGauge().GetValue(), m.GetGauge().GetValue(); {
		case part.Counter != nil:
			n.totals[id] += n.increase(seriesID(f, part.Label), part.Counter.GetValue(), before)
			m.Counter = &dto.Counter{Value: new(n.totals[id])}
		case isAmount(f):
			m.Gauge = &dto.Gauge{Value: new(soFar + value)}
		default:
			m.Gauge = &dto.Gauge{Value: new(max(soFar, value))}
		}
	}
}

// increase records the current value of the counter series id, and returns how much the counter has grown
// since the previous Gather. The argument before holds the values from that Gather.
func (n *nameless) increase(id string, value float64, before map[string]float64) float64 {
	n.parts[id] = value
	if value < before[id] { // The counter has restarted.
		return value
	}
	return value - before[id]
}

// isAmount reports whether a gauge's values are added when several of its series are merged into one. For
// times, ratios and flags, the merged series takes the maximum instead. A flag is recognized by its help
// text, which begins with "1 if" or "1 while".
func isAmount(f *dto.MetricFamily) bool {
	return !strings.HasSuffix(f.GetName(), "_seconds") && !strings.HasSuffix(f.GetName(), "_ratio") && !strings.HasPrefix(f.GetHelp(), "1 ")
}

func seriesID(f *dto.MetricFamily, labels []*dto.LabelPair) string {
	id := f.GetName()
	for _, l := range labels {
		id += fmt.Sprintf(" %q", l.GetValue())
	}
	return id
}
