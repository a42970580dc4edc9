package offline

import (
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestRestoreWarnsAboutSchedules(t *testing.T) {
	m := fsm.New()
	m.Apply(1, fsm.Batch{NowMs: 1, Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, true),
		{Op: fsm.OpPutDocument, Kind: fsm.ScheduleDocument, Name: fsm.ScheduleID(fsm.DefaultSpool, "s")},
	}})
	if notes := notesOn(m, time.Now()) + notesOnChannels(m, false); !strings.Contains(notes, "same spoolraft.tick") || strings.Contains(notes, "channels") {
		t.Errorf("the notes are %q", notes)
	}
}
