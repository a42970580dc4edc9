package httpapi

import (
	"context"
	"crypto/sha256"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/sigv4"
)

// SQSKeys are the master keys from which the AWS credentials of API keys are derived. The zero
// value has none. It is safe for concurrent use.
type SQSKeys struct{ now atomic.Pointer[[][]byte] }

// Replace sets the master keys. The first one issues credentials, and all are accepted.
func (k *SQSKeys) Replace(masters [][]byte) { k.now.Store(&masters) }

// current returns nil if there are no master keys.
func (k *SQSKeys) current() *[][]byte {
	if k == nil {
		return nil
	}
	if masters := k.now.Load(); masters != nil && len(*masters) > 0 {
		return masters
	}
	return nil
}

// sqsCredential is what an access key id stands for.
type sqsCredential struct {
	digest keyDigest
	secret *sigv4.Secret
}

// sqsCredentials finds credentials by their access key id. They exist in memory only.
type sqsCredentials struct {
	masters *SQSKeys
	files   *Keys
	managed *managedKeys

	index   atomic.Pointer[credentialIndex]
	mu      sync.Mutex // around rebuilding the index
	readAll sync.Mutex // around reading all keys from the leader
}

// credentialIndex is valid while its three sources are the current ones.
type credentialIndex struct {
	credentialSources
	byID map[string]sqsCredential
}

type credentialSources struct {
	masters *[][]byte
	files   *keySet
	managed *managedSet
}

func (s *sqsCredentials) current(masters *[][]byte) *credentialIndex {
	s.managed.all() // brings managed.now up to date
	sources := credentialSources{masters, s.files.now.Load(), s.managed.now.Load()}
	if index := s.index.Load(); index != nil && index.credentialSources == sources {
		return index
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	index := s.index.Load()
	if index == nil || index.credentialSources != sources {
		index = &credentialIndex{sources, make(map[string]sqsCredential)}
		for _, keys := range [...]keySet{*sources.files, sources.managed.keys} {
			for digest, k := range keys {
				if k.good() {
					derive(*masters, digest, index.byID)
				}
			}
		}
		s.index.Store(index)
	}
	return index
}

func derive(masters [][]byte, digest keyDigest, to map[string]sqsCredential) {
	for _, master := range masters {
		to[sigv4.DeriveID(master, digest)] = sqsCredential{digest, sigv4.NewSecret(sigv4.DeriveSecret(master, digest))}
	}
}

// find returns the credential with an access key id. An id that this node does not know may
// belong to a key that was created a moment ago, so it asks the leader before it rejects one.
func (s *sqsCredentials) find(id string) (sqsCredential, *problem) {
	masters := s.masters.current()
	if masters == nil || !sigv4.ValidID(id) {
		return sqsCredential{}, problemUnauthorized
	}
	index := s.current(masters)
	if credential, ok := index.byID[id]; ok {
		return credential, nil
	}
	select {
	case s.managed.asking <- struct{}{}:
		defer func() { <-s.managed.asking }()
	default:
		return sqsCredential{}, problemKeyLookups
	}
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	s.readAll.Lock()
	defer s.readAll.Unlock()
	answer, err := s.managed.broker.Read(ctx, everyKey)
	if err != nil {
		return sqsCredential{}, unavailable(err)
	}
	recent := make(map[string]sqsCredential)
	for _, d := range answer.Documents {
		if digest, ok := parseKeyDigest(d.Name); ok && !index.managed.keys[digest].good() {
			derive(*masters, digest, recent)
		}
	}
	if credential, ok := recent[id]; ok {
		return credential, nil
	}
	return sqsCredential{}, problemUnauthorized
}

type sqsCredentialJSON struct {
	AccessKeyID     string `json:"accessKeyId"`
	SecretAccessKey string `json:"secretAccessKey"`
}

// showSQSCredential returns the AWS credentials of the request's own API key.
func showSQSCredential(c *call) *problem {
	if p := c.checkUnscoped(); p != nil {
		return p
	}
	var master []byte // with AnyKey, every pair is valid
	if masters := c.s.sqsCredentials.masters.current(); masters != nil {
		master = (*masters)[0]
	} else if !c.s.anyKey {
		return problemNoSQSKeys
	}
	text, _ := bearer(c.r.Header["Authorization"])
	digest := sha256.Sum256([]byte(text))
	c.answerJSON(http.StatusOK, sqsCredentialJSON{sigv4.DeriveID(master, digest), sigv4.DeriveSecret(master, digest)})
	return nil
}
