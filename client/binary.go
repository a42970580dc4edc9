package client

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"time"
	"uuid"
)

// The binary batch format, specified in httpapi/internal/batch/FORMAT.md.

const (
	typeBatch    = "application/vnd.spoolraft.batch"
	batchVersion = 1
)

// The types of batches.
const (
	batchSends       = 1
	batchSettles     = 2
	batchOutcomes    = 3
	batchOptions     = 6  // settlements with options
	batchMetadata    = 7  // deliveries with metadata
	batchSendOptions = 8  // messages to send, with options
	batchPriorities  = 9  // deliveries with metadata and priorities
	batchImports     = 10 // messages to send, with provenances and options
	batchAckAndSends = 11 // messages to send, with leases and options
)

// Flags for the optional fields of a message to send.
const (
	sendDelay = 1 << iota
	sendKey
	sendFingerprint
	sendTrace
	sendAttributes
	sendGroup
	sendTenant
)

// Flags for the options that precede a message to send.
const (
	optionDeliverAt = 1 << iota
	optionPriority
)

// Flags for the optional fields of a settlement.
const (
	settleDelay = 1 << iota
	settleReason
	settleLeaseFor
	settleResult
)

// Flags for the optional fields of a delivery with metadata.
const (
	deliveryTrace = 1 << iota
	deliveryAttributes
	deliveryGroup
	deliveryReason
	deliveryMovedFrom
	deliveryTenant
	deliveryTopic
	deliveryStable
)

// Flags for the optional fields of an outcome.
const (
	outcomeID = 1 << iota
	outcomeHandle
	outcomeLeaseExpiresAt
	outcomeError
	outcomeCopies
	outcomeResultToken
)

func appendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// appendBatch appends an encoded batch to b. It calls the "item" callback to encode each item into a
// reused buffer.
func appendBatch(b []byte, sort byte, items []int, item func(b []byte, i int) []byte) []byte {
	b = binary.AppendUvarint(append(b, batchVersion, sort), uint64(len(items)))
	var buf []byte
	for _, i := range items {
		buf = item(buf[:0], i)
		b = append(binary.AppendUvarint(b, uint64(len(buf))), buf...)
	}
	return b
}

// append encodes the message as a batch item. KeyHash, if set, must be 32 hex digits.
func (m *Message) append(b []byte) []byte {
	at := len(b)
	b = append(b, 0)
	if m.Delay > 0 {
		b[at] |= sendDelay
		b = binary.AppendUvarint(b, uint64(wholeSeconds(m.Delay)))
	}
	key, hash, hasKey := m.dedupForms()
	if hasKey {
		b[at] |= sendKey
		b = appendText(b, key)
	}
	if hash != "" {
		b[at] |= sendFingerprint
		b, _ = hex.AppendDecode(b, []byte(hash)) // sendBatch has already validated the hex digits
	}
	if m.Traceparent != "" {
		b[at] |= sendTrace
		b = appendText(b, m.Traceparent)
	}
	if len(m.Attributes) > 0 {
		b[at] |= sendAttributes
		b = binary.AppendUvarint(b, uint64(len(m.Attributes)))
		for name, value := range m.Attributes {
			b = appendText(appendText(b, name), value)
		}
	}
	if m.Group != "" {
		b[at] |= sendGroup
		b = appendText(b, m.Group)
	}
	if m.Tenant != "" {
		b[at] |= sendTenant
		b = appendText(b, m.Tenant)
	}
	return append(b, m.Payload...)
}

// appendWithOptions encodes the message as an item of the type batchSendOptions.
func (m *Message) appendWithOptions(b []byte) []byte {
	at := len(b)
	b = append(b, 0)
	if !m.DeliverAt.IsZero() {
		b[at] |= optionDeliverAt
		b = binary.AppendUvarint(b, uint64(m.deliverAtMs()))
	}
	if m.Priority != 0 {
		b[at] |= optionPriority
		b = binary.AppendUvarint(b, uint64(m.Priority)) // The server rejects a negative one, which becomes too large.
	}
	return m.append(b)
}

// appendWithProvenance encodes the message as an item of the type batchImports.
func (m *Message) appendWithProvenance(b []byte) []byte {
	return m.appendWithOptions(appendText(b, string(m.Provenance)))
}

// append encodes an item of the type batchAckAndSends.
func (a *ackAndSend) append(b []byte) []byte {
	return a.message.appendWithOptions(appendText(b, a.lease))
}

// hasOptions reports whether the settlement has a field that only [Settle.appendWithOptions] encodes.
func (s *Settle) hasOptions() bool {
	_, delayed := s.delaySeconds()
	hasBackoff := delayed && s.Op == OpNack // The plain encoding has room only for the delay of a release.
	hasReason := s.Reason != ""
	hasLeaseLength := s.LeaseFor > 0
	return hasBackoff || hasReason || hasLeaseLength || s.Result != nil
}

func (s *Settle) append(b []byte) []byte {
	b = append(b, byte(s.Op))
	if s.Op.returnsMessage() {
		seconds, _ := s.delaySeconds()
		b = binary.AppendUvarint(b, uint64(seconds))
	}
	return append(b, s.Lease...)
}

func (s *Settle) appendWithOptions(b []byte) []byte {
	b = append(b, byte(s.Op), 0)
	at := len(b) - 1
	if seconds, ok := s.delaySeconds(); ok {
		b[at] |= settleDelay
		b = binary.AppendUvarint(b, uint64(seconds))
	}
	if s.Reason != "" {
		b[at] |= settleReason
		b = appendText(b, truncateReason(s.Reason))
	}
	if s.LeaseFor > 0 {
		b[at] |= settleLeaseFor
		b = binary.AppendUvarint(b, uint64(wholeSeconds(s.LeaseFor)))
	}
	if s.Result != nil {
		b[at] |= settleResult
		b = appendText(b, *s.Result)
	}
	return append(b, s.Lease...)
}

