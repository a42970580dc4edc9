package apikey

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// Scope is a set of permissions.
type Scope uint8

// These are the scopes that a key can have.
const (
	Send Scope = 1 << iota
	Receive
	Read
	Admin

	// Backup permits backups, which Admin also permits. Only a key in a key file can have this scope. If a key
	// stored in the cluster had it, the scope would appear in the API's listing of keys. Clients generated
	// from an older OpenAPI document do not know the scope, and would reject that listing.
	Backup

	// Peek permits reading what Read hides: the contents of messages and schedules, and the quotas of spools.
	Peek

	// Schedule permits managing and reading schedules, which Admin also permits.
	Schedule

	// AllScopes permits everything. It omits Backup, Peek and Schedule, which permit nothing more.
	AllScopes = Send | Receive | Read | Admin
)

// scopeNames[i] is the name of the scope 1<<i.
var scopeNames = []string{"send", "receive", "read", "admin", "backup", "peek", "schedule"}

// String returns the names of the scopes in s, joined by commas.
func (s Scope) String() string { return strings.Join(Names(s), ",") }

// Names returns the names of the scopes in s.
func Names(s Scope) []string {
	var names []string
	for i, name := range scopeNames {
		if s&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// WithImplied returns s with the scope Schedule if Admin permits that.
func (s Scope) WithImplied() Scope {
	if s&Admin != 0 {
		return s | Schedule
	}
	return s
}

// lacksCompany says what s needs if it has Peek or Schedule without one of [AllScopes], and returns "" otherwise. The API
// could not describe such a key, because generated clients expect at least one scope that they know.
func (s Scope) lacksCompany() string {
	switch {
	case s&AllScopes != 0:
		return ""
	case s&Peek != 0:
		return "peek cannot find messages by itself, so add the scope read"
	case s&Schedule != 0:
		return "schedule cannot store a schedule by itself, so add the scope send"
	}
	return ""
}

// intersect returns the scopes that both s and other permit.
func (s Scope) intersect(other Scope) Scope {
	both := s&other.WithImplied() | s.WithImplied()&other
	if s&AllScopes == AllScopes {
		both |= other & Peek
	}
	if other&AllScopes == AllScopes {
		both |= s & Peek
	}
	return both
}

// scopesOf converts scope names to a set of scopes. It reports false if names is empty or contains an
// unknown name.
func scopesOf(names []string) (scopes Scope, ok bool) {
	for _, name := range names {
		i := slices.Index(scopeNames, name)
		if i < 0 {
			return 0, false
		}
		scopes |= 1 << i
	}
	return scopes, scopes != 0
}

// Key holds the permissions of an API key. Keys are shared and must not be changed.
type Key struct {
	Blocked bool
	Scopes  Scope
	Spools  []string   // nil if the key may use all spools
	Reach   *fsm.Reach // nil if the key may use all queues and topics of its spools
	Label   string     // the key's name in logs, if it has one
	Line    int        // its line in the key file, or 0

	ExpiresAtMs int64 // 0 if the key never expires

	// Permit names the version of the key's document on which these permissions rest. For a key that is only in
	// a file, it says that there is no such document.
	Permit fsm.Permit

	stored *storedKey // nil if the key is only in a file
}

// ID returns the name under which the cluster stores this API key, or "" if the key is not stored in the
// cluster.
func (k *Key) ID() string {
	if k.stored == nil {
		return ""
	}
	return k.stored.id
}

// version returns the version of the key's document, or 0 if k is nil or has no document.
func (k *Key) version() uint64 {
	if k == nil || k.stored == nil {
		return 0
	}
	return k.stored.version
}

// usable reports whether k exists and has at least one scope and one spool.
func (k *Key) usable() bool {
	return k != nil && k.Scopes != 0 && (k.Spools == nil || len(k.Spools) > 0)
}

// Works reports whether a request with k is authenticated.
func (k *Key) Works() bool { return k.usable() && !k.Expired() }

// SpansCluster reports whether the key may use what belongs to no spool, such as the cluster, API keys and channels.
func (k *Key) SpansCluster() bool { return k.Spools == nil && k.Reach == nil }

// reachOf returns nil if a key lists neither queues nor topics. A key that lists only one kind may use none of the other.
func reachOf(queues, topics []string) *fsm.Reach {
	if len(queues) == 0 && len(topics) == 0 {
		return nil
	}
	return &fsm.Reach{Queues: queues, Topics: topics}
}

// within returns the permissions of an API key that is both listed in the key file (k) and stored in the
// cluster (stored). The result allows only what both allow.
func (k *Key) within(stored *Key) *Key {
	both := *k
	both.Scopes = k.Scopes.intersect(stored.Scopes)
	both.Reach = k.Reach.Intersect(stored.Reach)
	both.ExpiresAtMs = earlierExpiry(k.ExpiresAtMs, stored.ExpiresAtMs)
	both.stored, both.Permit = stored.stored, stored.Permit
	if both.Spools == nil {
		both.Spools = stored.Spools
	} else if stored.Spools != nil {
		both.Spools = slices.DeleteFunc(slices.Clone(k.Spools), func(s string) bool { return !slices.Contains(stored.Spools, s) })
	}
	return &both
}

// Digest is the SHA-256 of a key. Keys are looked up by digest, so that the time of a lookup
// does not reveal how much of a key is correct.
type Digest [sha256.Size]byte

// DigestOf returns the digest of a key.
func DigestOf(key string) Digest { return sha256.Sum256([]byte(key)) }

// id returns the name of the key's document.
func (d Digest) id() string { return hex.EncodeToString(d[:]) }

// ParseDigest parses a digest in hexadecimal.
func ParseDigest(text string) (d Digest, ok bool) {
	if len(text) != hex.EncodedLen(len(d)) {
		return d, false
	}
	_, err := hex.Decode(d[:], []byte(text))
	return d, err == nil
}

type keySet map[Digest]*Key

// find returns the key with the given digest. It returns nil if the set is nil or lacks the key.
func (s *keySet) find(digest Digest) *Key {
	if s == nil {
		return nil
	}
	return (*s)[digest]
}

const (
	maxKeyBytes   = 256
	maxLabelBytes = 64
	maxSpools     = 100 // the maximum number of spools that one key can list
	maxPatterns   = 100 // the same for its queues, and for its topics
)

func validLabel(label string) bool {
	return label != "" && len(label) <= maxLabelBytes && input.Printable(label)
}

func validSpools(names []string) bool {
	return len(names) > 0 && len(names) <= maxSpools && !slices.ContainsFunc(names, func(s string) bool { return !fsm.ValidName(s) })
}

func validPatterns(patterns []string, validName func(string) bool) bool {
	isInvalid := func(pattern string) bool { return !fsm.ValidPattern(pattern, validName) }
	return len(patterns) > 0 && len(patterns) <= maxPatterns && !slices.ContainsFunc(patterns, isInvalid)
}
