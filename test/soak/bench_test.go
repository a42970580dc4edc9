//go:build docker

package soak

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
)

// benchFlags has the queues of "spoolraft bench", and the flags that shape the messages of each.
var benchFlags = map[string][]string{"keyed": nil, "groups": {"--groups", "1000"}, "tenants": {"--tenants", "1000"}}

// benchResult is the part of the output of "spoolraft bench" that the test uses.
type benchResult struct {
	StartedAt          time.Time
	Operations, Missed int64
	Failures           map[string]int64
	Latencies          []struct {
		Name                string
		P50Ms, P99Ms, MaxMs float64
	}
	Timeline []struct{ Second, MessagesPerSecond, P99Ms, OnceBegunP99Ms, Failures float64 }
}

// bench runs "spoolraft bench cycle", which does not retry.
func (c *cluster) bench(args ...string) (result benchResult, err error) {
	cmd := c.command(c.current.binary, append([]string{"bench", "cycle", "--json", "--nodes", c.url(apiPort)}, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if json.Unmarshal(out, &result) != nil { // A run with failed requests still has a result.
		return result, fmt.Errorf("%v gave no result: %v\n%s", cmd, err, &stderr)
	}
	return result, nil
}

// failures returns one failure for each interval that had any.
func (r benchResult) failures() (all []failure) {
	from := r.StartedAt
	for _, p := range r.Timeline {
		to := r.StartedAt.Add(time.Duration(p.Second * float64(time.Second)))
		if p.Failures > 0 {
			all = append(all, failure{period{from, to}, fmt.Errorf("%v of %v", p.Failures, r.Failures)})
		}
		from = to
	}
	return all
}
