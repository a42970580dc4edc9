package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/internal/disk/pinned"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
	"github.com/spoolraft/spoolraft/internal/disk/vfs"
)

// The stores that can hold the log.
const (
	WAL  = "wal"
	Bolt = "bolt"
)

// The names of the files in a data directory, apart from [IdentityFile] and lockFile.
const (
	votesFile     = "votes.db"
	VotesMarkFile = "votes.mark"
	walDir        = "log"
	BoltFile      = "log.db"
	MarkFile      = "log.mark"
	SnapshotsDir  = "snapshots" // Raft's snapshot store dictates this name.
	BacklogDir    = "backlog"

	snapshotsKept = 1 // An older snapshot would be unusable, because the files that hold message payloads are kept only for the newest one.
)

// Directory is an open data directory.
type Directory struct {
	dir   string
	home  pinned.Dir
	lock  atomic.Pointer[os.File]
	ID    *Identity
	Watch *watchdog
	Fault *diskFault

	Log       *checkedLog
	Cache     *Cache
	Held      uint64 // the index of the log's last entry when the directory was opened
	votes     *voteFile
	Stable    *checkedStable
	Snapshots *snapshotStore

	Newest *raft.SnapshotMeta // the newest snapshot when the directory was opened, or nil

	written      lastWrite
	segments     *pinnedFS // nil if the store is Bolt
	segmentBytes uint64

	saving sync.Mutex
	saved  *Identity // what the identity file should hold

	placing    sync.Mutex // held by [Directory.CheckPlace]
	checking   sync.Mutex // held by [Directory.CheckFiles]
	unrepaired *sync.Map  // has the path of each [neededFile] that is damaged; a pointer keeps Directory comparable
	repairs    atomic.Int64
}

// Config says how a data directory is opened.
type Config struct {
	Dir      string
	NodeID   string // must match the identity of an existing directory
	LogStore string // WAL (the default) or Bolt
	Private  bool   // whether the node listens only on loopback at this start; used to update [Identity.Private]
	Memory   *budget.Memory
	Logger   *slog.Logger
	Tuning
}

// Tuning holds the settings that only tests change.
type Tuning struct {
	StoreSlow, StoreDead time.Duration        // how long a write may hang before the node gives up leadership (StoreSlow) or stops (StoreDead)
	ProbeDisk            func(*os.File) error // writes to the file and fsyncs it
	Segment              int                  // bytes of a WAL segment

	// These hooks let tests replace or wrap the stores.
	WrapLog      func(LogStore) LogStore
	WrapVotes    func(raft.StableStore) raft.StableStore
	WrapPayloads func(vfs.FS) vfs.FS
	Files        types.VFS         // the file system of the WAL
	OnEvict      func(path string) // is told when a start drops a file from the page cache
}

func DefaultTuning() Tuning {
	return Tuning{StoreSlow: 5 * time.Second, StoreDead: 15 * time.Second, ProbeDisk: writeThrough, Files: segmentFS{walFiles()}, Segment: 32 << 20}
}

// complete fills in defaults and rejects invalid settings.
func (c *Config) complete() error {
	if !member.ValidNode(c.NodeID) {
		return fmt.Errorf("the node id %q must be 1 to 63 letters, digits, dots, dashes and underscores, with a letter or digit first", c.NodeID)
	}
	if c.Dir == "" {
		return errors.New("no data directory given")
	}
	if c.LogStore == "" {
		c.LogStore = WAL
	}
	if c.LogStore != WAL && c.LogStore != Bolt {
		return fmt.Errorf("log store %q: use %s or %s", c.LogStore, WAL, Bolt)
	}
	return nil
}

// Hooks are the callbacks through which the storage queries and notifies the node.
type Hooks struct {
	Fsync   func(time.Duration)
	Leads   func() bool
	Applied func() uint64
	Room    func() error // returns an error if a follower should reject entries for lack of disk space; may be nil
	Silence func(bool)
	Fatal   func(error)
	Stop    <-chan struct{}

	// NeedsEntries reports whether the entries from first to last, at the beginning of the log, are still
	// needed and must not be deleted. It may be nil.
	NeedsEntries func(first, last uint64) bool

	// InMemory returns the last entry that this process has applied, and that a new snapshot would cover. It may be nil.
	InMemory func() uint64
}

