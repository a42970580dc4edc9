package apikey

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// Document is the form in which the cluster stores an API key. The cluster stores it under the key's
// digest in hexadecimal, which is also the key's id in the API. The Name field is only a label.
type Document struct {
	Name         string   `json:"name"`
	Scopes       []string `json:"scopes"`           // empty if the key is revoked
	Spools       []string `json:"spools,omitempty"` // empty if the key may use all spools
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
	return digest, &Key{Scopes: stored.document.Scope(), Spools: stored.document.Spools, Label: stored.document.Name, Permit: permit, stored: stored}
}

// ListQuery reads the documents of all stored keys.
var ListQuery = fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.APIKeyDocument, Limit: fsm.MaxDocuments}

// Decode parses the document in which the cluster stores an API key. It reports false if the key is
// missing, revoked or otherwise unusable, for example because its list of spools is empty.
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
	return &fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: id, Version: version, Payload: string(text) + "\n"}
}

// Scope returns the key's scopes as a set, which is empty if this release does not know one of them.
func (d Document) Scope() Scope {
	scopes, _ := scopesOf(d.Scopes)
	return scopes
}

var requestFields = []string{"name", "scopes", "spools"}

// ParseRequest parses the body of a request that creates or changes a key. Its errors are complete
// sentences that can be sent to the client.
func ParseRequest(body string) (d Document, err error) {
	err = input.Body(body, requestFields, func(field int, value string) error {
		ok := true
		switch requestFields[field] {
		case "name":
			d.Name, ok = jsonscan.Text(value)
			ok = ok && validLabel(d.Name)
		case "scopes":
			d.Scopes, ok = jsonStrings(value)
		case "spools":
			d.Spools, ok = jsonStrings(value)
			ok = ok && validSpools(d.Spools)
		}
		if !ok {
			return fieldError(requestFields[field])
		}
		return nil
	})
	if err != nil {
		return d, err
	}
	if d.Name == "" {
		return d, fieldError("name")
	}
	scopes, ok := scopesOf(d.Scopes)
	if !ok {
		return d, fieldError("scopes")
	}
	if scopes&Backup != 0 {
		return d, input.Errorf("Only a key in the nodes' key file can have the scope backup. Create one with spoolraft key create --file")
	}
	if lack := scopes.lacksCompany(); lack != "" {
		return d, input.Errorf("The scope %s", lack)
	}
	d.Scopes = Names(scopes)
	return d, nil
}

func fieldError(name string) error {
	accepted := map[string]string{
		"name":   fmt.Sprintf("1 to %d printable ASCII characters without spaces", maxLabelBytes),
		"scopes": "a list of at least one of " + (AllScopes | Peek | Schedule).String(),
		"spools": fmt.Sprintf("a list of 1 to %d spool names, or omitted to allow all spools", maxSpools),
	}
	return input.Errorf("The field %s must be %s", name, accepted[name])
}

// jsonStrings parses an array of strings.
func jsonStrings(value string) (texts []string, ok bool) {
	if jsonscan.Kind(value) != '[' {
		return nil, false
	}
	for element := range jsonscan.Elements(value) {
		text, ok := jsonscan.Text(element)
		if !ok {
			return nil, false
		}
		texts = append(texts, text)
	}
	return texts, true
}
