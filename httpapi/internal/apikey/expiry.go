package apikey

import (
	"cmp"
	"slices"
	"time"
)

// expiryNotice is how long before its expiry a key causes warnings.
const expiryNotice = 14 * 24 * time.Hour

// Expired reports whether the key's expiry has passed on this node's clock.
func (k *Key) Expired() bool { return k.ExpiresAtMs != 0 && time.Now().UnixMilli() >= k.ExpiresAtMs }

// earlierExpiry returns the earlier of two times, of which 0 means never.
func earlierExpiry(aMs, bMs int64) int64 { return min(cmp.Or(aMs, bMs), cmp.Or(bMs, aMs)) }

// ExpiresSoon reports whether it is time to replace the key. A short-lived key gets only the last quarter of its life
// as notice, so that it does not cause warnings from its creation on.
func (d Document) ExpiresSoon(now time.Time) bool {
	leftMs := d.ExpiresAtMs - now.UnixMilli()
	noticeMs := min(expiryNotice.Milliseconds(), (d.ExpiresAtMs-d.CreatedAtMs)/4)
	return leftMs > 0 && leftMs <= noticeMs
}

// Expiring returns the keys of the cluster and of this node's key file that expire soon, the earliest first.
func (s *Store) Expiring(now time.Time) (keys []*Key) {
	for _, k := range s.Sources().all() {
		d := Document{ExpiresAtMs: k.ExpiresAtMs}
		if k.stored != nil {
			d.CreatedAtMs = k.stored.document.CreatedAtMs
		}
		if !k.Blocked && d.ExpiresSoon(now) {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, func(a, b *Key) int {
		return cmp.Or(cmp.Compare(a.ExpiresAtMs, b.ExpiresAtMs), cmp.Compare(a.Label, b.Label))
	})
	return keys
}