// Open opens the data directory and verifies all that is in it.
func Open(cfg *Config, hooks Hooks, hlog hclog.Logger) (s *Directory, err error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	s = &Directory{dir: cfg.Dir, segmentBytes: uint64(cfg.Segment), unrepaired: new(sync.Map)}
	defer func() {
		if err = cmp.Or(s.home.Check(), err); err != nil {
			s.Close()
		}
		if d := (DiskError{}); fromDisk(err) && !errors.As(err, &d) {
			err = DiskError{s.dir, false, err}
		}
	}()
	if err = s.occupy(); err != nil {
		return s, err
	}
	s.evictFiles(cfg.OnEvict)
	if err = s.openIdentity(cfg); err != nil {
		return s, err
	}
	s.ID.Private = cfg.Private && s.ID.mayStayPrivate()
	s.saved = s.ID
	if err := s.ID.start(s.dir, time.Now()); errors.Is(err, pinned.ErrMoved) {
		return s, err
	} else if err != nil {
		cfg.Logger.Warn("cannot record this start in the data directory; if the address has changed, peers may take longer to find the node", "error", err)
	}
	s.Fault = newDiskFault(hooks.Fatal, hooks.Stop)
	s.Watch = &watchdog{
		slow: cfg.StoreSlow, dead: cfg.StoreDead, silence: hooks.Silence, fatal: hooks.Fatal,
		probe: func() { s.probe(cfg.ProbeDisk) }, log: cfg.Logger, pending: make(map[*diskWrite]struct{}),
	}
	if err = cmp.Or(s.openVotes(cfg, hooks), s.home.Check()); err != nil {
		return s, err
	}
	if err = cmp.Or(s.openSnapshots(hlog), s.home.Check()); err != nil {
		return s, err
	}
	if err = s.openLog(cfg, hooks, hlog); err != nil {
		return s, err
	}
	if s.ID.Bootstrapped && !s.HasState() {
		return s, DamagedError{s.Log.Path, "the log and the snapshots are empty, but this node has been in a cluster", nil}
	}
	return s, nil
}

// evictFiles makes the start read the disk. After a failed fsync, the page cache has data that the disk lacks, and
// that no later fsync writes. The marks stay, because their cached values are true even if the disk lacks them.
// Bolt's files stay too, because [renewBolt] writes their contents again.
func (s *Directory) evictFiles(onEvict func(path string)) {
	for _, pattern := range []string{IdentityFile, walDir + "/*.wal", SnapshotsDir + "/*/*"} {
		names, _ := fs.Glob(os.DirFS(s.dir), pattern) // The patterns are valid.
		for _, name := range names {
			path := filepath.Join(s.dir, name)
			if rawdisk.Evict(path); onEvict != nil {
				onEvict(path)
			}
		}
	}
}

// openIdentity finishes what interrupted commands have left, loads the identity, and compares it with the
// node's other data directories.
func (s *Directory) openIdentity(cfg *Config) (err error) {
	if err := finishSwap(s.dir); err != nil {
		return err
	}
	if s.ID, err = LoadIdentity(s.dir, cfg.NodeID); err != nil {
		return err
	}
	if err := (&site{building: filepath.Join(s.dir, buildingDir)}).clear(); err != nil {
		cfg.Logger.Warn("cannot remove what an interrupted restore or recovery has written", "error", err)
	}
	for inside, id := range dataInside(s.dir) {
		cfg.Logger.Warn("a subdirectory of the data directory holds other data, which this node ignores; if it was restored or recovered for this node, restart the node with it as --data",
			"data", s.dir, "subdirectory", inside, "cluster", id.ClusterID)
	}
	switch {
	case s.ID.ClusterID == "" && len(otherData(s.dir, cfg.NodeID)) > 0:
		s.ID.JoinOnly = true
	case s.ID.Ended(s.dir) == nil && hasNewerData(s.dir, s.ID):
		s.ID.Retired = RetiredReplaced
	}
	return nil
}

func (s *Directory) openVotes(cfg *Config, hooks Hooks) error {
	path := filepath.Join(s.dir, votesFile)
	if err := mustExist(path, s.ID.Bootstrapped); err != nil {
		return err
	}
	if err := renewBolt(path, checkVote(path)); err != nil {
		return err
	}
	noted, err := OpenMark(filepath.Join(s.dir, VotesMarkFile))
	if err != nil {
		return err
	}
	return sheltered(path, func() (err error) {
		if s.votes, err = openVoteFile(path); err != nil {
			return asDamage(path, "it cannot be opened", err)
		}
		s.Stable = &checkedStable{StableStore: s.votes, path: path, mark: noted, watch: s.Watch, fault: s.Fault, damaged: hooks.Fatal}
		if cfg.WrapVotes != nil {
			s.Stable.StableStore = cfg.WrapVotes(s.votes)
		}
		return s.Stable.verify()
	})
}

