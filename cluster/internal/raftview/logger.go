package raftview

import (
	"context"
	"fmt"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// Logger returns a logger for Raft and its stores that writes to l.
func Logger(l *slog.Logger) hclog.Logger {
	h := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Output: io.Discard, Level: hclog.Off})
	h.RegisterSink(&slogSink{l})
	return h
}

type slogSink struct{ log *slog.Logger }

// repeated lists the messages that Raft logs several times a second while a peer is down. They
// are lowered to debug level, because the node logs once when a peer goes away or returns.
var repeated = map[string]bool{
	"failed to heartbeat to":                            true,
	"failed to appendEntries to":                        true,
	"failed to start pipeline replication to":           true,
	"failed to pipeline appendEntries":                  true,
	"pipelining replication":                            true,
	"aborting pipeline replication":                     true,
	"failed to make requestVote RPC":                    true,
	"failed to contact":                                 true,
	"failed to decode incoming command":                 true,
	"failed to flush response":                          true,
	"Election timeout reached, restarting election":     true,
	"rejecting vote request since we have a leader":     true,
	"rejecting pre-vote request since we have a leader": true,
}

// Accept implements hclog.SinkAdapter.
func (s *slogSink) Accept(name string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	switch {
	case repeated[msg]:
	case level >= hclog.Error:
		to = slog.LevelError
	case level == hclog.Warn:
		to = slog.LevelWarn
	case level == hclog.Info:
		to = slog.LevelInfo
	}
	ctx := context.Background()
	if !s.log.Enabled(ctx, to) {
		return
	}
	// Put Raft's attributes into a group, because some of its lines have a "node" attribute that would collide
	// with the "node" attribute of this node's logger.
	details := make([]any, 0, len(args))
	for _, a := range args {
		switch v := a.(type) {
		case hclog.Format:
			if len(v) > 0 {
				a = fmt.Sprintf(fmt.Sprint(v[0]), v[1:]...)
			}
		case fmt.Stringer:
			a = fmt.Sprint(v)
		}
		details = append(details, a)
	}
	s.log.Log(ctx, to, msg, "from", name, slog.Group("details", details...))
}
