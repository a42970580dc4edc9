package offline

import (
	"fmt"
	"io"
	"time"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/snapshot"
)

// BackupLine is the JSON output for a backup.
type BackupLine struct {
	File          string    `json:"file"`
	FormatVersion uint32    `json:"formatVersion"`
	ClusterID     string    `json:"clusterId"`
	AppliedIndex  uint64    `json:"appliedIndex"`
	Time          time.Time `json:"time"`
	Spools        uint64    `json:"spools"`
	Queues        uint64    `json:"queues"`
	Messages      uint64    `json:"messages"`
	DedupKeys     uint64    `json:"dedupKeys"`
	LostPayloads  uint64    `json:"lostPayloads,omitempty"`
}

// NewBackupLine describes a backup for --json.
func NewBackupLine(path string, s snapshot.Summary, lost snapshot.Losses) BackupLine {
	return BackupLine{path, s.Version, s.ClusterID, s.Index, time.UnixMilli(s.NowMs).UTC(), s.Spools, s.Queues, s.Messages, s.Claims, lost.Messages()}
}

// BackupContents describes a backup in one line.
func BackupContents(s snapshot.Summary) string {
	return fmt.Sprintf("cluster %s after entry %d, at %s: %d queues, %d messages, %d remembered keys",
		s.ClusterID, s.Index, time.UnixMilli(s.NowMs).UTC().Format(time.RFC3339), s.Queues, s.Messages, s.Claims)
}

// WarnOfLosses lists the messages whose payloads a backup lacks.
func WarnOfLosses(stderr io.Writer, lost snapshot.Losses) {
	if len(lost) > 0 {
		term.Notef(stderr, "the payloads of these messages were damaged, so the backup lacks them and a restore discards the messages:")
		fmt.Fprint(stderr, listLosses(lost))
	}
}

// listLosses returns one indented line for each range of messages whose payloads are lost.
func listLosses(lost snapshot.Losses) string {
	var lines []byte
	for _, l := range lost {
		lines = fmt.Appendf(lines, "  %s", l)
		if l.File != "" {
			lines = fmt.Appendf(lines, " (%s)", l.File)
		}
		lines = append(lines, '\n')
	}
	return string(lines)
}
