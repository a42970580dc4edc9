package server

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// These files in the data directory hold a [lastBackup].
const (
	lastBackupFile = "last-backup" // only the time, which 0.11.0 also reads and writes
	backupDueFile  = "backup-due"  // the whole [confirmation]
)

const (
	// maxBackupLead is how far the time of a backup may lie ahead of this node's clock. A later time comes from a wrong
	// clock, and would hide that backups have stopped.
	maxBackupLead = time.Minute
	// maxBackupAge is the age beyond which backups seem to have stopped, unless their job has named its interval.
	maxBackupAge = 24 * time.Hour
)

// confirmation is the report of a stored backup, with times in Unix milliseconds. Nodes exchange and save it as JSON.
type confirmation struct {
	LastBackup int64 `json:",omitempty"`
	BackupDue  int64 `json:",omitempty"` // when the job will have missed two intervals, or 0 if its interval is unknown
}

// compare orders confirmations by their times. A node of 0.11.0 passes on only LastBackup, so BackupDue breaks a tie.
func (c confirmation) compare(other confirmation) int {
	return cmp.Or(cmp.Compare(c.LastBackup, other.LastBackup), cmp.Compare(c.BackupDue, other.BackupDue))
}

// next returns the confirmation that follows c. One without an interval may have been made by hand, so it keeps
// the longer time that a job has asked for.
func (c confirmation) next(now time.Time, interval time.Duration) confirmation {
	next := confirmation{LastBackup: now.UnixMilli()}
	switch {
	case interval > 0:
		next.BackupDue = now.UnixMilli() + 2*interval.Milliseconds()
	case c.BackupDue > now.Add(maxBackupAge).UnixMilli():
		next.BackupDue = c.BackupDue
	}
	return next
}

// ageMs returns the value of httpapi.ClusterOverview.BackupAgeMs.
func (c confirmation) ageMs(now time.Time) int64 {
	if c.LastBackup == 0 {
		return -1
	}
	return max(now.UnixMilli()-c.LastBackup, 1)
}

// warnings says whether backups have stopped.
func (c confirmation) warnings(now time.Time) []string {
	due := cmp.Or(c.BackupDue, c.LastBackup+maxBackupAge.Milliseconds())
	if c.LastBackup == 0 || now.UnixMilli() <= due {
		return nil
	}
	age := now.Sub(time.UnixMilli(c.LastBackup)).Round(time.Second)
	return []string{fmt.Sprintf("the last backup was confirmed %v ago, so check the job that takes them", age)}
}

// lastBackup is the latest confirmation that any node has received. The nodes pass it on in their notes, and each
// saves it, so it outlasts restarts and replacements. It needs no quorum.
type lastBackup struct {
	dir    string
	logger *slog.Logger
	known  atomic.Pointer[confirmation]
	saving sync.Mutex
}

func loadLastBackup(dir string, logger *slog.Logger) *lastBackup {
	// Without valid files, the node learns the confirmation from the others.
	var known confirmation
	whole, _ := os.ReadFile(filepath.Join(dir, backupDueFile))
	_ = json.Unmarshal(whole, &known)
	text, _ := os.ReadFile(filepath.Join(dir, lastBackupFile))
	if at, _ := strconv.ParseInt(string(text), 10, 64); at > known.LastBackup {
		known = confirmation{LastBackup: at}
	}
	b := &lastBackup{dir: dir, logger: logger}
	b.known.Store(&known)
	return b
}

func (b *lastBackup) collector() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "spoolraft_backup_due_timestamp_seconds",
		Help: "When the backup job will have missed two of its intervals, in Unix seconds, or 0 if its interval is unknown.",
	}, func() float64 { return float64(b.known.Load().BackupDue) / 1000 })
}

// latest returns the latest plausible confirmation that this node or one of these reports knows. It is zero if there is none.
func (b *lastBackup) latest(reports map[string]fileReport, now time.Time) confirmation {
	all := []confirmation{{}, *b.known.Load()}
	for _, r := range reports {
		all = append(all, r.confirmation)
	}
	isAhead := func(c confirmation) bool { return c.LastBackup > now.Add(maxBackupLead).UnixMilli() }
	return slices.MaxFunc(slices.DeleteFunc(all, isAhead), confirmation.compare)
}

// set records a confirmation, unless that is zero. The caller holds b.saving.
func (b *lastBackup) set(c confirmation) {
	if c.LastBackup == 0 || c == *b.known.Load() {
		return
	}
	b.known.Store(&c)
	whole, _ := json.Marshal(c) // Numbers always encode.
	err := errors.Join(
		durable.WriteFile(filepath.Join(b.dir, backupDueFile), whole),
		durable.WriteFile(filepath.Join(b.dir, lastBackupFile), strconv.AppendInt(nil, c.LastBackup, 10)),
	)
	if err != nil {
		b.logger.Warn("cannot save the time of the last backup", "error", err)
	}
}

// confirm records a backup that was stored just now. The interval of its job is 0 if it is unknown.
func (b *lastBackup) confirm(reports map[string]fileReport, now time.Time, interval time.Duration) {
	b.saving.Lock()
	defer b.saving.Unlock()
	b.set(b.latest(reports, now).next(now, interval))
}

// learn adopts a later confirmation from the other nodes, and returns the one that this node now knows.
func (b *lastBackup) learn(reports map[string]fileReport) confirmation {
	b.saving.Lock()
	defer b.saving.Unlock()
	latest := b.latest(reports, time.Now())
	b.set(latest)
	return latest
}
