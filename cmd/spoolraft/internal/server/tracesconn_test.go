package server

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestExporterLeavesASilentConnection(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	connections := make(chan string, 100)
	collector := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if connections <- r.RemoteAddr; ctx.Err() == nil {
			giveUp()
			<-r.Context().Done()
		}
	}))
	collector.EnableHTTP2 = true
	collector.StartTLS()
	defer collector.Close()
	plain, err := otlptracehttp.New(t.Context(), otlptracehttp.WithEndpointURL(collector.URL), otlptracehttp.WithHTTPClient(collector.Client()),
		otlptracehttp.WithRetry(otlptracehttp.RetryConfig{}))
	if err != nil {
		t.Fatal(err)
	}
	exporter, spans := reconnecting{plain}, tracetest.SpanStubs{{Name: "send"}}.Snapshots()
	if exporter.ExportSpans(ctx, spans) == nil {
		t.Fatal("the first export succeeded")
	}
	await.Until(t, "an export succeeds", func() bool { return exporter.ExportSpans(t.Context(), spans) == nil })
	if first, second := <-connections, <-connections; first == second {
		t.Error("the exporter stayed on the silent connection")
	}
}
