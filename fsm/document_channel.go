package fsm

import "cmp"

// channel holds a channel's configuration, its deduplication keys, and its read positions in sources such
// as Kafka. A channel whose epoch is older than the machine's may be shared with a point-in-time copy of
// the machine (an [Image]). The machine therefore copies such a channel before changing it (see
// [Machine.own]).
type channel struct {
	epoch    uint64
	document document
	claims   channelClaims
	marks    marks
	counted  channelCounts
}

// channelCounts holds what a channel currently contributes to the machine's state hash and to its index of
// expiry times. [Machine.doneChannel] updates these values.
type channelCounts struct {
	digest uint64
	endMs  int64 // the earliest time at which the channel forgets one of its deduplication keys
}

// dueChannel pairs a channel with the earliest time at which one of its claims on a deduplication key is
// due to be deleted.
type dueChannel struct {
	atMs int64
	name string
}

func lessDueChannel(a, b dueChannel) bool {
	if a.atMs != b.atMs {
		return a.atMs < b.atMs
	}
	return a.name < b.name
}

// newChannel adds a channel that has no deduplication keys or read positions yet to the machine, and
// returns it.
func (m *Machine) newChannel(name string) *channel {
	ch := &channel{epoch: m.epoch, claims: newChannelClaims(), marks: newMarks(), counted: channelCounts{endMs: never}}
	m.channels.Set(name, ch)
	return ch
}

func (ch *channel) digest() uint64 {
	return channelDigest(ch.document, ch.claims.totals, ch.claims.content+ch.marks.content)
}

func channelDigest(d document, t ClaimTotals, content uint64) uint64 {
	return uint64(d.identity.word(t.Claimed).word(t.Settled).word(t.Released).word(t.Lapsed).word(content))
}

// findChannel returns the named channel. The caller may change it, because findChannel first copies a
// channel that may be shared with a read-only copy of the machine (an [Image]).
func (m *Machine) findChannel(name string) (*channel, bool) {
	ch, ok := m.channels.Get(name)
	if !ok {
		return nil, false
	}
	return m.ownChannel(ch), true
}

func (m *Machine) ownChannel(ch *channel) *channel {
	if ch.epoch != m.epoch {
		c := *ch
		c.epoch, c.claims, c.marks = m.epoch, ch.claims.copy(), ch.marks.copy()
		ch = &c
		m.channels.Set(ch.document.name, ch)
	}
	return ch
}

// doneChannel updates a channel's part of the machine's state hash and of its index of expiry times. It
// must be called after every change of a channel.
func (m *Machine) doneChannel(ch *channel) {
	m.countChannel(ch, channelCounts{digest: ch.digest(), endMs: ch.claims.firstEndMs()})
}

// dropChannel removes a channel and all the deduplication keys that it remembers, in constant time.
func (m *Machine) dropChannel(name string) {
	ch, _ := m.findChannel(name)
	m.countChannel(ch, channelCounts{endMs: never})
	m.channels.Delete(name)
}

func (m *Machine) countChannel(ch *channel, now channelCounts) {
	was := ch.counted
	m.content += now.digest - was.digest
	if now.endMs != was.endMs {
		m.channelsDue.Delete(dueChannel{was.endMs, ch.document.name})
		if now.endMs != never {
			m.channelsDue.Set(dueChannel{now.endMs, ch.document.name})
		}
	}
	ch.counted = now
}

// claim gives the key c.Key to c.Owner, unless another owner holds the key or the key is settled, which
// means that it has already been processed.
func (m *Machine) claim(c *Command) Result {
	ch, ok := m.findChannel(c.Name)
	if !ok {
		return Result{Code: CodeDocumentNotFound}
	}
	r := ch.claims.admit(c, m.nowMs)
	if r.Code == CodeOK {
		r.LeaseExpiresAtMs = m.nowMs + int64(c.LapseMs)
		ch.claims.take(channelClaim{
			key: c.Key, owner: c.Owner, claimedAtMs: m.nowMs, state: openUntil(r.LeaseExpiresAtMs), windowEndsMs: windowEndMs(c, m.nowMs),
		})
	}
	m.doneChannel(ch)
	return m.withHolder(r, ch, c)
}

