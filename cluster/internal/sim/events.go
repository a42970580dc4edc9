package sim

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// event is something that happens at a node, and that a [Schedule], the script of a simulated run, can
// wait for.
type event string

const (
	eventAck      event = "ack"      // A client of the node has received the acknowledgement of a send.
	eventWrite    event = "write"    // The node has written to its log, and the fsync begins.
	eventFsync    event = "fsync"    // The fsync has completed, and no other node knows yet.
	eventVote     event = "vote"     // The node has stored a vote, for itself or another.
	eventTerm     event = "term"     // The node has stored the first entry of a leader's term.
	eventConfig   event = "config"   // The node has stored a configuration entry.
	eventSnapshot event = "snapshot" // The node has restored a snapshot from the leader.
	eventTruncate event = "truncate" // The node has removed the end of its log.
	eventCompact  event = "compact"  // The node has removed the beginning of its log.
	eventBallot   event = "ballot"   // The node has stored a term, or the first half of a vote.
	eventSeal     event = "seal"     // The node has written the end of a log file, but not fsynced it.
	eventRotate   event = "rotate"   // The node is about to create a log file, or has just done so.
	eventTrim     event = "trim"     // The node is about to remove entries from either end of its log.
	eventPersist  event = "persist"  // The node is about to write a snapshot of its own, or has just done so.
	eventInstall  event = "install"  // The node has stored a snapshot from the leader, but not restored it.
	eventSpill    event = "spill"    // The node has written payloads from memory to a file, and an fsync begins.
	eventRepair   event = "repair"   // Likewise for payloads from another node or from its log.
	eventRewrite  event = "rewrite"  // Likewise for payloads that a compaction copies.
)

var events = []event{
	eventAck, eventWrite, eventFsync, eventVote, eventTerm, eventConfig, eventSnapshot, eventTruncate, eventCompact,
	eventBallot, eventSeal, eventRotate, eventTrim, eventPersist, eventInstall, eventSpill, eventRepair, eventRewrite,
}

// trigger is the event that the schedule is waiting for.
type trigger struct {
	event    event
	machines []*machine
	fired    chan *machine
}

// emit reports an event. If the test's schedule is waiting for that event, emit wakes the schedule and
// sleeps for a nanosecond. Virtual time advances only when all goroutines are blocked, so the schedule
// runs its next steps before emit returns. Any fault that those steps inject therefore occurs exactly at
// the event.
func (p *process) emit(e event) {
	r := p.machine.run
	t := r.trigger.Load()
	if t != nil && t.event == e && slices.Contains(t.machines, p.machine) && p.alive() && r.trigger.CompareAndSwap(t, nil) {
		t.fired <- p.machine
		time.Sleep(time.Nanosecond)
	}
}

// emitAround emits an event either now, or when the returned function is called.
func (p *process) emitAround(e event) (after func()) {
	if p.machine.run.dice.oneIn(2) {
		p.emit(e)
		return func() {}
	}
	return func() { p.emit(e) }
}

// await waits until the event happens at one of the machines, and returns that machine. It returns nil
// after the timeout.
func await(slot *atomic.Pointer[trigger], e event, machines []*machine, timeout time.Duration) *machine {
	t := &trigger{e, machines, make(chan *machine, 1)}
	slot.Store(t)
	defer slot.Store(nil)
	select {
	case m := <-t.fired:
		return m
	case <-time.After(timeout):
		return nil
	}
}

// observedLog wraps a log store and emits its events. It also serializes callers with a [gate], so that no
// caller blocks on the mutex that the WAL holds during an fsync. Blocking on a mutex would stop virtual
// time.
type observedLog struct {
	storage.LogStore
	process *process
	writing gate
	last    position // the last entry that this process has appended
}

func (l *observedLog) StoreLogs(entries []*raft.Log) error {
	store := l.LogStore.StoreLogs
	if l.process.machine.run.Bolt {
		store = l.storeInBolt
	}
	l.writing.enter()
	time.Sleep(time.Nanosecond) // The WAL holds its mutex during eventRotate.
	p, last := l.process, entries[len(entries)-1]
	if p.alive() {
		p.machine.run.consensus.appending(p.machine.name, l.termAt(entries[0].Index-1), entries)
	}
	err := store(entries)
	if err == nil && p.alive() {
		l.last = position{last.Index, last.Term}
		p.machine.run.consensus.appended(p.machine.name, last)
	}
	l.writing.leave()
	if err != nil {
		return err
	}
	for _, e := range entries {
		if p.alive() {
			p.machine.run.ledger.stored(p.machine.name, e.Index, messagesIn(e.Data))
			p.machine.lastLogged.Store(e.Index)
		}
		switch e.Type {
		case raft.LogConfiguration:
			l.process.emit(eventConfig)
		case raft.LogNoop:
			l.process.emit(eventTerm)
		}
	}
	return nil
}

// termAt returns the term of an entry, or 0 if the log does not have it.
func (l *observedLog) termAt(index uint64) uint64 {
	var e raft.Log
	if first, _ := l.FirstIndex(); first == 0 || index < first {
		return 0
	} else if index == l.last.index {
		return l.last.term
	}
	_ = l.GetLog(index, &e) // An error leaves the term at 0.
	return e.Term
}

// snapshotIndex returns the index of the newest complete snapshot, or 0.
func (p *process) snapshotIndex() (newest uint64) {
	snapshots, _ := os.ReadDir(filepath.Join(p.dir, storage.SnapshotsDir)) // A new machine has no such directory.
	for _, s := range snapshots {
		var term, index uint64
		if _, err := fmt.Sscanf(s.Name(), "%d-%d-", &term, &index); err == nil && !strings.HasSuffix(s.Name(), ".tmp") {
			newest = max(newest, index)
		}
	}
	return newest
}

