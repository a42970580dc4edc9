package offline

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// Source is the state in a backup or in a stopped node's data directory. Nothing advances its clock.
type Source struct {
	m     *fsm.Machine
	index uint64

	backup    io.ReadCloser       // nil for a directory
	directory *storage.Inspection // nil for a backup
	spill     spillFile
}

// OpenSource reads a backup, standard input or a data directory without changing it, and reports any damage.
// With onlyToList, it may discard the payloads.
func OpenSource(c *cobra.Command, path string, onlyToList bool) (*Source, error) {
	s := new(Source)
	relieve := s.spill.relieve
	if onlyToList {
		relieve = forget
	} else if holdsTempDir(path) { // The source must not change, so the payloads stay in memory.
		relieve = func(*fsm.Machine) error { return nil }
	}
	read := s.readBackup
	if info, err := os.Stat(path); err == nil && info.IsDir() && path != term.StandardStream {
		read = s.readDirectory
	}
	if err := read(c, path, relieve); err != nil {
		s.Close()
		return nil, exit.Failure{Err: err}
	}
	return s, nil
}

func (s *Source) readBackup(c *cobra.Command, path string, relieve func(*fsm.Machine) error) (err error) {
	if s.backup, err = openBackup(c, path); err != nil {
		return fmt.Errorf("%w. Give --from a backup, or the data directory of a stopped node", err)
	}
	var summary snapshot.Summary
	s.m, summary, err = loadBackup(c, path, s.backup, "exported", func(r io.Reader) (*fsm.Machine, snapshot.Summary, error) {
		if file, named := s.backup.(*os.File); named && backupSize(c, path) > 0 {
			return snapshot.LoadInPlace(r, file)
		}
		return snapshot.Load(r, nil, relieve)
	})
	s.index = summary.Index
	return err
}

func (s *Source) readDirectory(c *cobra.Command, dir string, relieve func(*fsm.Machine) error) (err error) {
	if s.directory, err = storage.Inspect(dir); err != nil {
		return err
	}
	limitMemory()
	line := newProgressLine(c.ErrOrStderr())
	s.directory.Progress = line.show
	s.m, s.index, err = s.directory.Salvage(relieve)
	line.clear()
	for _, d := range s.directory.Damages() {
		term.Notef(c.ErrOrStderr(), "not read: %s", term.Visible(d.String()))
	}
	if err != nil {
		return fmt.Errorf("%s cannot be exported: %w", dir, err)
	}
	return nil
}

// Close releases the source, so that a node can use a directory again.
func (s *Source) Close() {
	if s.backup != nil {
		s.backup.Close()
	}
	if s.directory != nil {
		s.directory.Close()
	}
	s.spill.close()
}

func (s *Source) time() time.Time { return time.UnixMilli(s.m.NowMs()).UTC() }

// String says which state the source holds.
func (s *Source) String() string {
	return fmt.Sprintf("cluster %s after entry %d, at %s", term.Visible(s.m.ClusterID()), s.index, term.Instant(s.time(), ""))
}

// Incomplete returns an error that says what a damaged directory may lack, or nil if no damage was found.
func (s *Source) Incomplete() error {
	if s.directory == nil || len(s.directory.Damages()) == 0 {
		return nil
	}
	rest, advice := "no later entry was found", "Another node's directory or a backup may have a later state"
	if _, last := s.directory.Bounds(); last > s.index {
		rest = fmt.Sprintf("the log goes on to entry %d", last)
	}
	if slices.ContainsFunc(s.directory.Damages(), func(d storage.Damage) bool { return d.Unreadable }) {
		advice = "The files may be intact, so check the disk, its mount and the permissions"
	}
	return exit.Unfinished{Text: fmt.Sprintf("parts of the directory could not be read, see above. This is its state after entry %d, and %s. "+
		"Any message sent after %s is missing, and the others may have been processed since. %s", s.index, rest, term.Instant(s.time(), ""), advice)}
}

// Listing describes a source and its queues.
type Listing struct {
	ClusterID    string        `json:"clusterId"`
	AppliedIndex uint64        `json:"appliedIndex"`
	Time         time.Time     `json:"time"`
	Queues       []ListedQueue `json:"queues"`
}

// ListedQueue is a queue with the numbers of its messages.
type ListedQueue struct {
	Spool   string `json:"spool"`
	Name    string `json:"name"`
	Total   uint64 `json:"total"`
	Visible uint64 `json:"visible"`
	Delayed uint64 `json:"delayed"`
	Pending uint64 `json:"pending"`
	Failed  uint64 `json:"failed"`
}

// List returns the queues of all spools, sorted by name.
func (s *Source) List() Listing {
	l := Listing{s.m.ClusterID(), s.index, s.time(), []ListedQueue{}}
	for q := range s.m.Image().Queues() {
		r, n := q.Summary(), q.Stats(s.m.NowMs())
		l.Queues = append(l.Queues, ListedQueue{r.Spool, r.Name, n.Total, n.Visible, n.Delayed, n.Pending, n.Failed})
	}
	slices.SortFunc(l.Queues, func(a, b ListedQueue) int { return cmp.Or(cmp.Compare(a.Spool, b.Spool), cmp.Compare(a.Name, b.Name)) })
	return l
}
