package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Found is a message in one queue, as a search reports it. Its State is "gone" if it has left that queue.
type Found struct {
	Queue string `json:"queue"`
	MessageInfo
	DedupUntil time.Time `json:"dedupUntil"` // when the deduplication key expires; set only in a lookup by key

	// Ended says how a message left the queue: acked, discarded, expired, dead-lettered, moved or replaced.
	// Later releases may add values. It is empty if the message is still there, or if the server no longer knows.
	// Only [Client.FindTrail] sets it and the next two fields.
	Ended        string    `json:"ended,omitempty"`
	EndedBetween TimeRange `json:"endedBetween,omitzero"` // zero for an ack, whose time is not recorded
	MovedTo      Place     `json:"movedTo,omitzero"`
}

// TimeRange is the earliest and the latest time at which something may have happened.
type TimeRange struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Place is where a message moved to.
type Place struct {
	Queue string `json:"queue,omitempty"` // empty if the queue has been deleted
	ID    string `json:"id"`
}

// FoundPublish is a publish to a topic, as a search reports it.
type FoundPublish struct {
	Topic      string    `json:"topic"`
	ID         string    `json:"id"`
	CreatedAt  time.Time `json:"createdAt,omitzero"`
	DedupUntil time.Time `json:"dedupUntil,omitzero"`
}

// Trail is the result of [Client.FindTrail].
type Trail struct {
	// Items has one entry for each queue that a message has been in. An entry for a move is followed by the
	// message's next known place, if there is one.
	Items []Found `json:"items"`
	// Publishes has the publishes with the id or key. Items has only those of their copies that are still stored.
	Publishes []FoundPublish `json:"publishes,omitempty"`
	// LostCopies has the copies of those publishes that were discarded, expired or replaced.
	LostCopies []Found `json:"lostCopies,omitempty"`
	// OtherCopiesAcked is true if every copy that is in neither list was acked. Otherwise the server cannot tell.
	OtherCopiesAcked bool `json:"otherCopiesAcked,omitempty"`
}

// Lookup says what [Client.FindTrail] searches for. Set exactly one field.
type Lookup struct {
	ID      string // a message id, a stable id or a publish id
	Key     string // a deduplication key of a queue, topic or channel, which can be found until its window ends
	KeyHash string // see [Message.KeyHash]
}

// FindTrail searches the spool for a message, follows it through its moves, and says how it ended. A search
// by stable id returns only the current place of a stored message; search for its FirstID to get the rest.
func (c *Client) FindTrail(ctx context.Context, l Lookup) (Trail, error) {
	return fetch[Trail](ctx, c, c.searchCall("/trail", l))
}

// Find looks up a message by id. It returns at most one result. To follow the message's moves, use
// [Client.FindTrail].
func (c *Client) Find(ctx context.Context, id string) ([]Found, error) {
	return c.find(ctx, Lookup{ID: id})
}

// FindKey finds the messages that were sent with a deduplication key, one for each queue that
// remembers the key. To follow their moves, or to search topics too, use [Client.FindTrail].
func (c *Client) FindKey(ctx context.Context, key string) ([]Found, error) {
	return c.find(ctx, Lookup{Key: key})
}

// FindKeyHash is like [Client.FindKey], for messages that were sent with a [Message.KeyHash].
func (c *Client) FindKeyHash(ctx context.Context, hash string) ([]Found, error) {
	return c.find(ctx, Lookup{KeyHash: hash})
}

func (c *Client) find(ctx context.Context, l Lookup) ([]Found, error) {
	page, err := fetch[Page[Found]](ctx, c, c.searchCall("/messages", l))
	return page.Items, err
}

func (c *Client) searchCall(route string, l Lookup) call {
	k := call{method: http.MethodGet, path: c.inSpool(route), query: url.Values{"handle": {"true"}}, header: http.Header{}}
	set(k.query, "id", l.ID)
	(&Message{Key: l.Key, KeyHash: l.KeyHash}).setDedup(k.header)
	return k
}
