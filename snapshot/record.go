package snapshot

import (
	"encoding/binary"
	"errors"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/decode"
)

// The kinds of records. Numbers are part of the format.
const (
	recordSpool   = 1
	recordQueue   = 2
	recordMessage = 3
	recordClaim   = 4

	recordChannel      = 5 // This and the following kinds need format version 2.
	recordChannelClaim = 6
	recordConnector    = 7
	recordAPIKey       = 8

	recordMark = 9 // a channel's position in a source, such as a Kafka partition; from format version 3 on

	// recordReceipt remembers a receive with a retry key, or a request that ended a lease, so that a retry of
	// it is recognized. It needs format version 4.
	recordReceipt = 10

	recordKeyStores = 11 // the stores that may hold a channel's deduplication keys; from format version 5 on
	recordTopic     = 12 // from format version 5 on

	recordShared = 13 // the payload of a publish to several queues; from format version 6 on

	recordCall = 14 // from format version 9 on

	recordDeclarations = 15 // what the nodes have declared from their queue files; from format version 10 on
	recordFinished     = 16 // a finished message that its queue keeps; from format version 10 on
	recordOutput       = 17 // a result or a progress report; from format version 10 on
	recordReceiptRun   = 18 // the receipts of like settlements of consecutive messages; from format version 10 on
)

// These constants map snapshot format versions to log versions. For example, settingsV4 says that format
// version 4 added the queue settings that log version 27 introduced. The paused setting of log version 26
// belongs to none of these groups, because it is stored in the state byte of a queue.
const (
	settingsV1  fsm.Version = 0
	settingsV4  fsm.Version = 27
	settingsV5  fsm.Version = 28
	settingsV7  fsm.Version = 30
	settingsV10 fsm.Version = 35
)

func appendString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

func appendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendUvarints(dst []byte, vs ...uint64) []byte {
	for _, v := range vs {
		dst = binary.AppendUvarint(dst, v)
	}
	return dst
}

func appendHeader(dst []byte, h fsm.HeaderRecord, version uint32) []byte {
	dst = appendUvarints(dst, h.Index, uint64(h.NowMs), h.NextQueue)
	dst = append(dst, h.Secret[:]...)
	dst = appendString(dst, h.ClusterID)
	dst = binary.LittleEndian.AppendUint64(dst, h.Hash)
	if version >= 2 {
		dst = appendUvarints(dst, h.Revision)
	}
	if version >= 3 {
		dst = fsm.AppendSettings(append(dst, byte(h.Rules)), h.Defaults, settingsV1)
	}
	if version >= 5 {
		dst = appendUvarints(dst, h.IDOffset.Queue, h.IDOffset.Message)
	}
	if version >= 9 {
		dst = appendUvarints(dst, h.Calls.Recorded, h.Calls.Forgotten)
	}
	return dst
}

// withJobs is a flag in a queue's state byte. If it is set, the record includes the queue's jobs, which
// are operations on many messages (see [fsm.Job]). The flag needs format version 3.
const withJobs = 16

// paused is a flag in a queue's state byte. It is set if the queue is paused. The flag needs format
// version 3.
const paused = 32

