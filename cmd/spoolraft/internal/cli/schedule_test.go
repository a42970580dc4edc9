package cli

import (
	"os"
	"path/filepath"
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

func TestSchedulesOfCustomers(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.ok("spool update default --max-schedules 3")
	const put = "schedule put --queue q --every 1h "
	s.prints(put+"a-1 --tenant acme --group g --start 2100-01-01T01:00:07+01:00 --end 2100-01-02T00:00:00Z", "Next ticks 2100-01-01T00:00:07Z")
	s.prints(put+"a-1", "Start 2100-01-01T00:00:07Z", "End 2100-01-02T00:00:00Z", "Tenant acme", "Group g")
	s.prints(put+"a-2 --tenant globex --end 2001-01-01T00:00:00Z", "State ended")
	s.ok(put + "b-1 --tenant acme")
	s.exits(exit.Usage, "--start must be", "", put+"c --start tomorrow")
	s.exits(exit.Refused, "schedule_limit", "", put+"c")
	s.prints("schedule list --tenant acme --prefix b", "STATE b-1 every")
	s.exits(exit.Usage, "--tenant", "", "schedule delete --tenant", "")
	s.exits(exit.Usage, "--tenant", "", "schedule list --tenant", "")
	s.ok("schedule delete --tenant acme")
	s.prints("schedule list", "STATE a-2 every")
	s.prints("spool get default", "Schedules 1")
}

func TestAScheduleFileHasAStartAndAnEnd(t *testing.T) {
	t.Parallel()
	s, files, written := newShell(t), t.TempDir(), t.TempDir()
	for name, text := range map[string]string{
		"q.yaml":          "",
		"s.schedule.yaml": "everySeconds: 60\nqueue: q\nstartAt: 2100-01-01T01:00:07+01:00\nendAt: '2100-01-02T00:00:00Z'\n",
	} {
		if err := os.WriteFile(filepath.Join(files, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s.ok("apply " + files)
	s.prints("schedule get s", "Start 2100-01-01T00:00:07Z", "End 2100-01-02T00:00:00Z")
	s.ok("apply --check " + files)
	s.ok("apply --write-files " + written)
	s.ok("apply --check " + written)
}
