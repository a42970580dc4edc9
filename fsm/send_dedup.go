package fsm

import "crypto/sha256"

// Fingerprint is what the state machine remembers of a deduplication key: the first 16 bytes of the key's
// SHA-256 hash.
type Fingerprint [16]byte

// FingerprintOf returns the fingerprint of a dedup string.
func FingerprintOf(key string) Fingerprint {
	sum := sha256.Sum256([]byte(key))
	return Fingerprint(sum[:16])
}

// remembered returns the message number and send time that are stored for a deduplication key. It reports
// false if the key is unknown or its deduplication window has ended.
func (q *queue) remembered(key Fingerprint, nowMs int64) (dedupClaim, bool) {
	c, ok := q.claims.get(key)
	return c, ok && nowMs < c.atMs+q.windowMs()
}

func (q *queue) windowMs() int64 { return int64(q.settings.DedupWindowSeconds) * 1000 }

// remember records that a message has used a deduplication key, which must not be in use. An expired
// record (a [dedupClaim]) of the same key may still exist. From log version [SparingSweeps] on, that record
// stays until [queue.sweep] reaches it. Under earlier versions, this method first removes that record and
// all older ones, of which there can be millions.
func (q *queue) remember(x dedupClaim) {
	if q.rules < SparingSweeps {
		for _, stale := q.claims.get(x.key); stale; _, stale = q.claims.get(x.key) {
			q.claims.pop()
		}
	}
	q.claims.add(x)
}
