package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

type payloadSearchJSON struct {
	page[messageJSON]
	Searched   uint64 `json:"searched"`
	Unreadable uint64 `json:"unreadable,omitempty"`
}

// searchMessages lists the messages whose payloads contain a text. The text is in the body, because it is part of a
// payload, and proxies log URLs.
func searchMessages(c *request) *problem {
	if p := c.requirePayloadScope(); p != nil {
		return p
	}
	text, err := parseSearchText(c.payload)
	if err != nil {
		return problemOfInput(err)
	}
	if c.query.handle && !c.loadSealer() {
		return unreadable(fsm.ErrNoState)
	}
	query := c.messagesQuery()
	query.Kind = fsm.QueryPayloads
	query.Text = text
	query.Scan = true
	result, p := c.read(query)
	if p != nil {
		return p
	}
	if p := c.checkCursor(&result); p != nil {
		return p
	}
	out := payloadSearchJSON{pageOf(result.Messages, false, c.messageOf, nil), result.Search.Searched, result.Search.Unreadable}
	for i := range out.Items {
		c.disclosed = append(c.disclosed, out.Items[i].ID)
	}
	if result.More {
		out.Next = format.ID(fsm.MessageID{Queue: result.QueueNumber, Message: result.Search.Last})
	}
	c.respondJSON(http.StatusOK, out)
	return nil
}

// requirePayloadScope makes the request rest on a scope that permits reading payloads.
func (c *request) requirePayloadScope() *problem {
	for _, scope := range [...]Scope{ScopePeek, ScopeReceive} {
		if c.key.Scopes&scope != 0 {
			c.scopes |= scope
			return nil
		}
	}
	return problemNoPayloads
}

func parseSearchText(body string) (text string, _ error) {
	err := input.Body(body, []string{"text"}, func(_ int, value string) error {
		text, _ = jsonscan.Text(value)
		return nil
	})
	if err == nil && (text == "" || len(text) > fsm.MaxSearchTextBytes) {
		err = input.Errorf("The field text must be a string of 1 to %d bytes", fsm.MaxSearchTextBytes)
	}
	return text, err
}
