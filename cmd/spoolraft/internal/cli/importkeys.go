package cli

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
	"sync/atomic"

	"github.com/spoolraft/spoolraft/client"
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

// lineContent returns the bytes that identify a line. It leaves out what decoding removes, so
// that an import that is repeated with --raw gets the same keys.
func lineContent(line []byte) []byte {
	return bytes.TrimLeft(bytes.TrimRight(line, "\r"), "\ufeff")
}

// importKeys derives the deduplication keys of an import from its --dedup-key. The formats
// must never change: a repeated import relies on getting the same keys.
type importKeys struct {
	prefix  string
	seen    map[contentID]int   // how often each content has occurred
	earlier map[contentID][]int // the line numbers under which an earlier import stored each content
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

// probeLines is how many leading messages are checked for an earlier import. More than one is
// needed because that import may have failed on its first lines.
const probeLines = 4

var errConsumed = errors.New("some of its messages have already left the queue")

// adoptPositionKeys continues an import that an earlier release began. Those releases built
// deduplication keys from the prefix and the line number. The function reads the messages that are
// stored under such keys, so that each content keeps its key even if its line has moved. firstLine
// is the line number of the input's first message.
func (im *importer) adoptPositionKeys(ctx context.Context, firstLine int) error {
	for from, count := 1, firstLine-1+probeLines; ; from, count = from+count, batchItems {
		var found atomic.Bool
		contents := make([]*contentID, count)
		err := inParallel(count, func(i int) error {
			stored, err := im.findKey(ctx, im.keys.ofPosition(from+i))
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
				"Otherwise send the missing lines with a new --dedup-key", im.keys.prefix, oneLine(err))
		case !found.Load():
			return nil
		case from == 1:
			notef(im.report.stderr, "an earlier import used line numbers as keys; comparing its messages with this input")
		}
		for i, id := range contents {
			if id != nil {
				im.keys.earlier[*id] = append(im.keys.earlier[*id], from+i)
			}
		}
	}
}

// lookupFailed handles a failed lookup of a deduplication key. If the API key lacks permission or
// the server lacks the route, it prints a note and returns nil, so that the import continues. It
// returns any other error.
func (im *importer) lookupFailed(err error) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || e.Kind == client.SpoolNotFound || !slices.Contains([]int{http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed}, e.Status) {
		return err
	}
	notef(im.report.stderr, "cannot check whether an older spoolraft began this import, because that requires the read scope. "+
		"If it did, its lines are stored again unless you use --key-by position. --key-by content skips this check")
	return nil
}

// findKey returns the message of the import's queue that holds a key, or nil.
func (im *importer) findKey(ctx context.Context, key string) (*client.Found, error) {
	found, err := im.api.FindKeyHash(ctx, keyHash(key))
	if i := slices.IndexFunc(found, func(m client.Found) bool { return m.Queue == im.name }); i >= 0 {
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
