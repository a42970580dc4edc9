package fsm

import (
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm/internal/compress"
)

// A payload is compressed once, before it is proposed. The log, the state, snapshots and payload files all
// hold those bytes. The machine remembers how many bytes were saved, because quotas and limits count what
// the client sent.

// Compressed returns a command with the same effect, whose payloads are compressed where that pays. It
// returns c itself if none is, and never changes c. The cluster must have adopted the log version [Compression],
// which [Command.Needs] cannot tell from a bundle.
func (c *Command) Compressed() *Command {
	switch c.Op {
	case OpSendMany:
		return c.compressedBundle()
	case OpSendInOrder:
		return c.withSends((*Command).Compressed)
	}
	result := c
	c.tryCompressed(func(small Command) {
		result = new(small)
		result.Payload = strings.Clone(small.Payload)
	})
	return result
}

// Expanded reverses [Command.Compressed] for a command without a bundle. It leaves a malformed payload as it is.
func (c *Command) Expanded() *Command {
	if c.saved == 0 {
		return c.withSends((*Command).Expanded)
	}
	payload, ok := expand(c.Payload, c.saved)
	if !ok {
		return c
	}
	plain := *c
	plain.Payload, plain.saved = payload, 0
	return &plain
}

func expand(payload string, saved uint32) (string, bool) {
	if saved == 0 {
		return payload, true
	}
	return compress.Expand(payload, len(payload)+int(saved))
}

// tryCompressed calls use if c has a message that is worth compressing. The payload that use gets is valid
// only during the call.
func (c *Command) tryCompressed(use func(Command)) {
	if fieldsOf(c.Op)&sends != sends || c.saved > 0 {
		return
	}
	compress.Try(c.Payload, func(payload string) {
		small := *c
		small.Payload, small.saved = payload, uint32(len(c.Payload)-len(payload))
		use(small)
	})
}

// withSends returns c with its ordered sends replaced. It copies c only if one of them changes.
func (c *Command) withSends(replace func(*Command) *Command) *Command {
	result, sends := c, c.Sends()
	for i := range sends {
		send := replace(&sends[i])
		if send == &sends[i] {
			continue
		}
		if result == c {
			result = new(*c)
			result.Ordered = &OrderedSends{slices.Clone(sends)}
		}
		result.Ordered.Sends[i] = *send
	}
	return result
}

// compressedBundle encodes the sends as it compresses them, which saves two allocations for each.
func (c *Command) compressedBundle() *Command {
	var data []byte
	b, encoded := c.bundle(), 0
	encodeUpTo := func(end int) {
		for ; encoded < end; encoded++ {
			data = appendCommand(data, &b.commands[encoded], bundledFields)
		}
	}
	for i := range b.commands {
		b.commands[i].tryCompressed(func(small Command) {
			if data == nil {
				data = make([]byte, 0, b.bytes*5/8)
			}
			encodeUpTo(i)
			data, encoded = appendCommand(data, &small, bundledFields), i+1
		})
	}
	if data == nil {
		return c
	}
	encodeUpTo(b.count)
	result := *c
	result.Bundle = &Bundle{count: b.count, bytes: len(data), data: data}
	return &result
}

// sentBytes is like [Command.DataBytes], but counts payloads as the client sent them. It does not look into a bundle.
func (c *Command) sentBytes() int {
	size := c.DataBytes() + int(c.saved)
	for i := range c.Sends() {
		size += int(c.Ordered.Sends[i].saved)
	}
	return size
}

// outgrows reports whether the command's message needs more room than the one that it replaces. A message that
// was sent no larger has a margin, because an edit can make it compress a little worse, or too short to be compressed.
func (c *Command) outgrows(was payloadLayout) bool {
	room := was.held()
	if c.sentBytes() <= int(was.size()) {
		room = max(room+room/8, compress.MinBytes+uint32(c.Envelope.Len()))
	}
	return c.DataBytes() > int(room)
}

// DeferExpansion leaves compressed payloads to [Result.Load] and [QueryResult.Load], even if they are in memory.
// Every node applies a receive, but only the one that responds has to expand its payloads.
func (m *Machine) DeferExpansion() { m.defersExpansion = true }

func expandResults(results []Result) {
	for i := range results {
		r := &results[i]
		expandHeld(&r.Trace, &r.Envelope, &r.Payload, &r.placed)
		for j := range r.Deliveries {
			d := &r.Deliveries[j]
			expandHeld(&d.Trace, &d.Envelope, &d.Payload, &d.placed)
		}
	}
}

// expandHeld is like [load], but only for a text that is in memory.
func expandHeld(trace *TraceContext, envelope *Envelope, payload *string, from **Placed) {
	if *from == nil {
		return
	}
	if held, ok := (*from).In.(*unexpanded); ok {
		_ = fill(trace, envelope, payload, from, held.text) // After an error, the payload stays unread, and Load reports it.
	}
}

// unexpanded is the [Place] of a stored text that is in memory, but whose payload is compressed.
type unexpanded struct{ text string }

func (u *unexpanded) ReadAt(p []byte, offset int64) (int, error) {
	return copy(p, u.text[offset:]), nil
}
