package offline

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestARestoreListsOutsideSystems(t *testing.T) {
	m := fsm.New()
	m.Apply(1, fsm.Batch{NowMs: 1, Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, false),
		{Op: fsm.OpPutDocument, Kind: fsm.ConnectorDocument, Name: "keys", Payload: `{"type":"cache","backend":"redis","url":"redis://:${SPOOLRAFT_SECRET_R}@127.0.0.1:6379/1"}`},
		{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in", Payload: `{"steps":[{"http":{"url":"http://127.0.0.1:81/hook?token=hidden"}}],
			"ingress":{"kafka":{"brokers":["127.0.0.1:9092"],"topic":"t","group":"g"}}}`},
	}})
	const want = `  channel in: Kafka at 127.0.0.1:9092, consumer group "g"
  channel in: HTTP at 127.0.0.1:81
  connector keys: Redis at 127.0.0.1:6379
`
	if got := notesOnChannels(m, false); !strings.HasSuffix(got, want) {
		t.Errorf("a restore says %q", got)
	}
	if got := notesOnChannels(m, true) + notesOnChannels(fsm.New(), false); got != "" {
		t.Errorf("a drill, or a backup without channels, gives %q", got)
	}
}
