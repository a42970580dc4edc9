// Package filler makes payloads for tests that must fill a node's memory, disk or links, or find a payload in
// its files. A repeated byte does neither, because nodes compress payloads.
package filler

import (
	"hash/crc32"
	"strings"
	"sync"
)

const (
	// letters has a prime length. Without lowercase vowels, it cannot spell a word that a test searches for.
	letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZbcdfghjklmnpqrstvwxyz"

	offsets    = 64 << 10
	blockBytes = 1<<20 + offsets
)

// block is the output of a linear feedback shift register of maximal period. No four letters occur twice in
// it, so Snappy finds no match, and stores them verbatim even if it shortens another part of the payload.
var block = sync.OnceValue(func() string {
	text := make([]byte, blockBytes)
	a, b, c, d := 0, 1, 2, 3
	for i := range text {
		text[i] = letters[a]
		a, b, c, d = b, c, d, (42*a+d)%len(letters)
	}
	return string(text)
})

func from(offset, size int) string {
	return strings.Repeat(block(), (offset+size)/blockBytes+1)[offset:][:size]
}

// Text returns size letters that a node cannot compress. A shorter text is a prefix of a longer one.
func Text(size int) string { return from(0, size) }

// Pad cuts or extends head to size bytes. The added letters depend on head, and a node cannot compress them.
func Pad(head string, size int) string {
	if size <= len(head) {
		return head[:size]
	}
	return head + from(int(crc32.ChecksumIEEE([]byte(head))%offsets), size-len(head))
}

// Compressible replaces the last fifth of text with dots, which is enough for a node to compress it.
func Compressible(text string) string {
	dots := len(text) / 5
	return text[:len(text)-dots] + strings.Repeat(".", dots)
}