// withHolder sets r.Holder to the owner of the deduplication key c.Key, if r reports that a delivery with
// this key was already processed or is still in flight.
func (m *Machine) withHolder(r Result, ch *channel, c *Command) Result {
	if m.rules >= ChannelOptions && (r.Code == CodeDuplicate || r.Code == CodeClaimInFlight) {
		x, _ := ch.claims.get(c.Key)
		r.Holder = x.owner
	}
	return r
}

// readClaim serves [QueryClaim].
func (m *Machine) readClaim(nowMs int64, q *Query, a *QueryResult) {
	ch, ok := m.channels.Get(q.Name)
	if !ok {
		a.Code = CodeDocumentNotFound
		return
	}
	if x, ok := ch.claims.get(q.Key); ok && nowMs < x.endMs() {
		a.Claim = &ClaimInfo{Owner: x.owner, Settled: x.settled(), LapsesInMs: max(0, x.lapsesAtMs()-nowMs)}
	}
	if d, ok := m.keyStores.Get(q.Name); ok {
		a.Documents = []DocumentInfo{d.info()}
	}
}

// settleClaim marks the deduplication key that c.Owner holds as processed. The key then counts as a
// duplicate for c.WindowSeconds from now. Repeating the command changes nothing.
func (m *Machine) settleClaim(c *Command) Result {
	ch, ok := m.findChannel(c.Name)
	if !ok {
		return Result{Code: CodeDocumentNotFound}
	}
	x, held := ch.claims.heldBy(c, m.nowMs)
	if held && !x.settled() {
		ch.claims.settle(x, cmp.Or(c.SettledAs, c.Owner), windowEndMs(c, m.nowMs))
	}
	m.doneChannel(ch)
	if !held {
		return Result{Code: CodeClaimLost}
	}
	return Result{}
}

// releaseClaim frees a channel's deduplication key that c.Owner holds. A key that is already marked as
// processed cannot be released.
func (m *Machine) releaseClaim(c *Command) Result {
	ch, ok := m.findChannel(c.Name)
	if !ok {
		return Result{Code: CodeDocumentNotFound}
	}
	x, held := ch.claims.heldBy(c, m.nowMs)
	held = held && !x.settled()
	if held {
		ch.claims.remove(x)
		ch.claims.totals.Released++
	}
	m.doneChannel(ch)
	if !held {
		return Result{Code: CodeClaimLost}
	}
	return Result{}
}

// claimAndSend atomically takes a channel's deduplication key, appends a message and marks the key as
// processed. It checks the key before the queue, so that a repeated command is reported as a duplicate
// even if the queue has changed in the meantime.
func (m *Machine) claimAndSend(sp *spool, c *Command) Result {
	ch, ok := m.findChannel(c.Name)
	if !ok {
		return Result{Code: CodeDocumentNotFound}
	}
	if stores, _ := m.keyStores.Get(c.Name); c.StoresVersion != 0 && stores.version > c.StoresVersion {
		return Result{Code: CodeVersionConflict, Version: stores.version}
	}
	r := m.sendOnce(sp, ch, c)
	m.doneChannel(ch)
	return m.withHolder(r, ch, c)
}

// sendOnce appends a message and records the deduplication key c.Key as processed in the channel. It does
// neither if the key is already processed, if an owner other than c.Owner still holds it, or if the
// channel has no room for a new key. A c.WindowSeconds of 0 turns deduplication off: sendOnce then ignores
// c.Key and only appends the message.
func (m *Machine) sendOnce(sp *spool, ch *channel, c *Command) Result {
	if c.WindowSeconds > 0 {
		if r := ch.claims.admit(c, m.nowMs); r.Code != CodeOK {
			return r
		}
	}
	q, r := m.accept(sp, c, freed{})
	if r.Code != CodeOK {
		return r
	}
	r = m.enqueue(q, c)
	m.done(sp, q)
	if c.WindowSeconds > 0 {
		x := channelClaim{key: c.Key, owner: c.Owner, claimedAtMs: m.nowMs, windowEndsMs: windowEndMs(c, m.nowMs)}
		if m.rules >= WiderSearches && r.ID.Queue != 0 {
			x.state = claimState(r.ID)
		}
		ch.claims.take(x) // It has no lapse time, so it is settled from the start.
		ch.claims.totals.Settled++
	}
	return r
}

func windowEndMs(c *Command, nowMs int64) int64 { return nowMs + int64(c.WindowSeconds)*1000 }
