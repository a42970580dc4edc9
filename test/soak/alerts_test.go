//go:build docker

package soak

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// prometheusConfig is the manual's, except that it evaluates the rules more often.
const prometheusConfig = `
global: {evaluation_interval: 5s}
rule_files: [%q]
scrape_configs:
  - job_name: spoolraft
    scrape_interval: 5s
    scheme: https
    tls_config: {ca_file: public.crt}
    static_configs: [{targets: [%q, %q, %q]}]
`

func (c *cluster) startPrometheus() {
	values := []any{c.source("deploy/monitoring/alerts.yml")}
	for _, n := range c.nodes {
		values = append(values, n.host+apiPort)
	}
	c.prometheus = c.balancer + ":9090"
	c.launch("prometheus", testtool.Command(c.t, testtool.Prometheus, "--config.file", c.write("prometheus.yml", fmt.Sprintf(prometheusConfig, values...)),
		"--storage.tsdb.path", c.path("metrics"), "--web.listen-address", c.prometheus))
}

func (c *cluster) awaitScrapes() {
	await.UntilState(c.t, "Prometheus reads all nodes", func() (bool, error) {
		nodes, err := c.query("instance", "up == 1")
		return len(nodes) == len(c.nodes), err
	})
}

func (c *cluster) askPrometheus(path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "http://"+c.prometheus+"/api/v1/"+path, nil)
	if err != nil {
		return nil, err
	}
	return do(&http.Transport{DisableKeepAlives: true}, request)
}

// query returns the values that a label has in the result of an expression.
func (c *cluster) query(label, expression string) (values []string, err error) {
	query := url.Values{"query": {fmt.Sprintf("group by (%s) (%s)", label, expression)}}
	body, err := c.askPrometheus("query?" + query.Encode())
	if err != nil {
		return nil, err
	}
	var response struct {
		Data struct {
			Result []struct{ Metric map[string]string }
		}
	}
	err = json.Unmarshal(body, &response)
	for _, series := range response.Data.Result {
		values = append(values, series.Metric[label])
	}
	slices.Sort(values)
	return values, err
}

// alertsSince returns the names of the alerts that have had these labels at any time since then.
func (c *cluster) alertsSince(then time.Time, labels string) []string {
	names, err := c.query("alertname", fmt.Sprintf("max_over_time(ALERTS{%s}[%dms])", labels, time.Since(then).Milliseconds()+1))
	must(c.t, err)
	return names
}

// checkAlerts fails the test if the operator would have been paged, or warned of a loss.
func (c *cluster) checkAlerts(since time.Time) {
	c.awaitScrapes()
	rules, err := c.askPrometheus("rules")
	must(c.t, err)
	if failure := regexp.MustCompile(`"lastError":"[^"].*?[^\\]"`).Find(rules); failure != nil {
		c.t.Errorf("a rule cannot be evaluated, so it would never fire: %s", failure)
	}
	if critical := c.alertsSince(since, `alertstate="firing",severity="critical"`); critical != nil {
		c.t.Errorf("critical alerts have fired: %v", critical)
	}
	const groundless = `alertstate="firing",alertname=~"Spoolraft(.*Reject.*|Schedule.*|Certificate.*|FilesDiffer|ChannelRecords.*|.*DeadLetters|.*TopicUnread)"`
	if wrong := c.alertsSince(since, groundless); wrong != nil {
		c.t.Errorf("warnings have fired without a cause: %v", wrong)
	}
	c.t.Logf("warnings so far: %v", c.alertsSince(since, `alertstate="firing",severity="warning"`))
}
