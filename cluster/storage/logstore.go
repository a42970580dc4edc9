package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// LogStore stores the log on disk. It is either the WAL or Bolt.
type LogStore interface {
	raft.LogStore
	io.Closer
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checkedLog wraps the log store and adds these protections:
//   - It adds a checksum to every entry, because the stores verify nothing when they read.
//   - It records the last index in a separate "mark" file. The WAL would mistake a damaged tail for a torn
//     write and silently drop it, and the mark reveals that loss.
//   - It reports every write to the [watchdog], which detects a hung disk.
type checkedLog struct {
	LogStore
	Path                           string // used in error messages
	log                            *slog.Logger
	reported                       atomic.Uint64 // the last damaged entry that was logged
	mark                           *logMark
	watch                          *watchdog
	fault                          *diskFault
	fsync                          func(time.Duration) // receives the duration of every write
	leads                          func() bool         // reports whether this node leads; called on Raft's main goroutine, so the result is stable during a write
	room                           func() error        // returns an error if a follower should reject entries to save disk space; see [Hooks]
	Late                           *lateFlush
	wal                            *stagingWAL            // nil if the store is Bolt
	bolt                           *boltLog               // nil if the store is the WAL
	inMemory                       func() uint64          // see [Hooks.InMemory]
	renew                          func()                 // requests a snapshot
	damaged                        atomic.Pointer[string] // the path of a damaged file that the snapshot does not cover yet
	repairs                        atomic.Int64
	wasRefused                     atomic.Bool                       // see [Directory.RefusesWrites]
	mustSeal                       atomic.Bool                       // the next entry must begin a new segment; see [checkedLog.abandon]
	abandoned                      atomic.Uint64                     // the log files that hold entries up to this index may be damaged; 0 if none is
	standIn                        atomic.Pointer[raft.Log]          // a placeholder that GetLog returns once instead of a damaged last entry, so that Raft can start
	cut                            atomic.Bool                       // the log's tail was truncated, and no entry has been written since
	writeFailure                   atomic.Pointer[error]             // the error of the last write, if the disk was full
	base                           atomic.Pointer[raft.SnapshotMeta] // the newest snapshot
	applied                        func() uint64                     // returns the highest index ever applied; nil outside a running node
	needed                         func(first, last uint64) bool     // see [Hooks.NeedsEntries]
	deletionsBegun, deletionsEnded atomic.Uint64                     // count the calls of DeleteRange, so that [checkedLog.readEntry] can retry a read that failed during one

	Bytes   atomic.Int64 // the total size of the entries after the snapshot that was loaded at startup; later snapshots do not reduce it
	Entries atomic.Int64
	sizes   logSizes

	verified commandRuns // see [Outline]
}

// IsMonotonic implements raft.MonotonicLogStore. It returns true, so that Raft empties the log when it
// installs a snapshot. Bolt could store a log with a gap, but the entries before the gap may never have
// been committed. If this node became the leader, it would send those entries to followers as committed.
func (s *checkedLog) IsMonotonic() bool { return true }

// StoreLog implements raft.LogStore.
func (s *checkedLog) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It stores a checksum of each entry in the entry's Extensions field.
// The original content of that field is therefore never stored.
func (s *checkedLog) StoreLogs(logs []*raft.Log) error {
	// A follower rejects the entries if its disk is nearly full. Directly after a truncation it attempts the
	// write anyway, because Raft cannot recover from a failed write at that point without a restart (see
	// [checkedLog.failed]).
	if s.room != nil && !s.leads() && !s.cut.Load() {
		if err := s.room(); err != nil {
			return s.refused(logs, err)
		}
	}
	sealed := make([]*raft.Log, len(logs))
	copies := make([]raft.Log, len(logs))
	size := int64(0)
	for i, l := range logs {
		copies[i] = *l
		copies[i].Extensions = binary.BigEndian.AppendUint32(nil, logSum(l))
		sealed[i] = &copies[i]
		size += int64(len(l.Data)) + logOverheadBytes
	}
	s.Late.Settled()
	s.sealIfAbandoned()
	var err error
	if s.wal != nil && s.leads() && onlyCommands(logs) {
		err = s.storeAndFlushLater(sealed)
	} else {
		err = s.storeFlushed(sealed)
	}
	if err != nil {
		return s.refused(logs, err)
	}
	s.cut.Store(false)
	s.writeFailure.Store(nil)
	s.count(logs[0].Index, logs[len(logs)-1].Index, size)
	return nil
}

// refused records that the disk had no space for the entries, and returns err for Raft. If the entries
// include a configuration entry and this node is the leader, refused stops the node instead. Raft would
// otherwise adopt a configuration that is in no log, and would consider it committed as soon as another
// entry with the same index is committed.
func (s *checkedLog) refused(logs []*raft.Log, err error) error {
	if s.leads() && slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type == raft.LogConfiguration }) {
		s.fault.hold(DiskError{s.Path, true, err})
	}
	s.writeFailure.Store(&err)
	return err
}

