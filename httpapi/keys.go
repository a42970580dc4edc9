package httpapi

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// Scope is a set of things that a key may do.
type Scope uint8

// The scopes.
const (
	ScopeSend    Scope = 1 << iota // send; ack-and-send needs ScopeReceive too
	ScopeReceive                   // receive, settle, and everything with a handle
	ScopeRead                      // queues, stats, message listings
	ScopeAdmin                     // create, change and delete queues; the cluster

	AllScopes = ScopeSend | ScopeReceive | ScopeRead | ScopeAdmin
)

type scopeName struct {
	scope Scope
	name  string
}

var scopeNames = [...]scopeName{{ScopeSend, "send"}, {ScopeReceive, "receive"}, {ScopeRead, "read"}, {ScopeAdmin, "admin"}}

// String returns the names of the scopes in s, joined by commas.
func (s Scope) String() string {
	var names []string
	for _, n := range scopeNames {
		if s&n.scope != 0 {
			names = append(names, n.name)
		}
	}
	return strings.Join(names, ",")
}

// Bounds of what is told of a key.
const (
	maxKeyBytes   = 256
	maxLabelBytes = 64
	maxKeySpools  = 100 // that a key may name
)

// hashPrefix is in front of a key's digest where that stands for the key.
const hashPrefix = "sha256:"

// key is what is known of a bearer key. The key itself is not kept.
type key struct {
	blocked bool
	scopes  Scope
	spools  []string    // that it may use; nil: all
	label   string      // for logs, "" for none
	managed *managedKey // nil: it is in a file
}

// keyDigest is the SHA-256 of a key. Keys are held and looked up by it, so that
// the time of a look-up says nothing about how much of a key is right.
type keyDigest [sha256.Size]byte

type keySet map[keyDigest]*key

func parseKeyDigest(text string) (d keyDigest, ok bool) {
	if len(text) != hex.EncodedLen(len(d)) {
		return d, false
	}
	_, err := hex.Decode(d[:], []byte(text))
	return d, err == nil
}

// scopesOf is not ok where there is none, or one that does not exist.
func scopesOf(names []string) (scopes Scope, ok bool) {
	for _, name := range names {
		i := slices.IndexFunc(scopeNames[:], func(n scopeName) bool { return n.name == name })
		if i < 0 {
			return 0, false
		}
		scopes |= scopeNames[i].scope
	}
	return scopes, scopes != 0
}

func parseKeySpools(names []string) ([]string, error) {
	if len(names) == 0 || len(names) > maxKeySpools || !all(names, fsm.ValidName) {
		return nil, fmt.Errorf("spools= must be 1 to %d spool names, separated by commas without spaces", maxKeySpools)
	}
	return names, nil
}

func all(texts []string, ok func(string) bool) bool {
	return !slices.ContainsFunc(texts, func(s string) bool { return !ok(s) })
}

func checkLabel(label string) error {
	if label == "" || len(label) > maxLabelBytes || !input.Printable(label) {
		return fmt.Errorf("name= must be 1 to %d printable ASCII characters without spaces", maxLabelBytes)
	}
	return nil
}
