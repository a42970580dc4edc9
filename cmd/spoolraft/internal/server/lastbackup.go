package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// lastBackupFile is the file in the data directory that holds the time of a [lastBackup].
const lastBackupFile = "last-backup"

// maxBackupLead is how far the time of a backup may lie ahead of this node's clock. A later time comes from a wrong
// clock, and would hide that backups have stopped.
const maxBackupLead = time.Minute

// lastBackup is the time of the latest backup that any node was told of, in Unix milliseconds. The nodes pass it on in
// their notes, and each saves it, so it outlasts restarts and replacements. It needs no quorum.
type lastBackup struct {
	path   string
	logger *slog.Logger
	at     atomic.Int64
	saving sync.Mutex
}

func loadLastBackup(dir string, logger *slog.Logger) *lastBackup {
	b := &lastBackup{path: filepath.Join(dir, lastBackupFile), logger: logger}
	text, _ := os.ReadFile(b.path) // Without a valid file, the node learns the time from the others.
	at, _ := strconv.ParseInt(string(text), 10, 64)
	b.at.Store(at)
	return b
}

// latest returns the latest plausible time that this node or one of these reports knows, or 0.
func (b *lastBackup) latest(reports map[string]fileReport, now time.Time) (latest int64) {
	times := []int64{b.at.Load()}
	for _, r := range reports {
		times = append(times, r.LastBackup)
	}
	for _, at := range times {
		if at <= now.Add(maxBackupLead).UnixMilli() {
			latest = max(latest, at)
		}
	}
	return latest
}

// ageMs returns the value of httpapi.ClusterOverview.BackupAgeMs.
func (b *lastBackup) ageMs(reports map[string]fileReport, now time.Time) int64 {
	at := b.latest(reports, now)
	if at == 0 {
		return -1
	}
	return max(now.UnixMilli()-at, 1)
}

// set records a time, unless that is 0. The caller holds b.saving.
func (b *lastBackup) set(at int64) {
	if at == 0 || at == b.at.Load() {
		return
	}
	b.at.Store(at)
	if err := durable.WriteFile(b.path, strconv.AppendInt(nil, at, 10)); err != nil {
		b.logger.Warn("cannot save the time of the last backup", "error", err)
	}
}

// confirm records a backup that was stored just now.
func (b *lastBackup) confirm() {
	b.saving.Lock()
	defer b.saving.Unlock()
	b.set(time.Now().UnixMilli())
}

// learn adopts a later time from the other nodes, and returns the time that this node now knows.
func (b *lastBackup) learn(reports map[string]fileReport) int64 {
	b.saving.Lock()
	defer b.saving.Unlock()
	at := b.latest(reports, time.Now())
	b.set(at)
	return at
}