// WriteFailure returns the error of the last write if that write was rejected for lack of disk space, and
// nil otherwise.
func (s *checkedLog) WriteFailure() error {
	if err := s.writeFailure.Load(); err != nil {
		return *err
	}
	return nil
}

// Snapshot describes the newest snapshot. Its index is 0 if there is none.
func (s *checkedLog) Snapshot() *raft.SnapshotMeta { return s.base.Load() }

// onlyCommands reports whether all entries are commands. Only the fsync of commands may be deferred,
// because Raft itself does not act on them. A command takes effect only when it is applied to the state
// machine, and that step waits for the fsync.
func onlyCommands(logs []*raft.Log) bool {
	return !slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type != raft.LogCommand })
}

func (s *checkedLog) storeFlushed(logs []*raft.Log) error {
	defer s.timed("writing the log")()
	if err := s.LogStore.StoreLogs(logs); err != nil {
		return s.failed(err)
	}
	s.stored(logs[len(logs)-1].Index)
	return nil
}

// storeAndFlushLater writes the entries and returns, while their fsync runs in the background.
func (s *checkedLog) storeAndFlushLater(logs []*raft.Log) error {
	f := s.Late.begin(logs[0].Index)
	timed := s.timed("writing the log")
	if err := s.LogStore.StoreLogs(logs); err != nil {
		timed()
		s.Late.end(f)
		return s.failed(err)
	}
	go func() {
		defer timed()
		if err := s.Late.Run(f); err != nil {
			s.fault.hold(DiskError{s.Path, true, err})
		}
		s.stored(logs[len(logs)-1].Index)
		s.Late.end(f)
	}()
	return nil
}

// timed registers a write with the watchdog until the returned function is called.
func (s *checkedLog) timed(what string) (end func()) {
	done, start := s.watch.begin(what), time.Now()
	fsyncs := 1
	if s.wal == nil {
		fsyncs = 2 // Bolt fsyncs its data and its metadata separately.
	}
	measured := s.watch.times.begin(fsyncs)
	return func() {
		measured()
		s.fsync(time.Since(start))
		done()
	}
}

// stored records that the log is fsynced up to index last. It writes the index to the mark file, a small
// separate file that later reveals whether the log has lost entries at its end.
func (s *checkedLog) stored(last uint64) {
	if err := s.mark.set(last); err != nil {
		// Stop the node instead of returning the error. The entries are stored, but an error would make Raft
		// conclude that they were rejected.
		s.fault.hold(DiskError{filepath.Join(filepath.Dir(s.Path), MarkFile), true, err})
	}
}

// failed handles a failed write. It stops the node, because the content of the store is now unknown. The
// exception is a full disk that refuses the write before its fsync. Nothing was stored, so the error is returned and Raft retries
// later. Directly after a truncation, even a full disk stops the node, because Raft would keep assuming
// the old end of the log until it restarts.
func (s *checkedLog) failed(err error) error {
	if cause := s.Late.noSegment.Load(); cause != nil && errors.Is(err, wal.ErrSealed) {
		err = *cause
	} else if IsNoSpace(err) && !errors.As(err, new(fsyncError)) && !s.cut.Load() {
		s.wasRefused.Store(true)
		return err
	}
	s.fault.hold(DiskError{s.Path, true, err})
	return err
}

// logOverheadBytes is the approximate size of an entry without its data.
const logOverheadBytes = 64

// GetLog implements raft.LogStore. The only error that it returns is raft.ErrLogNotFound, because Raft
// would panic on any other error. A damaged entry that the node has applied counts as missing, so a leader
// sends a snapshot instead. On any other error, GetLog calls [diskFault.hold], which stops the node and
// never returns.
func (s *checkedLog) GetLog(index uint64, l *raft.Log) error {
	// Raft starts only if it can read the last entry. It needs just the index and the term, so a
	// placeholder can replace a damaged entry for that one read.
	if last := s.standIn.Load(); last != nil && last.Index == index && s.standIn.CompareAndSwap(last, nil) {
		*l = *last
		return nil
	}
	err := s.Read(index, l)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	if !isDamage(err) || !s.doWithout(index, err) {
		s.fault.hold(err)
	}
	return raft.ErrLogNotFound
}

