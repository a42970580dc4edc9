package faults

import (
	"cmp"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
)

// keyCounts says which deduplication keys the sends had that got a rule's fault.
type keyCounts struct {
	Keyed   uint64 `json:"keyed,omitempty"`   // requests with a key for every message
	Named   uint64 `json:"named,omitempty"`   // requests that lacked a key, but named their call
	Keyless uint64 `json:"keyless,omitempty"` // requests with neither
}

// count adds a request. An SQS request is never keyless, because its queue or its SDK may deduplicate it.
func (c *keyCounts) count(t target) {
	switch {
	case t.sqs != nil:
		if t.sqs.Request.MessageDeduplicationID.Value != "" {
			c.Keyed++
		}
	case !t.operation.keyed() && !t.operation.sendsBatch():
	case t.hasKeys():
		c.Keyed++
	case t.call != "":
		c.Named++
	default:
		c.Keyless++
	}
}

// hasKeys reports whether every valid message of a native send has a deduplication key.
func (t target) hasKeys() bool {
	if !t.operation.sendsBatch() {
		return t.key != ""
	}
	if t.idempotencyKey != "" {
		return true
	}
	items, err := t.sends()
	for _, item := range items {
		if item.Err == nil && !item.Keyed {
			return false
		}
	}
	return err == nil
}

// messagesOf returns the messages of a native request, with keys that are the same in a single send and in a batch.
func (t target) messagesOf(h http.Header) (messages []attempt) {
	var keys []string
	switch text := h.Get("Spooler-Dedup-String"); {
	case t.operation.sendsBatch():
		items, _ := t.sends() // The API reports an error to the client.
		for _, item := range items {
			keys = append(keys, t.keyOfItem(item))
		}
	case !t.operation.keyed():
	case text != "":
		keys = []string{hashOf(text)}
	default:
		keys = []string{cmp.Or(strings.ToLower(h.Get("Spooler-Dedup-Hash")), t.keyOfPayload(string(t.body)))}
	}
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		messages = append(messages, attempt{key: key})
	}
	return messages
}

func (t target) keyOfItem(item batch.Send) string {
	if item.Keyed {
		return hex.EncodeToString(item.Key[:])
	}
	return t.keyOfPayload(item.Payload)
}

// keyOfPayload identifies a message without a deduplication key. It returns "" if its retries cannot be recognized.
func (t target) keyOfPayload(payload string) string {
	call, _, _ := strings.Cut(t.call, "; items=")
	name := cmp.Or(t.idempotencyKey, call)
	if name == "" {
		return ""
	}
	return hashOf(name + "\n" + payload)
}

func hashOf(text string) string {
	hash := fsm.FingerprintOf(text)
	return hex.EncodeToString(hash[:])
}