// scan decodes a byte slice sequentially. The first failure sets the bad field and discards the remaining
// input.
type scan struct {
	text []byte
	bad  bool
}

func (s *scan) fail() { s.text, s.bad = nil, true }

func (s *scan) byte() byte {
	if len(s.text) == 0 {
		s.fail()
		return 0
	}
	c := s.text[0]
	s.text = s.text[1:]
	return c
}

func (s *scan) number() uint64 {
	v, n := binary.Uvarint(s.text)
	if n <= 0 {
		s.fail()
		return 0
	}
	s.text = s.text[n:]
	return v
}

func (s *scan) bytes() []byte { return s.take(s.number()) }

func (s *scan) take(n uint64) []byte {
	if n > uint64(len(s.text)) {
		s.fail()
		return nil
	}
	taken := s.text[:n:n]
	s.text = s.text[n:]
	return taken
}

func (s *scan) id() string {
	text := strconv.AppendUint(make([]byte, 0, 41), s.number(), 10)
	return string(strconv.AppendUint(append(text, '-'), s.number(), 10))
}

func (s *scan) uuid() string {
	id := s.take(16)
	if s.bad {
		return ""
	}
	return uuid.UUID(id).String()
}

func (s *scan) instant() time.Time {
	if ms := s.number(); ms != 0 {
		return time.UnixMilli(int64(ms)).UTC()
	}
	return time.Time{}
}

// readBatch decodes the items of a batch. It reports false if the body is not a valid batch of
// the given type.
func readBatch[T any](body []byte, sort byte, item func(*scan) T) (items []T, ok bool) {
	s := scan{text: body}
	version, is, n := s.byte(), s.byte(), s.number()
	// Each item takes at least one byte, so a valid count cannot exceed the remaining length.
	if s.bad || version != batchVersion || is != sort || n > uint64(len(s.text)) {
		return nil, false
	}
	items = make([]T, 0, n)
	one := new(scan)
	for range n {
		*one = scan{text: s.bytes()}
		items = append(items, item(one))
		if s.bad || one.bad {
			return nil, false
		}
	}
	return items, len(s.text) == 0
}

// itemOutcome is the result of one batch item.
type itemOutcome struct {
	status         int
	id, handle     string
	resultToken    string
	copies         *int
	leaseExpiresAt time.Time
	leaseEnd       time.Time // by this process's clock
	err            *Error    // nil on success

	attempts int
	attemptLog
}

func readOutcome(s *scan) (o itemOutcome) {
	o.status = int(s.number())
	parts := s.byte()
	if parts&outcomeID != 0 {
		o.id = s.id()
	}
	if parts&outcomeHandle != 0 {
		o.handle = string(s.bytes())
	}
	if parts&outcomeLeaseExpiresAt != 0 {
		o.leaseExpiresAt = s.instant()
	}
	if parts&outcomeCopies != 0 { // Only a success has it, so no error precedes it.
		o.copies = new(int(s.number()))
	}
	if parts&outcomeResultToken != 0 {
		o.resultToken = string(s.bytes())
	}
	failed := o.status < 200 || o.status > 299
	if failed != (parts&outcomeError != 0) {
		s.fail()
	}
	if failed {
		o.err = &Error{Outcome: outcomeOf(o.status, true), Status: o.status}
		o.err.RetryAfter = time.Duration(s.number()) * time.Second
		o.err.Kind = Kind(s.bytes())
		o.err.Message = string(s.bytes())
		_ = json.Unmarshal(s.text, &o.err.Details) // The details are optional, so malformed ones are ignored.
	}
	return o
}

// readDeliveries reads a batch of deliveries with or without priorities.
func readDeliveries(body []byte) (deliveries []*Delivery, ok bool) {
	if deliveries, ok = readBatch(body, batchMetadata, readMetadataDelivery); ok {
		return deliveries, true
	}
	return readBatch(body, batchPriorities, readPriorityDelivery)
}

func readPriorityDelivery(s *scan) *Delivery {
	priority := int(s.number())
	d := readMetadataDelivery(s)
	d.Priority = priority
	return d
}

func readMetadataDelivery(s *scan) *Delivery {
	d := &Delivery{ID: s.id(), Retries: int(s.number()), LeaseExpiresAt: s.instant(), Lease: string(s.bytes())}
	d.CreatedAt = s.instant()
	parts := s.byte()
	if parts&deliveryTrace != 0 {
		d.Traceparent = string(s.bytes())
	}
	if parts&deliveryAttributes != 0 {
		d.Attributes = map[string]string{}
		for n := s.number(); n > 0 && !s.bad; n-- {
			name := string(s.bytes())
			d.Attributes[name] = string(s.bytes())
		}
	}
	if parts&deliveryGroup != 0 {
		d.Group = string(s.bytes())
	}
	if parts&deliveryReason != 0 {
		d.Reason = string(s.bytes())
	}
	if parts&deliveryMovedFrom != 0 && json.Unmarshal(s.bytes(), &d.MovedFrom) != nil {
		s.fail()
	}
	if parts&deliveryTenant != 0 {
		d.Tenant = string(s.bytes())
	}
	if parts&deliveryTopic != 0 {
		d.Topic = string(s.bytes())
		d.PublishID = s.id()
	}
	if parts&deliveryStable != 0 {
		d.stableID = s.uuid()
		if queue := s.number(); queue != 0 {
			d.FirstID = fmt.Sprintf("%d-%d", queue, s.number())
			d.FirstCreatedAt = s.instant()
		}
	}
	d.Payload = s.text
	return d
}
