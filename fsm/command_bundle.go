package fsm

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/spoolraft/spoolraft/internal/decode"
)

// MaxBundled is the number of commands that one [Bundle] can carry.
const MaxBundled = 1_000

// Bundle holds the commands of an [OpSendMany] or an [OpAckMany]. Bundling lets most components of a node
// handle one command instead of up to a thousand. The bundled commands stay encoded until they are needed,
// and are then decoded a few at a time.
type Bundle struct {
	count int
	bytes int // the size of the encoded commands, or an estimate if they are not encoded yet

	commands []Command // the commands, if [Bundled] created the bundle
	data     []byte    // the encoded commands, if the bundle was decoded; they omit the fields in bundledFields
	text     string    // the same bytes as the data field, for decoded payloads to point into; may be empty
}

// bundledFields are the fields that all commands of a [Bundle] share. They are omitted from the
// encoding of each command.
const bundledFields = hasSpool | hasQueue

// bundledOverheadBytes is the approximate encoded size of a keyed send in a bundle, not counting its data.
const bundledOverheadBytes = 22

// Bundled returns a single command that has exactly the same effect as the given commands. The returned
// command retains the slice. Use [Result.Unbundle] to get the result of each command.
//
// Bundled reports false unless all of these conditions hold:
//
//   - There are 2 to [MaxBundled] commands.
//   - The commands are all acks in one queue, or all sends to one queue.
//   - No send has more than an uncompressed payload, a delay, a plain key, a trace context and attributes.
//   - The sends belong to no call, or are consecutive items that share one [Command.Call].
//   - The commands hold at most maxBytes of data in total.
func Bundled(commands []Command, maxBytes int) (Command, bool) {
	if len(commands) < 2 || len(commands) > MaxBundled {
		return Command{}, false
	}
	first, dataBytes := &commands[0], 0
	hasResult := false
	for i := range commands {
		hasResult = hasResult || commands[i].HasResult
		if dataBytes += commands[i].DataBytes(); dataBytes > maxBytes || !commands[i].bundlesWith(first, i) {
			return Command{}, false
		}
	}
	bundle := &Bundle{count: len(commands), bytes: dataBytes + bundledOverheadBytes*len(commands), commands: commands}
	if first.Op == OpAck {
		return Command{Op: OpAckMany, Spool: first.Spool, Token: Token{Queue: first.Token.Queue}, Bundle: bundle, HasResult: hasResult}, true
	}
	return Command{Op: OpSendMany, Spool: first.Spool, Queue: first.Queue, Bundle: bundle, Call: first.Call, CallItem: first.CallItem}, true
}

// bundlesWith reports whether c may have a position in the bundle whose first command is first.
//
// Other code must be able to tell, without decoding a bundle, which queue the bundle changes and how much
// memory it adds. bundlesWith rejects any command that would make this impossible, such as a publish to a
// topic.
func (c *Command) bundlesWith(first *Command, position int) bool {
	switch options := c.options(); {
	case c.Op != first.Op || c.Spool != first.Spool || options&^(bundledOptions|optCall|optResult) != 0:
		return false
	case c.Op == OpSend:
		plainOrder := options&optEnvelope == 0 || c.Envelope.Group() == "" && c.Envelope.Tenant() == ""
		inCallOrder := c.Call == first.Call && (c.Call == nil || int(c.CallItem) == int(first.CallItem)+position)
		return c.Queue == first.Queue && plainOrder && inCallOrder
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

// Unbundle yields the commands in c's bundle, if c has one. Each yielded pointer is valid only until the
// next iteration. A command that cannot be decoded is yielded with a zero Op, which makes it invalid.
func (c *Command) Unbundle() iter.Seq[*Command] {
	return func(yield func(*Command) bool) {
		for commands := range c.unbundleParts() {
			for i := range commands {
				if !yield(&commands[i]) {
					return
				}
			}
		}
	}
}

// unbundleParts yields the individual sends or acks that c combines. It decodes them in parts that are
// small enough to stay in the processor's cache.
func (c *Command) unbundleParts() iter.Seq[[]Command] {
	return func(yield func([]Command) bool) { c.yieldParts(yield) }
}

func (c *Command) yieldParts(yield func([]Command) bool) {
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
	d := decoder{Reader: decode.From(b.data), shared: b.text, omitted: bundledFields}
	part := make([]Command, min(b.count, prefetchCommands))
	for left := b.count; left > 0; left -= len(part) {
		part = part[:min(left, len(part))]
		clear(part)
		for i := range part {
			item := &part[i]
			d.expect(len(d.Rest) > 0 && Op(d.Rest[0]&^withOptions) == op)
			if d.command(item, nil); d.Err != nil {
				*item = Command{}
			}
			item.Spool, item.Queue = c.Spool, c.Queue
			if c.Call != nil {
				item.Call = c.Call
				item.CallItem = c.CallItem + uint16(b.count-left+i)
			}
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
			commands[len(commands)-1].Permit = c.Permit
		}
	}
	return Batch{b.NowMs, commands}
}

// Unbundle decodes the results of a bundle's commands into outcomes. The caller must pass one zero element
// per command, and may call Unbundle only if r.Code is CodeOK. Any other code means that none of the
// commands was applied.
func (r *Result) Unbundle(outcomes []Outcome) error {
	d := decoder{Reader: decode.From([]byte(r.Payload))}
	for i := range outcomes {
		d.result(&outcomes[i].Result)
	}
	return d.End()
}

// applyBundle applies a bundle's commands. It returns one result, whose Payload holds the encoded results
// of all the commands.
func (m *Machine) applyBundle(sp *spool, bundle *Command) (all Result) {
	encoded := make([]byte, 0, 8*bundle.Len())
	validated := bundle.options() | optCompressed.when(m.rules >= Compression)
	for commands := range bundle.unbundleParts() {
		m.prefetchKeys(commands)
		for i := range commands {
			var r Result
			// Sends and acks without options skip the general validation in m.apply. Their spool, queue and call come
			// from the bundle and are already validated, and little else remains to check.
			switch c := &commands[i]; {
			case c.Op == OpSend && c.options()&^validated == 0 &&
				c.DelaySeconds <= MaxDelaySeconds && len(c.Payload)+int(c.saved) <= MaxPayloadBytes:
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

// appendBundle encodes a bundle as three parts: the number of commands, the total size of the encoded
// commands as a four-byte integer, and the encoded commands.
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
	count := d.Uvarint()
	copy(length[:], d.Fixed(len(length)))
	bytes := uint64(binary.BigEndian.Uint32(length[:]))
	if count > MaxBundled || count > bytes || bytes > MaxPayloadBytes {
		d.Fail()
		return nil
	}
	b := &Bundle{count: int(count), bytes: int(bytes), data: d.Fixed(int(bytes))}
	if d.shared == "" {
		b.data = slices.Clone(b.data)
	} else {
		b.text = d.justRead(len(b.data))
	}
	return b
}
