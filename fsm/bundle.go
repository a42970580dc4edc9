package fsm

import (
	"encoding/binary"
	"iter"
	"slices"
)

// MaxBundled is the number of commands that one [Bundle] can carry.
const MaxBundled = 1_000

// Bundle holds the commands of an [OpSendMany] or an [OpAckMany]. They stay encoded until they are needed, and
// are then decoded a few at a time. Most of a node thus handles one command instead of a thousand.
type Bundle struct {
	count int
	bytes int // the size of data, or an estimate of it

	commands []Command // set by [Bundled]
	data     []byte    // otherwise the encoded commands, without the fields in bundledFields
	text     string    // equals data if payloads may point into it, and is empty otherwise
}

// bundledFields are the fields that the commands of a bundle share, and therefore omit.
const bundledFields = hasSpool | hasQueue

// bundledOverheadBytes is about what a keyed send takes in a bundle, besides its data.
const bundledOverheadBytes = 22

// Bundled returns one command that has exactly the effect of the given ones, and refers to them. Use
// [Result.Unbundle] for their results.
//
// It reports false unless there are 2 to [MaxBundled] commands that are either acks in one queue, or
// sends to one queue without groups, tenants or attempt numbers. They may have maxBytes of data.
func Bundled(commands []Command, maxBytes int) (Command, bool) {
	if len(commands) < 2 || len(commands) > MaxBundled {
		return Command{}, false
	}
	first, dataBytes := &commands[0], 0
	for i := range commands {
		if dataBytes += commands[i].DataBytes(); dataBytes > maxBytes || !commands[i].bundlesWith(first) {
			return Command{}, false
		}
	}
	bundle := &Bundle{count: len(commands), bytes: dataBytes + bundledOverheadBytes*len(commands), commands: commands}
	if first.Op == OpAck {
		return Command{Op: OpAckMany, Spool: first.Spool, Token: Token{Queue: first.Token.Queue}, Bundle: bundle}, true
	}
	return Command{Op: OpSendMany, Spool: first.Spool, Queue: first.Queue, Bundle: bundle}, true
}

// bundlesWith reports whether a command may be in the bundle that begins with first. The bundle's
// own fields and size must say which queue it changes, and how much memory it adds. [Command.Needs]
// does not look inside a bundle, so an option of a version after [Bundles] must be excluded here.
func (c *Command) bundlesWith(first *Command) bool {
	switch {
	case c.Op != first.Op || c.Spool != first.Spool:
		return false
	case c.Op == OpSend:
		return c.Queue == first.Queue && c.Topic == "" && !c.isAttempt() && c.Envelope.Group() == "" && c.Envelope.Tenant() == ""
	}
	return c.Op == OpAck && c.Token.Queue == first.Token.Queue
}

// bundle returns the command's bundle, which is empty if it has none.
func (c *Command) bundle() *Bundle {
	if fieldsOf(c.Op)&hasBundle == 0 || c.Bundle == nil {
		return &noBundle
	}
	return c.Bundle
}

var noBundle Bundle

// Len returns the number of commands that c stands for, which is 1 unless it has a bundle.
func (c *Command) Len() int { return max(c.bundle().count, 1) }

// Unbundle yields the commands in the command's bundle, if it has one. Each is valid only until the
// next. A command that cannot be decoded is yielded without an operation, which makes it invalid.
func (c *Command) Unbundle() iter.Seq[*Command] {
	return func(yield func(*Command) bool) {
		for commands := range c.unbundleParts {
			for i := range commands {
				if !yield(&commands[i]) {
					return
				}
			}
		}
	}
}

// unbundleParts decodes the bundle in parts that are small enough to stay in the processor's cache.
func (c *Command) unbundleParts(yield func([]Command) bool) {
	b, op := c.bundle(), OpSend
	if b.commands != nil {
		for part := range slices.Chunk(b.commands, prefetchCommands) {
			if !yield(part) {
				break
			}
		}
		return
	}
	if c.Op == OpAckMany {
		op = OpAck
	}
	d := decoder{b: b.data, shared: b.text, omitted: bundledFields}
	part := make([]Command, min(b.count, prefetchCommands))
	for left := b.count; left > 0; left -= len(part) {
		part = part[:min(left, len(part))]
		clear(part)
		for i := range part {
			item := &part[i]
			d.expect(len(d.b) > 0 && Op(d.b[0]&^withOptions) == op)
			if d.command(item, nil); d.err != nil {
				*item = Command{}
			}
			item.Spool, item.Queue = c.Spool, c.Queue
		}
		if !yield(part) {
			return
		}
	}
}

// Unbundled returns an equivalent batch in which each bundle is replaced by its commands.
func (b Batch) Unbundled() Batch {
	var commands []Command
	for _, c := range b.Commands {
		if c.bundle().count == 0 {
			commands = append(commands, c)
		}
		for item := range c.Unbundle() {
			commands = append(commands, *item)
		}
	}
	return Batch{b.NowMs, commands}
}

// Unbundle reads the result of each command of a bundle into one of the outcomes, which must be
// zero. Call it only if r has CodeOK. With any other code, none of the commands was applied.
func (r *Result) Unbundle(outcomes []Outcome) error {
	d := decoder{b: []byte(r.Payload)}
	for i := range outcomes {
		d.result(&outcomes[i].Result)
	}
	return d.end()
}

// applyBundle applies a bundle's commands, and encodes their results as the payload of its own.
func (m *Machine) applyBundle(sp *spool, bundle *Command) (all Result) {
	encoded := make([]byte, 0, 8*bundle.Len())
	for commands := range bundle.unbundleParts {
		m.prefetchKeys(commands)
		for i := range commands {
			var r Result
			// The names are valid, because they are the bundle's. A plain command has little else to check.
			switch c := &commands[i]; {
			case c.Op == OpSend && c.options() == 0 && c.DelaySeconds <= MaxDelaySeconds:
				r = m.send(sp, c)
			case c.Op == OpAck && c.options() == 0:
				r = m.settle(sp, c)
			default:
				r = m.apply(c)
			}
			if encoded = AppendResult(encoded, &r); r.Code == CodeDuplicate {
				all.Retries++
			}
		}
	}
	all.Payload = string(encoded)
	return all
}

// appendBundle encodes a bundle as its number of commands, their length in four bytes, and the commands.
func appendBundle(dst []byte, b *Bundle) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(b.count)), 0, 0, 0, 0)
	start := len(dst)
	dst = append(dst, b.data...)
	for i := range b.commands {
		dst = appendCommand(dst, &b.commands[i], bundledFields)
	}
	binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return dst
}

func (d *decoder) bundle() *Bundle {
	var length [4]byte
	count := d.uvarint()
	copy(length[:], d.fixed(len(length)))
	bytes := uint64(binary.BigEndian.Uint32(length[:]))
	if count > MaxBundled || count > bytes || bytes > MaxPayloadBytes {
		d.fail()
		return nil
	}
	b := &Bundle{count: int(count), bytes: int(bytes), data: d.fixed(int(bytes))}
	if d.shared == "" {
		b.data = slices.Clone(b.data)
	} else {
		b.text = d.justRead(len(b.data))
	}
	return b
}
