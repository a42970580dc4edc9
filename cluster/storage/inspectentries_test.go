package storage

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestAReplayRefusesTheBundlesThatTheNodesRefused(t *testing.T) {
	send := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: "p"}
	accepted, _ := fsm.Bundled([]fsm.Command{send, send}, 100)
	refused := accepted
	refused.Permit = fsm.PermitOf(fsm.APIKeyDocument, "revoked", 1)
	batch := fsm.Batch{NowMs: 1, Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, true),
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"}, refused, accepted,
	}}
	node := fsm.New()
	node.Apply(1, batch)

	e, err := decodeLog("", &raft.Log{Index: 1, Data: fsm.AppendBatch(nil, batch)})
	if err != nil {
		t.Fatal(err)
	}
	replay := state{m: fsm.New(), relieve: forget}
	replay.apply(new(Inspection), &e)
	var numbers []uint64
	for _, r := range e.unbundled().Results[3:] {
		numbers = append(numbers, r.ID.Message)
	}
	if !slices.Equal(numbers, []uint64{0, 0, 1, 2}) || e.Hash != node.Hash() {
		t.Errorf("the replay stored the messages %v and has the hash %x, but the node has %x", numbers, e.Hash, node.Hash())
	}
}
