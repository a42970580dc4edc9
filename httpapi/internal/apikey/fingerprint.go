package apikey

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// Fingerprint returns a hash of the keys and their permissions. It does not depend on names,
// comments, the order of the lines, or whether a key is written as its digest.
func (f *File) Fingerprint() [sha256.Size]byte {
	var lines []string
	if keys := f.current.Load(); keys != nil {
		for digest, k := range *keys {
			lines = append(lines, fmt.Sprintf("%x %t %d %s", digest, k.Blocked, uint8(k.Scopes), slices.Sorted(slices.Values(k.Spools))))
		}
	}
	slices.Sort(lines)
	return sha256.Sum256([]byte(strings.Join(lines, "\n")))
}
