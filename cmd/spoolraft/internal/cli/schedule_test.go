package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestScheduleCommands(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	const put = "schedule put nightly --queue q "
	s.prints(put+"--cron @daily --time-zone Asia/Tokyo --attribute a=b --delay 5m --tenant t sales",
		"State active", "Payload sales", "Attribute a=b", "Delay 5m", "Tenant t", "T15:00:00Z (", "00:00 JST)")
	s.exits(ExitUsage, "--cron is invalid: the hour", "", put+"--cron", "0 24 * * *")
	s.exits(ExitUsage, "--time-zone must be", "", put+"--cron @daily --time-zone Tokyo")
	s.exits(ExitUsage, "either --cron", "", put+"--cron @daily --every 1h")
	s.prints("schedule pause nightly", "State paused")
	s.prints("schedule list", "nightly @daily in Asia/Tokyo queue q - - paused")
	s.prints("schedule resume nightly", "State active")
	s.ok("schedule delete nightly")
	s.exits(ExitRefused, "schedule_not_found", "", "schedule get nightly")
}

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
