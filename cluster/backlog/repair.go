package backlog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
	"github.com/spoolraft/spoolraft/internal/disk/vfs"
	"github.com/spoolraft/spoolraft/internal/throttle"
)

// These are the limits of one request for payloads. The last payload of a request may take its size beyond
// BatchBytes.
const (
	BatchBytes    = 1 << 20
	BatchPayloads = 4096
)

const (
	repairWorkers = 4 // how many files are repaired concurrently, so that network and disk I/O overlap
	// Each round of repairs first scans all extents of the state. An extent is a sequence of one queue's
	// payloads in a file. The round then repairs up to roundFiles files, or one file for every extentsPerFile
	// extents if that is more. A longer scan is thus shared by more files, which keeps the total time of the
	// scans linear in the size of the state.
	roundFiles     = 8 * repairWorkers
	extentsPerFile = 1 << 15
	// A file that is being filled from other nodes is fsynced after every syncBytes bytes, so that an fsync of
	// the Raft log never has to wait for much of that file's data.
	syncBytes = 4 << 20
	// The repair of a file with unavailable or lost payloads is retried after recheckIntervals times
	// [Repairer.Interval].
	recheckIntervals = 10
)

// Outcome is the result of requesting a payload from the other members.
type Outcome uint8

// The outcomes.
const (
	Pending     Outcome = iota // Try again later: a request or a read failed, or a member has already removed the message and this node has yet to apply that removal.
	Found                      // A member sent a copy with the right length and checksum.
	Unavailable                // No reachable member has a good copy, but another member may.
	Lost                       // Every member has reported that it has no good copy, not even in its log.
)

// Copy is another member's copy of a payload, or the reason why there is none.
type Copy struct {
	Outcome Outcome
	Bytes   []byte
}

// Peers are the other members of the cluster.
type Peers interface {
	// Fetch returns one result for each payload.
	Fetch(ctx context.Context, want []fsm.Stored) []Copy
	// Reachable returns a string that changes whenever the set of reachable members changes.
	Reachable() string
}

// Counters are totals since the process started.
type Counters struct {
	Repaired      atomic.Int64 // damaged payloads that were overwritten with a good copy
	FetchedBytes  atomic.Int64 // bytes that were fetched and written
	ReadErrors    atomic.Int64 // reads of payloads that failed with an I/O error
	ScrubbedBytes atomic.Int64
	ScrubPasses   atomic.Int64
}

// Repairer fetches the payloads that a store lacks, and writes each at its existing file and offset.
// Because that location does not change, the repair also fixes every [fsm.Image], snapshot and command
// result that refers to the payload. Set all fields, then call [Repairer.Run].
type Repairer struct {
	Store    *Store
	Image    func() *fsm.Image // returns the node's current state
	Peers    Peers
	HasRoom  func() bool   // reports whether the disk can take another file
	Interval time.Duration // the pause between attempts to repair a file
	Counters *Counters
	Log      *slog.Logger

	reachable string
	warned    throttle.Log
}

// Run repairs files until ctx ends.
func (r *Repairer) Run(ctx context.Context) {
	for ctx.Err() == nil {
		var again <-chan time.Time
		switch begun := time.Now(); r.round(ctx) {
		case progressed:
			continue
		case stuck: // Back off, so that failing requests take little of the node's time.
			again = time.After(max(r.Interval, 3*time.Since(begun)))
		}
		select {
		case <-r.Store.woken:
		case <-again:
		case <-ctx.Done():
		}
	}
}

type progress uint8

const (
	finished progress = iota
	progressed
	stuck
)

// round makes one repair pass over a limited number of damaged or incomplete payload files. It skips the
// files whose last repair attempt was too recent.
func (r *Repairer) round(ctx context.Context) progress {
	if r.Store.replaced.Swap(false) {
		runtime.GC() // A snapshot has replaced the state. A payload file is deleted when its *file value is garbage collected, so this deletes the files that only the old state used.
	}
	unsound, extents := r.Store.survey(r.Image)
	if len(unsound) == 0 {
		return finished
	}
	if now := r.Peers.Reachable(); now != r.reachable {
		r.reachable = now
		for _, f := range unsound {
			f.reconsider()
		}
		r.Store.survey(r.Image)
	}
	due := r.due(unsound, max(roundFiles, extents/extentsPerFile))
	if len(due) == 0 {
		return stuck
	}
	places := make([]fsm.Place, len(due))
	for i, f := range due {
		places[i] = f
	}
	payloads := r.Image().StoredInEach(places)
	var next atomic.Int64
	var advanced atomic.Bool
	var workers sync.WaitGroup
	for range repairWorkers {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(due)) && ctx.Err() == nil; i = next.Add(1) - 1 {
				// Check the free space before creating each missing file, because the files of one round can together
				// exceed the space that a node keeps free on a small disk.
				if f := due[i]; (!f.partial.Load() || r.HasRoom()) && r.repair(ctx, f, payloads[i]) {
					advanced.Store(true)
				}
			}
		})
	}
	workers.Wait()
	if advanced.Load() {
		return progressed
	}
	r.Store.survey(r.Image)
	return stuck
}

