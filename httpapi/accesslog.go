package httpapi

import (
	"context"
	"log/slog"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// statusClientGone is the status in the access log if the client disconnected before the
// response.
const statusClientGone = 499

// logAccess writes one log line about a finished request. The line includes text from the client only if
// that text is a valid name.
func (s *Server) logAccess(c *request, d time.Duration) {
	if !s.accessLog {
		return
	}
	status := c.status
	if c.outcome == outcomeClientGone {
		status = statusClientGone
	}
	var buf [16]slog.Attr
	attrs := append(buf[:0],
		slog.String("requestId", c.id),
		slog.String("method", knownMethod(c.r.Method)),
		slog.String("operation", c.op.name),
		slog.Int("status", status),
		slog.String("outcome", c.result()),
		slog.Float64("durationMs", float64(d.Microseconds())/1000),
		slog.Int64("bytesIn", c.bytesIn),
		slog.Int64("bytesOut", c.bytesOut),
	)
	if c.spool != "" {
		attrs = append(attrs, slog.String("spool", c.spool))
	}
	if c.queue != "" {
		attrs = append(attrs, slog.String("queue", c.queue))
	}
	if c.topic != "" {
		attrs = append(attrs, slog.String("topic", c.topic))
	}
	if c.document != "" {
		attrs = append(attrs, slog.String("document", c.document))
	}
	if c.problem != nil && c.problem.kind != "" {
		attrs = append(attrs, slog.String("kind", c.problem.kind))
	}
	if c.key != nil && c.key.Label != "" {
		attrs = append(attrs, slog.String("key", c.key.Label))
	}
	if c.messageID.Message != 0 {
		attrs = append(attrs, slog.String("messageId", format.ID(c.messageID)))
	}
	if c.items != 0 {
		attrs = append(attrs, slog.Int("items", c.items))
	}
	if c.span != nil {
		attrs = append(attrs, slog.String("traceId", c.span.SpanContext().TraceID().String()))
	}
	s.logger.LogAttrs(context.Background(), slog.LevelInfo, "request", attrs...)
}

// knownMethod returns "other" for a nonstandard method, which keeps arbitrary text out of the
// log.
func knownMethod(method string) string {
	switch method {
	case "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS":
		return method
	default:
		return "other"
	}
}

// nextRequestID returns the id that identifies a request in the log and in its response.
func (s *Server) nextRequestID() string {
	var buf [40]byte
	b := append(buf[:0], s.requestPrefix...)
	return string(strconv.AppendUint(b, s.requestCount.Add(1), 10))
}
