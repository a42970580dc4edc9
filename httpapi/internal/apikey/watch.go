package apikey

import (
	"slices"
	"sync"
	"time"
)

// filePoll is how soon a watcher learns that the key file has changed.
const filePoll = time.Second

// watchers holds the requests that wait for something else, and must end if their key loses a permission.
type watchers struct {
	mu    sync.Mutex
	all   map[*watcher]struct{}
	empty chan struct{} // closed when the last watcher has stopped, which ends [Store.notifyWatchers]
}

type watcher struct {
	digest Digest
	key    *Key
	wake   func()
}

// Watch calls wake, possibly more than once, if this node learns that a key has fewer permissions than k. The
// function wake must not block. The caller must call stop once.
func (s *Store) Watch(digest Digest, k *Key, wake func()) (stop func()) {
	w, list := &watcher{digest, k, wake}, &s.watchers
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
		if now := s.Sources(); now != seen {
			seen = now
			for w := range list.all {
				w.check(now)
			}
		}
		list.mu.Unlock()
	}
}

func (w *watcher) check(now Sources) {
	if !now.find(w.digest).covers(w.key) {
		w.wake()
	}
}

// covers reports whether k permits everything that other permits.
func (k *Key) covers(other *Key) bool {
	if !k.usable() || k.Blocked || other.Scopes&^k.Scopes != 0 {
		return false
	}
	lost := func(spool string) bool { return !slices.Contains(k.Spools, spool) }
	return k.Spools == nil || other.Spools != nil && !slices.ContainsFunc(other.Spools, lost)
}
