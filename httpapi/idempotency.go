package httpapi

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// headerIdempotencyKey is the standard header that names a request which may be repeated.
const headerIdempotencyKey = "Idempotency-Key"

func (c *request) hasIdempotencyKey() bool { return c.r.Header[headerIdempotencyKey] != nil }

// keySend derives the deduplication key of a single send from its Idempotency-Key, unless it has a key of its own.
func (c *request) keySend() *problem {
	if c.send.Keyed || !c.hasIdempotencyKey() {
		return nil
	}
	return c.deriveKeys(&c.send)
}

// keyItems is like [request.keySend], for the valid items of a batch.
func (c *request) keyItems(items []batch.Send) *problem {
	if !c.hasIdempotencyKey() {
		return nil
	}
	var keyless []*input.Send
	for i := range items {
		if item := &items[i]; item.Err == nil && !item.Keyed {
			keyless = append(keyless, &item.Send)
		}
	}
	if len(keyless) == 0 {
		return nil
	}
	return c.deriveKeys(keyless...)
}

// deriveKeys gives each message a key that stands for the request's Idempotency-Key and the message's content.
// Equal messages of one request are told apart as "the nth of so many". A position would not do, because it
// changes when a client repeats only the items that failed.
//
// All nodes must derive the same keys, so a change here would break retries during an upgrade.
func (c *request) deriveKeys(sends ...*input.Send) *problem {
	value, _, p := c.header(headerIdempotencyKey)
	if p != nil {
		return p
	}
	value = strings.Trim(value, `"`) // The IETF draft quotes the key, and most clients do not.
	if value == "" {
		return badRequest("The header %s is empty", headerIdempotencyKey)
	}
	key := fsm.FingerprintOf(value)
	byContent := make(map[content][]*input.Send)
	for _, s := range sends {
		id := content{sha256.Sum256(input.AsBytes(s.Payload)), s.Envelope.Fingerprint()}
		byContent[id] = append(byContent[id], s)
	}
	for id, equal := range byContent {
		for n, s := range equal {
			s.Keyed = true
			// No Spooler-Dedup-String can have this fingerprint, because it cannot contain a line break.
			s.Key = fsm.FingerprintOf(fmt.Sprintf("%x\n%x\n%x\n%d of %d", key[:], id.payload[:], id.envelope[:], n, len(equal)))
		}
	}
	return nil
}

// content identifies what a message says. It omits the delay, the priority and the trace, which a retry may compute anew.
type content struct {
	payload  [sha256.Size]byte
	envelope fsm.Fingerprint
}
