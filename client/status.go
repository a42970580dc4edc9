package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// Ref names a message. Set either ID, or Queue and one of Key and KeyHash.
type Ref struct {
	ID      string // a message id, a stable id or a result token
	Queue   string
	Key     string // a deduplication key, which names its message until its window ends
	KeyHash string // see [Message.KeyHash]
}

// Ref returns the reference with which the sender can wait for the message or cancel it.
func (s Sent) Ref() Ref { return Ref{ID: cmp.Or(s.ResultToken, s.ID)} }

// The states of a [Status]. docs/reference/http-results.md explains them.
const (
	StateWaiting   = "waiting"
	StateRunning   = "running"
	StateSucceeded = "succeeded"
	StateFailed    = "failed"
	StateCancelled = "cancelled"
	StateExpired   = "expired"
	StateReplaced  = "replaced"
	StateGone      = "gone"
	StateContinued = "continued" // only in [Client.Results]
	StateMoved     = "moved"     // only in [Client.Results]
)

// Status says what has become of a message in a queue with [Settings.ResultRetentionSeconds]. It follows the message
// through ack-and-send, moves and redrives, and describes the last stage. A field that does not apply is zero.
type Status struct {
	ID         string    `json:"id"`
	LastID     string    `json:"lastId,omitempty"` // the id of the last stage, if it differs
	Queue      string    `json:"queue,omitempty"`
	State      string    `json:"state"`
	Tenant     string    `json:"tenant,omitempty"`
	Attempts   int       `json:"attempts"`
	CreatedAt  time.Time `json:"createdAt,omitzero"`
	StartedAt  time.Time `json:"startedAt,omitzero"` // when it was first received
	FinishedAt time.Time `json:"finishedAt,omitzero"`
	ExpiresAt  time.Time `json:"expiresAt,omitzero"` // when the status and the result are removed
	FailedBy   string    `json:"failedBy,omitempty"` // see [MessageInfo]
	Reason     string    `json:"reason,omitempty"`   // why its last attempt failed
	NextID     string    `json:"nextId,omitempty"`   // its dead letter, its replacement, or the publish with which it was acked

	Progress    []byte `json:"progressBase64,omitempty"` // the last report, until the message is acked
	ResultBytes int    `json:"resultBytes,omitempty"`    // only in [Client.Results]

	result        []byte
	resultWasRead bool // whether the request was one that returns results
}

// Ended reports whether the message neither waits nor runs.
func (s Status) Ended() bool { return s.State != StateWaiting && s.State != StateRunning }

// Err returns nil if the message has succeeded, and otherwise an [*UnsuccessfulError].
func (s Status) Err() error {
	if s.State == StateSucceeded {
		return nil
	}
	return &UnsuccessfulError{s}
}

var errResultNotRead = errors.New("a listing returns no results, so read this one with Client.Status")

// Bytes returns the result, which is nil if the ack had none. Unless the message has succeeded, it returns [Status.Err].
func (s Status) Bytes() ([]byte, error) {
	if err := s.Err(); err != nil {
		return nil, err
	}
	if !s.resultWasRead {
		return nil, errResultNotRead
	}
	return s.result, nil
}

// Text is like [Status.Bytes], but returns a string.
func (s Status) Text() (string, error) {
	result, err := s.Bytes()
	return string(result), err
}

// DecodeJSON stores the result in the value that v points to, or leaves that alone if there is no result. Unless the
// message has succeeded, it returns [Status.Err].
func (s Status) DecodeJSON(v any) error {
	result, err := s.Bytes()
	if result == nil {
		return err
	}
	if err := json.Unmarshal(result, v); err != nil {
		return fmt.Errorf("the result of message %s is not the expected JSON: %w", s.ID, err)
	}
	return nil
}

// UnsuccessfulError says that a message has no result, because it has not succeeded.
type UnsuccessfulError struct{ Status Status }

var whyNoResult = map[string]string{
	StateWaiting:   "is still waiting",
	StateRunning:   "is still running",
	StateFailed:    "failed",
	StateCancelled: "was cancelled",
	StateExpired:   "expired",
	StateReplaced:  "was replaced by a later message of its group",
	StateGone:      "is gone, because it was purged, its queue was deleted, or its result is no longer kept",
}

// Error says what has happened to the message, with the reason.
func (e *UnsuccessfulError) Error() string {
	s := e.Status
	text := "message " + s.ID + " " + cmp.Or(whyNoResult[s.State], "has the state "+s.State)
	switch {
	case s.Reason == "" && s.FailedBy != "":
		return text + " by " + s.FailedBy
	case s.Reason == "":
		return text
	case s.State == StateFailed:
		return text + ": " + s.Reason
	}
	return text + "; its last failure: " + s.Reason
}

// Status reads the status of a message, with its result or progress, and does not wait.
func (c *Client) Status(ctx context.Context, ref Ref) (Status, error) {
	a := &awaited{ref: ref}
	if err := c.askStatuses(ctx, []*awaited{a}, untilAll, 0); err != nil {
		return Status{}, err
	}
	return a.status, a.err
}

// CancelMessage discards a message that waits or runs, in any queue. A message that has ended stays as it is, so check
// the State. The status has no progress. A reference by key needs a queue that keeps results.
func (c *Client) CancelMessage(ctx context.Context, ref Ref) (Status, error) {
	if ref.ID == "" {
		found, err := c.Status(ctx, ref)
		if err != nil {
			return Status{}, err
		}
		ref.ID = found.ID
	}
	item, err := fetch[statusJSON](ctx, c, call{effect: once, method: http.MethodPost, path: c.inSpool("/cancel"), query: url.Values{"id": {ref.ID}}})
	return item.status(), err
}

// ResultList holds the options of [Client.Results]. Zero values select the server's defaults.
type ResultList struct {
	Tenant string // only this tenant's messages; empty for all
	Group  string // only the messages of this group of Tenant; empty for all
	State  string // only the messages that ended in this state; empty for all
	Limit  int    // the page size, 1 to 1,000
	After  string // the Next of the previous page
}

// Results lists the statuses that a queue keeps, newest first and without their results.
func (c *Client) Results(ctx context.Context, queue string, l ResultList) (Page[Status], error) {
	q := MessageList{Tenant: l.Tenant, Group: l.Group, State: l.State, Limit: l.Limit, After: l.After}.query()
	return fetch[Page[Status]](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue) + "/results", query: q})
}