// storeInBolt simulates disk delays and faults for a Bolt log, because Bolt does not access its file
// through [disk]. Bolt's writes are atomic, so no torn write is simulated.
func (l *observedLog) storeInBolt(entries []*raft.Log) error {
	p := l.process
	if p.machine.conditions().noSpace {
		return syscall.ENOSPC
	}
	p.emit(eventWrite)
	p.awaitDisk()
	if err := l.LogStore.StoreLogs(entries); err != nil || !p.alive() {
		return err
	}
	for _, e := range entries {
		p.machine.run.ledger.fsynced(p.machine.name, messagesIn(e.Data))
	}
	p.emit(eventFsync)
	return nil
}

func (l *observedLog) DeleteRange(first, last uint64) error {
	if p := l.process; p.alive() {
		if end, _ := l.LastIndex(); last >= end {
			p.machine.lastLogged.Store(first - 1)
		}
		p.machine.run.ledger.removed(p.machine.name, first, last)
		var e raft.Log
		for i := max(first, p.snapshotIndex()+1); i <= last && l.GetLog(i, &e) == nil; i++ {
			p.machine.run.consensus.removing(p.machine.name, &e)
		}
	}
	l.process.emit(eventTrim)
	l.writing.enter()
	defer l.writing.leave()
	l.process.disk.awaitIdle()
	e := eventCompact
	if end, _ := l.LastIndex(); last >= end {
		e = eventTruncate
	}
	defer l.process.emit(e)
	return l.LogStore.DeleteRange(first, last)
}

func (l *observedLog) Close() error {
	l.writing.enter()
	defer l.writing.leave()
	l.process.disk.awaitIdle()
	return l.LogStore.Close()
}

// observedFiles wraps the file system of the log, and emits the events of its files.
type observedFiles struct {
	types.VFS
	process *process
}

func (f observedFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	defer f.process.disk.occupy()()
	defer f.process.emitAround(eventRotate)()
	file, err := f.VFS.Create(dir, name, size)
	return observedFile{file, f.process}, err
}

type observedFile struct {
	types.WritableFile
	process *process
}

func (f observedFile) WriteAt(b []byte, offset int64) (int, error) {
	if offset+int64(len(b)) > segmentBytes {
		defer f.process.emit(eventSeal)
	}
	return f.WritableFile.WriteAt(b, offset)
}

// observedVotes wraps the store of votes. It charges each value the two fsyncs of a Bolt transaction, and
// emits its events.
type observedVotes struct {
	raft.StableStore
	process *process
}

func (v observedVotes) Set(key, value []byte) error {
	v.process.awaitDisk()
	v.process.awaitDisk()
	if err := v.StableStore.Set(key, value); err != nil || !v.process.alive() {
		return err
	}
	m, e := v.process.machine, eventBallot
	switch value = value[:len(value)-crc32.Size]; string(key) {
	case storage.CurrentTerm:
		m.run.consensus.storedTerm(m.name, binary.BigEndian.Uint64(value))
	case "LastVoteTerm":
		m.run.consensus.storedVoteTerm(m.name, binary.BigEndian.Uint64(value))
	default:
		m.run.consensus.storedCandidate(m.name, member.ID(value).Node())
		e = eventVote
	}
	v.process.emit(e)
	return nil
}

// observedFSM wraps the state machine. It delays applying each entry if the simulated machine is set to be
// slow, has each entry and state checked, and emits the events of snapshots.
type observedFSM struct {
	raft.ConfigurationStore
	process  *process
	restores int
	applied  uint64 // the last entry since the start or the last restore
}

// maxRestores is how many snapshots a process may install before the run fails. The limit ends an endless
// loop of snapshots early, because on a fast network one simulated minute of such a loop takes a long real
// time.
const maxRestores = 200

func (f *observedFSM) Apply(entry *raft.Log) any {
	p, m := f.process, f.process.machine
	c := m.conditions()
	p.sleep(c.apply, c.healed)
	p.applying.Store(entry)
	defer p.applying.Store(nil)
	result := f.ConfigurationStore.Apply(entry)
	if !p.alive() { // A leader may have crashed before its fsync, and then the entry is not committed.
		return result
	}
	m.run.consensus.applying(m.name, f.applied, entry)
	if f.applied = entry.Index; m.run.reference.ended.Load() {
		return result
	}
	if hash := m.run.replay(entry); m.running() == p {
		if s := p.Status(); s.AppliedIndex == entry.Index && s.Hash != hash {
			m.run.violate(ruleStates, "the state of %s at index %d does not follow from the log", m.name, entry.Index)
		}
	}
	return result
}

func (f *observedFSM) Snapshot() (raft.FSMSnapshot, error) {
	s, err := f.ConfigurationStore.Snapshot()
	return observedSnapshot{s, f.process}, err
}

type observedSnapshot struct {
	raft.FSMSnapshot
	process *process
}

func (s observedSnapshot) Persist(sink raft.SnapshotSink) error {
	defer s.process.emitAround(eventPersist)()
	return s.FSMSnapshot.Persist(sink)
}

func (f *observedFSM) Restore(from io.ReadCloser) error {
	if f.restores++; f.restores > maxRestores {
		f.process.machine.run.violate(ruleProgress, "%s has installed %d snapshots", f.process.machine.name, f.restores)
	}
	f.applied = 0
	f.process.emit(eventInstall)
	defer f.process.emit(eventSnapshot)
	return f.ConfigurationStore.Restore(from)
}
