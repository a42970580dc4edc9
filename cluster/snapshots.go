package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// These constants bound the number of log entries kept behind a snapshot. A nearly full disk
// keeps fewer.
const (
	minTrailing = 128
	maxTrailing = 1 << 20
)

const (
	snapshotCheckInterval = time.Second
	snapshotRetry         = 10 * time.Second
	// On a low disk, the pause between snapshots that free little is this many times as long as the last one took.
	snapshotRests = 10
	// The pause between surveys of the payload files is this many times as long as the last one took.
	surveyPauseFactor = 200
)

// snapshotter decides when this node compacts its payload files and takes a snapshot, and how
// much of the log it keeps.
type snapshotter struct {
	minBytes  int64 // the minimum growth of the log between snapshots
	store     *storage.Directory
	replica   *replica
	compactor *backlog.Compactor
	disk      *diskGuard
	raft      *raftView
	mesh      *mesh
	propose   func(context.Context, *fsm.Command) (fsm.Result, error)
	failures  prometheus.Counter
	log       *slog.Logger

	saving atomic.Bool

	mu         sync.Mutex // guards the compactor and the fields below
	last       lastSnapshot
	waste      backlog.Waste
	nextSurvey time.Time
	nextTry    time.Time // when to retry a failed compaction
}

// lastSnapshot describes the last snapshot that this node took or started on.
type lastSnapshot struct {
	log      int64 // bytes ever appended to the log at that time
	entries  int64 // entries ever appended to the log at that time
	payloads payloadMark
	size     int64
	index    uint64
}

// growth is the change since the last snapshot.
type growth struct {
	bytes int64 // the bytes that a snapshot would free
	limit int64 // a snapshot is due when bytes reaches this
	any   bool  // a snapshot would free something, however little
}

// idleDetector notices that the log has stopped growing. Its limits are absolute. With relative
// limits, a node under a light but steady load would take early snapshots and write more for
// each send.
type idleDetector struct {
	bytes  int64 // the growth at the previous check
	checks int   // consecutive checks at which the log had hardly grown
}

const (
	restBytes  = 512 // the log counts as idle if it grows by less between two checks
	restChecks = 30
)

// due reports whether the node is idle and its log is long enough for an early snapshot. An
// idle node can afford one, and its next start replays less. Call it once for each check.
func (r *idleDetector) due(g growth, minBytes int64) bool {
	if r.checks++; g.bytes-r.bytes >= restBytes {
		r.checks = 0
	}
	r.bytes = g.bytes
	return r.checks >= restChecks && g.bytes >= max(minBytes, g.limit/8)
}

// run takes a snapshot whenever one is due. On a low disk, one is due as soon as it frees anything.
func (s *snapshotter) run(stop <-chan struct{}) {
	s.noteSnapshot(0, s.replica.payloadMark())
	again := time.Now() // when a snapshot may next be taken although it frees little
	free := 0           // consecutive checks at which a snapshot was due and no peer was writing one
	var idle idleDetector
	for wait := snapshotCheckInterval; ; {
		needed := false
		select {
		case <-time.After(wait):
		case <-s.store.Snapshots.Needed:
			needed = true
		case <-stop:
			return
		}
		wait = snapshotCheckInterval
		needed = needed || s.store.Log.NeedsSnapshot(s.replica.index.Load())
		s.cutLog()
		g := s.measure()
		if s.disk.low.Load() {
			rested := time.Now().After(again)
			needed = needed || g.bytes >= g.limit/4 || g.any && rested
			if rested && !needed {
				runtime.GC() // This frees the files that a backup or a transfer held until now.
				again = time.Now().Add(snapshotRetry)
			}
		}
		needed = needed || g.any && time.Now().After(again) && s.awaited()
		if idle.due(g, s.minBytes) && time.Now().After(again) {
			g.limit = min(g.limit, g.bytes)
		}
		if (g.bytes < g.limit || s.replaying()) && !needed {
			free = 0
			continue
		}
		if free++; s.peerSaving() {
			free = 0
		}
		if !needed && !snapshotTurn(free, s.rank(), g.bytes, g.limit) {
			continue
		}
		begun := time.Now()
		err := s.compact()
		again = time.Now().Add(snapshotRetry + snapshotRests*time.Since(begun))
		if err != nil {
			s.failures.Inc()
			s.log.Warn("cannot take a snapshot; retrying", "error", err)
			wait = snapshotRetry
		}
	}
}

