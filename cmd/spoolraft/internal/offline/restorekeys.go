package offline

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/fsm"
)

// A restore revives no API key unasked. It first brings the backup's keys up to date with the data that it
// replaces, and then looks at each key that is still valid. If that data cannot vouch for one, the key may
// have been revoked since the backup, and the operator must choose.

// keyChoice is the operator's decision about the backup's valid keys.
type keyChoice struct{ with, without bool }

// storedKey is the document of an API key, with the few fields that a restore needs. A restore never edits
// the document's text, so the other fields survive.
type storedKey struct {
	fsm.DocumentInfo `json:"-"`

	Label       string   `json:"name"`
	Scopes      []string `json:"scopes"`
	Spools      []string `json:"spools"`
	Queues      []string `json:"queues"`
	Topics      []string `json:"topics"`
	ExpiresAtMs int64    `json:"expiresAtMs"`
	InFile      bool     `json:"inFile"` // only this revocation disables a key that a node's key file lists
}

func (k storedKey) revoked() bool { return len(k.Scopes) == 0 }

func (k storedKey) validAt(now time.Time) bool {
	expired := k.ExpiresAtMs != 0 && k.ExpiresAtMs <= now.UnixMilli()
	return !k.revoked() && !expired
}

// keySet holds keys by their ids.
type keySet map[string]storedKey

func keysIn(m *fsm.Machine) keySet {
	keys := keySet{}
	for _, d := range m.Read(m.NowMs(), fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.APIKeyDocument, Limit: fsm.MaxDocuments}).Documents {
		k := storedKey{DocumentInfo: d}
		_ = json.Unmarshal([]byte(d.Document), &k) // A node gives no scopes to a malformed document either.
		keys[d.Name] = k
	}
	return keys
}

// oldestFirst returns the keys in the order of their last changes.
func (s keySet) oldestFirst() []storedKey {
	return slices.SortedFunc(maps.Values(s), func(a, b storedKey) int {
		return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(a.Name, b.Name))
	})
}

// replacedKeys is what a restore has learned from the data that it replaces. The zero value stands for no data.
type replacedKeys struct {
	keys      keySet
	clusterID string
	index     uint64
	problem   error // why the data could not be read, or only in part
}

// readReplacedKeys reads the keys of the data that a running restore replaces, and keeps nothing else of it.
func readReplacedKeys(c *cobra.Command, to storage.Restoration) replacedKeys {
	data, err := to.InspectReplaced()
	if data == nil {
		return replacedKeys{problem: err}
	}
	defer data.Close()
	limitMemory()
	line := newProgressLine(c.ErrOrStderr())
	defer line.clear()
	data.Progress = line.show
	m, index, err := data.Salvage(func(m *fsm.Machine) error { return cmp.Or(context.Cause(c.Context()), forget(m)) })
	if err != nil {
		return replacedKeys{problem: errors.New("it is damaged, was reset, or needs a later version")}
	}
	r := replacedKeys{keys: keysIn(m), clusterID: m.ClusterID(), index: index}
	if damages := data.Damages(); len(damages) > 0 {
		r.problem = errors.New(damages[0].String())
	}
	return r
}

func (r replacedKeys) olderThan(backup *fsm.Machine) bool {
	return r.clusterID == backup.ClusterID() && r.index < backup.AppliedIndex()
}

// doubt says why the data may lack a revocation that followed the backup. It is empty if the data can vouch
// for its keys.
func (r replacedKeys) doubt(backup *fsm.Machine) string {
	switch {
	case r.problem != nil:
		return fmt.Sprintf("the directory's data cannot be read in full (%s)", term.Visible(r.problem.Error()))
	case r.clusterID == "":
		return "the directory holds no data"
	case r.clusterID != backup.ClusterID():
		return "the directory's data is from another cluster than the backup"
	case r.olderThan(backup):
		return "the directory's data is older than the backup"
	}
	return ""
}

// update applies the data's revocations and changes to the keys of a backup. It returns the revocations
// that the backup lacked.
func (r replacedKeys) update(keys keySet, backup *fsm.Machine, now time.Time) (revoked []storedKey) {
	for _, k := range r.keys.oldestFirst() {
		was, inBackup := keys[k.Name]
		switch {
		case k.revoked():
			keys[k.Name] = k
			if !inBackup || !was.revoked() {
				revoked = append(revoked, k)
			}
		case was.validAt(now) && !r.olderThan(backup): // An older document could return a permission that the backup has lost.
			keys[k.Name] = k
		}
	}
	return revoked
}

