package faults

import "github.com/spoolraft/spoolraft/httpapi/internal/batch"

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
	items, err := batch.ForContentType(t.contentType).DecodeSends(string(t.body))
	for _, item := range items {
		if item.Err == nil && !item.Keyed {
			return false
		}
	}
	return err == nil
}
