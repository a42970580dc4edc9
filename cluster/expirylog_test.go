package cluster

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// expiryLines is a log handler that keeps the number of messages in each line about expiries, by queue.
type expiryLines struct {
	slog.Handler
	mu    sync.Mutex
	lines map[string][]uint64
}

func (*expiryLines) Enabled(_ context.Context, level slog.Level) bool { return level == slog.LevelWarn }

func (l *expiryLines) Handle(_ context.Context, r slog.Record) error {
	if !strings.Contains(r.Message, "retention ended") {
		return nil
	}
	attributes := map[string]slog.Value{}
	for a := range r.Attrs {
		attributes[a.Key] = a.Value
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	queue := attributes["queue"].String()
	l.lines[queue] = append(l.lines[queue], attributes["messages"].Uint64())
	return nil
}

func TestEveryNodeLogsEachExpiryOnce(t *testing.T) {
	virtual(t, func(t *testing.T) {
		logs := map[string]*expiryLines{}
		for _, name := range []string{"a", "b", "c"} {
			logs[name] = &expiryLines{Handler: slog.DiscardHandler, lines: map[string][]uint64{}}
		}
		c := newCluster(t, 3, func(name string, cfg *Config) { cfg.Logger = slog.New(logs[name]) })
		n := c.leader()
		minute := fsm.Patch{Set: fsm.FieldRetention, To: fsm.Settings{RetentionSeconds: 60}}
		for queue, patch := range map[string]fsm.Patch{"steady": minute, "draining": minute, "kept": {}} {
			mustDo(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: queue, Patch: patch})
			mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: queue})
		}
		mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "draining", Drain: true})
		for range 5 {
			time.Sleep(5 * time.Second)
			mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "steady"})
		}
		time.Sleep(3 * time.Minute)
		c.stop("b")
		c.start("b") // Its replay must not log the deletions again.
		c.settled()
		c.stopAll()
		want := map[string][]uint64{"steady": {1, 5}, "draining": {1}}
		for name, l := range logs {
			if !maps.EqualFunc(l.lines, want, slices.Equal) {
				t.Errorf("%s logged %v, want %v", name, l.lines, want)
			}
		}
	})
}
