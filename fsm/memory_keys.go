package fsm

import "sort"

// The memory that one deduplication key takes.
const (
	queueKeyBytes   = 40
	channelKeyBytes = 150
)

// KeyBytes estimates the memory that the deduplication keys of all queues, topics and channels take.
func (m *Machine) KeyBytes() (bytes int64) {
	for _, sp := range m.spools.Values() {
		bytes += int64(sp.keys) * queueKeyBytes
	}
	for _, ch := range m.channels.Values() {
		bytes += ch.claims.bytes()
	}
	return bytes
}

func (s *channelClaims) bytes() int64 { return int64(s.byKey.Len()) * channelKeyBytes }

// claimsKey reports whether the command has a deduplication key for a channel.
func (c *Command) claimsKey() bool {
	return c.Op == OpClaim || (c.Op == OpClaimAndSend || c.Op == OpMarkAndSend) && c.WindowSeconds > 0
}

// AddsKey reports whether applying c, which must not carry several sends, would store a new deduplication
// key.
func (m *Machine) AddsKey(nowMs int64, c *Command) bool {
	if c.Op == OpAckAndSend && !m.addsKey(max(nowMs, m.nowMs), c) {
		return false
	}
	return (c.Keyed || c.claimsKey()) && m.Grows(nowMs, c)
}

// keyRateMs is the period over which the rate of new keys is measured.
const keyRateMs = 600_000

// ProjectedKeyBytes estimates what [Machine.KeyBytes] will reach if new keys keep arriving at their recent
// rate for a whole deduplication window.
func (im *Image) ProjectedKeyBytes(nowMs int64) (bytes float64) {
	for _, q := range im.m.queues.Values() {
		bytes += (q.claims.projected(nowMs, q.windowMs()) + float64(q.invocations.claims.len())) * queueKeyBytes
	}
	for _, ch := range im.m.channels.Values() {
		bytes += ch.claims.projected(nowMs) * channelKeyBytes
	}
	return bytes
}

// projected returns the recent rate of new keys times the window.
func (c *dedupClaims) projected(nowMs, windowMs int64) float64 {
	if windowMs <= keyRateMs {
		return float64(c.len())
	}
	older := sort.Search(c.len(), func(i int) bool { return c.log.at(c.log.head+uint64(i)).atMs > nowMs-keyRateMs })
	return float64(c.len()-older) * float64(windowMs) / keyRateMs
}

// projected returns the rate of new keys times the window. A channel cannot count its recent keys without
// visiting them, so the rate is the average since the key that expires first.
func (s *channelClaims) projected(nowMs int64) float64 {
	end, ok := s.byEnd.Min()
	if !ok {
		return 0
	}
	first, _ := s.get(end.key)
	return float64(s.byKey.Len()) * max(1, float64(first.windowEndsMs-first.claimedAtMs)/float64(max(nowMs-first.claimedAtMs, keyRateMs)))
}
