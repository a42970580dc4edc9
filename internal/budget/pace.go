package budget

import (
	"runtime"
	"time"
)

// This file slows down a key that sends requests faster than the node ends them. The surplus then waits in the
// network, instead of filling the ledger and being refused.

const (
	paceStep     = 2 * time.Millisecond
	maxPacePause = 250 * time.Millisecond
)

// Pace pauses a caller that is about to start more of a key's requests, while that key has too many and some of them
// are at work. It pauses for one step even if none is, because the newest may not have got that far.
func (m *Memory) Pace(key uint64) {
	if m == nil {
		return
	}
	runtime.Gosched() // The requests that were read before count only once their goroutines have run.
	for paused := time.Duration(0); paused < maxPacePause; paused += paceStep {
		tooMany, atWork := m.ledger.load(key)
		pauseHelps := atWork || paused == 0
		if !tooMany || !pauseHelps {
			return
		}
		time.Sleep(paceStep)
	}
}

// load reports whether the requests that do not merely wait hold half of the keys' limit, and a key has at least an equal
// share of that. It also reports whether one of the key's requests is at work.
func (l *ledger) load(key uint64) (tooMany, atWork bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.keys.holders[key]
	if own == nil {
		return false, false
	}
	half := l.keys.limit / 2
	crowded := l.keys.held-l.keys.waiting > half
	hasShare := own.held-own.waiting >= half/int64(len(l.keys.holders))
	return crowded && hasShare, own.working > 0
}
