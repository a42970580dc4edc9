package offline

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// A restore either lists the backup's API keys with their permissions, or omits the keys.
func TestKeysOfABackup(t *testing.T) {
	m := fsm.New()
	shop, old := strings.Repeat("a", 64), strings.Repeat("b", 64)
	m.Apply(1, fsm.Batch{NowMs: 1, Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"},
		{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: shop, Payload: `{"name":"shop","scopes":["send","read"],"createdAtMs":1}`},
		{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: old, Payload: `{"name":"old","scopes":[],"createdAtMs":1}`},
	}})
	keys := keysIn(m)
	if notes := notesOnKeys(keys); !strings.Contains(notes, "\n  aaaaaaaaaaaa  shop  send,read of all spools\n") || strings.Contains(notes, "old") {
		t.Errorf("the notes: %s", notes)
	}
	leaveKeysOut(m, keys)
	kept := m.Read(1, fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.APIKeyDocument, Limit: 9}).Documents
	if len(kept) != 1 || kept[0].Name != old || notesOnKeys(keysIn(m)) != "" {
		t.Errorf("left of them: %+v", kept)
	}
}
