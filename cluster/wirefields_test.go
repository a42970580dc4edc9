package cluster

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/stalecopy"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/goldenfile"
)

// TestGoldenJSON pins every JSON field that nodes exchange. Most of these fields have no tag, so
// renaming one in Go would break rolling upgrades. To pin a new field, run this test with -update.
func TestGoldenJSON(t *testing.T) {
	var lines []goldenfile.Line
	pinned := map[reflect.Type]bool{}
	pin := func(name string, document any) {
		lines = append(lines, goldenfile.JSONFields(name, document)...)
		pinned[reflect.TypeOf(document)] = true
	}
	pin("gossip", discovery.Peer{})
	pin("status", mesh.Status{})
	pin("join request", membership.JoinRequest{})
	pin("join response", membership.JoinResponse{})
	pin("admin request", adminRequest{})
	pin("admin response", adminResponse{})
	pin("query", fsm.Query{})
	pin("query response", fsm.QueryResult{})
	pin("traces", propose.Traces{})
	lines = append(lines, goldenfile.JSONFields("status", retiredStatus{})[1:]...)
	goldenfile.Check(t, "testdata/json.golden", append(lines, jsonValues(t)...))

	for typ := peer.FramePropose; typ <= peer.LastFrameType; typ++ {
		if document := documentOf(typ); document != nil && !pinned[reflect.TypeOf(document).Elem()] {
			t.Errorf("frames of type %d carry a %T, which this test does not pin", typ, document)
		}
	}
}

// jsonValues returns golden lines for the values that nodes exchange, because pinning field names and
// types would not catch a changed value. These are the constants that a receiving node acts on, and
// samples of the types with custom JSON encodings.
func jsonValues(t *testing.T) (lines []goldenfile.Line) {
	pin := func(name string, values ...any) {
		text, err := json.Marshal(values)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, goldenfile.Line{Name: name, Text: string(text)})
	}
	envelope, err := fsm.NewEnvelope("group", map[string]string{"name": "value"})
	if err != nil {
		t.Fatal(err)
	}
	pin("admin operations", adminOverview, adminFind, adminRemove, adminTransfer, adminHistory)
	pin("admin verdicts", adminDone, adminElsewhere, adminRefused, adminUnknown, adminLater)
	pin("refusal reasons", RefusedNotFound, RefusedNotAVoter, RefusedUnreachable, RefusedBehind, RefusedNoMajority, RefusedLastVoter, RefusedNoSuccessor)
	pin("lapses", mesh.LapseNone, mesh.LapseOlder, mesh.LapseTwin)
	pin("standings", 0, stalecopy.Provisional, stalecopy.Established)
	pin("envelope", envelope)
	pin("trace context", fsm.ParseTraceContext("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"))
	return lines
}

// retiredStatus has the fields that no node sends any more. Their names must not get another meaning.
type retiredStatus struct {
	Stranded *struct {
		Name        string
		StopsWrites bool `json:",omitempty"`
	} `json:",omitempty"`
}
