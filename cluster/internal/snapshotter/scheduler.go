package snapshotter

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

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// These constants bound how many log entries a node keeps after a snapshot has made them redundant. A node
// with a nearly full disk may keep fewer than MinTrailing.
const (
	MinTrailing = 128
	MaxTrailing = 1 << 20
)

const (
	snapshotCheckInterval = time.Second
	snapshotRetry         = 10 * time.Second
	// snapshotRests spaces out the snapshots that would free little space on a nearly full disk. The pause
	// before such a snapshot is snapshotRetry, plus snapshotRests times the duration of the previous snapshot.
	snapshotRests = 10
	// surveyPauseFactor spaces out the surveys that measure the unused space in the payload files. The pause
	// after a survey is surveyPauseFactor times the survey's duration.
	surveyPauseFactor = 200
)

// Config holds what a [Scheduler] needs from its node.
type Config struct {
	MinBytes  int64 // the minimum growth of the log between snapshots
	Store     *storage.Directory
	Replica   *replica.Replica
	Compactor *backlog.Compactor
	Disk      *capacity.Disk
	Raft      *raftview.View
	Mesh      *mesh.Mesh
	Failures  prometheus.Counter
	Stop      <-chan struct{} // closed when the node shuts down
	Log       *slog.Logger

	Propose func(context.Context, *fsm.Command) (fsm.Result, error)
}

// Scheduler decides when this node compacts its payload files and takes a snapshot, and how
// much of the log it keeps.
type Scheduler struct {
	cfg Config

	saving atomic.Bool

	mu         sync.Mutex // guards the compactor and the fields below
	last       lastSnapshot
	waste      backlog.Waste
	nextSurvey time.Time
	nextTry    time.Time // when to retry a failed compaction
}

// New returns a scheduler.
func New(cfg Config) *Scheduler { return &Scheduler{cfg: cfg} }

// Saving reports whether this node is taking a snapshot.
func (s *Scheduler) Saving() bool { return s.saving.Load() }

// lastSnapshot describes the last snapshot that this node took, or loaded at startup.
type lastSnapshot struct {
	log      int64 // the total of bytes appended to the log up to the snapshot
	entries  int64 // the total of entries appended to the log up to the snapshot
	payloads replica.PayloadMark
	size     int64
	index    uint64
}

// Growth describes how much space a new snapshot would free, and at what amount a snapshot is due.
type Growth struct {
	Bytes  int64 // the bytes that a snapshot would free
	Limit  int64 // a snapshot is due when Bytes reaches this
	Any    bool  // a snapshot would free something, however little
	Untidy bool  // a snapshot is due once the node is idle
}

