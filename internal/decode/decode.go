// Package decode reads the primitive values that the log format and the snapshot format share.
package decode

import (
	"encoding/binary"
	"errors"
)

// ErrMalformed reports that the input is not in the expected format.
var ErrMalformed = errors.New("malformed")

// Reader reads values from a byte slice. After the first failure it sets Err and returns zeros.
type Reader struct {
	Rest []byte // the unread part of the input
	Err  error
}

// From returns a reader of data.
func From(data []byte) Reader { return Reader{Rest: data} }

// Fail sets Err to [ErrMalformed] unless it is already set, and discards the rest of the input.
func (r *Reader) Fail() {
	if r.Err == nil {
		r.Err = ErrMalformed
	}
	r.Rest = nil
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.Rest) == 0 {
		r.Fail()
		return 0
	}
	c := r.Rest[0]
	r.Rest = r.Rest[1:]
	return c
}

// Bool reads a byte that must be 0 or 1.
func (r *Reader) Bool() bool {
	c := r.Byte()
	if c > 1 {
		r.Fail()
	}
	return c == 1
}

// Uvarint reads an unsigned varint. It accepts only the shortest encoding, so that each value has exactly
// one encoding.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 || (n > 1 && r.Rest[n-1] == 0) {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Uint32 reads an unsigned varint that fits a uint32.
func (r *Reader) Uint32() uint32 {
	v := r.Uvarint()
	if v > 1<<32-1 {
		r.Fail()
		return 0
	}
	return uint32(v)
}

// Int63 reads a non-negative number that fits an int64.
func (r *Reader) Int63() int64 {
	v := r.Uvarint()
	if v > 1<<63-1 {
		r.Fail()
		return 0
	}
	return int64(v)
}

// Fixed returns the next n bytes without copying them.
func (r *Reader) Fixed(n int) []byte {
	if n > len(r.Rest) {
		r.Fail()
		return nil
	}
	b := r.Rest[:n]
	r.Rest = r.Rest[n:]
	return b
}

// Sized reads a length-prefixed byte string without copying it.
func (r *Reader) Sized(maxBytes int) []byte {
	n := r.Uvarint()
	if n > uint64(maxBytes) {
		r.Fail()
		return nil
	}
	return r.Fixed(int(n))
}

// String reads a length-prefixed string.
func (r *Reader) String(maxBytes int) string { return string(r.Sized(maxBytes)) }

// End returns the first decoding error. It also returns an error if unread bytes remain.
func (r *Reader) End() error {
	if len(r.Rest) > 0 {
		r.Fail()
	}
	return r.Err
}
