package snapshot

import "github.com/spoolraft/spoolraft/fsm"

// This file encodes the data that snapshot format version 4 added: new fields in queue and message
// records, and [fsm.ReceiptRecord]. A ReceiptRecord lets a client safely repeat a request. It remembers
// either a receive that had an idempotency key, or a request that ended a lease, such as an ack.

// maxGapBytes is the longest encoding of an [fsm.Gap], a range of message numbers that a restore skipped.
const maxGapBytes = 20

func appendQueueV4(dst []byte, q *fsm.QueueRecord) []byte {
	dst = fsm.AppendSettings(dst, q.Settings, settingsV4)
	dst = appendUvarints(dst, q.Totals.DeadLettered, q.Changes, uint64(q.LastReceiveMs), uint64(len(q.Gaps)))
	for _, gap := range q.Gaps {
		dst = appendUvarints(dst, gap.From, gap.To)
	}
	dst = appendString(appendUvarints(dst, q.Metadata.Revision), q.Metadata.Text)
	for _, j := range q.Jobs {
		dst = appendBool(appendBool(dst, j.ToOrigin), j.RestartRetention)
		dst = appendUvarints(dst, j.AsOf.Changes, j.Skipped, uint64(j.PerSecond), j.Credit, uint64(j.CreditAtMs))
	}
	return dst
}

func (d *decoder) queueV4(q *fsm.QueueRecord) {
	d.settings(&q.Settings, settingsV4)
	q.Totals.DeadLettered, q.Changes, q.LastReceiveMs = d.Uvarint(), d.Uvarint(), d.Int63()
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		q.Gaps = append(q.Gaps, fsm.Gap{From: d.Uvarint(), To: d.Uvarint()})
	}
	q.Metadata = fsm.Metadata{Revision: d.Uvarint(), Text: d.String(fsm.MaxMetadataBytes)}
	for i := range q.Jobs {
		j := &q.Jobs[i]
		j.ToOrigin, j.RestartRetention = d.Bool(), d.Bool()
		j.AsOf.Changes, j.Skipped, j.PerSecond, j.Credit, j.CreditAtMs = d.Uvarint(), d.Uvarint(), d.Uint32(), d.Uvarint(), d.Int63()
	}
}

// These flags say which optional parts a message record has. Their values are part of the format.
const (
	partEnvelope = 1 << iota
	partChange
	partReason
	partGroup
	partReceiveKey
	partOrigin
	partFirstReceive
	partDeadLetter
)

func partsOf(m *fsm.MessageRecord) byte {
	when := func(present bool, part byte) byte {
		if present {
			return part
		}
		return 0
	}
	return when(m.Enveloped, partEnvelope) | when(m.Change != 0, partChange) | when(m.Reason != "", partReason) |
		when(m.Group != fsm.Fingerprint{}, partGroup) | when(m.ReceiveKey != fsm.Fingerprint{}, partReceiveKey) |
		when(m.Origin != nil && (m.Origin.ID != fsm.MessageID{} || m.Origin.Reason != ""), partOrigin) | when(m.FirstReceivedAtMs != 0, partFirstReceive) |
		when(m.Origin != nil && m.Origin.DeadLettered, partDeadLetter)
}

func appendMessageV4(dst []byte, m *fsm.MessageRecord) []byte {
	parts := partsOf(m)
	dst = append(dst, parts)
	if parts&partChange != 0 {
		dst = appendBool(appendUvarints(dst, m.Change, uint64(m.BackoffMs)), m.UnlimitedRetries)
	}
	if parts&partReason != 0 {
		dst = appendString(dst, m.Reason)
	}
	if parts&partGroup != 0 {
		dst = appendUvarints(append(dst, m.Group[:]...), uint64(m.UnblockedAtMs))
	}
	if parts&partReceiveKey != 0 {
		dst = appendUvarints(append(dst, m.ReceiveKey[:]...), uint64(m.Position))
	}
	if o := m.Origin; parts&partOrigin != 0 {
		dst = appendString(appendUvarints(dst, o.ID.Queue, o.ID.Message, uint64(o.CreatedAtMs)), o.Reason)
	}
	if parts&partFirstReceive != 0 {
		dst = appendUvarints(dst, uint64(m.FirstReceivedAtMs))
	}
	if o := m.Origin; parts&partDeadLetter != 0 {
		dst = appendUvarints(dst, uint64(o.Receives), uint64(o.FirstReceivedAtMs))
	}
	return dst
}

func (d *decoder) messageV4(m *fsm.MessageRecord) {
	parts := d.Byte()
	m.Enveloped = parts&partEnvelope != 0
	if parts&partChange != 0 {
		m.Change, m.BackoffMs, m.UnlimitedRetries = d.Uvarint(), d.Uint32(), d.Bool()
	}
	if parts&partReason != 0 {
		m.Reason = d.String(fsm.MaxReasonBytes)
	}
	if parts&partGroup != 0 {
		m.Group, m.UnblockedAtMs = d.fingerprint(), d.Int63()
	}
	if parts&partReceiveKey != 0 {
		m.ReceiveKey, m.Position = d.fingerprint(), d.Uint32()
	}
	if o := m.Origin; o != nil && parts&partOrigin != 0 {
		o.ID, o.CreatedAtMs, o.Reason = d.messageID(), d.Int63(), d.String(fsm.MaxReasonBytes)
	}
	if parts&partFirstReceive != 0 {
		m.FirstReceivedAtMs = d.Int63()
	}
	if o := m.Origin; o != nil && parts&partDeadLetter != 0 {
		o.DeadLettered, o.Receives, o.FirstReceivedAtMs = true, d.Uint32(), d.Int63()
	}
	if parts != partsOf(m) {
		d.Fail()
	}
}

func appendReceipt(dst []byte, r fsm.ReceiptRecord) []byte {
	dst = append(append(dst, recordReceipt), r.Key[:]...)
	return appendUvarints(dst, uint64(r.AtMs), r.Sent.Queue, r.Sent.Message)
}

func (d *decoder) receipt() fsm.ReceiptRecord {
	return fsm.ReceiptRecord{Key: d.fingerprint(), AtMs: d.Int63(), Sent: d.messageID()}
}

func appendReceiptRun(dst []byte, r fsm.ReceiptRunRecord) []byte {
	dst = append(dst, recordReceiptRun, byte(r.Op))
	return appendUvarints(dst, uint64(r.PeriodEndMs), r.Queue, uint64(r.Moves), r.First, r.Count, r.Content, r.Sent.Queue, r.Sent.Message)
}

func (d *decoder) receiptRun() fsm.ReceiptRunRecord {
	return fsm.ReceiptRunRecord{
		Op: fsm.Op(d.Byte()), PeriodEndMs: d.Int63(), Queue: d.Uvarint(), Moves: d.Uint32(),
		First: d.Uvarint(), Count: d.Uvarint(), Content: d.Uvarint(), Sent: d.messageID(),
	}
}

func (d *decoder) fingerprint() (f fsm.Fingerprint) {
	copy(f[:], d.Fixed(len(f)))
	return f
}

func (d *decoder) messageID() fsm.MessageID {
	return fsm.MessageID{Queue: d.Uvarint(), Message: d.Uvarint()}
}
