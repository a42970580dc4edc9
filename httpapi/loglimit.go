package httpapi

import (
	"context"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// logWindow is the period to which the limits on log lines apply.
const logWindow = time.Minute

// logCounter counts events that clients can cause at any rate, so that the caller can log only
// the first ones. The zero value is ready for use.
type logCounter struct {
	mu     sync.Mutex
	begun  time.Time
	events map[string]int
}

// count records an event, and returns the number of events of that kind in the current logWindow.
func (l *logCounter) count(kind string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.advance()
	l.events[kind]++
	return l.events[kind]
}

// seen returns the number of events of a kind in the current logWindow.
func (l *logCounter) seen(kind string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.advance()
	return l.events[kind]
}

func (l *logCounter) advance() {
	if now := time.Now(); now.Sub(l.begun) >= logWindow {
		l.begun, l.events = now, make(map[string]int)
	}
}

// connectionLog receives the log lines of net/http, most of which are about a single connection. In each
// logWindow, it logs the first line of each kind as a warning, and further lines of that kind at debug
// level. Panics are always warnings, and client disconnects are always logged at debug level.
type connectionLog struct {
	logger *slog.Logger
	seen   logCounter
}

// lineKind matches the fixed words at the start of a log line, which identify the kind of line. It stops
// before the variable parts, such as the client's address and input.
var lineKind = regexp.MustCompile(`^(http2?: )?[A-Za-z ]*`)

// disconnects are the suffixes of log lines that report only a closed connection, such as that of a
// TCP health check.
var disconnects = []string{"EOF", "connection reset by peer", "broken pipe", "use of closed network connection", "forcibly closed by the remote host."}

// Write implements [io.Writer].
func (l *connectionLog) Write(b []byte) (int, error) {
	line, level := strings.TrimSpace(string(b)), slog.LevelDebug
	kind := lineKind.FindString(line)
	switch {
	case strings.Contains(kind, "panic serving"):
		level = slog.LevelWarn
	case slices.ContainsFunc(disconnects, func(end string) bool { return strings.HasSuffix(line, end) }):
	case l.seen.count(kind) == 1:
		level = slog.LevelWarn
	}
	l.logger.Log(context.Background(), level, line)
	return len(b), nil
}
