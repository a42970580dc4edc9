package batch

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// binaryEncoding is the encoding for programs. A batch has a version, the kind of its items and
// their count, followed by each item with a length prefix.
type binaryEncoding struct {
	traced   bool // If set, deliveries include trace contexts.
	metadata bool // If set, deliveries include all metadata, including trace contexts.
	routing  bool // If set, the metadata includes each delivery's tenant and topic. A client that did not ask for them would mistake these fields for the start of the payload.
	stable   bool // If set, the metadata includes the ids that survive a move.
	priority bool // If set, the metadata includes priorities.
	copies   bool // If set, the outcome of a publish includes its copies.
	results  bool // If set, the outcome of a send includes its result token.
}

func (binaryEncoding) MediaType() string { return BinaryType }

const batchVersion = 1

// These are the kinds of items in a batch.
const (
	kindSends       = 1
	kindSettlements = 2
	kindResults     = 3
	kindDeliveries  = 4
	kindTraced      = 5  // deliveries with the traceparents of their senders
	kindOptions     = 6  // settlements with options
	kindMetadata    = 7  // deliveries with metadata
	kindSendOptions = 8  // sends with options
	kindPriorities  = 9  // deliveries with metadata and priorities
	kindImports     = 10 // sends with provenances and options
	kindAckAndSends = 11 // sends with leases and options
)

// These flags mark the optional fields of a send.
const (
	sendDelay = 1 << iota
	sendKey
	sendFingerprint
	sendTrace
	sendAttributes
	sendGroup
	sendTenant

	allSendFlags = 1<<iota - 1
)

// These flags mark the options that precede a send of kindSendOptions.
const (
	optionDeliverAt = 1 << iota
	optionPriority

	allSendOptions = 1<<iota - 1
)

// These flags mark the optional fields of a settlement of kindOptions.
const (
	settleDelay = 1 << iota
	settleReason
	settleLeaseSeconds
	settlePayload

	allSettleFlags = 1<<iota - 1
)

// These flags mark the optional fields of a delivery of kindMetadata.
const (
	deliveryTrace = 1 << iota
	deliveryAttributes
	deliveryGroup
	deliveryReason
	deliveryMovedFrom
	deliveryTenant
	deliveryPublication
	deliveryIdentity
)

// These flags mark the optional fields of a result.
const (
	resultID = 1 << iota
	resultHandle
	resultLeaseExpiresAt
	resultFailure
	resultCopies
	resultToken
)

// scanner reads binary data without copying it. After the first failure, it has no data left
// and returns zero values.
type scanner struct {
	text   string
	failed bool
}

func (s *scanner) fail() { s.text, s.failed = "", true }

func (s *scanner) byte() byte {
	if s.text == "" {
		s.fail()
		return 0
	}
	c := s.text[0]
	s.text = s.text[1:]
	return c
}

// uvarint reads an unsigned varint. It accepts only the shortest encoding of a number, so that equal
// batches have equal bytes.
func (s *scanner) uvarint() (v uint64) {
	for i := range min(len(s.text), binary.MaxVarintLen64) {
		c := s.text[i]
		v |= uint64(c&0x7f) << (7 * i)
		if c < 0x80 {
			if c == 0 && i > 0 || i == binary.MaxVarintLen64-1 && c > 1 {
				break
			}
			s.text = s.text[i+1:]
			return v
		}
	}
	s.fail()
	return 0
}

func (s *scanner) take(n uint64) string {
	if n > uint64(len(s.text)) {
		s.fail()
		return ""
	}
	taken := s.text[:n]
	s.text = s.text[n:]
	return taken
}

func (s *scanner) sized() string { return s.take(s.uvarint()) }

var (
	errItemTruncated = input.Errorf("The item is shorter than its flags and lengths indicate")
	errItemFlags     = input.Errorf("The item has a flag that this server does not support")
)

