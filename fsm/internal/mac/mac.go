// Package mac computes the HMAC-SHA256 of many short texts under the same key. It reuses the work of hashing
// the key, which is half of the total, and allocates nothing while the key stays the same.
package mac

import (
	"crypto/hmac"
	"crypto/sha256"
	"hash"
	"sync"
)

// keyBytes is the length of a key.
const keyBytes = 32

type hasher struct {
	key    [keyBytes]byte
	hash   hash.Hash
	buffer [sha256.BlockSize]byte // holds the text and then its sum, so that the caller's copies can stay on its stack
}

var hashers = sync.Pool{New: func() any { return new(hasher) }}

// Sum returns the HMAC-SHA256 of text.
func Sum(key [keyBytes]byte, text []byte) [sha256.Size]byte {
	h := hashers.Get().(*hasher)
	defer hashers.Put(h)
	if h.hash == nil || h.key != key {
		h.key = key
		h.hash = hmac.New(sha256.New, h.key[:])
	}
	h.hash.Reset()
	h.hash.Write(append(h.buffer[:0], text...))
	return [sha256.Size]byte(h.hash.Sum(h.buffer[:0]))
}
