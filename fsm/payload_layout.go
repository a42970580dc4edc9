package fsm

import "hash/crc32"

// payloadLayout holds the length and checksum of a message's stored text. The stored text is the payload,
// preceded by any [TraceContext] and [Envelope]. The state hash includes only these numbers, so the
// hash is the same whether the text is in memory or on disk.
type payloadLayout struct {
	bytes uint32 // the length of envelope and payload; also holds the flag bits [traced] and [enveloped]
	sum   uint32 // the checksum of trace context, envelope and payload together
	saved uint32 // how many bytes compression has taken off the payload, or 0 if it is not compressed
}

// These flags in payloadLayout.bytes say whether a trace context and an envelope precede the payload. The trace
// context comes first.
const (
	traced    = 1 << 31
	enveloped = 1 << 30
)

// storedAs packs the length and checksum of a message's content into a [payloadLayout] value, with flags that say
// whether a trace context and an [Envelope] precede the payload. The arguments bytes and sum cover all
// three parts. The packed length leaves out the trace context.
func storedAs(bytes, sum, saved uint32, withTrace, withEnvelope bool) payloadLayout {
	if withEnvelope {
		bytes += enveloped
	}
	if withTrace {
		bytes += traced - traceBytes
	}
	return payloadLayout{bytes, sum, saved}
}

// size returns the length of the envelope and payload as they were sent, which is what quotas count.
func (x payloadLayout) size() uint32 { return x.held() + x.saved }

// held returns the length of the envelope and payload as they are stored.
func (x payloadLayout) held() uint32 { return x.bytes &^ (traced | enveloped) }

// front returns the length of the trace context that is stored in front of the payload, or 0 if there is
// none.
func (x payloadLayout) front() uint32 {
	if x.bytes&traced != 0 {
		return traceBytes
	}
	return 0
}

// text returns the total length of what is stored for a message: its trace context, envelope and payload.
func (x payloadLayout) text() uint32 { return x.front() + x.held() }

// split separates the bytes that are stored for a message into its trace context, envelope and payload.
func (x payloadLayout) split(text string) (TraceContext, Envelope, string) {
	trace, rest := text[:x.front()], text[x.front():]
	payload := rest
	if x.bytes&enveloped != 0 {
		_, payload = cutString(rest)
	}
	return TraceContext{trace}, Envelope{rest[:len(rest)-len(payload)]}, payload
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksummer is a buffer for computing the checksums of payloads. A payload is copied into the buffer
// piece by piece, because converting the whole string to a byte slice would allocate.
type checksummer [1 << 10]byte

func (c *checksummer) of(payload string) (sum uint32) {
	for len(payload) > 0 {
		n := copy(c[:], payload)
		sum, payload = crc32.Update(sum, castagnoli, c[:n]), payload[n:]
	}
	return sum
}