// scanItems splits a binary batch into its items. It calls the function start once with the number of
// items, and then calls the function yield for each item.
func scanItems(body string, kind byte, start func(items int), yield func(i int, item scanner)) error {
	s := scanner{text: body}
	if version := s.byte(); !s.failed && version != batchVersion {
		return input.Errorf("The batch has version %d, but this server supports only version %d", version, batchVersion)
	}
	if got := s.byte(); !s.failed && got != kind {
		return input.Errorf("The batch has items of kind %d, but this request requires kind %d", got, kind)
	}
	n := s.uvarint()
	if !s.failed && (n < 1 || n > MaxItems) {
		return errItemCount
	}
	// Each item takes at least one byte, so a valid count cannot exceed the remaining length.
	if s.failed || n > uint64(len(s.text)) {
		return errBatchTruncated
	}
	start(int(n))
	for i := range int(n) {
		item := s.sized()
		if s.failed {
			return errBatchTruncated
		}
		yield(i, scanner{text: item})
	}
	if s.text != "" {
		return input.Errorf("The batch has data after its last item")
	}
	return nil
}

var errBatchTruncated = input.Errorf("The batch ends before its last item, or a number in it is malformed")

func (binaryEncoding) DecodeSends(body string) (items []Send, err error) {
	kind := kindOf(body, kindSends, kindSendOptions, kindImports)
	err = scanItems(body, kind, func(n int) { items = make([]Send, n) }, func(i int, s scanner) {
		item := &items[i]
		if kind == kindImports {
			item.Provenance = s.sized()
		}
		if kind == kindSends {
			item.Err = item.readBinary(s)
		} else {
			item.Err = item.readBinaryWithOptions(s)
		}
	})
	return items, err
}

func (binaryEncoding) DecodeAckAndSends(body string) (items []Send, err error) {
	err = scanItems(body, kindAckAndSends, func(n int) { items = make([]Send, n) }, func(i int, s scanner) {
		items[i].Lease = s.sized()
		items[i].Err = items[i].readBinaryWithOptions(s)
	})
	return items, err
}

// kindOf returns the kind of the batch's items if that is one of extended, and otherwise plain.
func kindOf(body string, plain byte, extended ...byte) byte {
	if len(body) > 1 && slices.Contains(extended, body[1]) {
		return body[1]
	}
	return plain
}

// readBinaryWithOptions is like [Send.readBinary] for an item of kindSendOptions.
func (item *Send) readBinaryWithOptions(s scanner) (err error) {
	options := s.byte()
	if options&^allSendOptions != 0 {
		err = errItemFlags
	}
	if options&optionDeliverAt != 0 {
		err = cmp.Or(err, item.SetDeliverAtMs(itemDeliverAt, s.uvarint()))
	}
	if options&optionPriority != 0 {
		priority := s.uvarint()
		if item.Priority = uint8(priority); priority > fsm.MaxPriority {
			err = cmp.Or(err, input.PriorityError(itemPriority))
		}
	}
	return cmp.Or(err, item.readBinary(s), item.CheckDue())
}

// readBinary decodes the item from s and returns the first error. It continues to decode after an error,
// because the caller needs an invalid item's ordered group in order to reject the group's later items too.
func (item *Send) readBinary(s scanner) (err error) {
	flags := s.byte()
	if flags&^allSendFlags != 0 {
		err = errItemFlags
	}
	if flags&sendDelay != 0 && s.delay(&item.DelaySeconds) != nil {
		err = cmp.Or(err, input.SendDelayError(itemDelay, "deliverAt"))
	}
	if flags&sendKey != 0 {
		if flags&sendFingerprint != 0 {
			err = cmp.Or(err, errTwoKeys)
		}
		if key := s.sized(); !s.failed {
			err = cmp.Or(err, item.SetDedupString(itemDedupString, key))
		}
	}
	if flags&sendFingerprint != 0 {
		item.Keyed = true
		copy(item.Key[:], s.take(uint64(len(item.Key))))
	}
	if flags&sendTrace != 0 {
		item.Trace = fsm.ParseTraceContext(s.sized())
	}
	var attributes map[string]string
	if flags&sendAttributes != 0 {
		attributes = make(map[string]string)
		for n := s.uvarint(); n > 0 && !s.failed; n-- {
			if name, value := s.sized(), s.sized(); err == nil && !s.failed {
				err = input.AddAttribute(itemAttributes, attributes, name, value)
			}
		}
	}
	var tenant, group string
	if flags&sendGroup != 0 {
		group = s.sized()
		if !s.failed {
			err = cmp.Or(err, input.CheckGroup(itemGroup, group))
		}
	}
	if flags&sendTenant != 0 {
		tenant = s.sized()
	}
	item.GroupKey = fsm.GroupKey(tenant, group)
	if s.failed || err != nil {
		return cmp.Or(err, errItemTruncated)
	}
	item.Payload = s.text
	if err := item.SetEnvelope(itemAttributes, group, attributes); err != nil || flags&sendTenant == 0 {
		return err
	}
	return item.SetTenant(itemTenant, tenant)
}

