package monitoring

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// documented returns "TYPE LABEL..." for each metric in the reference.
func documented(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile("../../docs/reference/metrics.md")
	must(t, err)
	all := make(map[string]string)
	for _, row := range regexp.MustCompile("(?m)^\\| `(spoolraft_\\w+)` \\|([^|]*\\|[^|]*)\\|").FindAllStringSubmatch(string(page), -1) {
		all[row[1]] = strings.Join(regexp.MustCompile(`\w+`).FindAllString(row[2], -1), " ")
	}
	return all
}

// shapeAt is like [server.exported] for one metric, but reads a node itself, because Prometheus drops empty labels.
func shapeAt(t *testing.T, node *parts.Node, name string) string {
	response, err := http.Get(node.URL + "/metrics")
	must(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	must(t, err)
	shape := string(regexp.MustCompile("# TYPE " + name + ` (\w+)`).FindSubmatch(page)[1])
	sample := regexp.MustCompile("(?m)^" + name + "{.*}").Find(page)
	for _, label := range regexp.MustCompile(`(\w+)="`).FindAllSubmatch(sample, -1) {
		shape += " " + string(label[1])
	}
	return shape
}

// exported returns "TYPE LABEL..." for each of our metrics that Prometheus has scraped.
func (s server) exported(ctx context.Context) (map[string]string, error) {
	var metadata map[string][]struct{ Type string }
	if err := s.get(ctx, "/api/v1/metadata", &metadata); err != nil {
		return nil, err
	}
	var series []map[string]string
	if err := s.get(ctx, "/api/v1/series?match[]={job='spoolraft'}", &series); err != nil {
		return nil, err
	}
	all := make(map[string]string)
	for _, labels := range series {
		name := strings.TrimSuffix(labels["__name__"], "_count") // The _count series represents its histogram.
		if !strings.HasPrefix(name, "spoolraft_") || len(metadata[name]) == 0 {
			continue
		}
		own := slices.DeleteFunc(slices.Sorted(maps.Keys(labels)), func(l string) bool { return l == "__name__" || l == "job" || l == "instance" })
		all[name] = strings.Join(append([]string{metadata[name][0].Type}, own...), " ")
	}
	return all, nil
}

// TestMetricsReference compares the metric names, types and labels in the reference with the metrics that
// three nodes export, each in a separate cluster. The first node uses every feature, and the second has a
// stuck peer. The third has a small disk, which fills up with unconsumed messages from a topic.
func TestMetricsReference(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary and Prometheus")
	t.Parallel()
	sqsKeys := filepath.Join(t.TempDir(), "sqs.keys")
	must(t, os.WriteFile(sqsKeys, []byte(base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k1", 16)))), 0o600))
	nodes := parts.StartCluster(t, 1, "--tls", expiringCertificate(t), "--https", parts.FreeAddress(t), "--sqs", parts.FreeAddress(t), "--sqs-keys", sqsKeys)
	testtool.Need(t, testtool.Mount)
	stalled, filled, unlinked := parts.StartCluster(t, 3), parts.StartCluster(t, 1), parts.StartCluster(t, 2)
	damaged, full := parts.StartCluster(t, 1), parts.StartCluster(t, 1)
	prometheus := startPrometheus(t, testtool.Need(t, testtool.Prometheus), files+"alerts.yml", map[string][]string{"spoolraft": append(parts.URLs(nodes), stalled[0].URL, filled[0].URL, unlinked[1].URL, damaged[0].URL, full[0].URL)})
	advertiseWrongly(t, unlinked, prometheus)
	damageDirectory(t, damaged, prometheus)
	stallFollower(t, stalled, prometheus)
	fillDiskWithCopies(t, filled, prometheus)
	forgetAQueue(t, full, prometheus)
	c := clientOf(t, nodes...)
	_, err := c.UpdateSpool(t.Context(), "default", client.SpoolSettings{MaxQueues: new(int64(100))})
	must(t, err)
	_, err = c.CreateQueue(t.Context(), "keyed", client.Settings{DedupWindowSeconds: new(60)})
	must(t, err)
	_, err = c.CreateQueue(t.Context(), "unique", client.Settings{Coalesce: new("throttle"), DeadLetterQueue: new("keyed")})
	must(t, err)
	for range 256 { // enough log entries for the node to sample its state's hash
		_, err = c.Send(t.Context(), "keyed", client.Message{Key: "order-1", Tenant: "acme"})
		must(t, err)
	}
	failDeliveries(t, nodes, prometheus)
	neglectSubscribers(t, nodes, prometheus)
	breakChannels(t, nodes, prometheus)
	blockSchedule(t, nodes, prometheus)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, nodes[0].URL+"/v1/channels/degraded/deliver", strings.NewReader("12 EUR"))
	must(t, err)
	r.Header = http.Header{"Authorization": {"Bearer dev"}, "Payment": {"1"}}
	response, err := http.DefaultClient.Do(r)
	must(t, err)
	response.Body.Close()

	want := documented(t)
	var got map[string]string
	prometheus.await(t, "every documented metric", func(ctx context.Context) (err error) {
		if got, err = prometheus.exported(ctx); err != nil {
			return err
		}
		if missing := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(name string) bool { return got[name] != "" }); len(missing) > 0 {
			return fmt.Errorf("the node does not export %v", missing)
		}
		return nil
	})
	for _, name := range []string{"spoolraft_full_holder_bytes", "spoolraft_full_holder_items"} {
		got[name] = shapeAt(t, full[0], name)
	}
	for _, name := range []string{"spoolraft_schedule_blocked", "spoolraft_schedule_last_tick_timestamp_seconds", "spoolraft_schedule_ticks_total"} {
		got[name] = shapeAt(t, nodes[0], name)
	}
	for name, shape := range got {
		if want[name] != shape {
			t.Errorf("%s is exported as %q and documented as %q", name, shape, want[name])
		}
	}
}

func TestAlertsAndPanelsUseDocumentedMetrics(t *testing.T) {
	known := documented(t)
	for _, file := range []string{"alerts.yml", "dashboard.json"} {
		text, err := os.ReadFile(files + file)
		must(t, err)
		for _, name := range regexp.MustCompile(`spoolraft_\w+`).FindAllString(string(text), -1) {
			if known[strings.TrimSuffix(name, "_bucket")] == "" {
				t.Errorf("%s uses %s, which is not in the reference", file, name)
			}
		}
	}
}

func TestDashboardShowsWhatBecomesOfMessages(t *testing.T) {
	text, err := os.ReadFile(files + "dashboard.json")
	must(t, err)
	for _, event := range []string{"sent", "acked", "nacked", "expired"} {
		if name := "spoolraft_queue_" + event + "_total"; !strings.Contains(string(text), name) {
			t.Errorf("no panel shows %s", name)
		}
	}
}
