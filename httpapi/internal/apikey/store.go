package apikey

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// Cluster is the replicated state. It holds the stored API keys, each as one document.
type Cluster interface {
	// Do proposes a command.
	Do(context.Context, *fsm.Command) (fsm.Result, error)
	// Read returns a result that reflects every committed change.
	Read(context.Context, fsm.Query) (fsm.QueryResult, error)
	// Documents returns this node's copy of the documents of a kind, and a channel that is closed when they
	// change.
	Documents(fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{})
}

// A failing method of [Store] returns one of these errors, a [WriteError], or the error of a failed
// cluster read.
var (
	ErrUnknown   = errors.New("the API key is unknown, revoked or expired")
	ErrNotStored = errors.New("the cluster has no API key with this id")
	ErrBusy      = errors.New("too many unknown API keys are being checked")
)

// WriteError wraps the error of a failed proposal. The proposed command may have been applied despite the
// error.
type WriteError struct{ Err error }

func (e WriteError) Error() string { return e.Err.Error() }

const (
	// timeout limits each operation on the cluster.
	timeout = 10 * time.Second
	// maxLookups limits how many unknown keys this node looks up at the leader concurrently. Any client can
	// cause such a lookup, even without a valid key.
	maxLookups = 16
	// useResolution is the precision with which the time of a key's last use is recorded. It is coarse because
	// each update costs a log entry.
	useResolution = time.Hour
)

// Store finds and changes the API keys of one node. It is safe for concurrent use.
type Store struct {
	cluster Cluster
	file    *File
	masters *Masters
	lookups chan struct{} // a semaphore that limits the concurrent key lookups at the leader

	cache   atomic.Pointer[cache]
	cacheMu sync.Mutex // serializes rebuilding the cache

	index     atomic.Pointer[credentialIndex]
	indexMu   sync.Mutex // serializes rebuilding the index
	readAllMu sync.Mutex // serializes reading all keys from the leader

	watchers watchers
}

// cache holds this node's copy of the stored keys. It is valid until changed is closed.
type cache struct {
	keys    keySet
	changed <-chan struct{}
}

// NewStore returns a store of the API keys in the cluster and in the node's key file. The store uses the
// master keys to derive each API key's AWS credentials. The file and the master keys may be nil.
func NewStore(cluster Cluster, file *File, masters *Masters) *Store {
	return &Store{cluster: cluster, file: cmp.Or(file, new(File)), masters: cmp.Or(masters, new(Masters)), lookups: make(chan struct{}, maxLookups)}
}

// Sources is what this node knows of the API keys at one moment. Two values are equal if nothing has changed
// between them.
type Sources struct {
	file   *keySet
	stored *cache
}

// Sources returns what this node knows of the API keys now.
func (s *Store) Sources() Sources { return Sources{s.file.current.Load(), s.stored()} }

func (s Sources) find(digest Digest) *Key { return combine(s.file.find(digest), s.stored.keys[digest]) }

// all returns the usable keys.
func (s Sources) all() keySet {
	keys := maps.Clone(s.stored.keys)
	maps.Copy(keys, *cmp.Or(s.file, &keySet{}))
	for digest := range keys {
		keys[digest] = s.find(digest)
	}
	maps.DeleteFunc(keys, func(_ Digest, k *Key) bool { return !k.usable() })
	return keys
}

// Known returns what this node knows of a key, even if the key no longer works, or else nil.
func (s *Store) Known(digest Digest) *Key { return s.Sources().find(digest) }

// combine returns the permissions of a key, given its line in the key file and its document. Each may be nil.
func combine(inFile, stored *Key) *Key {
	if inFile != nil && stored != nil {
		return inFile.within(stored)
	}
	return cmp.Or(inFile, stored)
}