func (s *checkedLog) Read(index uint64, l *raft.Log) error {
	if err := s.readEntry(index, l); errors.Is(err, raft.ErrLogNotFound) {
		return err
	} else if err != nil {
		return asDamage(s.fileOf(index), fmt.Sprintf("entry %d cannot be read", index), err)
	}
	err := checkEntry(s.Path, index, l)
	if d := (DamagedError{}); errors.As(err, &d) {
		d.Path = s.fileOf(index)
		return d
	}
	return err
}

// readEntry reads an entry, and retries if the read failed during a deletion. Such a failure is not
// damage. raft-wal loads its list of segments before it increments the list's reference count, so a
// concurrent deletion can close a file that the reader is about to use.
func (s *checkedLog) readEntry(index uint64, l *raft.Log) (err error) {
	for range 3 { // A retry uses the new list of segments, so it fails only if another deletion runs.
		ended := s.deletionsEnded.Load()
		if err = s.LogStore.GetLog(index, l); err == nil || s.deletionsBegun.Load() == ended {
			break
		}
	}
	return err
}

// fileOf returns the path of the file that should contain an entry.
func (s *checkedLog) fileOf(index uint64) string {
	path := s.Path
	segments, _ := filepath.Glob(filepath.Join(s.Path, "*.wal")) // sorted by index
	for _, p := range segments {
		var base uint64
		if _, err := fmt.Sscanf(filepath.Base(p), "%d-", &base); err == nil && base <= index {
			path = p
		}
	}
	return path
}

// checkEntry verifies the checksum of a stored entry and removes it from the entry.
func checkEntry(path string, index uint64, l *raft.Log) error {
	sum := l.Extensions
	l.Extensions = nil
	if len(sum) != 4 || binary.BigEndian.Uint32(sum) != logSum(l) || l.Index != index {
		return DamagedError{path, fmt.Sprintf("entry %d fails its checksum", index), nil}
	}
	return nil
}

// DeleteRange implements raft.LogStore. Raft deletes the tail of the log when another leader's entries or
// a snapshot replace it. In that case DeleteRange first lowers the index in the mark file, which records
// how far the log has been written. Otherwise the shorter log would look as if it had lost entries.
func (s *checkedLog) DeleteRange(minIndex, maxIndex uint64) error {
	s.Late.Settled()
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.LastIndex()
	if err != nil {
		return err
	}
	toEnd := maxIndex >= last
	base := s.base.Load()
	// Raft deletes the whole log after it installs a snapshot. Ignore that request if the log contains the
	// last entry that the snapshot covers, because the later entries are then still valid. Check the first
	// index too: the WAL can still read removed entries of its last segment, so continuesFrom may find an
	// entry that is no longer in the log.
	if toEnd && minIndex <= first && first <= base.Index && s.continuesFrom(base) {
		return nil // The deletion would remove entries that this node has acknowledged.
	}
	if !toEnd && s.needed != nil && s.needed(minIndex, maxIndex) {
		return nil // Keep the entries for now. Raft requests the deletion again after the next snapshot.
	}
	if toEnd {
		if minIndex > first && s.applied != nil && minIndex <= s.applied() {
			s.fault.hold(RetiredAhead) // Stop the node, because Raft is deleting entries that this node has already applied.
		}
		if err := s.mark.lower(max(minIndex, 1) - 1); err != nil {
			return s.failed(err)
		}
	}
	done := s.watch.begin("removing old log entries")
	s.deletionsBegun.Add(1)
	err = s.LogStore.DeleteRange(minIndex, maxIndex)
	s.deletionsEnded.Add(1)
	done()
	if err != nil && toEnd {
		// Stop the node instead of allowing a retry. Sealing a segment appends a table of entry offsets to its
		// file. After a failed attempt, the WAL believes that its last segment is sealed, although that table is
		// missing. A second attempt would record the segment as sealed, which would make its entries unreadable.
		s.fault.hold(DiskError{s.Path, true, err})
	}
	if err != nil {
		return s.failed(err)
	}
	if toEnd && s.abandoned.Load() >= minIndex {
		s.abandoned.Store(max(minIndex, 1) - 1)
	}
	s.cut.Store(toEnd && minIndex > base.Index)
	return nil
}

// continuesFrom reports whether the log holds the last entry of a snapshot, which proves that its
// later entries follow from that snapshot.
func (s *checkedLog) continuesFrom(from *raft.SnapshotMeta) bool {
	var l raft.Log
	return s.Read(from.Index, &l) == nil && l.Term == from.Term
}

// ErrStaleLog stops a node whose log contradicts a snapshot that the node has installed. The Raft library
// mishandles this case (hashicorp/raft#697).
var ErrStaleLog = errors.New("the leader sent a snapshot that replaces uncommitted entries, " +
	"and Raft can load it only at startup: start the node again")