// measure makes a snapshot due when the log has grown by the size of the last one, or when the
// payload files waste as much. Unless the disk is tight, the waste must also be a quarter of the
// backlog, so that files have time to become unused by themselves.
func (s *snapshotter) measure() growth {
	s.mu.Lock()
	defer s.mu.Unlock()
	grown, placed := s.store.Log.Bytes.Load()-s.last.log, s.placed()
	s.disk.snapshot.Store(s.last.size + grown)
	// Steps of half a snapshot or more keep the cost of all snapshots linear in the bytes copied.
	s.disk.step.Store(min(s.last.size, placed) / 2)
	if begun := time.Now(); begun.After(s.nextSurvey) {
		s.waste = s.compactor.Survey(s.replica.shared(), s.disk.compactionStep())
		s.nextSurvey = time.Now().Add(surveyPauseFactor * time.Since(begun))
	}
	waste := s.waste.Unused
	if time.Now().After(s.nextTry) {
		waste += s.waste.Sparse
	}
	g := growth{bytes: grown - s.replica.payloadMark().rewrittenSince(s.last.payloads), limit: s.limit(), any: grown+waste > 0}
	if s.disk.tight() || waste >= placed/4 {
		g.bytes = max(g.bytes, waste)
	}
	if !s.disk.tight() {
		g.limit = max(g.limit, withHeaders(s.last.size, s.store.Log.Entries.Load()-s.last.entries))
	}
	return g
}

// entryHeaderBytes is about what a log entry takes beside its commands.
const entryHeaderBytes = 72

// withHeaders adds the size of the entries' headers to a snapshot's size, but at most half of
// it. A slow client shares each entry with fewer commands, and would otherwise cause more
// snapshots per send.
func withHeaders(snapshot, entries int64) int64 {
	return snapshot + min(entries*entryHeaderBytes, snapshot/2)
}

// replaying reports whether the node is still applying the log that it started with. A snapshot
// would cover only a part of that log, but all of it would count as covered.
func (s *snapshotter) replaying() bool {
	applied := s.replica.index.Load()
	return applied+minTrailing < min(s.store.Held, s.raft.commitIndex())
}

func (s *snapshotter) limit() int64 { return max(s.minBytes, s.last.size) }

func (s *snapshotter) placed() int64 { return int64(s.replica.shared().PayloadSizes().Placed) }

// compact takes one compaction step and a snapshot, which frees the files that the step emptied.
func (s *snapshotter) compact() error {
	s.mu.Lock()
	step, logBytes, payloads := s.disk.compactionStep(), s.store.Log.Bytes.Load(), s.replica.payloadMark()
	waste := s.compactor.Survey(s.replica.shared(), step)
	if waste.Sparse > 0 && time.Now().After(s.nextTry) {
		s.copySparse(step)
	}
	s.nextSurvey = time.Time{}
	keepBytes, keepEntries := s.keep()
	s.mu.Unlock()
	if err := s.take(keepBytes, keepEntries); err != nil {
		if s.disk.low.Load() {
			s.reclaim()
		}
		return err
	}
	if waste != (backlog.Waste{}) || s.disk.low.Load() {
		runtime.GC() // A file is deleted when it is collected, which can take minutes on an idle node.
	}
	s.noteSnapshot(logBytes, payloads)
	return nil
}

// reclaim frees the payloads that only the last snapshot still needs, so that the next snapshot
// can fit. It lists the files before it takes the image, because a newer snapshot from the
// leader may be arriving.
func (s *snapshotter) reclaim() {
	kept := s.replica.backlog.Kept()
	newest, err := s.store.Snapshots.List()
	if now := s.replica.backlog.Image(s.replica.shared()); err == nil && len(newest) > 0 && newest[0].Index <= now.Header().Index {
		kept.Reclaim(now)
	}
	runtime.GC() // Raft leaves a failed snapshot's file open, so its space is freed only when it is collected.
}

func (s *snapshotter) copySparse(step backlog.Step) {
	err := s.compactor.Compact(s.replica.shared(), step)
	if err == nil {
		return
	}
	s.nextTry = time.Now().Add(snapshotRetry)
	if unread := new(fsm.UnreadError); !errors.As(err, &unread) { // An unreadable payload needs no warning, because it is being repaired.
		s.log.Warn("cannot compact the payload files; retrying", "error", err)
	}
}

// noteSnapshot records the newest snapshot, which was begun when logBytes had been appended.
func (s *snapshotter) noteSnapshot(logBytes int64, payloads payloadMark) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.log, s.last.entries, s.last.payloads = logBytes, s.store.Log.Entries.Load(), payloads
	if metas, err := s.store.Snapshots.List(); err == nil && len(metas) > 0 {
		s.last.size, s.last.index = metas[0].Size, metas[0].Index
	}
}

