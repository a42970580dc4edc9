package fsm

import (
	"hash/crc32"
	"strings"

	"github.com/spoolraft/spoolraft/internal/compress"
)

// sentText is like [payloadLayout.text], but counts the payload as it was sent.
func (x payloadLayout) sentText() uint32 { return x.text() + x.saved }

func sumOf(text string) uint32 { return crc32.Checksum([]byte(text), castagnoli) }

// recompress reverses [payloadLayout.expand]. It reports false if the result is not what x describes, because the
// text is a different one, or because another processor or release compressed it differently.
func (x payloadLayout) recompress(sent string) (raw string, ok bool) {
	if len(sent) != int(x.sentText()) {
		return "", false
	}
	if raw = sent; x.saved > 0 {
		_, _, payload := x.split(sent)
		compress.Try(payload, func(small string) { raw = sent[:len(sent)-len(payload)] + strings.Clone(small) })
	}
	return raw, len(raw) == int(x.text()) && sumOf(raw) == x.sum
}

// expanding is a [Place] that shows one compressed text as it was sent, starting at the same offset.
type expanding struct{ raw Placed }

func (e expanding) ReadAt(p []byte, offset int64) (int, error) {
	b, err := readPlace(e.raw.In, e.raw.At, e.raw.Bytes)
	if err := e.raw.check(b, err); err != nil {
		return 0, err
	}
	text, err := e.raw.layout.expand(string(b))
	if err != nil {
		return 0, err
	}
	return strings.NewReader(text).ReadAt(p, offset-e.raw.At)
}

// ReadFailed implements [RepairablePlace].
func (e expanding) ReadFailed() { e.raw.reportFailure() }

// asSent returns a location that reads as the text that was sent.
func (p Placed) asSent() Placed {
	if c, ok := p.In.(*compressing); ok {
		if t := c.textAt(p.At); t != nil && t.kept == "" && p.Bytes > 0 {
			return Placed{In: c.in, At: t.sentAt, Bytes: t.layout.sentText(), Sum: t.sentSum, layout: t.layout}
		}
	}
	if p.layout.saved == 0 {
		return p
	}
	if p.In != Nowhere {
		p.In = expanding{p}
	}
	p.Bytes = p.layout.sentText()
	return p
}

// Raw returns the location of the bytes that are stored, which differs from p if they are compressed.
func (p *Placed) Raw() Placed {
	if e, ok := p.In.(expanding); ok {
		return e.raw
	}
	raw := *p
	if p.expands() && p.In == Nowhere {
		raw.Bytes = p.layout.text()
	}
	return raw
}

// expands reports whether p describes a compressed text as it was sent.
func (p *Placed) expands() bool { return p.layout.saved > 0 && p.Bytes == p.layout.sentText() }

// RawCopy takes a copy of the payload, either as it was sent or as it is stored, and returns it as it is
// stored. It reports false if that does not give the stored length and checksum.
func (p *Placed) RawCopy(b []byte) (string, bool) {
	if p.layout.saved == 0 {
		return string(b), p.matchesRaw(b)
	}
	if raw := (Placed{Bytes: p.layout.text(), Sum: p.layout.sum}); raw.matchesRaw(b) {
		return string(b), true
	}
	return p.layout.recompress(string(b))
}

// matchesSent is [Placed.Matches] for a compressed text, whose checksum does not cover the sent bytes.
func (p *Placed) matchesSent(b []byte) bool {
	if _, ok := p.RawCopy(b); ok {
		return true
	}
	e, ok := p.In.(expanding)
	if !ok {
		return false
	}
	sent, err := readPlace(e, p.At, p.Bytes)
	return err == nil && string(sent) == string(b)
}

// sentPayload completes [Machine.Payload] for a caller that asks for a compressed text as it was sent.
func sentPayload(want *Stored, x payloadLayout, text string, placed *Placed) (string, *Placed, bool) {
	if placed == nil {
		text, err := x.expand(text)
		if err != nil || want.Sum != x.sum && want.Sum != sumOf(text) {
			return "", nil, false
		}
		return text, nil, true
	}
	sent := placed.asSent()
	if want.Sum != x.sum && want.Sum != sent.Sum {
		if b, _ := readPlace(sent.In, sent.At, sent.Bytes); !want.matchesRaw(b) {
			return "", nil, false
		}
	}
	return "", &sent, true
}
