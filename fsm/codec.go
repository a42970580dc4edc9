package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Limits of the log format. Decoding rejects anything beyond them, so that hostile input cannot
// make a node allocate much more memory than its length.
const (
	MaxPayloadBytes  = 32 << 20                     // the limit regardless of configuration; it fits into an entry of every log store
	MaxTextBytes     = MaxPayloadBytes + traceBytes // a payload and its trace context
	MaxBatchCommands = 1 << 16

	maxTimeMs         = 1 << 50 // far from overflowing in any unit that is used
	maxClusterIDBytes = 64
	maxUIDBytes       = 64
)

// ErrMalformed reports that bytes are not in the format that their decoder expects.
var ErrMalformed = errors.New("malformed")

// LaterError reports that a later version wrote a batch. A node that finds such a batch in its
// log must stop.
type LaterError struct{ What string } // What names the part that this version does not support.

func (e LaterError) Error() string {
	return fmt.Sprintf("a later version wrote this entry: it contains %s, which this version does not support; run the version that wrote it, or a later one", e.What)
}

// decoder reads the primitives of the log format. After the first failure it sets err and
// returns zeros.
type decoder struct {
	b       []byte
	err     error
	nested  bool     // it is reading the items of an OpSendInOrder
	omitted fieldSet // the fields that the commands of a bundle lack
	shared  string   // if not empty, a copy of the whole input; b holds the unread rest of that input
}

// minSharedBytes is the length from which a payload points into its entry instead of being
// copied. An entry of shorter payloads consists mostly of other fields, which need not stay alive.
const minSharedBytes = 128

// DecodeShared is like [Batch.Decode], but all but the shortest payloads are substrings of text, which must
// equal data. All of text stays in memory for as long as one of those payloads does.
func (b *Batch) DecodeShared(data []byte, text string) error {
	return b.decode(decoder{b: data, shared: text})
}

// DecodeSharedCommands is like [Batch.DecodeShared], for what [AppendCommands] wrote.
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

// later fails the decoder with a LaterError.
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

// uvarint accepts the shortest encoding only, so that equal values have equal
// bytes.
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

// sized returns the bytes that follow their length, without copying them.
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

// justRead returns the last n bytes that were read, as a part of the shared copy.
func (d *decoder) justRead(n int) string {
	end := len(d.shared) - len(d.b)
	return d.shared[end-n : end]
}

// end returns the first error. Leftover bytes are an error too.
func (d *decoder) end() error {
	if len(d.b) > 0 {
		d.fail()
	}
	return d.err
}
