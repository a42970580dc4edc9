package sqs

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// Exports and imported messages hold these bytes, so their meaning must never change.
func TestProvenanceKeepsItsFormat(t *testing.T) {
	const stored = "s\x03opsp\x0c\x01\x02\x0d\x04\x05\x06events"
	want := fsm.Publication{
		Topic: "events", ID: fsm.MessageID{Queue: 1, Message: 2}, SNSEnvelope: true, Subscription: 3, StableID: fsm.StableID{Queue: 4, Message: 5}, AtMs: 6,
	}
	e, err := WithProvenance(fsm.Envelope{}, stored)
	if got := PublicationOf(e, nil); err != nil || got == nil || *got != want || string(Provenance(e, nil)) != stored {
		t.Errorf("read %+v, %v, and wrote %q", got, err, Provenance(e, nil))
	}
	want.Topic = "orders"
	if got := string(Provenance(e, &want)); got != strings.Replace(stored, "events", "orders", 1) {
		t.Errorf("after another publish, the provenance is %q", got)
	}
}

func TestMalformedProvenancesAreRejected(t *testing.T) {
	e, _ := fsm.NewEnvelope("", map[string]string{"n": "text"})
	for what, provenance := range map[string]string{
		"a truncated field":       "s\x03op",
		"an unknown field":        "?\x01x",
		"text that XML forbids":   "s\x01\x00",
		"a subject that is bytes": "j\x01\xff",
		"a truncated publish":     "p\x02\x01\x02",
		"an invalid topic":        "p\x08\x01\x02\x01\x04\x05\x06\r\n",
		"a hidden group":          "p\x07\x01\x02\x02\x04\x05\x06t",
		"a wrong type":            "a\x08n Number",
		"too many bytes":          strings.Repeat("s\x01x", maxProvenanceBytes/3+1),
	} {
		if _, err := WithProvenance(e, provenance); err == nil {
			t.Errorf("%s was accepted", what)
		}
	}
}
