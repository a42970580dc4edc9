package server

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/internal/warning"
)

// maxNamed limits the files that a warning names, because it travels with every ping.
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

// refusedFile is a file with the cause of its first refusal.
type refusedFile struct {
	path  string
	cause error
}

// set replaces the reported files.
func (r *refusedReport) set(files []refusedFile) {
	r.count.Set(float64(len(files)))
	if len(files) == 0 {
		r.warning.Store(nil)
		return
	}
	var named []string
	for _, file := range files {
		named = append(named, fmt.Sprintf("%s (%v)", file.path, file.cause))
	}
	r.warning.Store(new(r.node + " cannot apply these queue files: " + firstFew(named)))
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
