package apikey

import (
	"slices"
	"sync"
	"time"
)

// filePoll is how soon a watcher learns that the key file has changed, or that its key has expired.
const filePoll = time.Second

// watchers holds the requests that wait for something else, and must end if their key loses a permission.
type watchers struct {
	mu    sync.Mutex
	all   map[*watcher]struct{}
	empty chan struct{} // closed when the last watcher has stopped, which ends [Store.notifyWatchers]
}

type watcher struct {
	digest  Digest
	key     *Key
	current *Key // the latest version that covers key
	wake    func()
}

// Watch calls wake, possibly more than once, if this node learns that a key has fewer permissions than k. The
// function wake must not block. The caller must call stop once.
func (s *Store) Watch(digest Digest, k *Key, wake func()) (stop func()) {
	w, list := &watcher{digest, k, k, wake}, &s.watchers
	list.mu.Lock()
	defer list.mu.Unlock()
	now := s.Sources()
	if len(list.all) == 0 {
		list.all, list.empty = make(map[*watcher]struct{}), make(chan struct{})
		go s.notifyWatchers(now, list.empty)
	}
	list.all[w] = struct{}{}
	w.check(now)
	return func() {
		list.mu.Lock()
		defer list.mu.Unlock()
		if delete(list.all, w); len(list.all) == 0 {
			close(list.empty)
		}
	}
}

// notifyWatchers checks the watchers after each change of the keys, until none is left.
func (s *Store) notifyWatchers(seen Sources, empty <-chan struct{}) {
	list := &s.watchers
	for {
		select {
		case <-empty:
			return
		case <-seen.stored.changed:
		case <-time.After(filePoll):
		}
		list.mu.Lock()
		now := s.Sources()
		for w := range list.all {
			if now != seen || w.current.Expired() {
				w.check(now)
			}
		}
		seen = now
		list.mu.Unlock()
	}
}

func (w *watcher) check(now Sources) {
	k := now.find(w.digest)
	if !k.covers(w.key) {
		w.wake()
		return
	}
	w.current = k
}

// covers reports whether k permits everything that other permits.
func (k *Key) covers(other *Key) bool {
	if !k.Works() || k.Blocked {
		return false
	}
	hasScopes := other.Scopes&^k.Scopes == 0
	if !hasScopes || !k.Reach.Covers(other.Reach) {
		return false
	}
	lost := func(spool string) bool { return !slices.Contains(k.Spools, spool) }
	return k.Spools == nil || other.Spools != nil && !slices.ContainsFunc(other.Spools, lost)
}