func (s *Directory) openLog(cfg *Config, hooks Hooks, hlog hclog.Logger) error {
	path, other, otherStore := filepath.Join(s.dir, walDir), filepath.Join(s.dir, BoltFile), Bolt
	if cfg.LogStore == Bolt {
		path, other, otherStore = other, path, WAL
	}
	if _, err := os.Stat(other); err == nil {
		return fmt.Errorf("the log of %s uses the %s store: start the node with that --log-store", s.dir, otherStore)
	}
	if err := mustExist(path, s.ID.Bootstrapped); err != nil {
		return err
	}
	mark, err := OpenLogMark(filepath.Join(s.dir, MarkFile))
	if err != nil {
		return err
	}
	s.Log = &checkedLog{
		Path: path, log: cfg.Logger, mark: mark, watch: s.Watch, fault: s.Fault, fsync: hooks.Fsync,
		leads: hooks.Leads, room: hooks.Room, applied: hooks.Applied, needed: hooks.NeedsEntries, Late: &lateFlush{fault: s.Fault},
		inMemory: hooks.InMemory, renew: s.Snapshots.renew,
	}
	return sheltered(path, func() (err error) {
		if cfg.LogStore == Bolt {
			if err := renewBolt(path, anyValue); err != nil {
				return err
			}
			s.Log.bolt, err = openBoltLog(path)
			s.Log.LogStore = s.Log.bolt
		} else {
			tuning := cfg.Tuning
			s.segments = &pinnedFS{VFS: tuning.Files, home: s.home, checkPlace: s.CheckPlace}
			tuning.Files = s.segments
			s.Log.wal, err = openWAL(path, tuning, s.Log.Late, mark, s.snapshotIndex(), hlog)
			s.Log.LogStore = s.Log.wal
		}
		if err != nil {
			s.Log.LogStore = nil
			return asDamage(path, "it cannot be opened", err)
		}
		if cfg.WrapLog != nil {
			s.Log.LogStore = cfg.WrapLog(s.Log.LogStore)
		}
		newest := s.Newest
		if newest == nil {
			newest = new(raft.SnapshotMeta)
		}
		if err := s.Log.verify(newest); err != nil {
			return err
		}
		s.Snapshots.made = s.Log.Replaced
		s.Cache = NewCache(s.Log, cfg.Memory)
		s.Held, err = s.Cache.LastIndex()
		return err
	})
}

func openBolt(path string) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: boltOptions()})
}

func openWAL(path string, t Tuning, late *lateFlush, mark *logMark, covered uint64, hlog hclog.Logger) (*stagingWAL, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	files := &lateFS{VFS: t.Files, late: late, log: hlog}
	filer := segment.NewFiler(path, files)
	list := &segmentList{path: filepath.Join(path, metadb.FileName), filer: filer, tail: tailKeeper{path, files, mark, covered}, late: late}
	staged, lost := new(stagedEntries), &lostSegments{dir: path, covered: covered}
	w, err := wal.Open(path, wal.WithSegmentSize(t.Segment), wal.WithLogger(hlog.Named("wal")), wal.WithSegmentFiler(segmentFiler{filer, files, staged, lost}), wal.WithMetaStore(list))
	if err != nil {
		list.Close()
		return nil, err
	}
	return &stagingWAL{w, staged, list, lost.last}, nil
}

// asDamage classifies an error from reading a file. It returns a DiskError if the disk failed,
// and a DamagedError otherwise.
func asDamage(path, what string, err error) error {
	damaged, failing := DamagedError{}, DiskError{}
	switch {
	case errors.As(err, &damaged) || errors.As(err, &failing):
		return err
	case fromDisk(err):
		return DiskError{path, false, err}
	}
	return DamagedError{path, what, err}
}

// mustExist returns an error if the file is missing, but only if the "must" argument is true.
func mustExist(path string, must bool) error {
	if _, err := os.Stat(path); err != nil && must {
		return asDamage(path, "it is missing", err)
	}
	return nil
}

// sheltered calls f, which reads a file through a library that may crash on damaged data. If f panics or
// reads past the end of a memory-mapped file, sheltered returns a DamagedError, or a DiskError if the disk
// itself fails.
func sheltered(path string, f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			if err = readThrough(path); !fromDisk(err) {
				err = fmt.Errorf("%v", r)
			}
			err = asDamage(path, "it cannot be read", err)
		}
	}()
	return f()
}

