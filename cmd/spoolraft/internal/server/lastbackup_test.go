package server

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestTheLastBackupOutlastsRestartsAndIgnoresWrongClocks(t *testing.T) {
	dir, now, logger := t.TempDir(), time.Now(), slog.New(slog.DiscardHandler)
	b := loadLastBackup(dir, logger)
	if none := b.latest(nil, now); none.ageMs(now) != -1 || none.warnings(now) != nil {
		t.Errorf("without a backup, the node knows %+v", none)
	}
	want := confirmation{now.Add(-time.Hour).UnixMilli(), now.UnixMilli()}
	b.learn(decodeReports(map[string]string{
		"earlier": fmt.Sprintf(`{"LastBackup":%d,"BackupDue":%d}`, want.LastBackup-1, want.BackupDue+1),
		"latest":  fmt.Sprintf(`{"LastBackup":%d,"BackupDue":%d}`, want.LastBackup, want.BackupDue),
		"0.11.0":  fmt.Sprintf(`{"LastBackup":%d}`, want.LastBackup),
		"ahead":   fmt.Sprintf(`{"LastBackup":%d}`, now.Add(time.Hour).UnixMilli()),
	}))
	if got := loadLastBackup(dir, logger).latest(nil, now); got != want || got.ageMs(now) != time.Hour.Milliseconds() {
		t.Errorf("after a restart, the node knows %+v, want %+v", got, want)
	}
}

func TestTheLastBackupOutlastsARollback(t *testing.T) {
	dir, now, logger := t.TempDir(), time.Now(), slog.New(slog.DiscardHandler)
	path := filepath.Join(dir, "last-backup")
	loadLastBackup(dir, logger).confirm(nil, now, time.Hour)
	if text, err := os.ReadFile(path); string(text) != fmt.Sprint(now.UnixMilli()) {
		t.Errorf("0.11.0 would read %q (%v)", text, err)
	}
	later := now.Add(3 * time.Hour)
	if err := os.WriteFile(path, fmt.Append(nil, later.UnixMilli()), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := loadLastBackup(dir, logger).latest(nil, later); got != (confirmation{LastBackup: later.UnixMilli()}) {
		t.Errorf("after a backup that 0.11.0 has recorded, the node knows %+v", got)
	}
}

func TestWhenABackupIsLate(t *testing.T) {
	const hour, day, week, unknown = time.Hour, 24 * time.Hour, 7 * 24 * time.Hour, 0
	for name, c := range map[string]struct {
		intervals []time.Duration // of confirmations that are an hour apart
		lateAfter time.Duration   // counted from the last one
	}{
		"no interval":                 {[]time.Duration{unknown}, day},
		"an hourly job":               {[]time.Duration{hour}, 2 * hour},
		"a weekly job":                {[]time.Duration{week}, 2 * week},
		"a shorter interval":          {[]time.Duration{week, hour}, 2 * hour},
		"a longer interval":           {[]time.Duration{hour, week}, 2 * week},
		"by hand after an hourly job": {[]time.Duration{hour, unknown}, day},
		"by hand after a weekly job":  {[]time.Duration{week, unknown}, 2*week - hour},
	} {
		b, now := loadLastBackup(t.TempDir(), slog.New(slog.DiscardHandler)), time.Now()
		for _, interval := range c.intervals {
			now = now.Add(hour)
			b.confirm(nil, now, interval)
		}
		last, due := b.latest(nil, now), now.Add(c.lateAfter)
		if before, after := last.warnings(due), last.warnings(due.Add(time.Second)); len(before) != 0 || len(after) != 1 {
			t.Errorf("%s: the warnings are %q after %v, and %q a second later", name, before, c.lateAfter, after)
		}
	}
}
