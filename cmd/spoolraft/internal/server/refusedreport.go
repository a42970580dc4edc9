package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// maxNamed limits the files and the topics that a warning names, because it travels with every ping.
const maxNamed = 3

// refusedReport publishes the queue files that a node cannot apply, as a metric and in the cluster's status.
type refusedReport struct {
	node    string
	count   prometheus.Gauge
	warning atomic.Pointer[string]
}

func newRefusedReport(node string) *refusedReport {
	return &refusedReport{node: node, count: prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "spoolraft_refused_files", Help: "The files in --queues that this node cannot apply.",
	})}
}

func (r *refusedReport) collectors() []prometheus.Collector { return []prometheus.Collector{r.count} }

// set reports the files, each with its cause, and the topics that they stop.
func (r *refusedReport) set(files []queuefile.File, causes []error, held *heldTopics) {
	var refused, dependent []string // The latter may only wait for the former, so they are named last.
	for i, file := range files {
		if text := fmt.Sprintf("%s (%v)", file.Path, causes[i]); errors.Is(causes[i], errNoTarget) {
			dependent = append(dependent, text)
		} else {
			refused = append(refused, text)
		}
	}
	warning := r.node + " cannot apply these queue files: " + firstFew(append(refused, dependent...))
	if held != nil {
		warning += ". Until that is corrected, it accepts no publish to these topics: " + firstFew(slices.Sorted(maps.Keys(*held)))
	}
	r.count.Set(float64(len(files)))
	r.warning.Store(&warning)
}

func (r *refusedReport) clear() {
	r.count.Set(0)
	r.warning.Store(nil)
}

func firstFew(names []string) string {
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return strings.Join(names, ", ")
}

// addTo adds the warning to a node's note, which is a [fileReport]. A development node's note is nil.
func (r *refusedReport) addTo(note func() string) func() string {
	if note == nil {
		note = func() string { return "" }
	}
	return func() string {
		text := r.warning.Load()
		if text == nil {
			return note()
		}
		var report fileReport
		_ = json.Unmarshal([]byte(note()), &report) // An empty note leaves it empty.
		report.Add(warning.QueueFilesRefused, *text)
		encoded, _ := json.Marshal(report) // Strings always encode.
		return string(encoded)
	}
}
