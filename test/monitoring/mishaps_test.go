package monitoring

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// mishap is an incident that needs no cluster of its own, because its alert's labels tell it from the others.
type mishap struct {
	name   string
	alert  string
	labels string // those that lead to the cause, as PromQL matchers
	begin  func(scene)
}

var mishaps = slices.Concat(scheduleAndBackupMishaps, kafkaMishaps, requestMishaps, backlogMishaps, channelMishaps)

// Each mishap must raise an alert whose labels lead to its cause, and ordinary errors must raise none.
func TestEveryMishapRaisesItsAlert(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary and Prometheus")
	t.Parallel()
	rules, err := os.ReadFile(files + "alerts.yml")
	must(t, err)
	// Shorten the periods. TestAlerts tests the real ones.
	shortened := strings.NewReplacer(
		"waiting_seconds) > 3600", "waiting_seconds) > 1", "seconds offset 26h", "seconds offset 1s", "lag_records[5m] offset 10m", "lag_records[5m] offset 1s",
	).Replace(regexp.MustCompile(`(?m)^( +for:) .*`).ReplaceAllString(string(rules), "$1 2s"))
	impatient := filepath.Join(t.TempDir(), "alerts.yml")
	must(t, os.WriteFile(impatient, []byte(shortened), 0o600))

	const troubledJob, healthyJob = "spoolraft-troubled", "spoolraft-healthy"
	binary := parts.Build(t)
	troubled, healthy := parts.StartClusterOf(t, binary, 1, "--memory", "256MiB"), parts.StartClusterOf(t, binary, 1)
	prometheus := startPrometheus(t, testtool.Need(t, testtool.Prometheus), impatient,
		map[string][]string{troubledJob: parts.URLs(troubled), healthyJob: parts.URLs(healthy)})
	causeOrdinaryErrors(newScene(t, healthy[0], "ordinary"))
	for _, m := range mishaps {
		m.begin(newScene(t, troubled[0], m.name))
	}
	for _, m := range mishaps {
		prometheus.awaitData(t, m.name, fmt.Sprintf(`ALERTS{job=%q, alertstate="firing", alertname=%q, %s}`, troubledJob, m.alert, m.labels))
	}
	prometheus.awaitData(t, "the ordinary errors are watched",
		fmt.Sprintf(`changes(spoolraft_channel_outcomes_total{job=%q, kind="no_credentials"}[5m]) > 3`, healthyJob))
	prometheus.awaitData(t, "no alert over ordinary errors",
		fmt.Sprintf(`absent(ALERTS{job=%q, alertname=~"Spoolraft(Requests|Channel|Schedule|Backup).*"})`, healthyJob))
}

// causeOrdinaryErrors keeps making the requests that fail or store nothing in healthy use.
func causeOrdinaryErrors(s scene) {
	must(s.t, s.client.ConfirmBackup(s.t.Context()))
	s.updateQueue(client.Settings{DedupWindowSeconds: new(3600), RecvRateLimit: &onePerHour})
	_, err := s.client.PutSchedule(s.t.Context(), s.name, client.ScheduleSettings{EverySeconds: 1, Queue: "orders"})
	must(s.t, err)
	s.keepPosting(s.inSpool("/queues/orders/send"), "", "Spooler-Dedup-String: order-1")
	s.keepPosting(s.inSpool("/queues/orders/recv"), "")
	s.putChannel(`"deduplication": {"header": "Event"}`)
	s.keepPosting(s.deliveries(), "", "Event: 1")
	s.keepPosting(s.deliveries(), "", noKey) // like the first request of Basic authentication
	s.keepPosting("/login.php", "", noKey)
}

// scene is a mishap's part of a node: a spool with the queue "orders", and perhaps a channel. The spool and the
// channel have the mishap's name.
type scene struct {
	t      *testing.T
	node   *parts.Node
	name   string
	client *client.Client
}

func newScene(t *testing.T, node *parts.Node, name string) scene {
	c, err := client.New(client.Config{Nodes: []string{node.URL}, Key: "dev", Spool: name})
	must(t, err)
	_, err = c.CreateSpool(t.Context(), name, client.SpoolSettings{})
	must(t, err)
	_, err = c.CreateQueue(t.Context(), "orders", client.Settings{})
	must(t, err)
	return scene{t, node, name, c}
}

func (s scene) inSpool(path string) string { return "/v1/spools/" + s.name + path }
func (s scene) deliveries() string         { return "/v1/channels/" + s.name + "/deliver" }

func (s scene) updateQueue(settings client.Settings) {
	settings.Force = true
	_, err := s.client.UpdateQueue(s.t.Context(), "orders", settings)
	must(s.t, err)
}

func (s scene) updateSpool(settings client.SpoolSettings) {
	_, err := s.client.UpdateSpool(s.t.Context(), s.name, settings)
	must(s.t, err)
}

func (s scene) send() {
	_, err := s.client.Send(s.t.Context(), "orders", client.Message{Tenant: "acme"})
	must(s.t, err)
}

// putChannel saves a channel that enqueues to "orders", with further JSON fields.
func (s scene) putChannel(fields ...string) {
	steps := fmt.Sprintf(`"steps": [{"enqueue": {"spool": %q, "queue": "orders"}}]`, s.name)
	_, err := s.client.PutChannel(s.t.Context(), s.name, []byte("{"+strings.Join(append(fields, steps), ", ")+"}"))
	must(s.t, err)
}

// noKey is a header for [scene.post] that removes the API key.
const noKey = "Authorization: "

// post makes one request and ignores its result, as a sender without retries does.
func (s scene) post(path, body string, headers ...string) {
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.node.URL+path, strings.NewReader(body))
	if err != nil {
		s.t.Error(err)
		return
	}
	r.Header.Set("Authorization", "Bearer dev")
	for _, header := range headers {
		if name, value, _ := strings.Cut(header, ": "); value == "" {
			r.Header.Del(name)
		} else {
			r.Header.Set(name, value)
		}
	}
	if response, err := http.DefaultClient.Do(r); err == nil {
		_, _ = io.Copy(io.Discard, response.Body)
		response.Body.Close()
	}
}

func (s scene) keepPosting(path, body string, headers ...string) {
	s.repeat(func() { s.post(path, body, headers...) })
}

// repeat calls send twice a second until the test ends.
func (s scene) repeat(send func()) {
	var sender sync.WaitGroup
	s.t.Cleanup(sender.Wait)
	sender.Go(func() {
		for pace := time.Tick(500 * time.Millisecond); ; {
			send()
			select {
			case <-pace:
			case <-s.t.Context().Done():
				return
			}
		}
	})
}
