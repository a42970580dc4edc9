package term

import (
	"errors"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/loss"
)

// OneLine formats an error as one escaped line without a final period. It rewords what a server has said.
func OneLine(err error) string {
	text := err.Error()
	if _, isResponse := errors.AsType[*client.Error](err); isResponse {
		text = InFlagWords(text)
	}
	return Visible(strings.TrimSuffix(strings.Join(strings.Fields(text), " "), "."))
}

// Span formats seconds in the largest unit that divides them evenly.
func Span(n int) string { return loss.Span(n) }

// OrDash returns s, or a dash if it is empty.
func OrDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// Instant formats t as the API does. If t is zero, it returns the given placeholder.
func Instant(t time.Time, none string) string {
	if t.IsZero() {
		return none
	}
	return t.Format("2006-01-02T15:04:05.999Z07:00")
}

// ShortID is the number of characters of a key id that a listing shows.
const ShortID = 12
