package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// withBackups returns a directory with backups of these ages.
func withBackups(t *testing.T, ages ...time.Duration) string {
	dir := t.TempDir()
	for _, age := range ages {
		putFile(t, filepath.Join(dir, time.Now().UTC().Add(-age).Format(backupName)), "")
	}
	return dir
}

func TestBackupsLeaveTheReserveFree(t *testing.T) {
	const gib = 1 << 30
	measure := measureDisk
	t.Cleanup(func() { measureDisk = measure })
	for name, c := range map[string]struct {
		size, free uint64 // Each of the four old backups takes 1 GiB more.
		reserve    string
		flags      string
		code, left int
	}{
		"plenty of room":        {100 * gib, 3 * gib, "", "--keep 8", exit.Done, 5},
		"the oldest give way":   {100 * gib, gib, "", "--keep 8", exit.Done, 3},
		"a larger reserve":      {100 * gib, 3 * gib, "2147483648", "--keep 8", exit.Done, 3},
		"a small disk":          {2 * gib, 3 * gib / 2, "1073741824", "--keep 8", exit.Done, 5},
		"the newest stays":      {100 * gib, 0, "1879048192", "--keep 8", exit.Failed, 4},
		"none goes in vain":     {100 * gib, 0, "4294967296", "--keep 8", exit.Failed, 4},
		"all are to be kept":    {100 * gib, gib, "", "", exit.Failed, 4},
		"a disk without a size": {0, 0, "", "", exit.Done, 5},
	} {
		dir := withBackups(t, time.Hour, 2*time.Hour, 3*time.Hour, 4*time.Hour)
		old, _ := backupsIn(dir)
		for _, backup := range old {
			if err := os.Truncate(filepath.Join(dir, backup.Name()), gib); err != nil { // The file is sparse.
				t.Fatal(err)
			}
		}
		measureDisk = func(string) (free, size uint64, err error) {
			backups, err := backupsIn(dir)
			return c.free + uint64(len(old)-len(backups))*gib, c.size, err
		}
		response := wholeBackup(t)
		response.header["Spooler-Disk-Reserve"] = c.reserve
		got, _ := run(t, "", append([]string{"backup", dir}, strings.Fields(c.flags)...), response)
		left, _ := os.ReadDir(dir)
		_, err := os.Stat(filepath.Join(dir, old[len(old)-1].Name()))
		if got.code != c.code || len(left) != c.left || err != nil {
			t.Errorf("%s: %+v, and %d files are left, %v", name, got, len(left), err)
		}
	}
}

func TestARestartTakesNoBackupBeforeItIsDue(t *testing.T) {
	const every = 6 * time.Hour
	for age, want := range map[time.Duration]time.Duration{time.Hour: 5 * time.Hour, 7 * time.Hour: 0, -time.Hour: 0} {
		dir := withBackups(t, age, 20*time.Hour)
		if got := untilDue(dir, every, time.Now()).Round(time.Hour); got != want {
			t.Errorf("with a backup that is %v old, the next is due in %v", age, got)
		}
	}
	dir := withBackups(t, time.Hour)
	t.Setenv("SPOOLER_API", newServer(t, &fake{t: t, replies: []reply{wholeBackup(t)}}))
	t.Setenv("SPOOLER_KEY", "secret")
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	said := &watched{enough: "the next backup starts in ", end: cancel}
	code := Run(ctx, []string{"backup", dir, "--every", every.String()}, strings.NewReader(""), io.Discard, said)
	if left, _ := os.ReadDir(dir); code != exit.Done || len(left) != 1 {
		t.Errorf("code %d, with %d files: %s", code, len(left), said)
	}
}

func TestTheStatusDescribesTheLastBackup(t *testing.T) {
	for age, want := range map[time.Duration]string{-1: "No backup", 3 * time.Hour: "The last backup was confirmed 3h0m0s ago"} {
		if got := describeBackup(age); !strings.HasPrefix(got, want) {
			t.Errorf("%v: %s", age, got)
		}
	}
}
