package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/parts"
)

// server is a running Prometheus.
type server struct{ url, dir string }

func (s server) targetsFile(job string) string { return filepath.Join(s.dir, job+".targets.yml") }

// setTargets sets the nodes that service discovery finds for a job.
func (s server) setTargets(t *testing.T, job string, nodes []string) {
	targets := strings.ReplaceAll(strings.Join(nodes, ", "), "http://", "")
	must(t, os.WriteFile(s.targetsFile(job), fmt.Appendf(nil, "- {labels: {job: %s}, targets: [%s]}", job, targets), 0o600))
}

// startPrometheus starts a Prometheus that scrapes the nodes of each job and evaluates a rule
// file.
func startPrometheus(t *testing.T, binary, rules string, jobs map[string][]string) server {
	t.Helper()
	rules, err := filepath.Abs(rules)
	if err != nil {
		t.Fatal(err)
	}
	seconds := 1 + len(jobs)/8 // Scraping dozens of nodes each second fills a core, and the scrapes then time out.
	config := fmt.Sprintf(`
global: {scrape_interval: %ds, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs:
`, seconds, rules)
	address, dir := parts.FreeAddress(t), t.TempDir()
	s := server{"http://" + address, dir}
	config += fmt.Sprintf("- {job_name: all, file_sd_configs: [{files: [%q], refresh_interval: 5s}]}\n", s.targetsFile("*"))
	for job, nodes := range jobs {
		s.setTargets(t, job, nodes)
	}
	path := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	process := exec.Command(binary, "--config.file", path, "--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address, "--log.level", "warn")
	process.Stdout, process.Stderr = t.Output(), t.Output()
	parts.Launch(t, process)
	return s
}

// waitLimit bounds the wait for anything that must eventually happen.
const waitLimit = 2 * time.Minute

// await calls ask until it returns nil.
func (s server) await(t *testing.T, what string, ask func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	var last error
	for {
		err := ask(ctx)
		if err == nil {
			return
		}
		if last == nil || ctx.Err() == nil { // Keep the previous error if the deadline interrupted this attempt.
			last = err
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			t.Fatalf("%s: %v", what, last)
		}
	}
}

func (s server) get(ctx context.Context, path string, data any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		return fmt.Errorf("%s: %w", response.Status, err)
	}
	if answer.Error != "" {
		return fmt.Errorf("%s: %s", response.Status, answer.Error)
	}
	return nil
}

// awaitData waits until a query returns a number.
func (s server) awaitData(t *testing.T, what, expr string) {
	t.Helper()
	s.await(t, what+": "+expr, func(ctx context.Context) error {
		var data struct {
			Result []struct{ Value [2]any } // time and value
		}
		if err := s.get(ctx, "/api/v1/query?query="+url.QueryEscape(expr), &data); err != nil {
			return err
		}
		for _, series := range data.Result {
			if series.Value[1] != "NaN" {
				return nil
			}
		}
		return fmt.Errorf("no data in %d series", len(data.Result))
	})
}

// evaluated returns an error if any alert rule has not been evaluated yet, or failed to
// evaluate.
func (s server) evaluated(ctx context.Context) error {
	var data struct {
		Groups []struct {
			Rules []struct{ Name, Health, LastError string }
		}
	}
	if err := s.get(ctx, "/api/v1/rules", &data); err != nil {
		return err
	}
	rules := 0
	for _, group := range data.Groups {
		for _, rule := range group.Rules {
			if rule.Health != "ok" {
				return fmt.Errorf("%s is %s: %s", rule.Name, rule.Health, rule.LastError)
			}
			rules++
		}
	}
	if rules == 0 {
		return fmt.Errorf("there are none")
	}
	return nil
}
