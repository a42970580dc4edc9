package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http/httptrace"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.45.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/internal/throttle"
)

const (
	// flushTimeout limits how long the shutdown waits to export the last spans.
	flushTimeout = 3 * time.Second
	// lostSpansLogEvery is the minimum interval between log lines about lost spans.
	lostSpansLogEvery = time.Minute
)

// tracesWanted reports whether the standard OpenTelemetry environment variables enable tracing. Variables
// that do not affect this decision are left to the exporter and the SDK. As the OpenTelemetry
// specification requires, values are case-insensitive, and an unsupported value is ignored with a warning.
func tracesWanted(logger *slog.Logger) (bool, error) {
	endpoint := cmp.Or(strings.TrimSpace(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")), strings.TrimSpace(os.Getenv("OTEL_EXPORTER_OTLP_ENDPOINT")))
	if endpoint == "" ||
		slices.Contains(otelValues(logger, "OTEL_SDK_DISABLED", "false", "true"), "true") ||
		slices.Equal(otelValues(logger, "OTEL_TRACES_EXPORTER", "otlp", "none"), []string{"none"}) {
		return false, nil
	}
	protocol := "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"
	if os.Getenv(protocol) == "" {
		protocol = "OTEL_EXPORTER_OTLP_PROTOCOL"
	}
	otelValues(logger, protocol, "http/protobuf", "http/json")
	if u, err := url.Parse(endpoint); err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return false, errors.New("the OTLP endpoint in the environment must be a URL like http://127.0.0.1:4318")
	}
	return true, nil
}

// otelValues parses an environment variable as a comma-separated list. It returns the supported values,
// and logs a warning for each unsupported one. The warning names supported[0] as the default.
func otelValues(logger *slog.Logger, variable string, supported ...string) (values []string) {
	for value := range strings.SplitSeq(strings.ToLower(os.Getenv(variable)), ",") {
		if value = strings.TrimSpace(value); slices.Contains(supported, value) {
			values = append(values, value)
		} else if value != "" {
			logger.Warn("ignoring an unsupported value of an OpenTelemetry variable", "variable", variable, "value", value, "default", supported[0])
		}
	}
	return values
}

// startTraces starts exporting spans if the environment enables tracing, and otherwise returns
// nil. An invalid configuration turns tracing off rather than stopping the node.
func startTraces(ctx context.Context, nodeID, version string, logger *slog.Logger) *sdktrace.TracerProvider {
	wanted, err := tracesWanted(logger)
	if err == nil && !wanted {
		return nil
	}
	var provider *sdktrace.TracerProvider
	if err == nil {
		otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
			logger.Warn("ignoring a mistake in an OpenTelemetry variable", "error", err)
		}))
		provider, err = newProvider(ctx, nodeID, version)
	}
	if err != nil {
		logger.Error("tracing is off because its configuration is invalid", "error", err)
		return nil
	}
	otel.SetErrorHandler(lostSpans(logger))
	return provider
}

func newProvider(ctx context.Context, nodeID, version string) (*sdktrace.TracerProvider, error) {
	about, err := resource.New(ctx, resource.WithTelemetrySDK(), resource.WithAttributes(
		semconv.ServiceName("spoolraft"), semconv.ServiceInstanceID(nodeID), semconv.ServiceVersion(version),
	), resource.WithFromEnv())
	if err != nil && !errors.Is(err, resource.ErrPartialResource) { // The SDK reports the attributes that it skips.
		return nil, err
	}
	exporter, err := otlptracehttp.New(ctx)
	if err != nil {
		return nil, err
	}
	return sdktrace.NewTracerProvider(sdktrace.WithBatcher(reconnecting{exporter}), sdktrace.WithResource(about)), nil
}

// reconnecting is an exporter that closes the connection on which an export got no response. Over HTTP/2, all
// later exports would use it too. Exports run one at a time, so no other is harmed. Package deadconn does not
// fit here, because an exporter with its own HTTP client ignores the variables for TLS and the timeout.
type reconnecting struct{ sdktrace.SpanExporter }

// ExportSpans implements [sdktrace.SpanExporter].
func (e reconnecting) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	var silent atomic.Pointer[net.Conn]
	err := e.SpanExporter.ExportSpans(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:              func(info httptrace.GotConnInfo) { silent.Store(&info.Conn) },
		GotFirstResponseByte: func() { silent.Store(nil) },
	}), spans)
	if conn := silent.Load(); err != nil && conn != nil {
		_ = (*conn).Close() // The export's error is the one to report.
	}
	return err
}

// lostSpans returns an error handler that logs export failures at a limited rate.
func lostSpans(logger *slog.Logger) otel.ErrorHandlerFunc {
	var failures throttle.Log
	return func(err error) {
		if failures.Allow(lostSpansLogEvery) {
			logger.Error("traces could not be exported and are lost", "error", err)
		}
	}
}

// tracerOf returns the provider's tracer. Without a provider it returns nil, so that callers
// skip all tracing work.
func tracerOf(p *sdktrace.TracerProvider) trace.Tracer {
	if p == nil {
		return nil
	}
	return p.Tracer("github.com/spoolraft/spoolraft")
}

// stopTraces exports the last spans.
func stopTraces(p *sdktrace.TracerProvider) {
	if p == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	if err := p.Shutdown(ctx); err != nil {
		otel.Handle(err)
	}
}
