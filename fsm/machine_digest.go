package fsm

import (
	"encoding/binary"
	"hash/crc32"
)

// digest is a running 64-bit hash of integers and strings. Its value is the same on every platform. It
// detects diverged or damaged state, but does not resist an attacker.
type digest uint64

func (h digest) word(w uint64) digest {
	x := (uint64(h) ^ w) * 0x9e3779b97f4a7c15
	x = (x ^ x>>29) * 0xbf58476d1ce4e5b9
	return digest(x ^ x>>32)
}

func (h digest) text(s string) digest {
	h = h.word(uint64(len(s)))
	for len(s) > 0 {
		var w uint64
		n := min(8, len(s))
		for i := range n {
			w |= uint64(s[i]) << (8 * i)
		}
		h, s = h.word(w), s[n:]
	}
	return h
}

func (h digest) fingerprint(f *Fingerprint) digest {
	return h.word(binary.BigEndian.Uint64(f[:8])).word(binary.BigEndian.Uint64(f[8:]))
}

func (h digest) flag(set bool) digest {
	if set {
		return h.word(1)
	}
	return h.word(0)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksummer is a buffer for computing the checksums of payloads. A payload is copied into the buffer
// piece by piece, because converting the whole string to a byte slice would allocate.
type checksummer [1 << 10]byte

func (c *checksummer) of(payload string) (sum uint32) {
	for len(payload) > 0 {
		n := copy(c[:], payload)
		sum, payload = crc32.Update(sum, castagnoli, c[:n]), payload[n:]
	}
	return sum
}