func appendQueue(dst []byte, q fsm.QueueRecord, version uint32) []byte {
	dst = append(dst, recordQueue)
	dst = appendUvarints(dst, q.Number)
	dst = appendString(dst, q.Spool)
	dst = appendString(dst, q.Name)
	dst = appendUvarints(dst, uint64(q.CreatedAtMs))
	state := byte(q.State)
	if len(q.Jobs) > 0 {
		state += withJobs
	}
	if q.Settings.Paused {
		state += paused
	}
	dst = fsm.AppendSettings(append(dst, state), q.Settings, settingsV1)
	dst = appendUvarints(dst, q.NextMessage, uint64(q.RateMicros))
	t := q.Totals
	dst = appendUvarints(dst, t.Added, t.Acked, t.Nacked, t.Released, t.Failed, t.Discarded, t.Expired)
	dst = appendJobs(dst, q.Jobs)
	if version >= 4 {
		dst = appendQueueV4(dst, &q)
	}
	if version >= 5 {
		dst = appendUvarints(fsm.AppendSettings(dst, q.Settings, settingsV5), t.FailedByExpiry)
		dst = appendUvarints(dst, q.OffsetFrom)
		for i := range q.Jobs {
			j := &q.Jobs[i]
			dst = appendUvarints(dst, j.Blocked, j.Range.Queue, j.Range.First, j.Range.Last)
		}
		dst = appendQueueTenants(dst, &q)
	}
	if version >= 6 {
		dst = appendQueueSchedule(dst, &q)
	}
	if version >= 7 {
		dst = appendUvarints(dst, q.Schedule.Opener, uint64(q.UnackedSinceMs))
		dst = appendUvarints(fsm.AppendSettings(dst, q.Settings, settingsV7), t.Replaced, t.Ungrouped)
		dst = appendTrail(dst, &q.Trail)
	}
	if version >= 8 {
		known := q.Schedule.Consumers
		dst = appendUvarints(appendBool(dst, known.Several), known.Change, uint64(known.Asked), uint64(known.AddressHash), uint64(known.LoneFromMs))
		dst = appendUvarints(dst, uint64(q.Probation.SinceMs), uint64(q.Probation.Acks))
		dst = appendRestart(dst, &q.Restart)
		dst = appendUvarints(dst, uint64(q.Raise.AtMs), uint64(q.Raise.FormerMs))
		for _, j := range q.Jobs {
			dst = appendBool(dst, j.IncludeLater)
		}
		dst = appendString(appendTrailRows(dst, q.LostCopies), q.Watch.Group)
		dst = appendUvarints(dst, q.Watch.Message, uint64(q.Watch.FirstDueMs), uint64(q.UngroupedGrantMs))
	}
	if version >= 9 {
		for _, j := range q.Jobs {
			dst = appendUvarints(appendBool(appendString(dst, j.ByReason.Text), j.ByReason.Partial), j.Leased, j.Blocker)
		}
	}
	if version >= 10 {
		dst = appendUvarints(fsm.AppendSettings(dst, q.Settings, settingsV10), q.OutputCount, uint64(q.ResultsSinceMs))
		for _, j := range q.Jobs {
			dst = appendUvarints(dst, j.ThroughFinished)
		}
	}
	return dst
}

func appendRestart(dst []byte, r *fsm.Restart) []byte {
	if dst = appendUvarints(dst, r.Last); r.Last == 0 {
		return dst
	}
	return append(appendUvarints(dst, r.After, uint64(r.FromMs), uint64(r.AtMs)), r.Group[:]...)
}

// keptFrom is a flag in a message's state byte. If it is set, the record includes the time at which the
// message's retention started. The flag needs format version 3.
const keptFrom = 16

// elsewhere is a flag in a message's state byte. It is set if the payload is in a payload file, and the
// record holds only its location.
const elsewhere = 32

// traced is a flag in a message's state byte. It is set if the payload begins with a trace context. The
// flag needs format version 3.
const traced = 64

// moved is a flag in a message's state byte. If it is set, the message failed in another queue, and the
// record includes the message's origin. The flag needs format version 3.
const moved = 128

// born is a flag in a message's state byte. If it is set, the record includes the fields Birth, KeptID and
// Publication of [fsm.MessageRecord], at least one of which is not empty. The flag needs format version 5.
const born = 8

func isBorn(m *fsm.MessageRecord) bool {
	return m.Birth != fsm.Birth{} || m.KeptID != fsm.StableID{} || m.Publication != nil
}