// Find returns the permissions of a key, as far as this node knows them. Whatever the caller does with them
// must carry the key's [Key.Permit].
func (s *Store) Find(digest Digest) (*Key, error) {
	known := s.Sources()
	switch k := known.find(digest); {
	case k.Works():
		return k, nil
	case known.file.find(digest) == nil:
		return s.findAtLeader(digest)
	}
	return nil, ErrUnknown
}

// FindCurrent is like [Store.Find], but takes the key's document from the leader. It also remembers that
// document until this node's own documents change, so that a node that stays behind asks only once.
func (s *Store) FindCurrent(ctx context.Context, digest Digest) (*Key, error) {
	known := s.Sources()
	stored, err := s.read(ctx, digest.id())
	if err != nil {
		return nil, err
	}
	if was := known.stored.keys[digest]; was.version() != stored.version() {
		keys := maps.Clone(known.stored.keys)
		keys[digest] = stored
		s.cache.CompareAndSwap(known.stored, &cache{keys, known.stored.changed})
	}
	if k := combine(known.file.find(digest), stored); k.Works() {
		return k, nil
	}
	return nil, ErrUnknown
}

// findAtLeader asks the leader for a key that this node lacks, because the key may have been created a
// moment ago.
func (s *Store) findAtLeader(digest Digest) (*Key, error) {
	select {
	case s.lookups <- struct{}{}:
		defer func() { <-s.lookups }()
	default:
		return nil, ErrBusy
	}
	k, err := s.read(context.Background(), digest.id())
	if err == nil && !k.Works() {
		return nil, ErrUnknown
	}
	return k, err
}

// read asks the leader for a stored key. It returns nil if there is none.
func (s *Store) read(ctx context.Context, id string) (*Key, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a, err := s.cluster.Read(ctx, fsm.Query{Kind: fsm.QueryDocument, Document: fsm.APIKeyDocument, Name: id})
	if err != nil || len(a.Documents) == 0 {
		return nil, err
	}
	_, k := keyOf(a.Documents[0])
	return k, nil
}

func (c *cache) valid() bool {
	if c == nil {
		return false
	}
	select {
	case <-c.changed:
		return false
	default:
		return true
	}
}

// stored returns this node's cache of the API keys that the cluster stores, and rebuilds the cache first
// if a stored key has changed. If a rebuild finds a revoked key that this node's key file still lists,
// stored sets the key's [Document.InFile]. The cluster then keeps its record of the revocation, without
// which this node would accept the key again.
func (s *Store) stored() *cache {
	if c := s.cache.Load(); c.valid() {
		return c
	}
	s.cacheMu.Lock()
	defer s.cacheMu.Unlock()
	if c := s.cache.Load(); c.valid() {
		return c
	}
	documents, changed := s.cluster.Documents(fsm.APIKeyDocument)
	c := &cache{make(keySet, len(documents)), changed}
	for _, info := range documents {
		if digest, k := keyOf(info); k != nil {
			c.keys[digest] = k
			if d := k.stored.document; k.stored.revoked && !d.InFile && s.file.current.Load().find(digest) != nil {
				d.InFile = true
				go s.update(k.stored, d)
			}
		}
	}
	s.cache.Store(c)
	return c
}

// RecordUse updates the last-use time of a stored key in the background, at most once an hour. A failed
// update is not retried until the key is used an hour or more later.
func (s *Store) RecordUse(k *Key, now time.Time) {
	if k.stored == nil {
		return
	}
	last, nowMs := k.stored.usedAtMs.Load(), now.UnixMilli()
	if nowMs-last < useResolution.Milliseconds() || !k.stored.usedAtMs.CompareAndSwap(last, nowMs) {
		return
	}
	d := k.stored.document
	d.LastUsedAtMs = nowMs
	go s.update(k.stored, d)
}

// update replaces the stored document of the API key k with d. It does nothing if the document has changed
// since k was read, so it cannot undo a revocation.
func (s *Store) update(k *storedKey, d Document) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, _ = s.cluster.Do(ctx, d.put(k.id, k.version))
}
