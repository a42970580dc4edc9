package replica

import (
	"runtime"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestSharedEntriesHaveALimit(t *testing.T) {
	const size = 4 * minSharedEntryBytes
	s := &sharedEntries{limit: 3 * size}
	// decode decodes a new entry and then modifies the entry. If the decoded payload changes too, it shares
	// the entry's memory.
	decode := func() (payload string, shared bool) {
		entry := fsm.AppendBatch(make([]byte, 0, size+256), fsm.Batch{NowMs: 1, Commands: []fsm.Command{keyed("q", "k", strings.Repeat("x", size))}})
		var b fsm.Batch
		if err := s.decode(&b, entry); err != nil {
			t.Fatal(err)
		}
		entry[size/2] = 'y'
		return b.Commands[0].Payload, strings.Contains(b.Commands[0].Payload, "y")
	}
	var kept []string
	for i, want := range []bool{true, true, false} {
		payload, shared := decode()
		if kept = append(kept, payload); shared != want {
			t.Errorf("entry %d is shared: %v, want %v", i, shared, want)
		}
		runtime.GC()
	}
	runtime.KeepAlive(kept)
	await.Until(t, "the entries of removed messages no longer count", func() bool {
		runtime.GC()
		return s.bytes.Load() == 0
	})
}
