package sqs

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// queue is a native queue with its decoded metadata.
type queue struct {
	*fsm.QueueStats
	number uint64
	ids    fsm.IDSpace
	meta   *metadata // shared with other calls; clone it before changing it
}

// metadata is what the adapter stores for a queue or topic beyond its native settings.
// It is stored as JSON.
type metadata struct {
	Attributes     map[string]string `json:"attributes,omitempty"`
	Tags           map[string]string `json:"tags,omitempty"`
	ModifiedAtMs   int64             `json:"modifiedAtMs,omitempty"`
	ZeroVisibility bool              `json:"zeroVisibility,omitempty"` // The queue's VisibilityTimeout is 0. The native lease timeout is then set to 1 second, because 0 would mean that leases never expire.
	DedupByGroup   bool              `json:"dedupByGroup,omitempty"`   // The queue was created with the DeduplicationScope messageGroup.
	ChecksTags     bool              `json:"checksTags,omitempty"`     // A repeated CreateTopic fails if the topic lacks its tags.
}

// clone returns a copy that may be changed.
func (m *metadata) clone() *metadata {
	c := *m
	c.Attributes, c.Tags = map[string]string{}, map[string]string{}
	maps.Copy(c.Attributes, m.Attributes)
	maps.Copy(c.Tags, m.Tags)
	return &c
}

// sameButForTime reports whether two versions of a queue's metadata differ only in ModifiedAtMs.
func (m *metadata) sameButForTime(other *metadata) bool {
	return maps.Equal(m.Attributes, other.Attributes) && maps.Equal(m.Tags, other.Tags) && m.ZeroVisibility == other.ZeroVisibility
}

func (m *metadata) encode(revision uint64) (*fsm.Metadata, *wire.Error) {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if encoder.Encode(m) != nil || text.Len() > fsm.MaxMetadataBytes {
		return nil, invalid("The tags and policies together exceed %d bytes", fsm.MaxMetadataBytes)
	}
	return &fsm.Metadata{Text: text.String(), Revision: revision}, nil
}

// metadataCache caches decoded metadata, so that it is not decoded again for each message. Several queues
// and topics can map to one slot, so [metadataCache.decode] uses a slot only if the slot holds the same
// JSON text.
type metadataCache [256]atomic.Pointer[decodedMetadata]

type decodedMetadata struct {
	text string
	metadata
}

func (cache *metadataCache) decode(number uint64, text string) *metadata {
	slot := &cache[number%uint64(len(cache))]
	d := slot.Load()
	if d == nil || d.text != text {
		d = &decodedMetadata{text: text}
		_ = json.Unmarshal([]byte(text), &d.metadata) // This fails harmlessly for a queue or topic from the native API, which has no metadata.
		slot.Store(d)
	}
	return &d.metadata
}

// queueOf returns the first queue in a query's result.
func (c *Call) queueOf(a *fsm.QueryResult) queue {
	stats := &a.Queues[0]
	number := cmp.Or(a.QueueNumber, stats.Stats.AsOf.Last.Queue)
	return queue{stats, number, a.IDs, c.adapter.metadata.decode(number, stats.Metadata.Text)}
}

// readQueue reads a queue of the call's spool linearizably, without its statistics.
func (c *Call) readQueue(name string) (queue, *wire.Error) {
	result, err := c.read(fsm.Query{Kind: fsm.QueryQueue, Queue: name})
	if err != nil {
		return queue{}, err
	}
	return c.queueOf(&result), nil
}

// readStats reads the call's queue linearizably, with its statistics.
func (c *Call) readStats() (queue, *wire.Error) {
	result, err := c.read(fsm.Query{Kind: fsm.QueryQueues, Names: []string{c.Queue}, Limit: 1})
	switch {
	case err != nil:
		return queue{}, err
	case len(result.Queues) == 0:
		return queue{}, errNoQueue
	}
	return c.queueOf(&result), nil
}

// plan calls prepare() with the call's queue from this node's local state. That state may be stale. If the
// queue is missing there or prepare() returns false, plan therefore reads the queue linearizably and calls
// prepare() with the result.
func (c *Call) plan(prepare func(queue) (accepted bool)) *wire.Error {
	return c.planFor(c.Queue, prepare)
}

// planFor is [Call.plan] for any queue of the call's spool.
func (c *Call) planFor(name string, prepare func(queue) (accepted bool)) *wire.Error {
	local, failed := c.adapter.Broker.ReadStale(c.ctx, fsm.Query{Kind: fsm.QueryQueue, Spool: c.Spool, Queue: name})
	if failed == nil && local.Code == fsm.CodeOK && !c.distrustsLocal && prepare(c.queueOf(&local)) {
		return nil
	}
	q, err := c.readQueue(name)
	if err == nil {
		prepare(q)
	}
	return err
}

// update calls change() to modify the metadata and settings of the call's queue, and proposes the result.
// If another request changes the metadata or replaces the queue in the meantime, update reads the queue
// again and starts over.
func (c *Call) update(change func(next *metadata, patch *fsm.Patch) *wire.Error) *wire.Error {
	for c.hasTime() {
		q, err := c.readQueue(c.Queue)
		if err != nil {
			return err
		}
		next, command := q.meta.clone(), fsm.Command{Op: fsm.OpUpdateThisQueue, UID: q.UID}
		if err := change(next, &command.Patch); err != nil {
			return err
		}
		keepExpiry(&command.Patch, &q.Settings)
		if command.Metadata, err = next.encode(q.Metadata.Revision); err != nil {
			return err
		}
		result, err := c.do(&command)
		if result.FullNode() != nil && next.sameButForTime(q.meta) {
			// A node that is out of memory or disk space rejects any update that carries metadata. An operator must
			// still be able to change the settings, for example to free space by shortening the retention. This update
			// changes nothing in the metadata except ModifiedAtMs, so retry it without the metadata.
			command.Metadata = nil
			result, err = c.do(&command)
		}
		if result.Code != fsm.CodeVersionConflict && result.Code != fsm.CodeQueueReplaced {
			return err
		}
	}
	return errConflict
}

// hasTime reports whether a command that is proposed now is likely to finish before the deadline.
func (c *Call) hasTime() bool {
	deadline, ok := c.ctx.Deadline()
	return !ok || time.Until(deadline) > time.Second
}

// catchUp waits briefly until this node has applied all committed entries. The client's next send or
// receive at this node then sees the change that the client has just made.
func (c *Call) catchUp() {
	ctx, cancel := context.WithTimeout(c.ctx, time.Second)
	defer cancel()
	query := fsm.Query{Kind: fsm.QueryQueue, Spool: c.Spool, Queue: c.Queue}
	if c.Topic != "" {
		query = fsm.Query{Kind: fsm.QueryTopic, Spool: c.Spool, Topic: c.Topic}
	}
	committed, err := c.adapter.Broker.Read(ctx, query)
	for err == nil && ctx.Err() == nil {
		var local fsm.QueryResult
		if local, err = c.adapter.Broker.ReadStale(ctx, query); local.AppliedIndex >= committed.AppliedIndex {
			return
		}
		time.Sleep(2 * time.Millisecond)
	}
}
