//go:build docker

package soak

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// benchFlags has the queues of "spoolraft bench", and the flags that shape the messages of each.
var benchFlags = map[string][]string{"keyed": nil, "groups": {"--groups", "1000"}, "tenants": {"--tenants", "1000"}}

// benchResult is the part of the output of "spoolraft bench" that the test uses.
type benchResult struct {
	StartedAt           time.Time
	Operations, Missed  int64
	OperationsPerSecond float64
	Failures            map[string]int64
	Latencies           []struct {
		Name                string
		P50Ms, P99Ms, MaxMs float64
	}
	Timeline []struct{ Second, MessagesPerSecond, P99Ms, OnceBegunP99Ms float64 }
}

// bench runs "spoolraft bench cycle" on the nodes that never restart, because it does not fail over.
func (c *cluster) bench(args ...string) (result benchResult, err error) {
	args = append([]string{"bench", "cycle", "--json", "--nodes", strings.Join(urls(c.steady()), ",")}, args...)
	cmd := exec.CommandContext(c.t.Context(), c.binary, args...)
	cmd.Env = append(os.Environ(), "SPOOLER_KEY="+apiKey, "SSL_CERT_FILE="+filepath.Join(c.secrets, "ca.crt"))
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if json.Unmarshal(out, &result) != nil { // A run with failed requests still has a result.
		return result, fmt.Errorf("%v gave no result: %v\n%s", cmd, err, &stderr)
	}
	return result, nil
}

// capacity returns how many messages per second a closed loop sends, receives and acknowledges.
func (c *cluster) capacity() float64 {
	result, err := c.bench("--duration", max(5*time.Second, *cycleTime/20).String())
	must(c.t, err)
	return result.OperationsPerSecond
}