// Replaced records a new snapshot. If the log has a different entry at the snapshot's index, the whole log
// is obsolete and the node stops. Raft would otherwise keep comparing the leader's requests with the last
// entry of the obsolete log, and would reject them all.
func (s *checkedLog) Replaced(by *raft.SnapshotMeta) {
	s.base.Store(by)
	s.noteRepair()
	if s.contradicts(by) {
		s.fault.hold(ErrStaleLog)
	}
}

func (s *checkedLog) contradicts(m *raft.SnapshotMeta) bool {
	var l raft.Log
	return s.Read(m.Index, &l) == nil && l.Term != m.Term
}

func logSum(l *raft.Log) uint32 {
	var head [17]byte
	binary.BigEndian.PutUint64(head[:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	return crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, l.Data)
}

// dropAtStart removes entries while the directory is being opened, and returns any disk error.
// DeleteRange would instead block until the node stops, but the node does not exist yet.
func (s *checkedLog) dropAtStart(first, last uint64) error {
	if err := s.LogStore.DeleteRange(first, last); err != nil {
		return DiskError{s.Path, true, err}
	}
	return nil
}

// dropBeforeGap removes the entries before a gap in the log, and returns the new first index. A stored
// log in Bolt can have such a gap where a snapshot was installed. [checkedLog.IsMonotonic] explains why
// those entries are unsafe.
func (s *checkedLog) dropBeforeGap(first, covered uint64) (uint64, error) {
	if s.wal != nil { // Only a log in Bolt can have a range of missing entries.
		return first, nil
	}
	for i := covered; i > first; i-- {
		if errors.Is(s.readEntry(i, new(raft.Log)), raft.ErrLogNotFound) {
			return i + 1, s.dropAtStart(first, i)
		}
	}
	return first, nil
}

// verify reads the log after the newest snapshot. It checks the log against that snapshot and against the
// mark file, which records how far the log had been written. It skips earlier entries, because there can
// be many and only lagging followers need them. Those entries are checked when they are read.
func (s *checkedLog) verify(newest *raft.SnapshotMeta) error {
	s.base.Store(newest)
	first, err := s.FirstIndex()
	if err != nil {
		return asDamage(s.Path, "its first entry cannot be found", err)
	}
	last, err := s.LastIndex()
	if err != nil {
		return asDamage(s.Path, "its last entry cannot be found", err)
	}
	if marked, ok := s.mark.Get(); ok && marked > max(last, newest.Index) {
		return DamagedError{s.fileOf(last + 1), fmt.Sprintf("it ends with entry %d, but entry %d was stored", last, marked), nil}
	}
	if last > 0 && first == 0 {
		return DamagedError{s.Path, "it has an entry 0", nil}
	}
	if last > 0 && first > newest.Index+1 {
		return DamagedError{s.Path, fmt.Sprintf("it begins with entry %d, but the newest snapshot ends with %d", first, newest.Index), nil}
	}
	if s.contradicts(newest) || last > 0 && last < newest.Index {
		// The log conflicts with the snapshot or ends before it, so it is obsolete. The previous process stored
		// the snapshot, but ended before Raft deleted the log.
		if err := s.mark.lower(max(first, 1) - 1); err != nil {
			return DiskError{s.mark.f.Name(), true, err}
		}
		return s.dropAtStart(first, last)
	}
	if s.wal != nil {
		s.abandoned.Store(s.wal.gapEnd)
	}
	if last > 0 && last == newest.Index {
		if err := s.Read(last, new(raft.Log)); err != nil && !isDamage(err) {
			return err
		} else if err != nil {
			s.abandoned.Store(last)
			s.standIn.Store(&raft.Log{Index: last, Term: newest.Term, Type: raft.LogNoop})
		}
	}
	if s.abandoned.Load() > 0 {
		s.repairs.Add(1)
		s.log.Warn("a file of old log entries is damaged or missing; the snapshot covers it, so nothing is lost. Check the disk", "path", s.Path)
	}
	if first, err = s.dropBeforeGap(first, min(last, newest.Index)); err != nil {
		return err
	}
	s.countUnread(first, min(last, newest.Index))
	for i := newest.Index + 1; i <= last; i++ {
		var l raft.Log
		if err := s.Read(i, &l); errors.Is(err, raft.ErrLogNotFound) {
			return DamagedError{s.Path, fmt.Sprintf("entry %d is missing", i), nil}
		} else if err != nil {
			return err
		}
		s.count(i, i, int64(len(l.Data))+logOverheadBytes)
		s.verified.add(&l)
	}
	return nil
}
