package replica

import (
	"slices"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
)

// Watch returns the statuses of messages in this node's state. It calls wake, which must not block, when one that has not
// ended may have, until the caller calls leave.
func (r *Replica) Watch(spool string, refs []fsm.Ref, wake func()) (statuses []fsm.Status, leave func()) {
	statuses = make([]fsm.Status, len(refs))
	w := &watcher{wake: wake}
	r.mu.RLock()
	defer r.mu.RUnlock() // No entry is applied between the read and the registration.
	for i, ref := range refs {
		statuses[i] = r.m.Status(spool, ref)
		if !statuses[i].Ended() {
			w.ids = append(w.ids, statuses[i].ID)
		}
	}
	r.watchers.add(w)
	return statuses, func() { r.watchers.remove(w) }
}

// watcher waits for any of some messages to end.
type watcher struct {
	ids  []fsm.MessageID
	wake func()
}

// watchers holds the watchers of each message.
type watchers struct {
	mu   sync.Mutex
	byID map[fsm.MessageID][]*watcher
}

func (all *watchers) add(w *watcher) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byID == nil {
		all.byID = make(map[fsm.MessageID][]*watcher)
	}
	for _, id := range w.ids {
		all.byID[id] = append(all.byID[id], w)
	}
}

func (all *watchers) remove(w *watcher) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, id := range w.ids {
		all.byID[id] = slices.DeleteFunc(all.byID[id], func(other *watcher) bool { return other == w })
		if len(all.byID[id]) == 0 {
			delete(all.byID, id)
		}
	}
	if len(all.byID) == 0 {
		all.byID = nil // A map never shrinks.
	}
}

// wake wakes the watchers of the messages that [fsm.Machine.JustEnded] has listed.
func (all *watchers) wake(ended []fsm.MessageID) {
	if slices.ContainsFunc(ended, func(id fsm.MessageID) bool { return id.Message == 0 }) {
		all.wakeAll()
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, id := range ended {
		for _, w := range all.byID[id] {
			w.wake()
		}
	}
}

func (all *watchers) wakeAll() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, ofMessage := range all.byID {
		for _, w := range ofMessage {
			w.wake()
		}
	}
}
