package imports

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// batchItem is an item of a send-batch request, or an exported message.
type batchItem struct {
	client.Message

	// The other fields come only from exports.
	id           string
	visibleAt    time.Time
	visibleAtErr error // reported only if the time matters
	retried      bool
	hasReason    bool
	isFailed     bool
	wasMoved     bool
	hasTopic     bool
}

// stillWaits reports whether an exported message has yet to become visible, and has no delay or time of its own.
func (item batchItem) stillWaits() bool {
	hasOwnTime := item.Delay > 0 || !item.DeliverAt.IsZero()
	return item.visibleAt.After(time.Now()) && !hasOwnTime
}

// hasFailed tells a message in a backoff from one that was sent for later. A message that was released with a
// delay and no reason looks like the latter, and keeps its time, because run-now can undo that.
func (item batchItem) hasFailed() bool { return item.retried || item.hasReason }

// identity returns the bytes from which the item's deduplication key is derived if --dedup-key is given.
// They do not depend on how the JSON is formatted.
func (item batchItem) identity() (content []byte) {
	parts := []string{item.id, item.Group, string(item.Payload)}
	for _, name := range slices.Sorted(maps.Keys(item.Attributes)) {
		parts = append(parts, name, item.Attributes[name])
	}
	if item.Tenant != "" { // Omit an empty tenant, because the stored keys of such items have none.
		parts = append(parts, item.Tenant)
	}
	if !item.DeliverAt.IsZero() { // The space tells it from a tenant.
		parts = append(parts, fmt.Sprint("at ", item.DeliverAt.UnixMilli()))
	}
	for _, part := range parts {
		content = fmt.Appendf(content, "%d:%s", len(part), part)
	}
	return content
}
