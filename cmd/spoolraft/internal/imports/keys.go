package imports

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/parallel"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// The values of --key-by.
const (
	keyByContent  = "content"
	keyByPosition = "position"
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
// key formats must never change, because a repeated import relies on getting the same keys.
type importKeys struct {
	prefix  string
	seen    map[contentID]int   // how often each content has occurred
	earlier map[contentID][]int // for each content, the lines that an earlier import stored under keys based on line numbers
}

func newImportKeys(prefix string) importKeys {
	return importKeys{prefix, map[contentID]int{}, map[contentID][]int{}}
}

func (k importKeys) ofPosition(line int) string { return k.prefix + ":" + strconv.Itoa(line) }

// ofContent returns the deduplication key for the next message with this content. The key includes
// how often the content has occurred so far. Identical lines therefore get different keys, which do
// not depend on their line numbers.
func (k importKeys) ofContent(content []byte) string {
	id := idOf(content)
	n := k.seen[id]
	k.seen[id] = n + 1
	if lines := k.earlier[id]; n < len(lines) {
		return k.ofPosition(lines[n])
	}
	return k.prefix + ":" + hex.EncodeToString(id[:]) + ":" + strconv.Itoa(n+1)
}

// probeLines is how many messages at the start of the input are looked up to detect an earlier import. One
// message is not enough, because the earlier import may have failed to store its first lines.
const probeLines = 4

var errConsumed = errors.New("some of its messages have already left the queue")

// adoptPositionKeys lets this import resume an import whose deduplication keys consist of
// the prefix and the line number. adoptPositionKeys reads the messages
// that are stored under such keys, and records their contents and line numbers in keys.earlier.
// [importKeys.ofContent] can then find a line's old key by its content, even if the line has moved within
// the input. firstLine is the line number of the input's first message.
func (im *importer) adoptPositionKeys(ctx context.Context, keys importKeys, firstLine int) error {
	for from, count := 1, firstLine-1+probeLines; ; from, count = from+count, batchItems {
		var found atomic.Bool
		contents := make([]*contentID, count)
		err := parallel.Read(count, func(i int) error {
			stored, err := im.findKey(ctx, keys.ofPosition(from+i))
			if stored != nil {
				found.Store(true)
				contents[i], err = im.contentOf(ctx, stored)
			}
			return err
		})
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil && from == 1 && !found.Load():
			return im.lookupFailed(err)
		case err != nil:
			return fmt.Errorf("an earlier import used --dedup-key %q with line numbers as keys, and it cannot be compared with this input: %s. "+
				"If no line has moved and every earlier run used line numbers, continue with --key-by position. "+
				"Otherwise send the missing lines with a new --dedup-key", im.template.Key, term.OneLine(err))
		case !found.Load():
			return nil
		case from == 1:
			term.Notef(im.report.stderr, "an earlier import used line numbers as keys; comparing its messages with this input")
		}
		for i, id := range contents {
			if id != nil {
				keys.earlier[*id] = append(keys.earlier[*id], from+i)
			}
		}
	}
}

// lookupFailed handles the error of a deduplication key lookup. If the API key lacks permission or the
// server does not support lookups, it prints a note and returns nil, so that the import continues. It
// returns any other error unchanged.
func (im *importer) lookupFailed(err error) error {
	if !cannotLookUp(err) {
		return err
	}
	term.Notef(im.report.stderr, "cannot check whether an earlier import used line numbers as keys, because that requires the read scope. "+
		"If it did, its lines are stored again unless you use --key-by position. --key-by content skips this check")
	return nil
}

func cannotLookUp(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Kind != client.SpoolNotFound && slices.Contains([]int{http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed}, e.Status)
}

// findKey returns the message that was sent to the import's queue with the given deduplication key, or nil
// if there is none.
func (im *importer) findKey(ctx context.Context, key string) (*client.Found, error) {
	found, err := im.api.FindKeyHash(ctx, keyHash(key))
	if i := slices.IndexFunc(found, func(m client.Found) bool { return m.Queue == im.to.Name }); i >= 0 {
		return &found[i], nil
	}
	return nil, err
}

func (im *importer) contentOf(ctx context.Context, stored *client.Found) (*contentID, error) {
	if stored.Handle == "" {
		return nil, errConsumed
	}
	m, err := im.api.Inspect(ctx, stored.Handle)
	if errors.Is(err, client.StaleToken) {
		err = errConsumed
	}
	return new(idOf(lineContent(m.Payload))), err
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
