package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Limits of the log format. Decoding rejects anything beyond these limits, so that hostile input cannot
// make a node allocate much more memory than the size of that input.
const (
	MaxPayloadBytes  = 32 << 20                     // the upper bound for any configured limit; such a payload fits into one entry of every log store
	MaxTextBytes     = MaxPayloadBytes + traceBytes // a payload and its trace context
	MaxBatchCommands = 1 << 16

	maxTimeMs         = 1 << 50 // small enough not to overflow when converted to any time unit in use
	maxClusterIDBytes = 64
	maxUIDBytes       = 64
)

// ErrMalformed reports that bytes are not in the format that their decoder expects.
var ErrMalformed = errors.New("malformed")

// LaterError reports that a batch was written by a later release, and uses something that this release
// does not support. A node that finds such a batch in its log must stop.
type LaterError struct{ What string } // What names the part that this version does not support.

func (e LaterError) Error() string {
	return fmt.Sprintf("a later version wrote this entry: it contains %s, which this version does not support; run the version that wrote it, or a later one", e.What)
}

// decoder reads the primitives of the log format. After the first failure it sets err and
// returns zeros.
type decoder struct {
	b       []byte
	err     error
	nested  bool     // whether the decoder is reading the items of an OpSendInOrder
	omitted fieldSet // the fields that are not encoded with each command, because all commands of a [Bundle] share them
	shared  string   // if not empty, a copy of the whole input, which decoded payloads point into; b holds the input's unread part
}

// minSharedBytes is the minimum size at which a decoded payload points into its log entry instead of being
// copied. Shorter payloads are copied, because their entry consists mostly of other fields, and sharing
// would keep those bytes in memory too.
const minSharedBytes = 128

// DecodeShared is like [Batch.Decode], but avoids copying payloads. The string text must have the same
// content as data. Decoded payloads, except for very short ones, are substrings of that string. The whole
// string therefore stays in memory for as long as any of those payloads does.
func (b *Batch) DecodeShared(data []byte, text string) error {
	return b.decode(decoder{b: data, shared: text})
}

// DecodeSharedCommands decodes the output of [AppendCommands]. Like [Batch.DecodeShared], it avoids
// copying payloads by taking them from text, which must have the same content as data.
func (b *Batch) DecodeSharedCommands(data []byte, text string) error {
	d := decoder{b: data, shared: text}
	b.Commands = d.commands(b.Commands[:0])
	return d.end()
}

func (d *decoder) fail() {
	if d.err == nil {
		d.err = ErrMalformed
	}
	d.b = nil
}

// later sets d.err to a [LaterError], unless the decoder has already failed.
func (d *decoder) later(what string) {
	if d.err == nil {
		d.fail()
		d.err = LaterError{what}
	}
}

func (d *decoder) byte() byte {
	if len(d.b) == 0 {
		d.fail()
		return 0
	}
	c := d.b[0]
	d.b = d.b[1:]
	return c
}

func (d *decoder) bool() bool {
	c := d.byte()
	if c > 1 {
		d.fail()
	}
	return c == 1
}

// uvarint reads an unsigned varint. It accepts only the shortest encoding, so that each value has exactly
// one encoding.
func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 || (n > 1 && d.b[n-1] == 0) {
		d.fail()
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *decoder) uint32() uint32 {
	v := d.uvarint()
	if v > 1<<32-1 {
		d.fail()
		return 0
	}
	return uint32(v)
}

// int63 reads a non-negative number that fits an int64.
func (d *decoder) int63() int64 {
	v := d.uvarint()
	if v > 1<<63-1 {
		d.fail()
		return 0
	}
	return int64(v)
}

func (d *decoder) timeMs() int64 {
	v := d.int63()
	if v > maxTimeMs {
		d.fail()
		return 0
	}
	return v
}

// fixed returns the next n bytes without copying them.
func (d *decoder) fixed(n int) []byte {
	if n > len(d.b) {
		d.fail()
		return nil
	}
	b := d.b[:n]
	d.b = d.b[n:]
	return b
}

// sized reads a length-prefixed byte string without copying it.
func (d *decoder) sized(maxBytes int) []byte {
	n := d.uvarint()
	if n > uint64(maxBytes) {
		d.fail()
		return nil
	}
	return d.fixed(int(n))
}

func (d *decoder) string(maxBytes int) string { return string(d.sized(maxBytes)) }

func (d *decoder) payload() string {
	b := d.sized(MaxPayloadBytes)
	if d.shared == "" || len(b) < minSharedBytes {
		return string(b)
	}
	return d.justRead(len(b))
}

// justRead returns the last n bytes that were read, as a substring of d.shared.
func (d *decoder) justRead(n int) string {
	end := len(d.shared) - len(d.b)
	return d.shared[end-n : end]
}

// end returns the first decoding error. It also returns an error if unread bytes remain.
func (d *decoder) end() error {
	if len(d.b) > 0 {
		d.fail()
	}
	return d.err
}
