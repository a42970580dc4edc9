package fsm

import (
	"errors"
	"fmt"
)

var errNoChannel = errors.New("a claim or source position comes before the first channel")

// AddChannel adds a channel, or a schedule in the form of one. They must be added in ascending order of name.
func (b *Builder) AddChannel(r ChannelRecord) error {
	if err := b.endQueue(); err != nil {
		return err
	}
	b.endChannel()
	lastChannel, _, _ := b.m.channels.Max()
	lastSchedule, _, _ := b.m.schedules.byID.Max()
	full := b.m.channels.Len() >= MaxDocuments
	if b.m.reservesName(r.Name) {
		full = b.m.schedules.byID.Len() >= b.m.maxSchedules()
	}
	if err := b.checkDocument(r.DocumentRecord, max(lastChannel, lastSchedule), full); err != nil {
		return fmt.Errorf("channel %w", err)
	}
	ch := b.m.newChannel(r.Name)
	ch.document = newDocument(ChannelDocument, r.Name, r.Document, r.Version, r.ChangedAtMs)
	ch.claims.totals = r.Totals
	b.channel = ch
	return nil
}

// AddChannelClaim adds a claim on a deduplication key to the channel that was added last.
func (b *Builder) AddChannelClaim(r ChannelClaimRecord) error {
	if b.channel == nil {
		return errNoChannel
	}
	x := channelClaim{key: r.Key, owner: r.Owner, claimedAtMs: r.ClaimedAtMs, windowEndsMs: r.WindowEndsMs, state: openUntil(r.LapsesAtMs)}
	if r.Settled {
		x.state = claimState(r.Stored)
	}
	_, twice := b.channel.claims.get(x.key)
	timesFit := r.ClaimedAtMs <= b.m.nowMs && r.ClaimedAtMs < r.WindowEndsMs
	stateFits := x.settled() == r.Settled && x.lapsesAtMs() == r.LapsesAtMs && x.stored() == r.Stored
	if twice || !timesFit || !stateFits {
		return fmt.Errorf("a claim of channel %q is invalid or out of order", b.channel.document.name)
	}
	b.channel.claims.insert(x)
	return nil
}

// AddMark adds a mark, which is a position in a source such as a Kafka partition, to the channel that was
// added last.
func (b *Builder) AddMark(r MarkRecord) error {
	if b.channel == nil {
		return errNoChannel
	}
	x := mark{source: r.Source, generation: r.Generation, next: r.Next}
	if _, twice := b.channel.marks.bySource.Get(x); twice || r.Generation == 0 {
		return fmt.Errorf("a source position of channel %q is invalid or out of order", b.channel.document.name)
	}
	b.channel.marks.set(x)
	return nil
}

// AddConnector adds a connector, the named configuration of a store for channels' deduplication keys.
// Connectors must be added in ascending order of name.
func (b *Builder) AddConnector(r DocumentRecord) error { return b.addPlain(ConnectorDocument, r) }

// AddAPIKey adds an API key. Keys must be added in ascending order of name.
func (b *Builder) AddAPIKey(r DocumentRecord) error { return b.addPlain(APIKeyDocument, r) }

// AddKeyStores adds the list of the stores that hold a channel's deduplication keys. Each list is named
// after its channel. Lists must be added in ascending order of name.
func (b *Builder) AddKeyStores(r DocumentRecord) error { return b.addPlain(KeyStoresDocument, r) }

// AddDeclarations adds a document of kind [DeclarationsDocument]. They must be added in ascending order of name.
func (b *Builder) AddDeclarations(r DocumentRecord) error { return b.addPlain(DeclarationsDocument, r) }

func (b *Builder) addPlain(kind DocumentKind, r DocumentRecord) error {
	b.endChannel()
	all := b.m.plain(kind)
	last, _, _ := all.Max()
	if err := b.checkDocument(r, last, all.Len() >= MaxDocuments); err != nil {
		return fmt.Errorf("document of kind %d %w", kind, err)
	}
	b.m.setPlain(kind, newDocument(kind, r.Name, r.Document, r.Version, r.ChangedAtMs))
	return nil
}

func (b *Builder) checkDocument(r DocumentRecord, last string, full bool) error {
	switch {
	case !ValidName(r.Name), r.Name <= last, full:
		return fmt.Errorf("%q has an invalid name or is out of order", r.Name)
	case r.Version == 0, r.Version > b.m.revision, r.ChangedAtMs > b.m.nowMs, len(r.Document) > MaxDocumentBytes:
		return fmt.Errorf("%q has an impossible version or size", r.Name)
	}
	return nil
}

// endChannel finishes the channel that was added last, which may turn out to be a schedule.
func (b *Builder) endChannel() {
	ch := b.channel
	if ch == nil {
		return
	}
	b.channel = nil
	if b.m.reservesName(ch.document.name) {
		x, _ := ch.marks.bySource.Get(mark{})
		if s := newStoredSchedule(ch.document, x.next); s.digest() == ch.digest() {
			b.m.channels.Delete(s.name)
			b.m.schedules.set(s)
			return
		}
	}
	b.m.doneChannel(ch)
}
