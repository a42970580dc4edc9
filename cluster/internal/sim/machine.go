package sim

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/internal/seam"
	"github.com/spoolraft/spoolraft/cluster/internal/simnet"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/internal/disk/vfs"
)

// A simulated node uses the production timeouts. Only these sizes are smaller than in production, so that
// a run takes snapshots and starts new log files within seconds.
const (
	snapshotBytes = 16 << 10
	segmentBytes  = 64 << 10
)

// A node may take shutdownTimeout to stop. If its disk is slower than [maxFsync], it also gets the time for
// shutdownFsyncs fsyncs, because Raft finishes an election before it stops, and storing the term and the vote takes six.
const (
	shutdownTimeout = time.Minute
	shutdownFsyncs  = 6
)

// role is a machine's part in the cluster. A recovery check ([run.check]) heals all faults and waits for
// the cluster to recover. After each such check, every machine is a voter or has no data directory.
type role int

const (
	spare     role = iota // The machine has no data directory.
	voter                 // The machine was a voter at the last recovery check.
	joining               // The machine has started on an empty directory.
	replacing             // The machine was a voter, and has lost its directory.
	leaving               // The machine was a voter, and an operator has asked to remove it.
)

// conditions are the lasting faults of a machine.
type conditions struct {
	fsync, apply time.Duration // extra delay for each fsync and each applied entry
	clock        time.Duration // how far the wall clock is ahead
	noSpace      bool          // Writes to the log fail.
	looksFull    bool          // The file system reports no free space.
	losesLarge   bool          // The large requests of clients do not arrive.
	fsyncError   error         // Fsyncs of the log fail with this error.

	healed chan struct{} // closed when the faults end, which also ends the delays in progress
}

// machine is a simulated server. It has a data directory and runs one node process at a time.
type machine struct {
	run  *run
	name string
	role role

	heldDown bool // The machine must not start.
	damaged  bool // The simulation has damaged a payload in the machine's data directory.
	dir      string
	unsynced []*write     // the writes that the last process left in the page cache
	payloads payloadCache // likewise for the payload files
	last     *process     // the most recent process, which may have ended

	astray bool     // The data belongs to another cluster than the one that the rules follow.
	stray  *process // the process that runs on such data, or nil

	current    atomic.Pointer[process] // the process that clients can reach
	faults     atomic.Pointer[conditions]
	lastLogged atomic.Uint64 // the index of the last log entry that the machine wrote
	diskFailed atomic.Bool   // The disk has had a fault since the last recovery check.
}

func (m *machine) conditions() conditions { return *m.faults.Load() }

func (m *machine) heal() {
	if ended := m.faults.Swap(&conditions{healed: make(chan struct{})}); ended != nil {
		close(ended.healed)
	}
}

func (m *machine) injectFault(change func(*conditions)) {
	c := m.conditions()
	change(&c)
	m.faults.Store(&c)
	m.run.slowed = m.run.slowed || c.fsync > 0 || c.apply > 0
	if c.looksFull {
		m.run.reference.scarce.Store(true)
	}
	if c.clock != 0 {
		m.run.reference.skewed.Store(true)
	}
	if c.noSpace || c.fsync > 0 || c.fsyncError != nil {
		m.diskFailed.Store(true)
	}
}

// running returns the machine's process, or nil.
func (m *machine) running() *process {
	if p := m.current.Load(); p != nil && p.alive() {
		return p
	}
	return nil
}

// process is one run of a node, from its start until it exits or crashes.
type process struct {
	*cluster.Node
	machine  *machine
	host     *simnet.Host
	disk     *disk
	payloads *payloadDisk
	dir      string

	onSmallDisk bool
	accounts    func() map[string]int
	applying    atomic.Pointer[raft.Log]

	ended   chan struct{}
	endOnce sync.Once
}

func (p *process) alive() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// end cuts the process off from the network and its clients.
func (p *process) end(powerLoss bool) {
	p.host.End(powerLoss)
	p.endOnce.Do(func() { close(p.ended) })
}

