package backlog

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/vfs"
)

// watchedDisk counts fsyncs, and knows which files have writes that none has covered.
type watchedDisk struct {
	vfs.FS
	mu     sync.Mutex
	dirty  map[string]bool
	fsyncs int
	onSync func() error
}

func watch(s *Store) *watchedDisk {
	d := &watchedDisk{dirty: make(map[string]bool), onSync: func() error { return nil }}
	s.WrapFiles(func(fs vfs.FS) vfs.FS { d.FS = fs; return d })
	return d
}

func (d *watchedDisk) OpenWriter(path string, flags int) (vfs.File, error) {
	f, err := d.FS.OpenWriter(path, flags)
	if err != nil {
		return nil, err
	}
	return watchedFile{f, d}, nil
}

type watchedFile struct {
	vfs.File
	*watchedDisk
}

func (f watchedFile) WriteAt(b []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dirty[f.Name()] = true
	return f.File.WriteAt(b, at)
}

func (f watchedFile) Sync() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.onSync()
	if f.fsyncs++; err == nil {
		delete(f.dirty, f.Name())
	}
	return err
}

// The log has the payloads in the order of their sends, but their files are planned queue by queue.
func TestCopyingFromTheLogFsyncsEachFileOnce(t *testing.T) {
	s := open(t)
	disk, in := watch(s), s.NewIntake(fsm.New().Image())
	files := make([]*file, maxCarryFiles+8)
	var batches []fsm.Batch
	var planned []*fsm.Placed
	for i := range 10 * len(files) {
		text := fmt.Sprint("text ", i)
		id := identify(int64(i+1), []byte(text))
		p := &fsm.Placed{Bytes: id.Bytes, Sum: id.Sum}
		files[i%len(files)] = in.plan(files[i%len(files)], p)
		in.fromLog.want(id.BornMs, p)
		batches, planned = append(batches, sends(id.BornMs, text)), append(planned, p)
	}
	if err := errors.Join(in.ReadLog(logOf(1, batches)), in.Finish()); err != nil || disk.fsyncs != len(files) || len(disk.dirty) > 0 {
		t.Errorf("%d files took %d fsyncs, and %d are not durable: %v", len(files), disk.fsyncs, len(disk.dirty), err)
	}
	for _, p := range planned {
		if _, err := new(fsm.PlaceReader).Check(p); err != nil {
			t.Fatal(err)
		}
	}
}

// A repair that cannot complete a file leaves what it has fetched in the page cache.
func TestTheLogOutlastsARepairThatIsNotDurable(t *testing.T) {
	for _, occasion := range []string{"cut", "install"} {
		s := open(t)
		m, log := spilled(t, s, fsm.LastVersion, "first", "second")
		log.Last = log.First
		peer, _ := spilled(t, open(t), fsm.LastVersion)
		peer.Apply(peer.AppliedIndex()+1, sends(peer.NowMs()+1000, "first"))
		f, disk, from := damage(t, m, 0), watch(s), &source{image: peer.Image(), without: Unavailable}
		from.requests.Store(math.MaxInt64)
		if err := os.Remove(f.path); err != nil {
			t.Fatal(err)
		}
		r := &Repairer{Store: s, Peers: from, Counters: new(Counters), Log: slog.New(slog.DiscardHandler)}
		r.repair(t.Context(), f, m.Image().Stored())
		disk.onSync = func() error { return os.ErrInvalid }
		if !log.Needed(m.Image(), func() {}) {
			t.Error("the log may be cut although the file cannot be fsynced")
		}
		disk.onSync = func() error { return nil }
		if occasion == "install" {
			install(t, s, m, log, peer)
		} else if log.Needed(m.Image(), func() {}) {
			t.Error("the log is needed although the file has its payload")
		}
		if len(disk.dirty) > 0 {
			t.Errorf("%s: the only copy is in the page cache", occasion)
		}
	}
}
