package fsm

import "encoding/binary"

// A claim is a channel's hold on a deduplication key while it processes a delivery. The channel settles
// the claim to mark the key as processed, or releases it to free the key.
//
// These are the inclusive upper bounds on a claim's two durations. The lapse time is how long an unsettled
// claim blocks other owners. The window is how long a settled key counts as a duplicate.
const (
	MaxClaimLapseMs       = 86_400_000
	MaxClaimWindowSeconds = 604_800
)

// Owner identifies the holder of a claim. Any later command with the same Owner value is treated as coming
// from that holder.
type Owner [16]byte

// ClaimTotals count what has happened to a channel's claims. Every claim is either still open,
// or counted as settled, released or lapsed.
type ClaimTotals struct {
	Claimed  uint64
	Settled  uint64
	Released uint64
	Lapsed   uint64 // taken over by another owner, or expired without being settled
}

// ClaimStats describe the current claims of a channel.
type ClaimStats struct {
	Open    uint64 // claims that are neither settled nor released; includes timed-out claims that no other owner has taken over
	Settled uint64 // settled keys, for which a new claim is rejected as a duplicate
	Totals  ClaimTotals
}

// channelClaim is an owner's claim on a key. After settlement, it remains as the record that the key was
// settled. It is an immutable value.
type channelClaim struct {
	key          Fingerprint
	owner        Owner
	claimedAtMs  int64
	lapsesAtMs   int64 // when other owners may take the key; 0 once the claim is settled
	windowEndsMs int64
	settled      bool
}

// endMs returns the time at which the claim is forgotten. A claim is kept past lapsesAtMs until its window
// ends, because its owner may still settle it as long as no other owner has taken the key.
func (x channelClaim) endMs() int64 { return max(x.lapsesAtMs, x.windowEndsMs) }

func (x channelClaim) digest() uint64 {
	h := digest(6).text(string(x.key[:])).text(string(x.owner[:])).
		word(uint64(x.claimedAtMs)).word(uint64(x.lapsesAtMs)).word(uint64(x.windowEndsMs))
	if x.settled {
		h = h.word(1)
	}
	return uint64(h)
}

// claimEnd is an entry in the index that orders claims by the time at which they are forgotten.
type claimEnd struct {
	atMs int64
	key  Fingerprint
}

func lessClaimEnd(a, b claimEnd) bool {
	if a.atMs != b.atMs {
		return a.atMs < b.atMs
	}
	return lessKey(a.key, b.key)
}

func lessKey(a, b Fingerprint) bool {
	x, y := binary.BigEndian.Uint64(a[:8]), binary.BigEndian.Uint64(b[:8])
	if x != y {
		return x < y
	}
	return binary.BigEndian.Uint64(a[8:]) < binary.BigEndian.Uint64(b[8:])
}

// channelClaims holds the claims of a channel. Claims do not expire in the order in which they were made,
// because their windows differ and restart at settlement. The tree byEnd therefore orders them by expiry
// time.
type channelClaims struct {
	byKey   tree[channelClaim]
	byEnd   tree[claimEnd]
	open    uint64
	content uint64 // sum of the claims' digests
	totals  ClaimTotals
}

func newChannelClaims() channelClaims {
	return channelClaims{
		byKey: newTree(func(a, b channelClaim) bool { return lessKey(a.key, b.key) }),
		byEnd: newTree(lessClaimEnd),
	}
}

func (s *channelClaims) copy() channelClaims {
	c := *s
	c.byKey, c.byEnd = s.byKey.Copy(), s.byEnd.Copy()
	return c
}

func (s *channelClaims) stats() ClaimStats {
	return ClaimStats{Open: s.open, Settled: uint64(s.byKey.Len()) - s.open, Totals: s.totals}
}

func (s *channelClaims) firstEndMs() int64 {
	if first, ok := s.byEnd.Min(); ok {
		return first.atMs
	}
	return never
}

