package sim

import (
	"io"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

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
)

var events = []event{eventAck, eventWrite, eventFsync, eventVote, eventTerm, eventConfig, eventSnapshot, eventTruncate, eventCompact}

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
}

func (l *observedLog) StoreLogs(entries []*raft.Log) error {
	store := l.LogStore.StoreLogs
	if l.process.machine.run.Bolt {
		store = l.storeInBolt
	}
	l.writing.enter()
	err := store(entries)
	l.writing.leave()
	if err != nil {
		return err
	}
	for _, e := range entries {
		if p := l.process; p.alive() {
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
	}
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

// observedVotes wraps the store of votes. It charges each value the two fsyncs of a Bolt transaction, and
// emits eventVote.
type observedVotes struct {
	raft.StableStore
	process *process
}

func (v observedVotes) Set(key, value []byte) error {
	v.process.awaitDisk()
	v.process.awaitDisk()
	if string(key) == "LastVoteCand" {
		defer v.process.emit(eventVote)
	}
	return v.StableStore.Set(key, value)
}

// observedFSM wraps the state machine. It delays applying each entry if the simulated machine is set to be
// slow, and emits eventSnapshot after each restore.
type observedFSM struct {
	raft.ConfigurationStore
	process  *process
	restores int
}

// maxRestores is how many snapshots a process may install before the run fails. The limit ends an endless
// loop of snapshots early, because on a fast network one simulated minute of such a loop takes a long real
// time.
const maxRestores = 200

func (f *observedFSM) Apply(entry *raft.Log) any {
	c := f.process.machine.conditions()
	f.process.sleep(c.apply, c.healed)
	return f.ConfigurationStore.Apply(entry)
}

func (f *observedFSM) Restore(from io.ReadCloser) error {
	if f.restores++; f.restores > maxRestores {
		f.process.machine.run.violate(ruleProgress, "%s has installed %d snapshots", f.process.machine.name, f.restores)
	}
	defer f.process.emit(eventSnapshot)
	return f.ConfigurationStore.Restore(from)
}
