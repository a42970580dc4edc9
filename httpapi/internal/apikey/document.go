package apikey

import (
	"encoding/json"
	"strings"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/fsm"
)

// Document is the form in which the cluster stores an API key. The cluster stores it under the key's
// digest in hexadecimal, which is also the key's id in the API. The Name field is only a label.
type Document struct {
	Name         string   `json:"name"`
	Scopes       []string `json:"scopes"`           // empty if the key is revoked
	Spools       []string `json:"spools,omitempty"` // empty if the key may use all spools
	Queues       []string `json:"queues,omitempty"` // see [reachOf]
	Topics       []string `json:"topics,omitempty"`
	ExpiresAtMs  int64    `json:"expiresAtMs,omitempty"`
	CreatedAtMs  int64    `json:"createdAtMs"`
	LastUsedAtMs int64    `json:"lastUsedAtMs,omitempty"`
	InFile       bool     `json:"inFile,omitempty"` // The key is revoked, but a node's key file still lists it. Without this document, that node would accept the key again.
}

// storedKey is one version of a key's document.
type storedKey struct {
	id       string
	version  uint64
	document Document
	revoked  bool
	usedAtMs atomic.Int64 // the last use that this node has read or recorded
}

// keyOf converts a stored document to a key. It returns a nil key if d does not describe an API key. If
// this release cannot parse the document, the key gets no scopes, because an unknown field may restrict
// the key's permissions.
func keyOf(d fsm.DocumentInfo) (Digest, *Key) {
	digest, ok := ParseDigest(d.Name)
	if !ok {
		return digest, nil
	}
	stored := &storedKey{id: d.Name, version: d.Version}
	permit := fsm.PermitOf(fsm.APIKeyDocument, d.Name, d.Version)
	decoder := json.NewDecoder(strings.NewReader(d.Document))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&stored.document) != nil {
		return digest, &Key{Permit: permit, stored: stored}
	}
	stored.revoked = len(stored.document.Scopes) == 0
	stored.usedAtMs.Store(stored.document.LastUsedAtMs)
	terms := &stored.document
	return digest, &Key{
		Scopes: terms.Scope(), Spools: terms.Spools, Reach: reachOf(terms.Queues, terms.Topics), ExpiresAtMs: terms.ExpiresAtMs,
		Label: terms.Name, Permit: permit, stored: stored,
	}
}

// ListQuery reads the documents of all stored keys.
var ListQuery = fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.APIKeyDocument, Limit: fsm.MaxDocuments}

// Decode parses the document in which the cluster stores an API key. It reports false if the key is
// missing, revoked or otherwise unusable, for example because its list of spools is empty. An expired key
// is still listed.
func Decode(d fsm.DocumentInfo) (Document, bool) {
	if _, k := keyOf(d); k.usable() {
		return k.stored.document, true
	}
	return Document{}, false
}

// put returns the command that stores d. If version is not 0, the command succeeds only if the stored
// document still has that version.
func (d Document) put(id string, version uint64) *fsm.Command {
	text, _ := json.Marshal(d) // It cannot fail for strings and numbers.
	command := &fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: id, Version: version, Payload: string(text) + "\n"}
	if olderNodesRefuseIt := d.ExpiresAtMs != 0 || reachOf(d.Queues, d.Topics) != nil; olderNodesRefuseIt {
		command.Since = fsm.Results
	}
	return command
}

// Scope returns the key's scopes as a set, which is empty if this release does not know one of them.
func (d Document) Scope() Scope {
	scopes, _ := scopesOf(d.Scopes)
	return scopes
}