// admit checks whether c.Owner may claim c.Key.
func (s *channelClaims) admit(c *Command, nowMs int64) Result {
	x, known := s.live(c.Key, nowMs)
	switch {
	case known && x.settled:
		return Result{Code: CodeDuplicate}
	case known && x.owner != c.Owner && nowMs < x.lapsesAtMs:
		return Result{Code: CodeClaimInFlight, RetryAfterMs: x.lapsesAtMs - nowMs}
	case known || s.byKey.Len() < int(c.MaxKeys):
		return Result{}
	}
	s.sweep(nowMs, never) // Expired claims must not count toward the limit.
	if s.byKey.Len() < int(c.MaxKeys) {
		return Result{}
	}
	return Result{Code: CodeChannelFull, Max: uint64(c.MaxKeys)}
}

// has reports whether c.Key already has a claim, so that c would not grow the state. A settled or unlapsed
// claim always counts. An unsettled claim that is past lapsesAtMs counts only for an OpClaim, which just
// replaces it. An OpClaimAndSend or OpMarkAndSend would take over that claim and also append a message.
func (s *channelClaims) has(c *Command, nowMs int64) bool {
	x, known := s.byKey.Get(channelClaim{key: c.Key})
	return known && nowMs < x.endMs() && (x.settled || c.Op == OpClaim || nowMs < x.lapsesAtMs)
}

// take stores a claim that [channelClaims.admit] has accepted. The new claim replaces an earlier claim of
// the same owner, or a lapsed claim of another owner.
func (s *channelClaims) take(x channelClaim) {
	was, replaced := s.byKey.Get(x)
	if replaced {
		s.remove(was)
	}
	if replaced && was.owner != x.owner {
		s.totals.Lapsed++
	}
	if !replaced || was.owner != x.owner {
		s.totals.Claimed++
	}
	s.insert(x)
}

func (s *channelClaims) settle(x channelClaim, as Owner, windowEndsMs int64) {
	s.remove(x)
	x.owner, x.settled, x.lapsesAtMs, x.windowEndsMs = as, true, 0, windowEndsMs
	s.insert(x)
	s.totals.Settled++
}

// heldBy returns the claim on the command's key, and whether the command's owner holds it.
func (s *channelClaims) heldBy(c *Command, nowMs int64) (channelClaim, bool) {
	x, known := s.live(c.Key, nowMs)
	return x, known && x.owner == c.Owner
}

// live returns the unexpired claim on a key as of nowMs. If the claim has expired, live removes it and
// reports false.
func (s *channelClaims) live(key Fingerprint, nowMs int64) (channelClaim, bool) {
	x, ok := s.byKey.Get(channelClaim{key: key})
	if ok && x.endMs() <= nowMs {
		s.forget(x)
		return channelClaim{}, false
	}
	return x, ok
}

// forget removes an expired claim, and counts it as lapsed unless it was settled.
func (s *channelClaims) forget(x channelClaim) {
	s.remove(x)
	if !x.settled {
		s.totals.Lapsed++
	}
}

// sweep forgets at most limit expired claims, and returns how many it forgot.
func (s *channelClaims) sweep(nowMs int64, limit int) int {
	done := 0
	for ; done < limit; done++ {
		first, ok := s.byEnd.Min()
		if !ok || first.atMs > nowMs {
			break
		}
		x, _ := s.byKey.Get(channelClaim{key: first.key})
		s.forget(x)
	}
	return done
}

// Every change to a claim goes through the methods insert and remove. They keep byEnd, the count of open
// claims and the content digest up to date.

func (s *channelClaims) insert(x channelClaim) {
	s.byKey.Set(x)
	s.byEnd.Set(claimEnd{x.endMs(), x.key})
	s.content += x.digest()
	if !x.settled {
		s.open++
	}
}

func (s *channelClaims) remove(x channelClaim) {
	s.byKey.Delete(x)
	s.byEnd.Delete(claimEnd{x.endMs(), x.key})
	s.content -= x.digest()
	if !x.settled {
		s.open--
	}
}
