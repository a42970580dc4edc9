package httpapi

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestMetrics(t *testing.T) {
	registry := prometheus.NewRegistry()
	s := newTestServer(t, newLocalBroker(), func(c *Config) { c.Metrics = registry })
	newQueue(t, s, `{"dedupWindowSeconds":60}`)
	do(s, "POST", testQueue+"/send", "", headerDedupString, "k")
	do(s, "POST", testQueue+"/send", "", headerDedupString, "k")
	do(s, "POST", testQueue+"/send", "", headerDedupString, "")
	lease := recv(t, s).lease
	do(s, "POST", testQueue+"/recv?waitSeconds=0", "")
	do(s, "POST", spoolURL+"/ack-and-send", "", headerLease, lease, headerQueue, "orders", headerDedupString, "k")
	do(s, "POST", "/v1/spools/a.b/whatever", "")
	for label, want := range map[[2]string]float64{
		{"send", "ok"}: 1, {"send", "duplicate"}: 1, {"send", "bad_request"}: 1, {"receive", "ok"}: 1, {"receive", "empty"}: 1,
		{"ack_and_send", "dedup_claimed"}: 1, {"not_found", "path_not_found"}: 1, {"queue_create", "ok"}: 1,
	} {
		if got := testutil.ToFloat64(s.metrics.requests.WithLabelValues(label[0], label[1])); got != want {
			t.Errorf("%v: %v", label, got)
		}
	}
	if got := testutil.ToFloat64(s.metrics.dedupHits); got != 2 {
		t.Errorf("%v dedup hits", got)
	}
	if got := testutil.ToFloat64(s.metrics.inFlight); got != 0 {
		t.Errorf("%v in flight", got)
	}
	page := do(s, "GET", "/metrics", "", "Authorization", "").Body.String()
	for _, line := range []string{
		`spoolraft_http_requests_total{operation="send",outcome="duplicate"} 1`,
		`spoolraft_http_request_duration_seconds_count{operation="send"} 3`,
		`spoolraft_http_requests_in_flight 1`,
	} {
		if !strings.Contains(page, line) {
			t.Errorf("%s is missing", line)
		}
	}
	if strings.Contains(page, "whatever") || strings.Contains(page, "orders") {
		t.Error("a label holds what a client sent")
	}
	if problems, err := testutil.GatherAndLint(registry); err != nil || len(problems) > 0 {
		t.Errorf("%v %v", problems, err)
	}
	if _, err := New(Config{Broker: &fakeBroker{}, AnyKey: true, Metrics: registry}); err == nil {
		t.Error("a registry was taken twice")
	}
}

func TestAPendingUpgradeCountsAsUnavailable(t *testing.T) {
	s := newTestServer(t, &fakeBroker{err: &fsm.BehindError{Nodes: []string{"n2"}}})
	wantProblem(t, do(s, "POST", testQueue+"/send", ""), 503, "upgrade_pending")
	const want = `spoolraft_http_requests_total{operation="send",outcome="unavailable"} 1`
	if page := do(s, "GET", "/metrics", "").Body.String(); !strings.Contains(page, want) {
		t.Errorf("the metrics lack %s:\n%s", want, page)
	}
}

func TestUnknownOutcomesBeginAtZero(t *testing.T) {
	page := do(newTestServer(t, &fakeBroker{}), "GET", "/metrics", "").Body.String()
	if want := `spoolraft_http_requests_total{operation="send",outcome="operation_unconfirmed"} 0`; !strings.Contains(page, want) {
		t.Errorf("no %s", want)
	}
}

// TestMetricsPageIsShared checks that many requests for the metrics page cost little more than one
// request. This matters because the page needs no API key. The test also checks that no request gets a
// page that was rendered before the request arrived.
func TestMetricsPageIsShared(t *testing.T) {
	made := 0
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "made", Help: "Pages."}, func() float64 { made++; return float64(made) }))
	page := newMetricsPage(registry, "identity")
	asked := time.Now()
	get := func() *recordedResponse {
		answer, err := page.since(t.Context(), asked)
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	first, begun := get(), page.begun
	if second := get(); second != first || !strings.Contains(first.body.String(), "\nmade 1\n") {
		t.Errorf("two calls of one moment get two pages: %s", second.body.String())
	}
	asked = time.Now()
	if later := get(); !strings.Contains(later.body.String(), "\nmade 2\n") || page.begun.Sub(begun) < metricsInterval {
		t.Errorf("a later call, %v after the first page: %s", page.begun.Sub(begun), later.body.String())
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := page.since(ctx, time.Now()); err == nil {
		t.Error("a client that has gone is waited for")
	}
}

// TestMetricsWithoutNames checks that [Config.Nameless] hides the names of spools, queues and channels.
func TestMetricsWithoutNames(t *testing.T) {
	registry := prometheus.NewRegistry()
	for _, label := range []string{"queue", "state"} {
		v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "by_" + label, Help: "Some."}, []string{"node", label})
		v.WithLabelValues("n1", "secret").Set(1)
		registry.MustRegister(v)
	}
	for _, nameless := range []bool{false, true} {
		var from prometheus.Gatherer = registry
		if nameless {
			from = withoutNames(registry)
		}
		page, err := newMetricsPage(from, "identity").since(t.Context(), time.Now())
		if text := page.body.String(); err != nil || strings.Contains(text, "by_queue") == nameless || !strings.Contains(text, "by_state") {
			t.Errorf("without names %v: %s %v", nameless, text, err)
		}
	}
}