// appendMessage appends a message with its payload, or with the location of that payload.
func appendMessage(dst []byte, m fsm.MessageRecord, files *numbered, version uint32) []byte {
	dst = append(dst, recordMessage)
	dst = appendUvarints(dst, m.Number)
	state := byte(m.State)
	if m.Placed != nil {
		state += elsewhere
	}
	if m.Traced {
		state += traced
	}
	if m.Origin != nil {
		state += moved
	}
	if isBorn(&m) {
		state += born
	}
	if m.FirstVisibleMs == 0 {
		dst = append(dst, state)
	} else {
		dst = appendUvarints(append(dst, state+keptFrom), uint64(m.FirstVisibleMs))
	}
	dst = appendUvarints(dst, uint64(m.CreatedAtMs), uint64(m.DueMs), uint64(m.Moves), uint64(m.Retries), uint64(m.LeaseMaxRetries))
	if o := m.Origin; o != nil {
		dst = appendUvarints(appendString(dst, o.Queue), uint64(o.FailedAtMs), uint64(o.Retries))
		dst = append(dst, byte(o.Failure))
	}
	if version >= 4 {
		dst = appendMessageV4(dst, &m)
	}
	if version >= 5 && m.Enveloped {
		dst = appendMessageTenant(dst, &m)
	}
	if version >= 6 {
		dst = appendMessageSchedule(dst, &m)
	}
	if b := m.Birth; isBorn(&m) {
		dst = appendUvarints(dst, b.ID.Queue, b.ID.Message, uint64(b.AtMs), m.KeptID.Queue, m.KeptID.Message)
		dst = appendPublication(dst, m.Publication)
	}
	return appendText(dst, &m, files, version)
}

func appendClaim(dst []byte, c fsm.ClaimRecord, version uint32) []byte {
	dst = append(dst, recordClaim)
	dst = append(dst, c.Key[:]...)
	dst = appendUvarints(dst, c.Message, uint64(c.ClaimedAtMs))
	if version >= 4 {
		dst = appendUvarints(dst, uint64(c.Attempts))
	}
	if version >= 8 {
		dst = appendUvarints(dst, uint64(c.Group))
	}
	return dst
}

func appendDocument(dst []byte, d fsm.DocumentRecord) []byte {
	dst = appendString(dst, d.Name)
	dst = appendUvarints(dst, d.Version, uint64(d.ChangedAtMs))
	return appendString(dst, d.Document)
}

func appendChannel(dst []byte, c fsm.ChannelRecord) []byte {
	dst = appendDocument(append(dst, recordChannel), c.DocumentRecord)
	return appendUvarints(dst, c.Totals.Claimed, c.Totals.Settled, c.Totals.Released, c.Totals.Lapsed)
}

func appendChannelClaim(dst []byte, c fsm.ChannelClaimRecord, version uint32) []byte {
	dst = append(dst, recordChannelClaim)
	dst = append(dst, c.Key[:]...)
	dst = append(dst, c.Owner[:]...)
	dst = appendUvarints(dst, uint64(c.ClaimedAtMs), uint64(c.LapsesAtMs), uint64(c.WindowEndsMs))
	if dst = appendBool(dst, c.Settled); version >= 8 {
		dst = appendUvarints(dst, c.Stored.Queue, c.Stored.Message)
	}
	return dst
}

func appendMark(dst []byte, m fsm.MarkRecord) []byte {
	dst = append(append(dst, recordMark), m.Source[:]...)
	return appendUvarints(dst, m.Generation, m.Next)
}

func appendConnector(dst []byte, d fsm.DocumentRecord) []byte {
	return appendDocument(append(dst, recordConnector), d)
}

func appendAPIKey(dst []byte, d fsm.DocumentRecord) []byte {
	return appendDocument(append(dst, recordAPIKey), d)
}

func appendDeclarations(dst []byte, d fsm.DocumentRecord) []byte {
	return appendDocument(append(dst, recordDeclarations), d)
}

func appendKeyStores(dst []byte, d fsm.DocumentRecord) []byte {
	return appendDocument(append(dst, recordKeyStores), d)
}

var errRecord = errors.New("a record is not valid for its kind")

// decoder reads the fields of records.
type decoder struct {
	decode.Reader
	version uint32 // the format version
	files   *numbered
	block   blockPlace

	lastPlaced fsm.Placed
}

// failure returns the decoder's error, if any, in the terms of this package.
func (d *decoder) failure() error {
	if d.Err == decode.ErrMalformed {
		return errRecord
	}
	return d.Err
}