// Run takes a snapshot whenever one is due. If the disk is low on space, a snapshot is due as soon as it
// would free anything.
func (s *Scheduler) Run(stop <-chan struct{}) {
	s.noteSnapshot(0, s.cfg.Replica.PayloadMark())
	again := time.Now() // the earliest time for another snapshot that would free only a little disk space
	free := 0           // consecutive checks at which a snapshot was due and no peer was writing a snapshot
	var idle idleDetector
	var drain drains
	for wait := snapshotCheckInterval; ; {
		needed := false
		select {
		case <-time.After(wait):
		case <-s.cfg.Store.Snapshots.Needed:
			needed = true
		case <-stop:
			return
		}
		wait = snapshotCheckInterval
		needed = needed || s.cfg.Store.Log.NeedsSnapshot(s.cfg.Replica.AppliedIndex()) || len(s.cfg.Store.Snapshots.Damaged()) > 0
		s.cutLog()
		g := s.Measure()
		if s.cfg.Disk.Low() {
			rested := time.Now().After(again)
			needed = needed || g.Bytes >= g.Limit/4 || g.Any && rested
			if rested && !needed {
				runtime.GC() // A payload file is deleted only when the Go value for it is garbage collected. A backup or transfer that has since finished may have held the last reference.
				again = time.Now().Add(snapshotRetry)
			}
		}
		needed = needed || g.Any && time.Now().After(again) && s.awaited()
		tidying := idle.check(s.commandBytes()) && g.Untidy
		draining := drain.postpones(s.cfg.Replica.Shared().PayloadSizes(), s.cfg.Store.Log.Bytes.Load(), g.Bytes, s.slack())
		due := tidying || g.Bytes >= g.Limit
		if (!due || s.replaying()) && !needed {
			free = 0
			continue
		}
		if free++; s.peerSaving() {
			free = 0
		}
		postponed := draining && !tidying // A drain is over once the node is idle.
		if !needed && (postponed || !snapshotTurn(free, s.rank(), g.Bytes, g.Limit, s.slack())) {
			continue
		}
		begun := time.Now()
		if !needed && !s.cfg.Disk.Low() {
			s.saving.Store(true) // The other nodes wait for their turn from here on.
			s.cfg.Replica.SpillBeforeSnapshot()
		}
		err := s.Compact()
		if tidying {
			runtime.GC() // This also deletes the consumed payload files that no snapshot has referred to.
		}
		idle, drain = idleDetector{}, drains{}
		again = time.Now().Add(snapshotRetry + snapshotRests*time.Since(begun))
		if err != nil {
			s.cfg.Failures.Inc()
			s.cfg.Log.Warn("cannot take a snapshot; retrying", "error", err)
			wait = snapshotRetry
		}
	}
}

// Measure returns the growth since the last snapshot, and updates how much disk space is reserved for the
// next snapshot.
//
// A snapshot is due in any of these cases:
//   - The log has grown by the size of the last snapshot. The copies of a publish that have come and gone
//     count too, because a restart makes them again.
//   - The state has shrunk by that much.
//   - The unused bytes in the payload files have reached the size of the last snapshot. Unless disk space
//     is short, they must also be at least a quarter of the payload bytes on disk. Waiting for that share
//     gives files time to become entirely unused, and such files can be deleted without copying anything.
//
// A snapshot writes every payload that is in memory. For a payload that arrived since the last snapshot,
// this only moves the bytes from the log to the snapshot, which frees nothing. A snapshot is therefore due
// only if it frees at least as many bytes as it moves in this way. A payload that waits in a file counts
// for a quarter of its size, because a restart replays it much faster than as many bytes of commands.
func (s *Scheduler) Measure() Growth {
	s.mu.Lock()
	defer s.mu.Unlock()
	grown, placed := s.cfg.Store.Log.Bytes.Load()-s.last.log, s.placed()
	payloads := s.cfg.Replica.PayloadMark()
	s.cfg.Disk.Expect(s.expected(payloads, grown, placed))
	if begun := time.Now(); begun.After(s.nextSurvey) {
		s.waste = s.cfg.Compactor.Survey(s.cfg.Replica.Shared(), s.cfg.Disk.CompactionStep())
		s.nextSurvey = time.Now().Add(surveyPauseFactor * time.Since(begun))
	}
	waste := s.waste.Unused
	if time.Now().After(s.nextTry) {
		waste += s.waste.Sparse
	}
	rewritten := payloads.RewrittenSince(s.last.payloads)
	replayed, shrunk := grown+payloads.CopiesGoneSince(s.last.payloads), max(payloads.ShrunkSince(s.last.payloads), 0)
	g := Growth{Bytes: replayed - rewritten, Limit: max(s.limit(), rewritten), Any: grown+waste > 0}
	g.Untidy = untidy(replayed+shrunk+waste, s.last.size, s.cfg.MinBytes)
	g.Bytes -= min(min(payloads.SpilledSince(s.last.payloads), placed)/4*3, s.slack())
	if s.cfg.Disk.Tight() || waste >= placed/4 {
		g.Bytes = max(g.Bytes, waste)
	}
	g.Bytes = max(g.Bytes, shrunk) // A purge or a delete frees no space while the last snapshot holds its payloads.
	if !s.cfg.Disk.Tight() {
		g.Limit = max(g.Limit, withHeaders(s.last.size, s.cfg.Store.Log.Entries.Load()-s.last.entries))
	}
	return g
}

