package cli

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// timed adds a row for a time, unless it is zero.
func timed(rows [][]string, name string, at time.Time) [][]string {
	return optional(rows, name, term.Instant(at, ""))
}

// optional adds a row, unless its value is empty.
func optional(rows [][]string, name, value string) [][]string {
	if value == "" {
		return rows
	}
	return append(rows, []string{name, cell(value)})
}

// priority formats a priority, and returns "" for the default.
func priority(level int) string {
	if level == 0 {
		return ""
	}
	return strconv.Itoa(level)
}

// printDelivery prints a message's rows and metadata, followed by its payload.
func printDelivery(w io.Writer, rows [][]string, traceparent string, m client.Metadata, payload []byte) error {
	rows = optional(rows, "Traceparent", traceparent)
	rows = optional(rows, "Group", m.Group)
	rows = optional(rows, "Tenant", m.Tenant)
	rows = optional(rows, "Priority", priority(m.Priority))
	rows = optional(rows, "Topic", m.Topic)
	rows = optional(rows, "Publish ID", m.PublishID)
	for _, name := range slices.Sorted(maps.Keys(m.Attributes)) {
		rows = optional(rows, "Attribute", name+"="+m.Attributes[name])
	}
	if m.AttributesOmitted {
		rows = optional(rows, "Attributes", "too large to show without receiving the message")
	}
	rows = optional(rows, "Reason", m.Reason)
	rows = optional(rows, "Moved from", m.MovedFrom.Queue)
	rows = optional(rows, "Original ID", m.MovedFrom.ID)
	rows = optional(rows, "Original reason", m.MovedFrom.Reason)
	if err := table(w, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", term.Shown(w, string(payload)))
	return exit.OutputError(err)
}

// deliveryJSON is the JSON output for a message that was received or inspected. The command "send --batch"
// can import this format.
type deliveryJSON struct {
	ID                string            `json:"id"`
	State             string            `json:"state,omitempty"`
	Retries           int               `json:"retries"`
	CreatedAt         string            `json:"createdAt,omitempty"`
	StableID          string            `json:"stableId,omitempty"`
	FirstID           string            `json:"firstId,omitempty"`
	FirstCreatedAt    string            `json:"firstCreatedAt,omitempty"`
	VisibleAt         string            `json:"visibleAt,omitempty"`
	ExpiresAt         string            `json:"expiresAt,omitempty"`
	Lease             string            `json:"lease,omitempty"`
	LeaseExpiresAt    string            `json:"leaseExpiresAt,omitempty"`
	Traceparent       string            `json:"traceparent,omitempty"`
	Group             string            `json:"group,omitempty"`
	Tenant            string            `json:"tenant,omitempty"`
	Priority          int               `json:"priority,omitempty"`
	Topic             string            `json:"topic,omitempty"`
	PublishID         string            `json:"publishId,omitempty"`
	Attributes        map[string]string `json:"attributes,omitempty"`
	AttributesOmitted bool              `json:"attributesOmitted,omitempty"`
	Reason            string            `json:"reason,omitempty"`
	MovedFrom         client.Origin     `json:"movedFrom,omitzero"`
	Payload           *string           `json:"payload,omitempty"`       // set if the payload is valid UTF-8
	PayloadBase64     []byte            `json:"payloadBase64,omitempty"` // set for any other payload
}

// warnOfSQSFields says once if the JSON output lacks something.
func (r *remote) warnOfSQSFields(stderr io.Writer) {
	if r.json && r.answer.sqsOmitted.Load() && !r.warnedOfSQS {
		r.warnedOfSQS = true
		term.Notef(stderr, "warning: this output lacks what only SQS consumers see, such as SNS notifications, senders and the types of attributes. "+
			"For a copy that keeps them, take a backup and use spoolraft export")
	}
}

func (d deliveryJSON) with(m client.Metadata, payload []byte) deliveryJSON {
	d.Group, d.Attributes, d.AttributesOmitted, d.Reason, d.MovedFrom = m.Group, m.Attributes, m.AttributesOmitted, m.Reason, m.MovedFrom
	d.Tenant, d.Priority, d.Topic, d.PublishID = m.Tenant, m.Priority, m.Topic, m.PublishID
	if utf8.Valid(payload) {
		d.Payload = new(string(payload))
	} else {
		d.PayloadBase64 = payload
	}
	return d
}
