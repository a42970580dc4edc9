package httpapi

import (
	"cmp"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
)

// AppendExported appends a message as the JSON object that "spoolraft send --batch" reads. The argument is the
// loaded answer to an [fsm.QueryInspect].
func AppendExported(b []byte, a *fsm.QueryResult) []byte {
	m := &a.Messages[0]
	e := batch.Exported{
		Delivery: fsm.Delivery{
			ID: m.ID, StableID: stableIDOf(a), First: m.First, Retries: m.Retries, CreatedAtMs: m.CreatedAtMs, Priority: m.Priority,
			Reason: m.Reason, Origin: m.Origin, Publication: sqs.PublicationOf(a.Envelope, m.Publication),
			Trace: a.Trace, Envelope: a.Envelope, Payload: a.Payload,
		},
		State: stateNames[m.State], Provenance: sqs.Provenance(a.Envelope, m.Publication),
	}
	if m.State == fsm.StateDelayed {
		e.VisibleAtMs = m.VisibleAtMs
	}
	return e.AppendJSON(b)
}

// StableID returns the stable id of an inspected message as the API writes it. For a stored state without
// stable ids, that is the id that the message gets in an upgrade.
func StableID(a *fsm.QueryResult) string { return format.StableUUID(stableIDOf(a)).String() }

func stableIDOf(a *fsm.QueryResult) fsm.StableID {
	return cmp.Or(a.StableID, fsm.EarlierID(a.Messages[0].ID, a.Messages[0].Origin))
}