// due selects the files to repair in one round. Files that were never attempted come first, in the order
// of their messages. They are followed by the files that have waited longest since their last attempt.
func (r *Repairer) due(unsound []*file, most int) []*file {
	room := r.HasRoom()
	due := slices.DeleteFunc(unsound, func(f *file) bool {
		v, wait := f.verdict.Load(), r.Interval
		if v != nil && v.pending.Count == 0 && !f.suspect.Load() {
			wait *= recheckIntervals
		}
		return f.partial.Load() && !room || v != nil && time.Since(v.at) < wait
	})
	attempted := func(f *file) (at time.Time) {
		if v := f.verdict.Load(); v != nil {
			at = v.at
		}
		return at
	}
	slices.SortStableFunc(due, func(a, b *file) int { return attempted(a).Compare(attempted(b)) })
	return due[:min(len(due), most)]
}

// repair checks every payload of a file and fetches the bad ones. It reports whether it made progress
// without an error. Progress means that this was the file's first attempt, that a payload was written, or
// that the file now has no missing or damaged payload.
func (r *Repairer) repair(ctx context.Context, f *file, payloads iter.Seq[fsm.Stored]) bool {
	first := f.verdict.Load() == nil
	f.suspect.Store(false) // A read that fails after this point sets the flag again, which causes another attempt.
	a := &attempt{Repairer: r, file: f}
	err := errors.Join(a.run(ctx, payloads), a.close())
	if err != nil {
		a.verdict.pending.add(1) // After an error, the file counts as incomplete even if some payloads were written.
		a.verdict.pendingBytes = max(a.verdict.pendingBytes, f.bytes-a.fetchedBytes, 1)
		r.warn("cannot write to a payload file; retrying. Check the disk", "file", f.path, "error", err)
	}
	if a.repaired > 0 {
		r.Counters.Repaired.Add(a.repaired)
		r.Log.Warn("repaired damaged payloads with copies from other nodes or from the log. Check the disk if this happens again", "file", f.path, "payloads", a.repaired)
	}
	if v := a.verdict; v.whole() {
		f.verdict.Store(nil)
	} else {
		v.at = time.Now()
		f.verdict.Store(&v)
	}
	return err == nil && (first && !a.verdict.whole() || a.fetchedBytes > 0 || !f.unsound())
}

// warn logs an I/O error, at most once a minute.
func (r *Repairer) warn(msg string, args ...any) {
	if r.warned.Allow(time.Minute) {
		r.Log.Warn(msg, args...)
	}
}

// attempt is one attempt to repair a file.
type attempt struct {
	*Repairer
	file *file
	to   vfs.File // nil until something is written

	batch      []fsm.Stored
	batchBytes int
	unread     map[fsm.MessageID]bool // payloads whose local read failed with an I/O error; they may be undamaged
	buffer     []byte

	verdict                             verdict
	repaired, fetchedBytes, syncedBytes int64
}

func (a *attempt) run(ctx context.Context, payloads iter.Seq[fsm.Stored]) error {
	exists := a.exists()
	var from fsm.PlaceReader
	for s := range payloads {
		if s.Bytes == 0 || exists && a.isGood(&from, &s) {
			continue
		}
		a.batch, a.batchBytes = append(a.batch, s), a.batchBytes+int(s.Bytes)
		if len(a.batch) == BatchPayloads || a.batchBytes >= BatchBytes {
			if err := a.fetch(ctx); err != nil {
				return err
			}
		}
	}
	if err := a.fetch(ctx); err != nil || !a.verdict.whole() || !a.file.partial.Load() {
		return err
	}
	return a.complete()
}

// exists reports false if the file is known to be missing from the disk. In that case it marks the file as
// partial, so that the repair writes it under a temporary name that ends in partSuffix.
func (a *attempt) exists() bool {
	r, err := a.file.open()
	if err == nil {
		a.file.partial.Store(r.Name() != a.file.path)
		r.Close()
	}
	missing := errors.Is(err, fs.ErrNotExist)
	if missing && !a.file.partial.Swap(true) {
		a.file.vanished.Store(true)
		a.Log.Warn("a payload file has disappeared; fetching its payloads from other nodes", "file", a.file.path)
	}
	return !missing
}

