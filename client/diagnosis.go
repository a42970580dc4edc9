package client

import (
	"context"
	"net/http"
)

// Cause is a reason why the messages of a queue wait, in sentences for people.
type Cause struct {
	Cause    string      `json:"cause"`    // a name such as "paused"; later releases may add names
	Severity string      `json:"severity"` // normal, notice, warning or error
	Title    string      `json:"title"`
	Detail   string      `json:"detail"`
	Advice   string      `json:"advice"`
	Message  MessageInfo `json:"message,omitzero"` // the message that Detail names, if any, with its handle
}

// ExplainedQueue is a queue with the reasons why its messages wait.
type ExplainedQueue struct {
	QueueCounts
	Causes []Cause `json:"causes"` // nil if the server cannot tell
}

// ExplainQueue is like [Client.QueueCounts], and also says why the queue's messages wait.
func (c *Client) ExplainQueue(ctx context.Context, queue string) (ExplainedQueue, error) {
	return fetch[ExplainedQueue](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue), header: http.Header{"Prefer": {"causes"}}})
}

// SearchPage is one step of a search. It may have no items although Next is set.
type SearchPage struct {
	Page[MessageInfo]
	Searched   int64 `json:"searched"`   // the payloads that this step has read
	Unreadable int64 `json:"unreadable"` // the payloads that it has left out, because the node could not read them
}

// SearchMessages is like [Client.Messages] for the messages whose payloads contain the text. ASCII letters match in
// either case. One call reads a limited number of payloads, so continue after Next until that is empty. It needs the
// read scope, and the peek or receive scope.
func (c *Client) SearchMessages(ctx context.Context, queue, text string, l MessageList) (SearchPage, error) {
	search := call{method: http.MethodPost, path: c.queuePath(queue) + "/search", query: l.query()}
	return fetch[SearchPage](ctx, c, search.withJSON(map[string]string{"text": text}))
}