// sleep waits for d. It returns early if healed is closed. It also returns early if the process ends, so
// that the cleanup of the process is not delayed.
func (p *process) sleep(d time.Duration, healed <-chan struct{}) {
	if d <= 0 {
		return
	}
	select {
	case <-time.After(d):
	case <-healed:
	case <-p.ended:
	}
}

// awaitDisk sleeps for the simulated duration of an fsync.
func (p *process) awaitDisk() {
	r, c := p.machine.run, p.machine.conditions()
	p.sleep(c.fsync, c.healed)
	p.sleep(r.Fsync/2+r.dice.upTo(r.Fsync), nil)
}

// Write implements io.Writer for the node's log output. It discards lines after the process has ended.
func (p *process) Write(line []byte) (int, error) {
	if !p.alive() {
		return len(line), nil
	}
	return p.machine.run.logFile.Write(line)
}

// start starts a node process. It does nothing if a process is running, or if the machine is a spare or is
// held down.
func (m *machine) start() {
	if m.role == spare || m.heldDown || m.running() != nil {
		return
	}
	if m.astray {
		m.startAstray()
		return
	}
	m.crash(false) // Clean up the last process, which may have exited by itself.
	if m.last != nil {
		m.last.host.Reboot()
	}
	p := &process{machine: m, dir: m.dir, host: m.run.net.Host(m.name), onSmallDisk: m.run.small == m, ended: make(chan struct{})}
	p.disk = &disk{process: p, busy: newGate(), unsynced: m.unsynced}
	p.payloads = &payloadDisk{process: p, unsynced: m.payloads}
	var err error
	p.Node, err = cluster.Start(seam.With(context.Background(), p.hooks()), p.config())
	m.last, m.unsynced, m.payloads = p, p.disk.pageCache(), p.payloads.pageCache()
	if err != nil {
		p.end(false)
		m.checkExit(err, "does not start")
		return
	}
	status := p.Status()
	m.run.consensus.started(m.name, status.Term, status.LastIndex)
	m.current.Store(p)
	go func() {
		select {
		case err := <-p.Failed():
			if p.alive() {
				p.end(false)
				m.checkExit(err, "has exited")
			}
		case <-p.ended:
		}
	}()
}

// checkExit reports a violation unless the node exited for one of these reasons:
//   - An operator asked to remove the node.
//   - The node received a snapshot that Raft can load only at startup.
//   - The node's disk had a fault, and the error says to start the node again.
func (m *machine) checkExit(err error, what string) {
	m.run.log.Info(m.name+" "+what, "error", err)
	_, retired := errors.AsType[storage.Retirement](err)
	removed := errors.Is(err, storage.ErrRemoved) && !retired && m.run.removalAsked(m)
	disk := m.diskFailed.Load() && strings.Contains(err.Error(), "start the node again")
	if !removed && !disk && !errors.Is(err, storage.ErrStaleLog) {
		m.run.violate(ruleRestart, "%s %s: %v", m.name, what, err)
	}
}

func (p *process) config() cluster.Config {
	m, r := p.machine, p.machine.run
	c := cluster.Config{
		NodeID: m.name, DataDir: m.dir, PeerListen: m.name + ":7000", Network: distantHost{p.host, m}, Discovery: r.hub.Service(),
		Expect: r.Voters, SnapshotBytes: snapshotBytes, SegmentBytes: segmentBytes,
		Clock: func() time.Time { return time.Now().Add(m.conditions().clock) },
		// A node learns the notes of the peers that it can reach, so [run.linked] counts the notes to check
		// the connections.
		Note:   func() string { return m.name },
		Logger: slog.New(slog.NewTextHandler(p, nil)).With("node", m.name),
	}
	if r.checks > 0 {
		c.Expect = maxMachines // A bootstrap now needs all machines as initial members, so that a node that starts later does not bootstrap a cluster of its own.
	}
	if r.Bolt {
		c.LogStore = storage.Bolt
	}
	if r.Spill > 0 {
		c.Memory = budget.New(8*r.Spill, func() int64 { return 0 }) // A node keeps payloads in an eighth of its memory, so it moves those beyond r.Spill bytes to disk.
	}
	return c
}

