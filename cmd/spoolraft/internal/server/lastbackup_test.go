package server

import (
	"log/slog"
	"testing"
	"time"
)

func TestTheLastBackupOutlastsRestartsAndIgnoresWrongClocks(t *testing.T) {
	dir, now, logger := t.TempDir(), time.Now(), slog.New(slog.DiscardHandler)
	b := loadLastBackup(dir, logger)
	if age := b.ageMs(nil, now); age != -1 {
		t.Errorf("without a backup, the age is %d", age)
	}
	b.learn(map[string]fileReport{
		"n1": {LastBackup: now.Add(-3 * time.Hour).UnixMilli()},
		"n2": {LastBackup: now.Add(-time.Hour).UnixMilli()},
		"n3": {LastBackup: now.Add(time.Hour).UnixMilli()},
	})
	b = loadLastBackup(dir, logger)
	if age := b.ageMs(nil, now); age != time.Hour.Milliseconds() {
		t.Errorf("after a restart, the age is %d", age)
	}
	b.confirm()
	if age := b.ageMs(nil, now); age != 1 {
		t.Errorf("after a backup, the age is %d", age)
	}
}