func (d *decoder) header() fsm.HeaderRecord {
	h := fsm.HeaderRecord{Index: d.Uvarint(), NowMs: d.Int63(), NextQueue: d.Uvarint()}
	copy(h.Secret[:], d.Fixed(fsm.SecretBytes))
	h.ClusterID = d.String(fsm.MaxNameBytes)
	if b := d.Fixed(8); b != nil {
		h.Hash = binary.LittleEndian.Uint64(b)
	}
	if d.version >= 2 {
		h.Revision = d.Uvarint()
	}
	if d.version >= 3 {
		h.Rules = fsm.Version(d.Byte())
		d.settings(&h.Defaults, settingsV1)
	}
	if d.version >= 5 {
		h.IDOffset = fsm.StableID(d.messageID())
	}
	if d.version >= 9 {
		h.Calls = fsm.CallCounts{Recorded: d.Uvarint(), Forgotten: d.Uvarint()}
	}
	return h
}

// settings reads into s the queue settings that log version v introduced.
func (d *decoder) settings(s *fsm.Settings, v fsm.Version) {
	var err error
	if d.Rest, err = fsm.DecodeSettings(d.Rest, s, v); err != nil {
		d.Fail()
	}
}

func (d *decoder) queue() fsm.QueueRecord {
	q := fsm.QueueRecord{
		Number:      d.Uvarint(),
		Spool:       d.String(fsm.MaxNameBytes),
		Name:        d.String(fsm.MaxNameBytes),
		CreatedAtMs: d.Int63(),
		State:       fsm.QueueState(d.Byte()),
	}
	d.settings(&q.Settings, settingsV1)
	q.NextMessage, q.RateMicros = d.Uvarint(), d.Int63()
	q.Totals = fsm.Totals{
		Added:     d.Uvarint(),
		Acked:     d.Uvarint(),
		Nacked:    d.Uvarint(),
		Released:  d.Uvarint(),
		Failed:    d.Uvarint(),
		Discarded: d.Uvarint(),
		Expired:   d.Uvarint(),
	}
	if q.State > paused {
		q.State -= paused
		q.Settings.Paused = true
	}
	if q.State > withJobs {
		q.State -= withJobs
		q.Jobs = d.jobs()
	}
	if d.version >= 4 {
		d.queueV4(&q)
	}
	if d.version >= 5 {
		d.settings(&q.Settings, settingsV5)
		q.Totals.FailedByExpiry = d.Uvarint()
		q.OffsetFrom = d.Uvarint()
		for i := range q.Jobs {
			q.Jobs[i].Blocked = d.Uvarint()
			q.Jobs[i].Range = fsm.IDRange{Queue: d.Uvarint(), First: d.Uvarint(), Last: d.Uvarint()}
		}
		d.queueTenants(&q)
	}
	if d.version >= 6 {
		d.queueSchedule(&q)
	}
	if d.version >= 7 {
		q.Schedule.Opener, q.UnackedSinceMs = d.Uvarint(), d.Int63()
		d.settings(&q.Settings, settingsV7)
		q.Totals.Replaced, q.Totals.Ungrouped = d.Uvarint(), d.Uvarint()
		q.Trail = d.trail()
	}
	if d.version >= 8 {
		q.Schedule.Consumers = fsm.Consumers{Several: d.Bool(), Change: d.Uvarint(), Asked: d.Uint32(), AddressHash: d.Uint32(), LoneFromMs: d.Int63()}
		q.Probation = fsm.Probation{SinceMs: d.Int63(), Acks: d.Uint32()}
		q.Restart = d.restart()
		q.Raise = fsm.Raise{AtMs: d.Int63(), FormerMs: d.Int63()}
		for i := range q.Jobs {
			q.Jobs[i].IncludeLater = d.Bool()
		}
		q.LostCopies = d.trailRows()
		q.Watch = fsm.Watch{Group: d.String(fsm.MaxGroupBytes), Message: d.Uvarint(), FirstDueMs: d.Int63()}
		q.UngroupedGrantMs = d.Int63()
	}
	if d.version >= 9 {
		for i := range q.Jobs {
			j := &q.Jobs[i]
			j.ByReason = fsm.ReasonFilter{Text: d.String(fsm.MaxReasonFilterBytes), Partial: d.Bool()}
			j.Leased, j.Blocker = d.Uvarint(), d.Uvarint()
		}
	}
	if d.version >= 10 {
		d.settings(&q.Settings, settingsV10)
		q.OutputCount = d.Uvarint()
		q.ResultsSinceMs = int64(d.Uvarint())
		for i := range q.Jobs {
			q.Jobs[i].ThroughFinished = d.Uvarint()
		}
	}
	return q
}

