package server

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestOpenTelemetryVariables(t *testing.T) {
	for _, c := range []struct {
		variable, value string
		wanted, warned  bool
	}{
		{"OTEL_SDK_DISABLED", "", true, false},
		{"OTEL_SDK_DISABLED", "TRUE", false, false},
		{"OTEL_SDK_DISABLED", "false", true, false},
		{"OTEL_SDK_DISABLED", "yes", true, true},
		{"OTEL_TRACES_EXPORTER", "NONE", false, false},
		{"OTEL_TRACES_EXPORTER", "OTLP", true, false},
		{"OTEL_TRACES_EXPORTER", "zipkin, otlp", true, true},
		{"OTEL_EXPORTER_OTLP_PROTOCOL", "http/json", true, false},
		{"OTEL_EXPORTER_OTLP_PROTOCOL", "grpc", true, true},
		{"OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "grpc", true, true},
	} {
		t.Run(c.variable+"="+c.value, func(t *testing.T) {
			t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://collector.invalid:4318")
			t.Setenv(c.variable, c.value)
			var log bytes.Buffer
			wanted, err := tracesWanted(slog.New(slog.NewTextHandler(&log, nil)))
			if err != nil || wanted != c.wanted || strings.Contains(log.String(), c.variable) != c.warned {
				t.Errorf("wanted: %t, error: %v, log: %s", wanted, err, &log)
			}
		})
	}
}

func TestHarmlessMistakesKeepTracingOn(t *testing.T) {
	var exported atomic.Bool
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { exported.Store(true) }))
	defer collector.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL+" ")
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "team=shop,")
	var log bytes.Buffer
	provider := startTraces(t.Context(), "n1", "test", slog.New(slog.NewTextHandler(&log, nil)))
	if provider == nil {
		t.Fatalf("tracing is off: %s", &log)
	}
	defer stopTraces(provider)
	_, span := tracerOf(provider).Start(t.Context(), "send")
	span.End()
	if err := provider.ForceFlush(t.Context()); err != nil || !exported.Load() || !strings.Contains(log.String(), "ignoring a mistake") {
		t.Errorf("exported: %t, error: %v, log: %s", exported.Load(), err, &log)
	}
}
