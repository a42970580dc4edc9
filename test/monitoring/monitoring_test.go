package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const files = "../../deploy/monitoring/"

func TestAlerts(t *testing.T) {
	testtier.Need(t, testtier.All, "needs Prometheus")
	t.Parallel()
	promtool := testtool.Need(t, testtool.Promtool)
	for _, args := range [][]string{{"check", "rules", files + "alerts.yml"}, {"test", "rules", files + "alerts_test.yml", files + "alerts_hours_test.yml", files + "alerts_day_test.yml", files + "alerts_outages_test.yml", files + "alerts_losses_test.yml"}} {
		if out, err := exec.Command(promtool, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}

func TestEveryPanelHasDataAndEveryAlertEvaluates(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary and Prometheus")
	t.Parallel()
	nodes := parts.StartCluster(t, 3)
	prometheus := startPrometheus(t, testtool.Need(t, testtool.Prometheus), files+"alerts.yml", map[string][]string{"spoolraft": parts.URLs(nodes)})
	since := time.Now()
	c, err := client.New(client.Config{Nodes: parts.URLs(nodes), Key: "dev"})
	if err != nil {
		t.Fatal(err)
	}
	readFaultyTopic(t, c)
	go load(t.Context(), c, parts.URLs(nodes))

	all := panels(t)
	for _, p := range all {
		if len(p.Targets) == 0 {
			t.Errorf("the panel %q has no query", p.Title)
		}
		for _, target := range p.Targets {
			prometheus.awaitData(t, p.Title, target.Expr)
		}
	}
	prometheus.await(t, "the alerts", prometheus.evaluated)
	prometheus.awaitData(t, "an alert over what the load leaves behind", `ALERTS{alertname="SpoolraftMessagesFailed", spool="default", queue="orders"}`)

	now, err := c.Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// If no leader is known at the moment, kill any node.
	nodes[max(0, slices.IndexFunc(nodes, func(n *parts.Node) bool { return n.Name == now.Leader }))].Kill()
	prometheus.awaitData(t, "another node leads for a while, and misses the first",
		"spoolraft_member_reachable == 0 and on (instance) min_over_time(spoolraft_raft_is_leader[10s]) == 1")
	prometheus.awaitData(t, "an alert over the lost node", `ALERTS{alertname="SpoolraftNodeLost"}`)
	draw(t, prometheus, all, since)
}

// load generates every kind of activity that the dashboard shows, until the test ends.
func load(ctx context.Context, c *client.Client, nodes []string) {
	const queue, channel = "orders", "payments"
	_, _ = c.CreateQueue(ctx, queue, client.Settings{DedupWindowSeconds: new(3600), MaxRetries: new(0)})
	_, _ = c.PutChannel(ctx, channel, json.RawMessage(`{"deduplication": {"header": "Payment"}, "steps": [{"enqueue": {"queue": "orders"}}]}`))
	deliver := func(node, key string) {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, node+"/v1/channels/"+channel+"/deliver", strings.NewReader("12 EUR"))
		if err != nil {
			panic(err)
		}
		r.Header.Set("Authorization", "Bearer dev")
		r.Header.Set("Payment", key)
		if answer, err := http.DefaultClient.Do(r); err == nil {
			answer.Body.Close()
		}
	}
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		key := fmt.Sprint("order-", i)
		for range 2 { // Send twice, like a producer that lost the first response.
			_, _ = c.Send(ctx, queue, client.Message{Payload: []byte("two lamps"), Key: key})
			deliver(nodes[i%len(nodes)], key)
		}
		_, _ = c.SendBatch(ctx, "missing", []client.Message{{Payload: []byte("refused")}})
		if d, err := c.Receive(ctx, queue, 0); err == nil && d != nil {
			switch {
			case i%20 == 0:
				_ = c.Nack(ctx, d.Lease)
			case i%4 != 0:
				_ = c.Ack(ctx, d.Lease)
			}
		}
		select {
		case <-pace.C:
		case <-ctx.Done():
		}
	}
}

// panels returns the dashboard's panels, with variables substituted as Grafana does.
func panels(t *testing.T) []panel {
	t.Helper()
	data, err := os.ReadFile(files + "dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$job", "spoolraft", "$__rate_interval", "4s")
	var dashboard struct{ Panels []panel }
	if err := json.Unmarshal([]byte(variables.Replace(string(data))), &dashboard); err != nil {
		t.Fatal(err)
	}
	if len(dashboard.Panels) == 0 {
		t.Fatal("the dashboard has no panels")
	}
	return dashboard.Panels
}
