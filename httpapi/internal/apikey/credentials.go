package apikey

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/sigv4"
)

// Masters are the master keys from which the AWS credentials of API keys are derived. The zero
// value has none. It is safe for concurrent use.
type Masters struct{ current atomic.Pointer[[][]byte] }

// Replace sets the master keys. New credentials are derived from the first master key. Credentials that
// were derived from any of the master keys are accepted.
func (m *Masters) Replace(masters [][]byte) { m.current.Store(&masters) }

// load returns the current master keys, or nil if there are none.
func (m *Masters) load() *[][]byte {
	if masters := m.current.Load(); masters != nil && len(*masters) > 0 {
		return masters
	}
	return nil
}

// Credential holds what belongs to an access key id: the API key's digest and the AWS signing secret.
// Credentials exist only in memory.
type Credential struct {
	Digest Digest
	Secret *sigv4.Secret
}

// IssueCredential returns the AWS credentials of the API key with the given digest. If there is no master
// key, ok is false, and only a server without authentication accepts the returned id and secret.
func (s *Store) IssueCredential(digest Digest) (id, secret string, ok bool) {
	var master []byte
	masters := s.masters.load()
	if masters != nil {
		master = (*masters)[0]
	}
	return sigv4.DeriveID(master, digest), sigv4.DeriveSecret(master, digest), masters != nil
}

// FindCredential returns the credential that has the given access key id. The caller must still call
// [Store.Find] to get the permissions of the credential's API key. If this node does not know the id,
// FindCredential asks the leader before it rejects the id, because the API key may have been created a
// moment ago.
func (s *Store) FindCredential(id string) (Credential, error) {
	masters := s.masters.load()
	if masters == nil || !sigv4.ValidID(id) {
		return Credential{}, ErrUnknown
	}
	index := s.currentIndex(masters)
	if credential, ok := index.byID[id]; ok {
		return credential, nil
	}
	select {
	case s.lookups <- struct{}{}:
		defer func() { <-s.lookups }()
	default:
		return Credential{}, ErrBusy
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	s.readAllMu.Lock()
	defer s.readAllMu.Unlock()
	result, err := s.cluster.Read(ctx, ListQuery)
	if err != nil {
		return Credential{}, err
	}
	recent := make(map[string]Credential)
	for _, d := range result.Documents {
		if digest, ok := ParseDigest(d.Name); ok && !index.stored.keys[digest].usable() {
			derive(*masters, digest, recent)
		}
	}
	if credential, ok := recent[id]; ok {
		return credential, nil
	}
	return Credential{}, ErrUnknown
}

// credentialIndex caches the credentials by access key id. It is rebuilt when the master keys, the key
// file or the stored keys change.
type credentialIndex struct {
	credentialSources
	byID map[string]Credential
}

type credentialSources struct {
	masters *[][]byte
	Sources
}

func (s *Store) currentIndex(masters *[][]byte) *credentialIndex {
	sources := credentialSources{masters, s.Sources()}
	if index := s.index.Load(); index != nil && index.credentialSources == sources {
		return index
	}
	s.indexMu.Lock()
	defer s.indexMu.Unlock()
	index := s.index.Load()
	if index == nil || index.credentialSources != sources {
		index = &credentialIndex{sources, make(map[string]Credential)}
		for _, keys := range [...]keySet{*cmp.Or(sources.file, &keySet{}), sources.stored.keys} {
			for digest, k := range keys {
				if k.usable() {
					derive(*masters, digest, index.byID)
				}
			}
		}
		s.index.Store(index)
	}
	return index
}

func derive(masters [][]byte, digest Digest, to map[string]Credential) {
	for _, master := range masters {
		to[sigv4.DeriveID(master, digest)] = Credential{digest, sigv4.NewSecret(sigv4.DeriveSecret(master, digest))}
	}
}
