package fsm

import (
	"errors"
	"fmt"
	"iter"

	"github.com/spoolraft/spoolraft/internal/decode"
)

// forms holds both forms of a text that was expanded for a caller. Hashes cover the raw form, and
// compressing again may give other bytes.
type forms struct{ raw, sent string }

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

// DecodeShared is like [Batch.Decode], but avoids copying payloads. The string text must have the same
// content as data. Decoded payloads, except for very short ones, are substrings of that string. The whole
// string therefore stays in memory for as long as any of those payloads does.
func (b *Batch) DecodeShared(data []byte, text string) error {
	return b.decode(decoder{Reader: decode.From(data), shared: text})
}

// DecodeSharedCommands decodes the output of [AppendCommands]. Like [Batch.DecodeShared], it avoids
// copying payloads by taking them from text, which must have the same content as data.
func (b *Batch) DecodeSharedCommands(data []byte, text string) error {
	d := decoder{Reader: decode.From(data), shared: text}
	b.Commands = d.commands(b.Commands[:0])
	return d.End()
}

// DecodeCommands decodes the output of [AppendCommands]. The returned commands do not refer to data. The
// error is [ErrMalformed] or a [LaterError].
func DecodeCommands(data []byte) ([]Command, error) {
	d := decoder{Reader: decode.From(data)}
	cs := d.commands(nil)
	return cs, d.End()
}

// DecodeResults reads n results that [AppendResult] wrote, and nothing else.
// The error is [ErrMalformed].
func DecodeResults(data []byte, n int) ([]Result, error) {
	if n < 0 || n > len(data) {
		return nil, ErrMalformed
	}
	rs := make([]Result, n)
	err := DecodeSharedResults(data, "", func(yield func(*Result) bool) {
		for i := 0; i < n && yield(&rs[i]); i++ {
		}
	})
	if err != nil && !errors.Is(err, ErrMalformed) {
		err = fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return rs, err
}

// Texts yields, for each message that the batch would add, the string that is stored for it: the trace
// context, the [Envelope] and the payload together. Texts may also yield the payloads of commands that add
// no message.
func (b *Batch) Texts() iter.Seq[string] {
	return func(yield func(string) bool) {
		b.RawTexts()(func(_, text string) bool { return yield(text) })
	}
}
