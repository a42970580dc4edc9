package offline

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/fsm"
)

// keysIn returns the valid API keys in a state machine.
func keysIn(m *fsm.Machine) (keys []client.Key) {
	for _, d := range m.Read(m.NowMs(), fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.APIKeyDocument, Limit: fsm.MaxDocuments}).Documents {
		k := client.Key{ID: d.Name}
		_ = json.Unmarshal([]byte(d.Document), &k)
		if len(k.Scopes) > 0 { // A document without scopes is a revocation: it disables a key that a key file defines. Omit it, because the caller may delete the returned keys, and deleting this document would undo the revocation.
			keys = append(keys, k)
		}
	}
	return keys
}

// leaveKeysOut deletes the given API keys from a state machine.
func leaveKeysOut(m *fsm.Machine, keys []client.Key) {
	b := fsm.Batch{NowMs: m.NowMs()}
	for _, k := range keys {
		b.Commands = append(b.Commands, fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.APIKeyDocument, Name: k.ID})
	}
	m.Apply(m.AppliedIndex(), b)
}

// notesOnKeys lists the API keys that a restore brings back.
func notesOnKeys(keys []client.Key) string {
	if len(keys) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("These API keys are valid again, including any that were revoked since the backup. Revoke them as needed, or restore with --without-keys:\n")
	for _, k := range keys {
		spools := "all spools"
		if len(k.Spools) > 0 {
			spools = "the spools " + strings.Join(k.Spools, ",")
		}
		fmt.Fprintf(&b, "  %s  %s  %s of %s\n", k.ID[:min(term.ShortID, len(k.ID))], k.Name, strings.Join(k.Scopes, ","), spools)
	}
	return b.String()
}
