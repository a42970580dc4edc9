package httpapi

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
)

// authorizeProvenance requires the admin scope if an item has a provenance. Otherwise any producer could claim
// to be another sender, or a topic.
func (c *request) authorizeProvenance(items []batch.Send) *problem {
	if !slices.ContainsFunc(items, func(item batch.Send) bool { return item.Provenance != "" }) {
		return nil
	}
	c.scopes |= ScopeAdmin
	return c.permit(c.key, c.scopes)
}

// addProvenance moves an item's provenance into its envelope. Call it after the check of the item's size, so that
// a message of the largest size can be imported again.
func addProvenance(item *batch.Send) {
	if item.Provenance != "" {
		item.Envelope, item.Err = sqs.WithProvenance(item.Envelope, item.Provenance)
	}
}

// noteSQSFields tells a client that copies messages that the response lacks something. Call it after the other
// headers are set, so that it never takes their place.
func (c *request) noteSQSFields(e fsm.Envelope, p *fsm.Publication) {
	if sqs.HasFields(e, p) && c.headRoom() >= headerBytes(headerSQSOmitted, "true") {
		c.set(headerSQSOmitted, "true")
	}
}
