package fsm

import "encoding/binary"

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
