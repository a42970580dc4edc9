package imports

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/client"
)

// contentID is the first half of a SHA-256 digest.
type contentID [16]byte

func idOf(content []byte) contentID {
	sum := sha256.Sum256(content)
	return contentID(sum[:])
}

// lineContent returns the bytes of a line that its deduplication key is derived from. It strips carriage
// returns at the end and byte-order marks at the start, as decoding does. An import therefore gets the
// same keys if it is repeated with --raw.
func lineContent(line []byte) []byte {
	return bytes.TrimLeft(bytes.TrimRight(line, "\r"), "\ufeff")
}

// importKeys derives a deduplication key for each message of an import from the value of --dedup-key. The
// key format must never change, because a repeated import relies on getting the same keys.
type importKeys struct {
	prefix string
	seen   map[contentID]int // how often each content has occurred
}

func newImportKeys(prefix string) importKeys {
	return importKeys{prefix, map[contentID]int{}}
}

// ofContent returns the deduplication key for the next message with this content. The key includes
// how often the content has occurred so far. Identical lines therefore get different keys, which do
// not depend on their line numbers.
func (k importKeys) ofContent(content []byte) string {
	id := idOf(content)
	n := k.seen[id]
	k.seen[id] = n + 1
	return k.prefix + ":" + hex.EncodeToString(id[:]) + ":" + strconv.Itoa(n+1)
}

// HashKey replaces m.Key with its hash if the key cannot be sent in an HTTP header. The server treats a
// key and its hash as the same key.
func HashKey(m *client.Message) {
	if m.Key != "" && !FitsHeader(m.Key) {
		m.Key, m.KeyHash = "", keyHash(m.Key)
	}
}

// FitsHeader reports whether the API accepts a key as text: up to 256 printable ASCII
// characters without a space at either end.
func FitsHeader(key string) bool {
	return len(key) <= 256 && strings.Trim(key, " ") == key && !strings.ContainsFunc(key, func(r rune) bool { return r < ' ' || r > '~' })
}

func keyHash(key string) string {
	id := idOf([]byte(key))
	return hex.EncodeToString(id[:])
}
