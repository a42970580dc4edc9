package bench

import (
	"math"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Result holds the measurements of a run.
type Result struct {
	Mode          Mode      `json:"mode"`
	Nodes         int       `json:"nodes"`
	Queues        int       `json:"queues"`
	Clients       int       `json:"clients"`
	RatePerSecond float64   `json:"ratePerSecond,omitempty"` // the requested rate; 0 for a closed loop
	SizeBytes     int       `json:"sizeBytes"`
	Keyed         bool      `json:"keyed"`
	Groups        int       `json:"groups,omitempty"`
	Tenants       int       `json:"tenants,omitempty"`
	Publish       bool      `json:"publish,omitempty"` // whether each message was published to all queues
	Batch         int       `json:"batch,omitempty"`
	Encoding      string    `json:"encoding,omitempty"`
	StartedAt     time.Time `json:"startedAt"`
	Seconds       float64   `json:"seconds"` // the time from the end of the warm-up to the last response

	Messages            int64            `json:"messages"`
	MessagesPerSecond   float64          `json:"messagesPerSecond"`
	CopiesPerSecond     float64          `json:"copiesPerSecond,omitempty"` // set if messages were published
	Operations          int64            `json:"operations"`                // successful operations
	OperationsPerSecond float64          `json:"operationsPerSecond"`
	Failures            map[string]int64 `json:"failures"` // counts by kind of failure
	Missed              int64            `json:"missed"`   // scheduled operations that never started; in ModeWait, sent messages that were never received
	Latencies           []Latency        `json:"latencies"`
	Timeline            []Point          `json:"timeline"`
}

// Latency summarizes one latency series, in milliseconds.
type Latency struct {
	Name   string  `json:"name"`
	Count  int64   `json:"count"`
	MeanMs float64 `json:"meanMs"`
	P50Ms  float64 `json:"p50Ms"`
	P90Ms  float64 `json:"p90Ms"`
	P99Ms  float64 `json:"p99Ms"`
	P999Ms float64 `json:"p999Ms"`
	MaxMs  float64 `json:"maxMs"`

	curve []percentile
}

// percentile is one point on a latency curve.
type percentile struct{ percent, ms float64 }

// Point holds the measurements of about one second of a run.
type Point struct {
	Second            float64 `json:"second"` // the end of the interval, in seconds since the warm-up ended
	MessagesPerSecond float64 `json:"messagesPerSecond"`
	P50Ms             float64 `json:"p50Ms"`
	P99Ms             float64 `json:"p99Ms"`
	MaxMs             float64 `json:"maxMs"`
	Failures          int64   `json:"failures"`
	// OnceBegunP99Ms leaves out the time by which operations began late. Only a run at a fixed rate has it.
	OnceBegunP99Ms float64 `json:"onceBegunP99Ms,omitempty"`
}

func millis(micros int64) float64 { return float64(micros) / 1000 }

func newLatency(name string, h *hdrhistogram.Histogram) Latency {
	at := h.ValueAtPercentile
	return Latency{
		Name: name, Count: h.TotalCount(), MeanMs: math.Round(h.Mean()) / 1000, P50Ms: millis(at(50)), P90Ms: millis(at(90)),
		P99Ms: millis(at(99)), P999Ms: millis(at(99.9)), MaxMs: millis(h.Max()), curve: curveOf(h),
	}
}

// curveOf returns a histogram's latency curve. The points are evenly spaced on a logarithmic axis, on
// which the percentiles 90, 99 and 99.9 are equally far apart.
func curveOf(h *hdrhistogram.Histogram) (curve []percentile) {
	if h.TotalCount() == 0 {
		return nil
	}
	const step = 0.05
	nines := math.Log10(float64(h.TotalCount()))
	for x := 0.0; x < nines; x += step {
		p := 100 * (1 - math.Pow(10, -x))
		curve = append(curve, percentile{p, millis(h.ValueAtPercentile(p))})
	}
	return append(curve, percentile{100 * (1 - math.Pow(10, -nines)), millis(h.Max())})
}