func (s *scanner) delay(to *uint32) error {
	n := s.uvarint()
	if n > fsm.MaxDelaySeconds {
		return input.RangeError(itemDelay, 0, fsm.MaxDelaySeconds)
	}
	*to = uint32(n)
	return nil
}

func (binaryEncoding) DecodeSettlements(body string) (items []Settlement, err error) {
	kind := kindOf(body, kindSettlements, kindOptions)
	err = scanItems(body, kind, func(n int) { items = make([]Settlement, n) }, func(i int, s scanner) {
		items[i].Err = items[i].readBinary(s, kind)
	})
	return items, err
}

func (item *Settlement) readBinary(s scanner, kind byte) error {
	if number := s.byte(); int(number) < len(settleOps) {
		item.setOp(int(number))
	}
	var flags byte
	if kind == kindOptions {
		flags = s.byte()
	} else if item.Op == fsm.OpRelease {
		flags = settleDelay
	}
	if flags&^allSettleFlags != 0 {
		return errItemFlags
	}
	if item.HasDelay = flags&settleDelay != 0; item.HasDelay {
		if err := s.delay(&item.DelaySeconds); err != nil {
			return err
		}
	}
	if item.hasReason = flags&settleReason != 0; item.hasReason {
		item.Reason = fsm.CleanReason(s.sized())
	}
	if flags&settleLeaseSeconds != 0 {
		n := s.uvarint()
		if !s.failed && (n < 1 || n > fsm.MaxLeaseTimeoutSeconds) {
			return input.RangeError(itemLeaseSeconds, 1, fsm.MaxLeaseTimeoutSeconds)
		}
		item.LeaseSeconds = uint32(n)
	}
	item.HasPayload = flags&settlePayload != 0
	if item.HasPayload {
		item.Payload = s.sized()
	}
	if s.failed {
		return errItemTruncated
	}
	item.Lease = s.text
	return item.check()
}

func appendBatchHead(b []byte, kind byte, items int) []byte {
	return binary.AppendUvarint(append(b, batchVersion, kind), uint64(items))
}

