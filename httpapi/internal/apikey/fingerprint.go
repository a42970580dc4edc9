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
			line := fmt.Sprintf("%x %t %d %s", digest, k.Blocked, uint8(k.Scopes), sorted(k.Spools))
			// A node of 0.11.0 must get the same hash for a file without these options.
			if k.Reach != nil {
				line += fmt.Sprintf(" %s %s", sorted(k.Reach.Queues), sorted(k.Reach.Topics))
			}
			if k.ExpiresAtMs != 0 {
				line += fmt.Sprintf(" %d", k.ExpiresAtMs)
			}
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	return sha256.Sum256([]byte(strings.Join(lines, "\n")))
}

func sorted(names []string) []string { return slices.Sorted(slices.Values(names)) }
