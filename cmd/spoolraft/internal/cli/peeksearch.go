package cli

import (
	"context"
	"io"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// maxSearched is the number of payloads after which peek --contains stops, unless it has --all.
const maxSearched = 1_000_000

// payloadSearch lists the messages of a queue whose payloads contain a text, and remembers how far it got.
type payloadSearch struct {
	api         *client.Client
	queue, text string
	bounded     bool

	searched, unreadable int64
	next                 string // the id after which the search can continue, or "" at the end of the queue
}

// list returns the next matches. Its page has no successor once the search has reached its bound.
func (s *payloadSearch) list(ctx context.Context, list client.MessageList) (client.Page[client.MessageInfo], error) {
	step, err := s.api.SearchMessages(ctx, s.queue, s.text, list)
	if err != nil {
		return step.Page, err
	}
	s.searched += step.Searched
	s.unreadable += step.Unreadable
	s.next = step.Next
	if s.bounded && s.searched >= maxSearched {
		step.Next = ""
	}
	return step.Page, nil
}

func (s *payloadSearch) noteProgress(stderr io.Writer) {
	searched := count(s.searched) + " messages"
	if s.searched == 1 {
		searched = "1 message"
	}
	if s.next == "" {
		term.Notef(stderr, "searched %s, up to the end of the queue", searched)
	} else {
		term.Notef(stderr, "searched %s; to continue, add --after %s", searched, s.next)
	}
	if s.unreadable > 0 {
		term.Notef(stderr, "warning: left out %d messages whose payloads the node could not read; search again later", s.unreadable)
	}
}
