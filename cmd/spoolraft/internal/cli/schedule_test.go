package cli

import (
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestScheduleCommands(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	const put = "schedule put nightly --queue q "
	s.prints(put+"--cron @daily --time-zone Asia/Tokyo --attribute a=b --delay 5m --tenant t sales",
		"State active", "Payload sales", "Attribute a=b", "Delay 5m", "Tenant t", "T15:00:00Z (", "00:00 JST)")
	s.exits(exit.Usage, "--cron is invalid: the hour", "", put+"--cron", "0 24 * * *")
	s.exits(exit.Usage, "--time-zone must be", "", put+"--cron @daily --time-zone Tokyo")
	s.exits(exit.Usage, "either --cron", "", put+"--cron @daily --every 1h")
	s.prints("schedule pause nightly", "State paused")
	s.prints("schedule list", "nightly @daily in Asia/Tokyo queue q - - paused")
	s.prints("schedule resume nightly", "State active")
	s.ok("schedule delete nightly")
	s.exits(exit.Refused, "schedule_not_found", "", "schedule get nightly")
}
