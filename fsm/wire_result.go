package fsm

import (
	"encoding/binary"
	"iter"

	"github.com/spoolraft/spoolraft/internal/decode"
)

// These flags mark the parts of a result, which are encoded only if they are set.
const (
	resultID byte = 1 << iota
	resultLease
	resultLimit
	resultPayload
	resultQueue
	resultDeliveries
	resultVersion
	resultSpool
)

// AppendResult appends the encoding of r, which a leader sends in response to a forwarded
// command.
func AppendResult(dst []byte, r *Result) []byte {
	var parts byte
	extended := r.extended()
	if extended || r.ID != (MessageID{}) {
		parts |= resultID
	}
	if r.Moves != 0 || r.Retries != 0 || r.LeaseExpiresAtMs != 0 || r.CreatedAtMs != 0 {
		parts |= resultLease
	}
	if r.Quota != 0 || r.Max != 0 || r.RetryAfterMs != 0 {
		parts |= resultLimit
	}
	if r.Payload != "" {
		parts |= resultPayload
	}
	if r.Queue != nil {
		parts |= resultQueue
	}
	if len(r.Deliveries) > 0 {
		parts |= resultDeliveries
	}
	if r.Version != 0 {
		parts |= resultVersion
	}
	if r.Spool != nil {
		parts |= resultSpool
	}
	dst = append(dst, byte(r.Code), parts)
	if extended {
		dst = appendID(dst, MessageID{})
	} else if parts&resultID != 0 {
		dst = appendID(dst, r.ID)
	}
	if parts&resultLease != 0 {
		dst = appendMoves(dst, r.Moves, r.CreatedAtMs, r.Trace)
		dst = binary.AppendUvarint(dst, uint64(r.Retries))
		dst = binary.AppendUvarint(dst, uint64(r.LeaseExpiresAtMs))
	}
	if parts&resultLimit != 0 {
		dst = append(dst, byte(r.Quota))
		dst = binary.AppendUvarint(dst, r.Max)
		dst = binary.AppendUvarint(dst, uint64(r.RetryAfterMs))
	}
	if parts&resultPayload != 0 {
		dst = appendString(dst, r.Payload)
	}
	if parts&resultQueue != 0 {
		dst = appendQueueInfo(dst, r.Queue)
	}
	if parts&resultDeliveries != 0 {
		dst = appendDeliveries(dst, r.Deliveries)
	}
	if parts&resultVersion != 0 {
		dst = binary.AppendUvarint(dst, r.Version)
	}
	if parts&resultSpool != 0 {
		dst = appendSpoolInfo(dst, r.Spool)
	}
	if extended {
		dst = appendExtension(dst, r)
	}
	return dst
}

// A message's count of state changes (Moves) has 32 bits. Its encoding carries these flags in the higher
// bits, to announce that the creation time or the sender's trace context follows.
const (
	andCreation     = 1 << 32
	andSendersTrace = 1 << 33
)

func appendMoves(dst []byte, moves uint32, createdAtMs int64, trace TraceContext) []byte {
	v := uint64(moves)
	if createdAtMs != 0 {
		v += andCreation
	}
	if trace != (TraceContext{}) {
		v += andSendersTrace
	}
	dst = binary.AppendUvarint(dst, v)
	if createdAtMs != 0 {
		dst = binary.AppendUvarint(dst, uint64(createdAtMs))
	}
	return append(dst, trace.binary...)
}

func (d *decoder) moves() (moves uint32, createdAtMs int64, trace TraceContext) {
	v := d.Uvarint()
	d.expect(v < 2*andSendersTrace)
	if v&andCreation != 0 {
		createdAtMs = d.Int63()
		d.expect(createdAtMs != 0)
	}
	if v&andSendersTrace != 0 {
		trace = d.trace()
	}
	return uint32(v), createdAtMs, trace
}

func appendDeliveries(dst []byte, all []Delivery) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(all)))
	for i := range all {
		d := &all[i]
		dst = binary.AppendUvarint(dst, d.ID.Queue)
		dst = binary.AppendUvarint(dst, d.ID.Message)
		dst = appendMoves(dst, d.Moves, d.CreatedAtMs, d.Trace)
		dst = binary.AppendUvarint(dst, uint64(d.Retries))
		dst = binary.AppendUvarint(dst, uint64(d.LeaseExpiresAtMs))
		dst = appendString(dst, d.Payload)
	}
	return dst
}