// keep returns how much log to keep for followers: as much as it grows between snapshots. While a
// member lags, the size of the backlog is added, as far as the disk can spare it. A low disk keeps
// only enough for followers that are up to date.
func (s *snapshotter) keep() (bytes int64, entries uint64) {
	if s.disk.low.Load() {
		return s.minBytes / 4, 1
	}
	bytes = s.limit()
	if s.peerLags(bytes) {
		// The log grows by the limit, and by up to half as much again, before the next snapshot.
		bytes = max(bytes, min(bytes+s.placed(), s.disk.logBytes.Load()+s.disk.spare()-2*bytes))
	}
	if s.disk.spare() < 0 {
		return bytes, 1
	}
	return bytes, minTrailing
}

// trailing converts the amount of log to keep into a number of entries.
func (s *snapshotter) trailing(bytes int64, entries uint64) uint64 {
	most := uint64(maxTrailing)
	if s.awaited() { // Raft sends a snapshot only if the first entry is gone.
		most = min(most, max(s.replica.index.Load(), 2)-1)
	}
	return min(max(s.store.Log.EntriesWithin(bytes), entries, 1), most)
}

// awaited reports whether this node leads a member that can store neither entries nor the last
// snapshot. A newer snapshot may be small enough, and in an idle cluster none would become due.
func (s *snapshotter) awaited() bool {
	return s.raft.isLeader() && slices.ContainsFunc(s.raft.peers(), func(id member.ID) bool {
		v, up := s.mesh.view(id)
		return up && v.Lacks == fsm.OnDisk && (v.behind.Reason == reasonLogWriteFailed || v.behind.Reason == reasonSnapshotFailed)
	})
}

// cutLog removes log entries that the last snapshot kept, if the disk can no longer spare them or
// their files are damaged. Raft would remove them only after another snapshot.
func (s *snapshotter) cutLog() {
	log := s.store.Cache
	first, errFirst := log.FirstIndex()
	last, errLast := log.LastIndex()
	err := errors.Join(errFirst, errLast)
	upTo := s.store.Log.Abandoned()
	s.mu.Lock()
	if s.disk.spare() < 0 {
		upTo = max(upTo, last-min(last, s.trailing(s.keep())))
	}
	upTo = min(upTo, s.last.index, s.replica.index.Load(), max(last, 1)-1)
	s.mu.Unlock()
	if err == nil && first > 0 && first <= upTo {
		err = log.DeleteRange(first, upTo)
	}
	if err != nil {
		s.log.Warn("cannot remove old log entries; retrying", "error", err)
	}
}

// peerLags reports whether a member may be missing more than the given bytes of log.
func (s *snapshotter) peerLags(bytes int64) bool {
	entries := s.store.Log.EntriesWithin(bytes)
	return slices.ContainsFunc(s.raft.peers(), func(id member.ID) bool {
		v, up := s.mesh.view(id)
		return !up || v.lag > entries
	})
}

// snapshotTurn staggers the nodes' snapshots, which fall due together and would slow down the
// whole cluster. A node gives each lower-ranked node two checks to report that it has begun,
// and stops waiting once its own snapshot is well overdue.
func snapshotTurn(free, rank int, grown, limit int64) bool {
	return free > 2*rank || grown >= limit+limit/2
}

// rank is this node's position among the members.
func (s *snapshotter) rank() (rank int) {
	for _, id := range s.raft.peers() {
		if id < s.raft.self {
			rank++
		}
	}
	return rank
}

func (s *snapshotter) peerSaving() bool {
	return slices.ContainsFunc(s.raft.peers(), func(id member.ID) bool {
		v, ok := s.mesh.view(id)
		return ok && v.Saving
	})
}

// take takes a snapshot, and keeps the newest keepBytes of the log but at least keepEntries.
func (s *snapshotter) take(keepBytes int64, keepEntries uint64) error {
	s.saving.Store(true)
	defer s.saving.Store(false)
	r := s.raft.Load()
	c := r.ReloadableConfig()
	c.TrailingLogs = s.trailing(keepBytes, keepEntries)
	if err := r.ReloadConfig(c); err != nil {
		return err
	}
	moved := s.replica.moved.wait()
	if err := r.Snapshot().Error(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	// After a start, Raft takes no snapshot until it has applied an entry, and a cluster that rejects
	// sends may never write one. Renewing a lease that does not exist adds one and changes nothing.
	if _, err := s.propose(context.Background(), &fsm.Command{Op: fsm.OpRenew, Spool: fsm.DefaultSpool, Token: fsm.Token{Sort: fsm.Lease}}); err != nil {
		return fmt.Errorf("the node has applied no log entry since it started, and cannot add one: %w", err)
	}
	select {
	case <-moved:
	case <-time.After(snapshotRetry):
	case <-s.replica.pace.stop:
		return errNodeClosing
	}
	return r.Snapshot().Error()
}
