package imports

import (
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// unkept counts the exported messages whose copies will look different to a consumer.
type unkept struct{ failures, topics int }

func (u *unkept) add(item batchItem) {
	if item.isFailed || item.hasReason || item.wasMoved {
		u.failures++
	}
	if item.hasTopic && item.Provenance == nil {
		u.topics++
	}
}

func (u unkept) warn(stderr io.Writer) {
	if u.failures > 0 {
		term.Notef(stderr, "warning: the export has messages that had failed (%d). Their copies are delivered again, without the reason or the queue of the failure", u.failures)
	}
	if u.topics > 0 {
		term.Notef(stderr, "warning: the export has messages from topics (%d) without a provenance. Their copies name no topic, and are not SNS notifications", u.topics)
	}
}

// explainProvenance says what to do if the error may be a refusal of provenances.
func explainProvenance(stderr io.Writer, entries []entry, err error) {
	e, ok := errors.AsType[*client.Error](err)
	refused := ok && e.Status == http.StatusForbidden
	if refused && slices.ContainsFunc(entries, func(e entry) bool { return e.Provenance != nil }) {
		term.Notef(stderr, "the export has topics, SNS notifications or SQS fields, which need a key with the admin scope. "+
			"--drop-provenance imports the messages without them")
	}
}
