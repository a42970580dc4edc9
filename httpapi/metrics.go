package httpapi

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// These are values of the metrics' "outcome" label. If a request ends with a [problem], the value comes
// from [problem.label] instead.
const (
	outcomeOK         = "ok"
	outcomeDuplicate  = "duplicate"
	outcomeEmpty      = "empty"
	outcomeClientGone = "client_gone"
	outcomeNotReady   = "not_ready"
	outcomeNoProfile  = "no_profile"
)

// latencyBuckets range from a read in memory to the longest long poll.
var latencyBuckets = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 20, 30, 60}

// requestMetrics counts requests by operation and by outcome, such as "ok" or the kind of an error.
type requestMetrics struct {
	requests   *prometheus.CounterVec
	latency    *prometheus.HistogramVec
	inFlight   prometheus.Gauge
	dedupHits  prometheus.Counter
	backupTime prometheus.Gauge
	items      *prometheus.CounterVec
	common     map[*operation]commonMetrics // not changed after New
}

// commonMetrics caches the series that most requests of an operation update.
type commonMetrics struct {
	ok      prometheus.Counter
	latency prometheus.Observer
}

func newRequestMetrics(registry *prometheus.Registry) (*requestMetrics, error) {
	m := &requestMetrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "spoolraft_http_requests_total",
			Help: "HTTP requests by operation and outcome.",
		}, []string{"operation", "outcome"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "spoolraft_http_request_duration_seconds",
			Help:    "Time from the request headers to the end of the response, including the wait of a long poll.",
			Buckets: latencyBuckets,
		}, []string{"operation"}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "spoolraft_http_requests_in_flight",
			Help: "HTTP requests being served, including long polls.",
		}),
		dedupHits: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "spoolraft_dedup_hits_total",
			Help: "Sends at this node that stored nothing because their deduplication key was already known.",
		}),
		backupTime: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "spoolraft_backup_confirmed_timestamp_seconds",
			Help: "When a backup job last told this node that a backup is stored, in Unix seconds, or 0 if none has since the node started.",
		}),
		items: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "spoolraft_http_batch_items_total",
			Help: "Items of batch requests by operation and outcome.",
		}, []string{"operation", "outcome"}),
		common: make(map[*operation]commonMetrics),
	}
	for _, collector := range []prometheus.Collector{m.requests, m.latency, m.inFlight, m.dedupHits, m.backupTime, m.items} {
		if err := registry.Register(collector); err != nil {
			return nil, err
		}
	}
	for i := range operations {
		m.add(&operations[i])
	}
	for _, op := range []*operation{&opOptions, &opNotFound, &opMethodNotAllowed} {
		m.add(op)
	}
	return m, nil
}

// add creates an operation's series for latency and for the outcome "ok". For an operation that can change
// state, it also creates the series for an unconfirmed outcome. The series start at 0, because Prometheus
// could not otherwise detect their first increase.
func (m *requestMetrics) add(op *operation) {
	if op.method != "" && op.method != http.MethodGet {
		m.requests.WithLabelValues(op.name, problemUnconfirmed.label())
	}
	if op.body == bodyBatch {
		m.items.WithLabelValues(op.name, problemUnconfirmed.label())
	}
	m.common[op] = m.seriesOf(op)
}

func (m *requestMetrics) seriesOf(op *operation) commonMetrics {
	return commonMetrics{ok: m.requests.WithLabelValues(op.name, outcomeOK), latency: m.latency.WithLabelValues(op.name)}
}

// observe counts a finished request.
func (m *requestMetrics) observe(c *request, d time.Duration) {
	common, routed := m.common[c.op]
	if !routed {
		common = m.seriesOf(c.op)
	}
	common.latency.Observe(d.Seconds())
	if outcome := c.result(); outcome == outcomeOK {
		common.ok.Inc()
	} else {
		m.requests.WithLabelValues(c.op.name, outcome).Inc()
	}
}

// result returns the outcome of a finished request.
func (c *request) result() string {
	if c.problem != nil && c.outcome != outcomeClientGone {
		return c.problem.label()
	}
	return c.outcome
}
