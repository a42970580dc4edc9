package discovery

import (
	"bytes"
	"context"
	"log"
	"log/slog"
)

// gossipLogger returns a logger for memberlist that writes to l. It logs memberlist's warnings at info
// level, because it does no harm if gossip loses contact with a node. It logs memberlist's errors at debug
// level, because any host can cause them by sending malformed packets.
func gossipLogger(l *slog.Logger) *log.Logger { return log.New(gossipWriter{l}, "", 0) }

type gossipWriter struct{ log *slog.Logger }

func (w gossipWriter) Write(line []byte) (int, error) {
	level, msg := slog.LevelDebug, bytes.TrimSpace(line)
	for prefix, as := range map[string]slog.Level{"[INFO] ": slog.LevelInfo, "[WARN] ": slog.LevelInfo, "[ERR] ": slog.LevelDebug, "[DEBUG] ": slog.LevelDebug} {
		if rest, ok := bytes.CutPrefix(msg, []byte(prefix)); ok {
			level, msg = as, rest
			break
		}
	}
	w.log.Log(context.Background(), level, string(msg), "from", "gossip")
	return len(line), nil
}
