package offline

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestAnOldBackupWarnsAboutItsKafkaChannels(t *testing.T) {
	const steps = `{"steps":[{"enqueue":{"queue":"q"}}]`
	m := fsm.New()
	m.Apply(1, fsm.Batch{NowMs: 1, Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"},
		{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "hooks", Payload: steps + `}`},
		{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "orders", Payload: steps + `,"ingress":{"kafka":{"brokers":["k:1"],"topic":"t","group":"g"}}}`},
	}})
	if notes := notesOnKafka(m); !strings.HasSuffix(notes, ":\n  orders  consumer group \"g\"\n") {
		t.Errorf("the notes are %q", notes)
	}
	m.Apply(2, fsm.Batch{NowMs: 2, Commands: []fsm.Command{fsm.AdoptRules(fsm.LastVersion, false)}})
	if notes := notesOnKafka(m); notes != "" {
		t.Errorf("the notes of a current backup are %q", notes)
	}
}