// expected returns what the disk reserve must cover.
//
// A compaction step copies the live payloads out of mostly unused files. Every step is followed by a snapshot, so many
// small steps would be expensive. A step should therefore be able to write half the last snapshot's size, or half the
// size of the payloads on disk if that is less.
//
// Small messages take more of a snapshot than of the log, and about MinBytes of the log stay behind. A snapshot can
// thus leave the disk fuller, and the one after it must still fit.
func (s *Scheduler) expected(payloads replica.PayloadMark, grown, placed int64) capacity.Expected {
	return capacity.Expected{
		Snapshot: payloads.SnapshotBytes(s.last.payloads, s.last.size, grown),
		Growth:   payloads.DiskGrowth(s.last.payloads, max(grown-s.cfg.MinBytes, 0)),
		Step:     min(s.last.size, placed) / 2,
	}
}

// slack returns how much disk space each reason for postponing a snapshot may cost.
func (s *Scheduler) slack() int64 { return max(s.cfg.Disk.Spare(), 0) / 8 }

// entryHeaderBytes is the approximate size of a log entry without its commands.
const entryHeaderBytes = 72

// commandBytes returns the size of the commands that have been appended to the log. An entry that only
// advances time has none, and a leader proposes ten of those each second while deduplication keys expire.
func (s *Scheduler) commandBytes() int64 {
	return s.cfg.Store.Log.Bytes.Load() - s.cfg.Store.Log.Entries.Load()*entryHeaderBytes
}

// withHeaders returns a snapshot's size plus the size of the log entries' headers, but adds at most
// half of the snapshot's size. At a low send rate, each entry has few commands, so headers make up
// more of the log. Without this allowance, a low rate would cause more snapshots per send.
func withHeaders(snapshot, entries int64) int64 {
	return snapshot + min(entries*entryHeaderBytes, snapshot/2)
}

// replaying reports whether the node is still applying the log that it started with, or waits for a leader
// to say how much of it is committed. A snapshot taken now would cover only a part of that log, but the
// scheduler would treat the whole log as covered.
func (s *Scheduler) replaying() bool {
	committed := s.cfg.Raft.CommitIndex()
	return committed == 0 || s.cfg.Replica.AppliedIndex()+MinTrailing < min(s.cfg.Store.Held, committed)
}

func (s *Scheduler) limit() int64 { return max(s.cfg.MinBytes, s.last.size) }

func (s *Scheduler) placed() int64 { return int64(s.cfg.Replica.Shared().PayloadSizes().Placed) }

// Compact runs one step of compaction, which copies the live payloads out of sparse files. It then takes a
// snapshot, which frees those files.
func (s *Scheduler) Compact() error {
	s.mu.Lock()
	step, logBytes, payloads := s.cfg.Disk.CompactionStep(), s.cfg.Store.Log.Bytes.Load(), s.cfg.Replica.PayloadMark()
	waste := s.cfg.Compactor.Survey(s.cfg.Replica.Shared(), step)
	if waste.Sparse > 0 && time.Now().After(s.nextTry) {
		s.copySparse(step)
	}
	s.nextSurvey = time.Time{}
	keepBytes, keepEntries := s.keep()
	s.mu.Unlock()
	if err := s.Take(keepBytes, keepEntries); err != nil {
		if s.cfg.Disk.Low() {
			s.reclaim()
		}
		return err
	}
	if waste != (backlog.Waste{}) || s.cfg.Disk.Low() {
		runtime.GC() // A payload file is deleted when its object is garbage collected, which could take minutes on an idle node.
	}
	s.noteSnapshot(logBytes, payloads)
	return nil
}