func appendBatchText(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func (e binaryEncoding) EncodeResults(results []Result) []byte {
	b := appendBatchHead(make([]byte, 0, 16+16*len(results)), kindResults, len(results))
	var item []byte
	for i := range results {
		item = results[i].appendBinary(item[:0], e)
		b = append(binary.AppendUvarint(b, uint64(len(item))), item...)
	}
	return b
}

func (r *Result) appendBinary(b []byte, e binaryEncoding) []byte {
	b = binary.AppendUvarint(b, uint64(r.Status))
	at := len(b)
	b = append(b, 0)
	if r.ID.Message != 0 {
		b[at] |= resultID
		b = binary.AppendUvarint(b, r.ID.Queue)
		b = binary.AppendUvarint(b, r.ID.Message)
	}
	if r.Handle != "" {
		b[at] |= resultHandle
		b = appendBatchText(b, r.Handle)
	}
	if r.LeaseExpiresAtMs != 0 {
		b[at] |= resultLeaseExpiresAt
		b = binary.AppendUvarint(b, uint64(r.LeaseExpiresAtMs))
	}
	if f := r.Failure; f != nil {
		b[at] |= resultFailure
		b = binary.AppendUvarint(b, uint64(f.RetryAfterSeconds))
		b = appendBatchText(b, f.Kind)
		b = appendBatchText(b, f.Message)
		b = append(b, f.detailsJSON()...)
	}
	if r.HasCopies && e.copies {
		b[at] |= resultCopies
		b = binary.AppendUvarint(b, uint64(r.Copies))
	}
	if r.ResultToken != "" && e.results {
		b[at] |= resultToken
		b = appendBatchText(b, r.ResultToken)
	}
	return b
}

// ownPieceBytes is the size from which copying a payload costs more than writing it by itself.
const ownPieceBytes = 32 << 10

func (d *Delivery) hasOwnPiece() bool { return len(d.Payload) >= ownPieceBytes }

func (e binaryEncoding) EncodeDeliveries(deliveries []Delivery, _ func(int) bool) (pieces Pieces) {
	size, kind := 16, byte(kindDeliveries)
	switch {
	case e.metadata && e.priority && slices.ContainsFunc(deliveries, func(d Delivery) bool { return d.Priority > 0 }):
		kind = kindPriorities
	case e.metadata:
		kind = kindMetadata
	case e.traced:
		kind = kindTraced
	}
	for i := range deliveries {
		d := &deliveries[i]
		size += 114 + d.Envelope.Len()
		if !d.hasOwnPiece() {
			size += len(d.Payload)
		}
	}
	b := appendBatchHead(make([]byte, 0, size), kind, len(deliveries))
	var head []byte
	for i := range deliveries {
		d := &deliveries[i]
		if head = head[:0]; kind == kindPriorities {
			head = binary.AppendUvarint(head, uint64(d.Priority))
		}
		head = binary.AppendUvarint(head, d.ID.Queue)
		head = binary.AppendUvarint(head, d.ID.Message)
		head = binary.AppendUvarint(head, uint64(d.Retries))
		head = binary.AppendUvarint(head, uint64(d.LeaseExpiresAtMs))
		head = appendBatchText(head, d.Lease)
		switch kind {
		case kindMetadata, kindPriorities:
			head = d.appendMetadata(head, e)
		case kindTraced:
			head = appendBatchText(head, d.Trace.String())
		}
		b = binary.AppendUvarint(b, uint64(len(head)+len(d.Payload)))
		b = append(b, head...)
		if d.hasOwnPiece() {
			pieces = append(pieces, input.AsString(b), d.Payload)
			b = b[len(b):]
		} else {
			b = append(b, d.Payload...)
		}
	}
	return append(pieces, input.AsString(b))
}

func (d *Delivery) appendMetadata(b []byte, e binaryEncoding) []byte {
	b = append(binary.AppendUvarint(b, uint64(d.CreatedAtMs)), 0)
	at := len(b) - 1
	optional := func(flag byte, text string) {
		if text != "" {
			b[at] |= flag
			b = appendBatchText(b, text)
		}
	}
	optional(deliveryTrace, d.Trace.String())
	if attributes := d.Envelope.Attributes(); attributes != nil {
		b[at] |= deliveryAttributes
		b = binary.AppendUvarint(b, uint64(len(attributes)))
		for _, name := range slices.Sorted(maps.Keys(attributes)) {
			b = appendBatchText(appendBatchText(b, name), attributes[name])
		}
	}
	optional(deliveryGroup, d.Publication.GroupOf(d.Envelope))
	optional(deliveryReason, d.Reason)
	if d.Origin != nil {
		optional(deliveryMovedFrom, input.AsString(format.OriginJSON(d.Origin)))
	}
	if e.routing {
		optional(deliveryTenant, d.Envelope.Tenant())
	}
	if p := d.Publication; e.routing && p != nil {
		optional(deliveryPublication, p.Topic)
		b = binary.AppendUvarint(binary.AppendUvarint(b, p.ID.Queue), p.ID.Message)
	}
	if e.stable && d.StableID != (fsm.StableID{}) {
		b[at] |= deliveryIdentity
		b = d.appendIdentity(b)
	}
	return b
}

func (d *Delivery) appendIdentity(b []byte) []byte {
	uuid := format.StableUUID(d.StableID)
	if b = append(b, uuid[:]...); d.First == nil {
		return append(b, 0)
	}
	b = binary.AppendUvarint(binary.AppendUvarint(b, d.First.ID.Queue), d.First.ID.Message)
	return binary.AppendUvarint(b, uint64(d.First.AtMs))
}