func (a *attempt) isGood(from *fsm.PlaceReader, s *fsm.Stored) bool {
	_, err := from.Check(&s.Placed)
	if rawdisk.Unreadable(err) {
		a.Counters.ReadErrors.Add(1)
	}
	if err != nil && !errors.Is(err, fsm.ErrBadCopy) {
		if a.unread == nil {
			a.unread = make(map[fsm.MessageID]bool)
		}
		a.unread[s.ID] = true
		a.Counters.ReadErrors.Add(1)
		a.warn("an I/O error keeps a payload from being read, which does not mean that it is damaged; retrying", "message", s.ID.String(), "error", err)
	}
	return err == nil
}

// fetch asks for the payloads of the batch and writes those that arrive.
func (a *attempt) fetch(ctx context.Context) error {
	if len(a.batch) == 0 {
		return nil
	}
	batch, copies := a.batch, a.Peers.Fetch(ctx, a.batch)
	a.batch, a.batchBytes = a.batch[:0], 0
	defer clear(a.unread)
	var at, repaired int64
	catchingUp := a.file.partial.Load() && !a.file.vanished.Load()
	for i, s := range batch {
		if copies[i].Outcome != Found {
			a.verdict.note(&s, copies[i].Outcome, a.unread[s.ID])
			continue
		}
		if s.At != at+int64(len(a.buffer)) {
			if err := a.write(at); err != nil {
				return err
			}
			at = s.At
		}
		a.buffer = append(a.buffer, copies[i].Bytes...)
		if !catchingUp && !a.unread[s.ID] {
			repaired++
		}
	}
	if err := a.write(at); err != nil || a.fetchedBytes == a.syncedBytes || catchingUp && a.fetchedBytes < a.syncedBytes+syncBytes {
		return err
	}
	if err := a.to.Sync(); err != nil {
		return err
	}
	a.repaired, a.syncedBytes = a.repaired+repaired, a.fetchedBytes
	return nil
}

// write writes the buffer at an offset, and empties it.
func (a *attempt) write(at int64) error {
	if len(a.buffer) == 0 {
		return nil
	}
	if err := a.open(); err != nil {
		return err
	}
	n, err := a.to.WriteAt(a.buffer, at)
	if rawdisk.Unreadable(err) && a.clearBadPages(at, at+int64(len(a.buffer))) == nil {
		n, err = a.to.WriteAt(a.buffer, at)
	}
	a.buffer = a.buffer[:0]
	a.fetchedBytes += int64(n)
	a.Counters.FetchedBytes.Add(int64(n))
	return err
}

// clearBadPages overwrites the unreadable pages of a range with zeros. The kernel must read a page to change a
// part of it, so only a write of the whole page succeeds.
func (a *attempt) clearBadPages(from, to int64) error {
	page := int64(os.Getpagesize())
	for at := from - from%page; at < to; at += page {
		if _, err := a.file.readAt(make([]byte, 1), at); !rawdisk.Unreadable(err) {
			continue
		}
		if _, err := a.to.WriteAt(make([]byte, page), at); err != nil {
			return err
		}
	}
	return nil
}

func (a *attempt) open() (err error) {
	a.file.pristine.Store(false)
	switch {
	case a.to != nil:
	case !a.file.partial.Load():
		a.to, err = a.Store.fs.OpenWriter(a.file.path, 0)
	default:
		if err = a.Store.makeDir(); err == nil {
			a.to, err = a.Store.fs.OpenWriter(a.file.path+partSuffix, os.O_CREATE)
		}
	}
	return err
}

func (a *attempt) close() error {
	if a.to == nil {
		return nil
	}
	to := a.to
	a.to = nil
	return to.Close()
}

// complete extends a partial file to the size that the state expects, and gives it its final name. The
// file can be too short, because the payloads of messages that are gone are never written. Without the
// extension, the next startup would mistake such a file for a truncated one.
func (a *attempt) complete() error {
	if err := a.open(); err != nil {
		return err
	}
	err := errors.Join(a.to.Truncate(a.file.bytes), a.to.Sync(), a.close())
	if err == nil {
		err = a.Store.fs.Rename(a.file.path+partSuffix, a.file.path)
	}
	if err == nil {
		err = a.Store.fs.SyncDir(a.Store.dir)
	}
	if err != nil {
		return fmt.Errorf("complete the file: %w", err)
	}
	a.file.partial.Store(false)
	return nil
}