// DecodeResults reads what [AppendResult] wrote into the Results that the iterator yields. Each
// of those Results must be zero. The text argument must be empty or have the same content as data. If it
// is not empty, the decoded payloads may be substrings of text instead of copies.
func DecodeResults(data []byte, text string, into iter.Seq[*Result]) error {
	d := decoder{Reader: decode.From(data), shared: text}
	for r := range into {
		d.result(r)
	}
	return d.End()
}

func (d *decoder) result(r *Result) {
	r.Code = Code(d.Byte())
	parts := d.Byte()
	if parts&resultID != 0 {
		r.ID = d.id()
	}
	if parts&resultLease != 0 {
		r.Moves, r.CreatedAtMs, r.Trace = d.moves()
		r.Retries, r.LeaseExpiresAtMs = d.Uint32(), d.Int63()
		d.expect(r.Moves != 0 || r.Retries != 0 || r.LeaseExpiresAtMs != 0 || r.CreatedAtMs != 0)
	}
	if parts&resultLimit != 0 {
		r.Quota, r.Max, r.RetryAfterMs = QuotaKind(d.Byte()), d.Uvarint(), d.Int63()
		d.expect(r.Quota != 0 || r.Max != 0 || r.RetryAfterMs != 0)
	}
	if parts&resultPayload != 0 {
		r.Payload = d.payload()
		d.expect(r.Payload != "")
	}
	if parts&resultQueue != 0 {
		r.Queue = d.queueInfo()
	}
	if parts&resultDeliveries != 0 {
		r.Deliveries = d.deliveries()
	}
	if parts&resultVersion != 0 {
		r.Version = d.Uvarint()
		d.expect(r.Version != 0)
	}
	if parts&resultSpool != 0 {
		r.Spool = d.spoolInfo()
	}
	if parts&resultID != 0 && r.ID == (MessageID{}) {
		d.extension(r)
	}
}

const minDeliveryBytes = 6

func (d *decoder) deliveries() []Delivery {
	n := d.Uvarint()
	d.expect(n > 0 && n <= MaxReceiveCount && n*minDeliveryBytes <= uint64(len(d.Rest)))
	if d.Err != nil {
		return nil
	}
	all := make([]Delivery, n)
	for i := range all {
		x := &all[i]
		x.ID = MessageID{Queue: d.Uvarint(), Message: d.Uvarint()}
		x.Moves, x.CreatedAtMs, x.Trace = d.moves()
		x.Retries, x.LeaseExpiresAtMs, x.Payload = d.Uint32(), d.Int63(), d.payload()
	}
	return all
}

// expect makes decoding fail unless ok is true. Callers use it to reject parts that are present but empty,
// so that every value has only one encoding.
func (d *decoder) expect(ok bool) {
	if !ok {
		d.Fail()
	}
}

func appendQueueInfo(dst []byte, q *QueueInfo) []byte {
	dst = appendString(dst, q.Name)
	dst = appendString(dst, q.UID)
	dst = binary.AppendUvarint(dst, uint64(q.CreatedAtMs))
	dst = append(dst, byte(q.State))
	dst = appendPatch(dst, FullPatch(q.Settings))
	return binary.AppendUvarint(dst, uint64(q.EffectiveRetentionSeconds))
}

func (d *decoder) queueInfo() *QueueInfo {
	q := &QueueInfo{Name: d.String(MaxNameBytes), UID: d.String(maxUIDBytes), CreatedAtMs: d.Int63(), State: QueueState(d.Byte())}
	p := d.patch()
	d.expect(p == FullPatch(p.To))
	q.Settings = p.To
	q.EffectiveRetentionSeconds = d.Uint32()
	return q
}

func appendSpoolInfo(dst []byte, s *SpoolInfo) []byte {
	dst = appendString(dst, s.Name)
	dst = appendQuotas(dst, s.Quotas)
	dst = appendBool(dst, s.Suspended)
	for _, v := range [...]uint64{s.Queues, s.Messages, s.DataBytes, s.DedupKeys} {
		dst = binary.AppendUvarint(dst, v)
	}
	return dst
}

func (d *decoder) spoolInfo() *SpoolInfo {
	return &SpoolInfo{
		Name: d.String(MaxNameBytes), Quotas: d.quotas(), Suspended: d.Bool(),
		Queues: d.Uvarint(), Messages: d.Uvarint(), DataBytes: d.Uvarint(), DedupKeys: d.Uvarint(),
	}
}
