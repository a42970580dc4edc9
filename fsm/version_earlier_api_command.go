package fsm

import "github.com/spoolraft/spoolraft/internal/decode"

// forms holds both forms of a text that was expanded for a caller. Hashes cover the raw form, and
// compressing again may give other bytes.
type forms struct{ raw, sent string }

// DecodeRaw is like [Batch.DecodeShared], but leaves payloads compressed. If text is empty, it copies them.
func (b *Batch) DecodeRaw(data []byte, text string) error {
	return b.decode(decoder{Reader: decode.From(data), shared: text, raw: true})
}

// DecodeRawCommands is like [Batch.DecodeSharedCommands], but leaves payloads compressed.
func (b *Batch) DecodeRawCommands(data []byte, text string) error {
	d := decoder{Reader: decode.From(data), shared: text, raw: true}
	b.Commands = d.commands(b.Commands[:0])
	return d.End()
}

// expand gives a command that was just read the payload that was sent.
func (d *decoder) expand(c *Command) {
	sent, ok := expand(c.Payload, c.saved)
	d.expect(ok)
	c.logged, c.Payload, c.saved = &forms{c.Payload, sent}, sent, 0
}

// asLogged reverses [decoder.expand], unless the caller has replaced the payload.
func (c *Command) asLogged() *Command {
	if c.logged == nil || c.Payload != c.logged.sent {
		return c.withSends((*Command).asLogged)
	}
	raw := *c
	raw.Payload, raw.saved, raw.logged = c.logged.raw, uint32(len(c.logged.sent)-len(c.logged.raw)), nil
	return &raw
}
