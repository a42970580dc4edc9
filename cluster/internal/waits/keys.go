package waits

import (
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
)

// receiveKey is a receive key together with the queue that it applies to. A client sends the same key with
// each attempt of a receive, so that a retry gets the leases of an earlier attempt.
type receiveKey struct {
	queue queueKey
	key   fsm.Fingerprint
}

// keyWaiters holds this node's long polls that have a receive key, which is an idempotency key that makes
// a receive safe to retry. If another attempt with the same key leases messages, the long poll is woken,
// because it can now return those messages. Every node applies the log entry of that attempt, so a
// follower can wake its own long polls without help from the leader.
type keyWaiters struct {
	mu    sync.Mutex
	byKey map[receiveKey]map[*func()]struct{}
}

// OnGrant calls wake each time this node applies a successful receive that has the given key. The calls
// stop once the caller calls cancel. Unlike [List.Add], OnGrant also works on a follower.
func (w *List) OnGrant(spool, queue string, key fsm.Fingerprint, wake func()) (cancel func()) {
	k, s := receiveKey{queueKey{spool, queue}, key}, &w.keyed
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byKey[k] == nil {
		s.byKey[k] = make(map[*func()]struct{})
	}
	s.byKey[k][&wake] = struct{}{}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if delete(s.byKey[k], &wake); len(s.byKey[k]) == 0 {
			delete(s.byKey, k)
		}
	}
}

func (s *keyWaiters) applied(b *fsm.Batch, results []fsm.Result) {
	var woken []func()
	s.mu.Lock()
	for i := range b.Commands {
		if c := &b.Commands[i]; c.ReceiveKey != (fsm.Fingerprint{}) && results[i].Code == fsm.CodeOK {
			for wake := range s.byKey[receiveKey{queueKey{c.Spool, c.Queue}, c.ReceiveKey}] {
				woken = append(woken, *wake)
			}
		}
	}
	s.mu.Unlock()
	for _, wake := range woken {
		wake()
	}
}