// With [Config.Nameless], the series of different spools and channels are merged instead of dropped, so
// that alerts still work. This test checks the merged values.
func TestHiddenNamesKeepTheSeriesOfAlerts(t *testing.T) {
	registry := prometheus.NewRegistry()
	for name, help := range map[string]string{"messages": "Messages.", "waiting_seconds": "A time.", "used_ratio": "A fraction.", "degraded": "1 if it is."} {
		v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"spool", "state"})
		v.WithLabelValues("secret-a", "failed").Set(1)
		v.WithLabelValues("secret-b", "failed").Set(1)
		v.WithLabelValues("secret-c", "failed").Set(0)
		v.WithLabelValues("secret-b", "visible").Set(7)
		registry.MustRegister(v)
	}
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "deleted_total", Help: "Records."}, []string{"channel"})
	subscribers := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "spoolraft_subscriber_used_ratio", Help: "A fraction."}, []string{"queue"})
	subscribers.WithLabelValues("secret-a").Set(0.25)
	subscribers.WithLabelValues("secret-b").Set(0.5)
	registry.MustRegister(counter, subscribers)
	s := newTestServer(t, &fakeBroker{}, func(c *Config) { c.Metrics, c.Nameless = registry, true })
	want := func(lines ...string) {
		t.Helper()
		s.openMetrics.plain.begun = time.Time{} // Reset the time of the last rendering, so that the next request does not wait for metricsInterval.
		page := do(s, "GET", "/metrics", "").Body.String()
		for _, line := range lines {
			if !strings.Contains(page, "\n"+line+"\n") || strings.Contains(page, "secret-") {
				t.Fatalf("the page lacks %s or reveals a name:\n%s", line, page)
			}
		}
	}
	counter.WithLabelValues("secret-a").Add(5)
	counter.WithLabelValues("secret-b").Add(3)
	want(`messages{spool="(hidden)",state="failed"} 2`, `messages{spool="(hidden)",state="visible"} 7`, `deleted_total{channel="(hidden)"} 8`,
		`waiting_seconds{spool="(hidden)",state="failed"} 1`, `used_ratio{spool="(hidden)",state="failed"} 1`, `degraded{spool="(hidden)",state="failed"} 1`)
	counter.DeleteLabelValues("secret-a")
	counter.WithLabelValues("secret-b").Add(1)
	want(`deleted_total{channel="(hidden)"} 9`, `spoolraft_subscriber_used_ratio{queue="(hidden)"} 0.5`)
}

// TestMetricsAreCompressed checks that a client that accepts gzip gets it.
func TestMetricsAreCompressed(t *testing.T) {
	s := newTestServer(t, &fakeBroker{})
	w := do(s, "GET", "/metrics", "", "Accept-Encoding", "gzip")
	text, err := gzip.NewReader(w.Body)
	if err != nil || w.Header().Get("Content-Encoding") != "gzip" {
		t.Fatalf("%v, %v", w.Header(), err)
	}
	if page, err := io.ReadAll(text); err != nil || !strings.Contains(string(page), "\nspoolraft_http_requests_in_flight 1\n") {
		t.Errorf("%s, %v", page, err)
	}
}

func TestWaitingCountsAsInFlight(t *testing.T) {
	b := &fakeBroker{}
	s := newTestServer(t, b)
	b.onReceive = func() (fsm.Result, error) {
		if got := testutil.ToFloat64(s.metrics.inFlight); got != 1 {
			t.Errorf("%v in flight", got)
		}
		return fsm.Result{Code: fsm.CodeEmpty}, nil
	}
	wantStatus(t, do(s, "POST", testQueue+"/recv?waitSeconds=0", ""), 204)
}

func TestHealthAndReady(t *testing.T) {
	b := &fakeBroker{}
	s := newTestServer(t, b)
	w := do(s, "GET", "/healthz", "")
	wantStatus(t, w, 200)
	if got := fields(t, w); got["status"] != "ok" || got["version"] != "test" {
		t.Errorf("%v", got)
	}
	w = do(s, "GET", "/readyz", "")
	wantStatus(t, w, 200)
	if got := fields(t, w); got["ready"] != true || got["reason"] != nil {
		t.Errorf("%v", got)
	}
	b.notReady = errors.New("no leader is known")
	w = do(s, "GET", "/readyz", "")
	wantStatus(t, w, 503)
	if got := fields(t, w); got["ready"] != false || got["reason"] != "no leader is known" || w.Header().Get("Retry-After") == "" {
		t.Errorf("%v", got)
	}
	wantStatus(t, do(s, "GET", "/healthz", ""), 200)
	for _, path := range []string{"/healthz", "/metrics", "/openapi.yaml"} {
		wantStatus(t, do(s, "HEAD", path, ""), 200)
	}
}
