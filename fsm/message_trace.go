package fsm

import (
	"encoding/hex"
	"strings"
)

// TraceContext identifies the span that sent a message, as defined by W3C Trace Context. The zero value
// means no trace context. The state machine does not interpret the value. It stores the value as a prefix
// of the payload, so a message without a trace context needs no extra memory.
type TraceContext struct {
	binary string // the trace id, the span id and the flags, traceBytes in total
}

const (
	traceBytes = 16 + 8 + 1
	spanAt     = 16
	flagsAt    = 24
	knownFlags = 3 // the sampled and random-trace-id flags
)

// ParseTraceContext parses a traceparent header. It returns the zero value for a malformed one,
// as the standard requires.
func ParseTraceContext(traceparent string) TraceContext {
	const plain = len("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
	s := traceparent
	if len(s) < plain || s[2] != '-' || s[35] != '-' || s[52] != '-' ||
		s[:2] == "ff" || len(s) > plain && (s[:2] == "00" || s[plain] != '-') {
		return TraceContext{}
	}
	digits := s[:2] + s[3:35] + s[36:52] + s[53:plain]
	b, err := hex.DecodeString(digits)
	if err != nil || strings.ToLower(digits) != digits {
		return TraceContext{}
	}
	b = b[1:] // Skip the version.
	if [16]byte(b[:spanAt]) == [16]byte{} || [8]byte(b[spanAt:flagsAt]) == [8]byte{} {
		return TraceContext{}
	}
	b[flagsAt] &= knownFlags
	return TraceContext{string(b)}
}

// String returns the traceparent header, or "" for the zero value.
func (t TraceContext) String() string {
	if t.binary == "" {
		return ""
	}
	b := append(make([]byte, 0, 55), "00-"...)
	b = append(hex.AppendEncode(b, []byte(t.binary[:spanAt])), '-')
	b = append(hex.AppendEncode(b, []byte(t.binary[spanAt:flagsAt])), '-')
	return string(hex.AppendEncode(b, []byte(t.binary[flagsAt:])))
}

// MarshalText is like [TraceContext.String].
func (t TraceContext) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText is like [ParseTraceContext].
func (t *TraceContext) UnmarshalText(text []byte) error {
	*t = ParseTraceContext(string(text))
	return nil
}