func (d *decoder) restart() (r fsm.Restart) {
	if r.Last = d.Uvarint(); r.Last != 0 {
		r.After, r.FromMs, r.AtMs = d.Uvarint(), d.Int63(), d.Int63()
		copy(r.Group[:], d.Fixed(len(r.Group)))
	}
	return r
}

func (d *decoder) message() fsm.MessageRecord {
	m := fsm.MessageRecord{Number: d.Uvarint(), State: fsm.MessageState(d.Byte())}
	origin := m.State > moved
	if origin {
		m.State -= moved
	}
	if m.State > traced {
		m.State -= traced
		m.Traced = true
	}
	placed := m.State > elsewhere && (d.refers() || d.version >= 4)
	if placed {
		m.State -= elsewhere
	}
	if m.State > keptFrom {
		m.State -= keptFrom
		if m.FirstVisibleMs = d.Int63(); m.FirstVisibleMs == 0 {
			d.Fail()
		}
	}
	hasBirth := m.State > born && d.version >= 5
	if hasBirth {
		m.State -= born
	}
	m.CreatedAtMs, m.DueMs = d.Int63(), d.Int63()
	m.Moves, m.Retries, m.LeaseMaxRetries = d.Uint32(), d.Uint32(), d.Uint32()
	if origin {
		m.Origin = d.origin()
	}
	if d.version >= 4 {
		d.messageV4(&m)
	}
	if d.version >= 5 && m.Enveloped {
		d.messageTenant(&m)
	}
	if d.version >= 6 {
		d.messageSchedule(&m)
	}
	if hasBirth {
		m.Birth, m.KeptID = fsm.Birth{ID: d.messageID(), AtMs: d.Int63()}, fsm.StableID(d.messageID())
		m.Publication = d.publication()
		if !isBorn(&m) {
			d.Fail()
		}
	}
	d.text(&m, placed)
	return m
}

func (d *decoder) origin() *fsm.Origin {
	return &fsm.Origin{
		Queue: d.String(fsm.MaxNameBytes), FailedAtMs: d.Int63(), Retries: d.Uint32(), Failure: fsm.Failure(d.Byte()),
	}
}

func (d *decoder) claim() fsm.ClaimRecord {
	var c fsm.ClaimRecord
	copy(c.Key[:], d.Fixed(len(c.Key)))
	c.Message = d.Uvarint()
	c.ClaimedAtMs = d.Int63()
	if d.version >= 4 {
		c.Attempts = d.Uint32()
	}
	if d.version >= 8 {
		c.Group = d.Uint32()
	}
	return c
}

func (d *decoder) document() fsm.DocumentRecord {
	return fsm.DocumentRecord{
		Name: d.String(fsm.MaxNameBytes), Version: d.Uvarint(), ChangedAtMs: d.Int63(), Document: d.String(fsm.MaxDocumentBytes),
	}
}

func (d *decoder) channel() fsm.ChannelRecord {
	return fsm.ChannelRecord{
		DocumentRecord: d.document(),
		Totals:         fsm.ClaimTotals{Claimed: d.Uvarint(), Settled: d.Uvarint(), Released: d.Uvarint(), Lapsed: d.Uvarint()},
	}
}

func (d *decoder) channelClaim() fsm.ChannelClaimRecord {
	var c fsm.ChannelClaimRecord
	copy(c.Key[:], d.Fixed(len(c.Key)))
	copy(c.Owner[:], d.Fixed(len(c.Owner)))
	c.ClaimedAtMs, c.LapsesAtMs, c.WindowEndsMs = d.Int63(), d.Int63(), d.Int63()
	if c.Settled = d.Bool(); d.version >= 8 {
		c.Stored = d.messageID()
	}
	return c
}

func (d *decoder) mark() fsm.MarkRecord {
	var m fsm.MarkRecord
	copy(m.Source[:], d.Fixed(len(m.Source)))
	m.Generation, m.Next = d.Uvarint(), d.Uvarint()
	return m
}

// end returns the first error. Leftover bytes are an error too.
func (d *decoder) end() error {
	if len(d.Rest) > 0 {
		d.Fail()
	}
	return d.failure()
}