func (p *process) hooks() *seam.Hooks {
	return &seam.Hooks{
		Storage: func(t *storage.Tuning) {
			p.disk.VFS, t.Files = t.Files, observedFiles{p.disk, p}
			t.WrapPayloads = func(files vfs.FS) vfs.FS { p.payloads.FS = files; return p.payloads }
			t.WrapLog = func(l storage.LogStore) storage.LogStore {
				return &observedLog{LogStore: l, process: p, writing: newGate()}
			}
			t.WrapVotes = func(s raft.StableStore) raft.StableStore { return observedVotes{s, p} }
			t.OnEvict = p.disk.evict
			t.ProbeDisk = func(*os.File) error { p.awaitDisk(); return nil }
		},
		DiskSpace: p.diskSpace,
		Accounts:  func(read func() map[string]int) { p.accounts = read },
		WrapFSM: func(f raft.ConfigurationStore) raft.ConfigurationStore {
			return &observedFSM{ConfigurationStore: f, process: p}
		},
	}
}

// stop shuts the process down gracefully.
func (m *machine) stop() {
	if p := m.running(); p != nil {
		if err := p.shutdown(); err != nil {
			m.run.violate(ruleRestart, "%s does not stop: %v", m.name, err)
		}
	}
	m.crash(false)
}

func (p *process) shutdown() error {
	timeout := shutdownTimeout
	if fsync := p.machine.conditions().fsync; fsync > maxFsync {
		timeout += shutdownFsyncs * fsync
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return p.Shutdown(ctx)
}

// crash ends the process at once. If powerLoss is true, it also discards the writes that were not
// fsynced. Goroutines cannot be killed, so crash cuts the old node off and lets it shut down in the
// background. The machine continues with a copy of its data directory.
func (m *machine) crash(powerLoss bool) {
	m.stopAstray()
	if p := m.current.Load(); p != nil {
		synctest.Wait()
		p.replayApplied()
		old := m.dir
		m.unsynced, m.payloads = p.disk.pageCache(), p.payloads.pageCache()
		m.moveDir()
		m.current.Store(nil)
		p.end(powerLoss)
		go func() {
			if p.shutdown() == nil {
				_ = os.RemoveAll(old) // Ignore the error, because the run's whole directory is removed later anyway.
			}
		}()
	}
	if powerLoss && m.last != nil {
		m.last.host.End(true)
		survivors, err := losePower(filepath.Join(m.dir, "log"), m.unsynced, m.run.dice)
		m.run.must(err)
		m.run.ledger.fsynced(m.name, survivors)
		m.run.must(m.payloads.losePower(filepath.Join(m.dir, storage.BacklogDir), m.run.dice))
		m.unsynced, m.payloads = nil, payloadCache{}
	}
}

// wipe gives the machine an empty data directory and a new role.
func (m *machine) wipe(r role) {
	m.crash(false)
	m.dir = m.run.newDir(m.name)
	m.forget(r)
}

// forget records that the machine has no data, and gives it a new role.
func (m *machine) forget(r role) {
	m.unsynced, m.payloads, m.damaged, m.astray = nil, payloadCache{}, false, false
	m.become(r)
	m.run.ledger.wiped(m.name)
	m.run.consensus.wiped(m.name)
}

func (m *machine) become(r role) {
	m.role = r
	m.run.consensus.expectVoters(m.run.count(voter))
	m.run.ledger.expectVoters(m.run.count(voter))
}

// copyDir copies a directory. It skips files that disappear during the copy, because cleanups run by Go's
// garbage collector delete payload files even while the nodes are paused.
func copyDir(to, from string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("copy %s: %w", from, err)
		}
		if entry.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		data, err := os.ReadFile(filepath.Join(from, name))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, name), data, 0o600)
	})
}
