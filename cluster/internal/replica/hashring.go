package replica

import "sync"

// HashEvery is the number of log entries between two samples of the state machine's digest.
const HashEvery = 256

const hashSamples = 64

// HashSample is the digest of the state after an entry. Nodes exchange it as JSON.
type HashSample struct{ Index, Hash uint64 }

// hashRing keeps the latest state digests. Nodes compare them to detect that their states have
// diverged despite identical logs.
type hashRing struct {
	mu      sync.Mutex
	samples []HashSample // in ascending order of index
}

func (r *hashRing) add(index, hash uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.samples) == hashSamples {
		r.samples = append(r.samples[:0], r.samples[1:]...)
	}
	r.samples = append(r.samples, HashSample{index, hash})
}

func (r *hashRing) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = nil
}

// latest returns up to n of the newest samples, the oldest first.
func (r *hashRing) latest(n int) []HashSample {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]HashSample(nil), r.samples[max(0, len(r.samples)-n):]...)
}

func (r *hashRing) at(index uint64) (hash uint64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.samples {
		if s.Index == index {
			return s.Hash, true
		}
	}
	return 0, false
}

// RecentHashes returns up to n of the latest samples, the oldest first.
func (r *Replica) RecentHashes(n int) []HashSample { return r.hashes.latest(n) }

// HashAt returns the hash of the state after the log entry at index was applied, if the replica still has
// that hash among its recent samples.
func (r *Replica) HashAt(index uint64) (hash uint64, ok bool) { return r.hashes.at(index) }