// restoreKeys decides which API keys a backup keeps, changes it accordingly, and returns notes for the operator.
// If a choice is missing, it lists the keys in doubt on stderr, because an error is printed as one line.
func restoreKeys(stderr io.Writer, backup *fsm.Machine, replaced replacedKeys, choice keyChoice, now time.Time) (notes string, err error) {
	keys, doubt := keysIn(backup), replaced.doubt(backup)
	revoked := replaced.update(keys, backup, now)
	var valid, unvouched []storedKey
	for _, k := range keys.oldestFirst() {
		if !k.validAt(now) {
			continue
		}
		valid = append(valid, k)
		if _, stillThere := replaced.keys[k.Name]; doubt != "" || !stillThere {
			unvouched = append(unvouched, k)
		}
	}
	fate := "These API keys are valid:"
	switch {
	case choice.without:
		fate = "These API keys were left out:"
		maps.DeleteFunc(keys, func(_ string, k storedKey) bool { return k.validAt(now) })
	case len(unvouched) > 0 && !choice.with:
		fmt.Fprint(stderr, listKeys("These API keys may have been revoked since the backup:", unvouched))
		return "", fmt.Errorf("the API keys above need your choice, because %s. Run the command again with --with-keys to make them valid, "+
			"or with --without-keys to leave out all of the backup's valid keys", cmp.Or(doubt, "the directory's data no longer has them"))
	}
	if err := keys.fitLimit(); err != nil {
		return "", err
	}
	if err := keys.storeIn(backup); err != nil {
		return "", err
	}
	notes = listKeys("These API keys stay revoked, as in the replaced data:", revoked) + listKeys(fate, valid)
	if replaced.problem != nil {
		notes += fmt.Sprintf("Repeat any revocation of an API key that followed the backup, because %s.\n", doubt)
	}
	return notes, nil
}

// fitLimit makes room as a node does: it forgets the oldest revocations of keys that no key file lists. Such
// a key is then unknown, and still gives no access.
func (s keySet) fitLimit() error {
	for _, k := range s.oldestFirst() {
		if len(s) > fsm.MaxDocuments && k.revoked() && !k.InFile {
			delete(s, k.Name)
		}
	}
	if len(s) > fsm.MaxDocuments {
		return fmt.Errorf("the backup's API keys and the revocations that must stay are %d together, but a cluster stores at most %d. "+
			"Give --without-keys, or remove the revoked keys from the key files and restore into an empty directory", len(s), fsm.MaxDocuments)
	}
	return nil
}

// storeIn makes these the only keys of a state machine.
func (s keySet) storeIn(m *fsm.Machine) error {
	b, had := fsm.Batch{NowMs: m.NowMs()}, keysIn(m)
	for _, k := range had.oldestFirst() { // The deletions come first, to make room.
		if _, stays := s[k.Name]; !stays {
			b.Commands = append(b.Commands, fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.APIKeyDocument, Name: k.Name})
		}
	}
	for _, k := range s.oldestFirst() {
		if k.Document != had[k.Name].Document {
			b.Commands = append(b.Commands, fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: k.Name, Payload: k.Document})
		}
	}
	if len(b.Commands) == 0 {
		return nil // Even an empty batch removes expired messages.
	}
	for i, result := range m.Apply(m.AppliedIndex(), b) {
		if result.Code != fsm.CodeOK {
			return fmt.Errorf("the API key %s cannot be changed: %v", b.Commands[i].Name, result.Code)
		}
	}
	return nil
}

// listKeys returns a heading and a line for each key, or nothing if there are no keys.
func listKeys(heading string, keys []storedKey) string {
	if len(keys) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintln(&b, heading)
	for _, k := range keys {
		fmt.Fprintf(&b, "  %s\n", term.Visible(k.describe()))
	}
	return b.String()
}

func (k storedKey) describe() string {
	key := k.Name[:min(term.ShortID, len(k.Name))] + "  " + k.Label
	if k.revoked() {
		return key
	}
	spools := "all spools"
	if len(k.Spools) > 0 {
		spools = "the spools " + strings.Join(k.Spools, ",")
	}
	if names := slices.Concat(k.Queues, k.Topics); len(names) > 0 {
		spools = strings.Join(names, ",") + " in " + spools
	}
	return fmt.Sprintf("%s  %s of %s", key, strings.Join(k.Scopes, ","), spools)
}