// openSnapshots opens the snapshot store and verifies the checksum of the newest snapshot. Without this
// check, Raft would silently fall back to an older snapshot if the newest is damaged.
func (s *Directory) openSnapshots(hlog hclog.Logger) (err error) {
	if s.Snapshots, err = newSnapshotStore(s.dir, hlog.Named("snapshots")); err != nil {
		return err
	}
	dir := s.Snapshots.Dir
	// Fsync the directory, because the previous process may have been killed after it renamed a snapshot but
	// before it fsynced the directory.
	if err := durable.SyncDir(dir); err != nil {
		return err
	}
	unfinished, err := filepath.Glob(filepath.Join(dir, "*.tmp"))
	if err != nil {
		return err
	}
	for _, path := range unfinished {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	var bare []string // snapshots without a metadata file
	var damage error
	metas, err := readSnapshots(dir, func(name string, err error) {
		if errors.Is(err, os.ErrNotExist) {
			bare = append(bare, name)
		} else {
			damage = err
		}
	})
	if err = cmp.Or(damage, err); err != nil {
		return err
	}
	if len(metas) > 0 {
		s.Newest = metas[0]
	}
	for _, name := range bare {
		if err := s.forgetSnapshot(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	if s.Newest == nil {
		return nil
	}
	_, r, err := s.Snapshots.Open(s.Newest.ID)
	if err != nil {
		return asDamage(s.NewestPath(), "it fails its checksum", err)
	}
	if err := r.Close(); err != nil {
		return err
	}
	s.Snapshots.verified.Store(&s.Newest.ID)
	for _, m := range metas { // Add checksums to metadata that has none.
		if err := sealJSONFile(filepath.Join(dir, m.ID, snapshotMetaFile)); err != nil && !IsNoSpace(err) {
			return err
		}
	}
	return nil
}

// forgetSnapshot handles a snapshot that has no metadata. If a newer snapshot exists, a power failure must
// have interrupted the removal of the old snapshot, so forgetSnapshot removes its remains. Otherwise
// forgetSnapshot reports damage.
func (s *Directory) forgetSnapshot(path string) error {
	var term, index uint64
	if _, err := fmt.Sscanf(filepath.Base(path), "%d-%d-", &term, &index); err != nil || index >= s.snapshotIndex() {
		return DamagedError{filepath.Join(path, snapshotMetaFile), "it is missing", nil}
	}
	return os.RemoveAll(path)
}

func (s *Directory) snapshotIndex() uint64 {
	if s.Newest == nil {
		return 0
	}
	return s.Newest.Index
}

// NewestPath returns the path of the newest snapshot's state file.
func (s *Directory) NewestPath() string {
	if s.Newest == nil {
		return filepath.Join(s.dir, SnapshotsDir)
	}
	return StatePath(filepath.Join(s.dir, SnapshotsDir), s.Newest.ID)
}

// HasState reports whether the directory held a log entry or a snapshot when it was opened.
func (s *Directory) HasState() bool { return s.Held > 0 || s.Newest != nil }

// LastIndexAtOpen is the last index of the log or the newest snapshot when the directory was opened.
func (s *Directory) LastIndexAtOpen() uint64 { return max(s.Held, s.snapshotIndex()) }

// Bootstrap starts a new cluster's log by writing the first entry, which is the same on all initial
// members. Raft's BootstrapCluster also writes the term and then the entry, but it refuses to run again if
// the power fails between the two writes. Bootstrap can be called again in that case.
func (s *Directory) Bootstrap(c raft.Configuration) error {
	if term, err := s.Stable.GetUint64([]byte(CurrentTerm)); err != nil || term == 0 {
		if err := s.Stable.SetUint64([]byte(CurrentTerm), 1); err != nil {
			return err
		}
	}
	return s.Cache.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)})
}

// probe tests the disk by writing to the lock file, whose content is not used.
func (s *Directory) probe(write func(*os.File) error) {
	lock := s.lock.Load()
	if err := write(lock); err != nil && !IsNoSpace(err) && !errors.Is(err, os.ErrClosed) {
		s.Fault.hold(DiskError{lock.Name(), true, err})
	}
}

// writeThrough writes to a file and fsyncs it.
func writeThrough(f *os.File) error {
	if _, err := f.WriteAt([]byte(time.Now().Format(time.RFC3339)), 0); err != nil {
		return err
	}
	return f.Sync()
}

// Close releases everything that was opened.
func (s *Directory) Close() {
	if s.Log != nil {
		s.Log.Late.Close()
		if s.Log.LogStore != nil {
			s.Log.LogStore.Close()
		}
		s.Log.mark.Close()
	}
	if s.votes != nil {
		s.votes.Close()
		s.Stable.mark.Close()
	}
	if lock := s.lock.Load(); lock != nil {
		s.home.Release()
		lock.Close()
	}
}

// LogClose logs an error from closing a resource, if there is one.
func LogClose(log *slog.Logger, what string, err error) {
	if err != nil {
		log.Warn("closing "+what, "error", err)
	}
}
