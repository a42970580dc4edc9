package raftview

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"net/netip"
	"testing"
)

// Raft's log attributes must be nested under "details", so that Raft's "node" does not replace the "node"
// attribute of the underlying logger. An address must be logged as text.
func TestRaftLogger(t *testing.T) {
	var out bytes.Buffer
	l := Logger(slog.New(slog.NewJSONHandler(&out, nil)).With("node", "a"))
	l.Info("entering candidate state", "node", netip.MustParseAddr("10.0.0.1"), "term", 2)
	var line struct {
		Node, From string
		Details    struct {
			Node string
			Term int
		}
	}
	if err := json.Unmarshal(out.Bytes(), &line); err != nil || line.Node != "a" || line.From != "raft" || line.Details.Node != "10.0.0.1" || line.Details.Term != 2 {
		t.Errorf("%v: %s", err, out.Bytes())
	}
}
