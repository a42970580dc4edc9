// Package compress compresses single payloads in Snappy's block format. Each payload stands alone, so it can
// be read, checked and repaired without its neighbors.
package compress

import (
	"sync"
	"unsafe"

	"github.com/klauspost/compress/s2"
)

const (
	// MinBytes is the size of the shortest payload that is compressed. Shorter ones rarely repeat themselves.
	MinBytes = 512
	// maxBytes bounds the memory that a request needs for compression, which no budget counts.
	maxBytes = 1 << 20
)

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Try calls use with the compressed payload, if that is at least an eighth shorter. The string is valid only
// during the call. Its content may differ between processors and releases.
func Try(payload string, use func(compressed string)) {
	if len(payload) < MinBytes || len(payload) > maxBytes {
		return
	}
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	*buffer = s2.EncodeSnappy((*buffer)[:cap(*buffer)], asBytes(payload))
	if len(*buffer) <= len(payload)-len(payload)/8 {
		use(asString(*buffer))
	}
}

// Expand reverses [Try]. It reports false if the input is malformed, or the payload would not have the given
// length.
func Expand(compressed string, length int) (string, bool) {
	if n, err := s2.DecodedLen(asBytes(compressed)); err != nil || n != length {
		return "", false
	}
	payload, err := s2.Decode(nil, asBytes(compressed))
	return asString(payload), err == nil
}

func asBytes(s string) []byte  { return unsafe.Slice(unsafe.StringData(s), len(s)) }
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