// reclaim makes space for the next snapshot. It frees the payloads that only the last snapshot still
// refers to, because the current state no longer contains them.
//
// It must get the snapshot's files (kept) before it copies the current state (now). In the opposite order,
// a newer snapshot could arrive from the leader in between. The copied state would lack that snapshot's
// new payloads, so reclaim would free them.
func (s *Scheduler) reclaim() {
	kept := s.cfg.Replica.Payloads().Kept()
	newest, err := s.cfg.Store.Snapshots.List()
	if now := s.cfg.Replica.Payloads().Image(s.cfg.Replica.Shared()); err == nil && len(newest) > 0 && newest[0].Index <= now.Header().Index {
		kept.Reclaim(now)
	}
	runtime.GC() // Raft leaves a failed snapshot's file open, so only a garbage collection frees that file's space.
}

func (s *Scheduler) copySparse(step backlog.Step) {
	err := s.cfg.Compactor.Compact(s.cfg.Replica.Shared(), step)
	if err == nil {
		return
	}
	s.nextTry = time.Now().Add(snapshotRetry)
	if unread := new(fsm.UnreadError); !errors.As(err, &unread) { // An unreadable payload needs no warning, because it is being repaired.
		s.cfg.Log.Warn("cannot compact the payload files; retrying", "error", err)
	}
}

// noteSnapshot records the newest snapshot as the baseline for measuring later growth. Both arguments date
// from when that snapshot began: logBytes counts the bytes appended to the log so far, and payloads counts
// the payload bytes in memory and those applied so far.
func (s *Scheduler) noteSnapshot(logBytes int64, payloads replica.PayloadMark) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.log, s.last.entries, s.last.payloads = logBytes, s.cfg.Store.Log.Entries.Load(), payloads
	if metas, err := s.cfg.Store.Snapshots.List(); err == nil && len(metas) > 0 {
		s.last.size, s.last.index = metas[0].Size, metas[0].Index
	}
}

// keep returns how much of the log to keep for followers after a snapshot. Normally it returns the amount
// by which the log grows between two snapshots. While a member lags, keep allows a log as large as the
// whole state: it adds the size of the payloads on disk, or as much of that size as fits. On a nearly full
// disk, it returns only enough for followers that are up to date.
func (s *Scheduler) keep() (bytes int64, entries uint64) {
	if s.cfg.Disk.Low() {
		return s.cfg.MinBytes / 4, 1
	}
	bytes = s.limit()
	if s.peerLags(bytes) {
		// Keep extra log for the lagging member, but leave twice s.limit() of disk space free, because the log can
		// grow by 1.5 times s.limit() before the next snapshot, even without slack (see snapshotTurn).
		bytes = max(bytes, min(bytes+s.placed(), s.cfg.Disk.LogBytes()+s.cfg.Disk.Spare()-2*bytes))
	}
	if s.cfg.Disk.Spare() < 0 {
		return bytes, 1
	}
	return bytes, MinTrailing
}

// trailing returns how many log entries to keep after a snapshot: as many as fit into the given bytes, but
// at least the given number of entries. The result never exceeds [MaxTrailing].
func (s *Scheduler) trailing(bytes int64, entries uint64) uint64 {
	limit := uint64(MaxTrailing)
	if s.awaited() {
		// A member is waiting for a snapshot. Raft sends none while this node has the whole log, so remove at
		// least the first entry.
		limit = min(limit, max(s.cfg.Replica.AppliedIndex(), 2)-1)
	}
	return min(max(s.cfg.Store.Log.EntriesWithin(bytes), entries, 1), limit)
}

// awaited reports whether this node is the leader and a member is waiting for a newer snapshot. Such a
// member's disk is so full that it can store neither the missing entries nor the last snapshot. A newer
// snapshot may be small enough, but an idle cluster would never take one without this check.
func (s *Scheduler) awaited() bool {
	return s.cfg.Raft.IsLeader() && slices.ContainsFunc(s.cfg.Raft.Peers(), func(id member.ID) bool {
		v, up := s.cfg.Mesh.View(id)
		return up && v.Lacks == fsm.OnDisk && (v.Behind.Reason == mesh.ReasonLogWriteFailed || v.Behind.Reason == mesh.ReasonSnapshotFailed)
	})
}

