package storage

import (
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// These constants name the kinds of log entry.
const (
	EntryBatch         = "batch"
	EntryConfiguration = "configuration"
	EntryNoop          = "noop"
	EntryOther         = "other"
	EntryDamaged       = "damaged"
	EntryLater         = "later" // only a later version can read it
)

// LogEntry is one entry of an inspected log.
type LogEntry struct {
	Index, Term uint64
	Kind        string
	AppendedAt  time.Time // by the clock of the leader that made the entry

	Batch   fsm.Batch    // set for EntryBatch; each [fsm.Bundle] is replaced by its commands
	Members []string     // for EntryConfiguration: "<node>/<instance> <suffrage>"
	Results []fsm.Result // the results of the batch's commands, if Replayed
	Hash    uint64       // the hash of the state after the entry, if Replayed
	Damage  string       // for EntryDamaged and EntryLater: why the entry is unreadable; if a range of entries is missing, one LogEntry stands for the whole range

	Replayed bool
}

// Entries yields the entries in an inclusive range of indexes. A damaged entry is yielded with the kind
// EntryDamaged, and is added to [Inspection.Damages]. The last entries of a log may be uncommitted.
func (i *Inspection) Entries(from, to uint64) iter.Seq[LogEntry] {
	return func(yield func(LogEntry) bool) {
		for e := range i.entries(from, to) {
			if !yield(e.unbundled()) {
				return
			}
		}
	}
}

// unbundled replaces each bundle and its result by those of its commands. An entry must be applied before that,
// because the machine can refuse a bundle as a whole.
func (e LogEntry) unbundled() LogEntry {
	var results []fsm.Result
	for n, r := range e.Results {
		c := &e.Batch.Commands[n]
		outcomes := make([]fsm.Outcome, c.Len())
		separate := c.Bundle != nil && r.Code == fsm.CodeOK && r.Unbundle(outcomes) == nil
		for _, o := range outcomes {
			if !separate {
				o.Result = r
			}
			results = append(results, o.Result)
		}
	}
	e.Batch, e.Results = e.Batch.Unbundled(), results
	return e
}

// entries yields the entries with their bundles.
func (i *Inspection) entries(from, to uint64) iter.Seq[LogEntry] {
	return func(yield func(LogEntry) bool) {
		if i.log == nil {
			return
		}
		next := from
		i.log.scan(from, to, func(index uint64, l *raft.Log, err error) bool {
			if next > from && index > next && !yield(i.damagedEntry(next, fmt.Errorf("entries %d to %d are missing", next, index-1))) {
				return false
			}
			if next = index + 1; l == nil {
				next = 0 // The error describes the missing entries, so do not report them again as a gap.
			}
			if err != nil {
				return yield(i.damagedEntry(index, err))
			}
			e, err := decodeLog(i.dir, l)
			if err != nil {
				return yield(i.damagedEntry(index, err))
			}
			return yield(e)
		})
	}
}

func (i *Inspection) damagedEntry(index uint64, err error) LogEntry {
	d := i.damaged(filepath.Join(i.dir, walDir), err)
	e := LogEntry{Index: index, Kind: EntryDamaged, Damage: d.What}
	if d.Later {
		e.Kind = EntryLater
	}
	return e
}

func decodeLog(path string, l *raft.Log) (e LogEntry, err error) {
	e = LogEntry{Index: l.Index, Term: l.Term, Kind: EntryOther, AppendedAt: l.AppendedAt}
	switch l.Type {
	case raft.LogCommand:
		e.Kind = EntryBatch
		if err = e.Batch.Decode(l.Data, ""); err != nil {
			err = fmt.Errorf("entry %d is not a batch that this version can read: %w", l.Index, err)
		}
	case raft.LogConfiguration:
		e.Kind = EntryConfiguration
		err = sheltered(path, func() error { // Raft panics on data that it cannot decode.
			for _, s := range raft.DecodeConfiguration(l.Data).Servers {
				e.Members = append(e.Members, fmt.Sprintf("%s %s", s.ID, s.Suffrage))
			}
			return nil
		})
	case raft.LogNoop:
		e.Kind = EntryNoop
	}
	return e, err
}

// Replay is like [Inspection.Entries], but also yields the result of each command. It starts from the
// newest snapshot before the first requested entry, or from an empty state if the log begins with entry 1.
// If neither starting point exists, the first entries have no results. Entries that follow damage have no
// results either.
//
// Replay also checks that each snapshot equals the state that the log produces from the previous snapshot.
// A replay to the end of the log checks the payload files too.
//
// Compressed payloads are left to [fsm.Command.Expanded] and [fsm.Result.Load], because the receives of one
// entry can expand to gigabytes. To save memory, Replay also discards the payloads of old messages, so
// [fsm.Result.Load] may fail for them.
func (i *Inspection) Replay(from, to uint64) iter.Seq[LogEntry] {
	return func(yield func(LogEntry) bool) {
		first, last := i.Bounds()
		from := max(from, first)
		s := &state{relieve: forget}
		s.begin(i, from)
		for e := range i.entries(min(from, s.index+1), to) {
			s.apply(i, &e)
			if e.Index >= from && !yield(e.unbundled()) {
				return
			}
		}
		if s.m == nil || to < last {
			return
		}
		// Load the newest snapshot if the log ends before it. For example, the log is empty after a restore.
		if s.index >= i.newestSnapshot() || s.load(i, i.Snapshots[len(i.Snapshots)-1]) {
			i.noteLosses(i.checkPayloads(s.m))
		}
	}
}

func forget(m *fsm.Machine) error {
	backlog.Forget(m)
	return nil
}

// state is a state machine and the last log index that was applied to it.
type state struct {
	m     *fsm.Machine // nil if there is no starting state, or if the replay of the log found damage
	index uint64

	relieve func(*fsm.Machine) error // takes payloads out of memory
	err     error                    // the error from relieve, which ends the replay
}

// begin sets s to a state from which the log can be replayed. It prefers the newest readable snapshot
// whose index is less than the "from" argument.
func (s *state) begin(i *Inspection, from uint64) {
	first, _ := i.Bounds()
	before, after := []raft.SnapshotMeta{}, []raft.SnapshotMeta{}
	for _, meta := range i.Snapshots {
		switch {
		case meta.Index+1 < first: // Skip this snapshot, because entries are missing between it and the log.
		case meta.Index < from:
			before = append(before, meta)
		default:
			after = append(after, meta)
		}
	}
	slices.Reverse(before) // the newest first
	load := func(meta raft.SnapshotMeta) bool { return s.load(i, meta) }
	switch {
	case slices.ContainsFunc(before, load):
	case first <= 1:
		s.m, s.index = fsm.New(), 0
	case !slices.ContainsFunc(after, load):
		s.index = from
	}
}

func (i *Inspection) snapshotPath(s raft.SnapshotMeta) string {
	return StatePath(filepath.Join(i.dir, SnapshotsDir), s.ID)
}

// load replaces the state with that of a snapshot. It reports false if the snapshot is damaged.
func (s *state) load(i *Inspection, meta raft.SnapshotMeta) bool {
	s.m, s.index = nil, meta.Index // Drop the old state first, because two states may not fit into memory.
	path := i.snapshotPath(meta)
	f, err := os.Open(path)
	if err == nil {
		defer f.Close()
		s.m, _, err = snapshot.Load(f, i.files, func(m *fsm.Machine) error {
			read, _ := f.Seek(0, io.SeekCurrent)
			i.Progress.tell("reading the snapshot", read, meta.Size)
			s.err = s.relieve(m)
			return s.err
		})
	}
	if err != nil && s.err == nil {
		i.damaged(path, err)
	}
	return err == nil || s.err != nil
}

// matches reports whether a snapshot is intact and has the given digest.
func (i *Inspection) matches(meta raft.SnapshotMeta, hash uint64) bool {
	path := i.snapshotPath(meta)
	f, err := os.Open(path)
	if err == nil {
		defer f.Close()
		_, _, err = snapshot.Scan(f, i.files)
	}
	var h fsm.HeaderRecord
	if err == nil {
		h, err = snapshot.ReadHeader(io.NewSectionReader(f, 0, math.MaxInt64), i.files)
	}
	if err == nil && h.Hash != hash {
		err = fmt.Errorf("its state has the digest %016x, but replaying the log gives %016x", h.Hash, hash)
	}
	if err != nil {
		i.damaged(path, err)
	}
	return err == nil
}

// apply applies the entry if it directly follows the state's index.
func (s *state) apply(i *Inspection, e *LogEntry) {
	switch {
	case s.m == nil || e.Index <= s.index:
		return
	case e.Kind == EntryDamaged || e.Kind == EntryLater || e.Index != s.index+1:
		s.m = nil
		return
	case e.Kind == EntryBatch:
		s.m.DeferExpansion()
		e.Results = s.m.Apply(e.Index, e.Batch)
		if s.err = s.relieve(s.m); s.err != nil {
			s.m = nil
			return
		}
	}
	s.index = e.Index
	e.Hash, e.Replayed = s.m.Hash(), true
	first, last := i.Bounds()
	i.Progress.tell("replaying the log", int64(e.Index-first), int64(last-first))
	for _, taken := range i.Snapshots {
		if taken.Index == e.Index && i.matches(taken, e.Hash) {
			s.load(i, taken) // Continue from the snapshot. Checking the payload files needs each payload's location, which a snapshot records and the log does not.
		}
	}
}
