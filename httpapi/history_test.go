package httpapi

import (
	"reflect"
	"testing"

	"github.com/spoolraft/spoolraft/internal/history"
)

func TestHistory(t *testing.T) {
	const atMs = 1767323045678
	levels := []history.Level{{}, {Total: 6, Visible: 2, Pending: 3, Failed: 1, Added: 9, Acked: 3, OldestMs: atMs - 2_000, Nacked: 4, WaitingSinceMs: atMs - 1_000}}
	b := &fakeBroker{past: history.Result{TimesMs: []int64{atMs, atMs + 600_000}, Spool: levels, Queues: []history.QueuePast{{Name: "orders", UID: "7", Levels: levels[:2]}}}}
	s := newTestServer(t, b)
	w := do(s, "GET", spoolURL+"/history?queue=orders&queue=none&period=day", "")
	wantStatus(t, w, 200)
	stats := map[string]any{"total": []any{0.0, 6.0}, "visible": []any{0.0, 2.0}, "pending": []any{0.0, 3.0}, "failed": []any{0.0, 1.0},
		"addedTotal": []any{0.0, 9.0}, "ackedTotal": []any{0.0, 3.0}, "oldestAgeSeconds": []any{0.0, 602.0},
		"nackedTotal": []any{0.0, 4.0}, "waitingSeconds": []any{0.0, 601.0}}
	want := map[string]any{
		"intervalSeconds": 600.0, "sampledAt": []any{"2026-01-02T03:04:05.678Z", "2026-01-02T03:14:05.678Z"}, "stats": stats,
		"queues": map[string]any{"items": []any{map[string]any{"name": "orders", "uid": "7", "stats": stats}}},
	}
	if got := fields(t, w); !reflect.DeepEqual(got, want) {
		t.Errorf("the answer is %v, want %v", got, want)
	}
	if want := (history.Query{Period: history.Day, Spool: "default", Queues: []string{"orders", "none"}}); !reflect.DeepEqual(b.histories, []history.Query{want}) {
		t.Errorf("asked was %+v", b.histories)
	}
}