// cutLog removes log entries that the last snapshot covers, without waiting for the next snapshot as Raft
// would. It does so if the disk no longer has space for the entries, or if the log files that hold them
// are damaged.
func (s *Scheduler) cutLog() {
	log := s.cfg.Store.Cache
	first, errFirst := log.FirstIndex()
	last, errLast := log.LastIndex()
	err := errors.Join(errFirst, errLast)
	upTo := s.cfg.Store.Log.Abandoned()
	s.mu.Lock()
	if s.cfg.Disk.Spare() < 0 {
		upTo = max(upTo, last-min(last, s.trailing(s.keep())))
	}
	upTo = min(upTo, s.last.index, s.cfg.Replica.AppliedIndex(), max(last, 1)-1)
	s.mu.Unlock()
	if err == nil && first > 0 && first <= upTo {
		err = log.DeleteRange(first, upTo)
	}
	if err != nil {
		s.cfg.Log.Warn("cannot remove old log entries; retrying", "error", err)
	}
}

// peerLags reports whether a member may be missing more than the given bytes of log.
func (s *Scheduler) peerLags(bytes int64) bool {
	entries := s.cfg.Store.Log.EntriesWithin(bytes)
	return slices.ContainsFunc(s.cfg.Raft.Peers(), func(id member.ID) bool {
		v, up := s.cfg.Mesh.View(id)
		return !up || v.Lag > entries
	})
}

// snapshotTurn reports whether it is this node's turn to take a snapshot. Snapshots become due on all
// nodes at about the same time. The nodes take turns, because simultaneous snapshots would slow down the
// whole cluster.
//
// The parameter free counts the consecutive checks at which a snapshot was due and no peer was writing
// one, and rank is the number of members with a lower id. A node waits two such checks for each of those
// members, which gives them time to report that they have begun. The wait ends early once the log's growth
// (grown) reaches 1.5 times the growth at which a snapshot is due (limit), or up to three times if the
// disk has that much slack.
func snapshotTurn(free, rank int, grown, limit, slack int64) bool {
	return free > 2*rank || grown >= min(limit+limit/2+slack, 3*limit)
}

// rank returns the number of members whose id is lower than this node's. The members take their snapshots
// in this order.
func (s *Scheduler) rank() (rank int) {
	for _, id := range s.cfg.Raft.Peers() {
		if id < s.cfg.Raft.Self() {
			rank++
		}
	}
	return rank
}

func (s *Scheduler) peerSaving() bool {
	return slices.ContainsFunc(s.cfg.Raft.Peers(), func(id member.ID) bool {
		v, ok := s.cfg.Mesh.View(id)
		return ok && v.Saving
	})
}

// Take takes a snapshot. It keeps the newest keepBytes bytes of the log, but at least keepEntries entries.
func (s *Scheduler) Take(keepBytes int64, keepEntries uint64) error {
	s.saving.Store(true)
	defer s.saving.Store(false)
	r, trailing := s.cfg.Raft.Instance(), s.trailing(keepBytes, keepEntries)
	if err := s.cfg.Raft.Reload(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailing }); err != nil {
		return err
	}
	moved := s.cfg.Replica.NextBatch()
	if err := r.Snapshot().Error(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	// After a start, Raft takes no snapshot until it has applied an entry, and a cluster that rejects sends
	// may never write an entry. Renew a lease that does not exist, because that command adds an entry and
	// changes nothing.
	if _, err := s.cfg.Propose(context.Background(), &fsm.Command{Op: fsm.OpRenew, Spool: fsm.DefaultSpool, Token: fsm.Token{Sort: fsm.Lease}}); err != nil {
		return fmt.Errorf("the node has applied no log entry since it started, and cannot add one: %w", err)
	}
	select {
	case <-moved:
	case <-time.After(snapshotRetry):
	case <-s.cfg.Stop:
		return lifecycle.ErrClosing
	}
	return r.Snapshot().Error()
}
