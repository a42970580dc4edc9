package replica

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// receivingStore is the snapshot store that Raft uses. A stored snapshot can refer to message payloads in
// separate payload files instead of containing them. receivingStore rewrites a snapshot from the leader so
// that it refers to this node's payload files. No payload is then on the disk twice.
type receivingStore struct {
	raft.SnapshotStore
	replica *Replica
	log     StoredLog
	failed  func()
}

// ReceiveInto wraps a snapshot store so that the replica can process the snapshots that arrive from the
// leader. Raft must use the returned store. If such a snapshot omits payloads, the replica looks for them
// in log, this node's Raft log. It calls failed for each such snapshot that it cannot store.
func (r *Replica) ReceiveInto(snapshots raft.SnapshotStore, log StoredLog, failed func()) raft.SnapshotStore {
	return receivingStore{snapshots, r, log, failed}
}

// Create implements raft.SnapshotStore. After a failure it returns a sink that accepts writes and reports
// the error only from Close. A node with a full disk can then still read the leader's snapshot, and learn from the
// snapshot which of its own payloads are no longer needed.
func (s receivingStore) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, configurationIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	r := &receivingSink{store: s, index: index}
	sink, err := s.SnapshotStore.Create(version, index, term, c, configurationIndex, t)
	if r.to.err = err; err == nil {
		r.to.sink = sink.(*storage.SnapshotSink)
	}
	return r, nil
}

// receivingSink stores a snapshot from the leader, and rewrites it on the way so that it refers to this
// node's payload files. This node's own snapshots are not rewritten.
type receivingSink struct {
	store receivingStore
	index uint64
	to    deferringSink

	// intake decides where in this node's files each payload is stored. It is nil before the first write and
	// after the snapshot transfer has ended.
	intake *backlog.Intake
	pipe   *io.PipeWriter
	done   chan error
}

// deferringSink records a sink's first error instead of returning it, and discards all later
// writes.
type deferringSink struct {
	sink *storage.SnapshotSink // nil if it could not be created
	err  error
}

func (p *deferringSink) Write(b []byte) (int, error) {
	if p.err == nil {
		_, p.err = p.sink.Write(b)
	}
	return len(b), nil
}

// ID implements raft.SnapshotSink.
func (s *receivingSink) ID() string {
	if s.to.sink == nil {
		return ""
	}
	return s.to.sink.ID()
}

func (s *receivingSink) Write(b []byte) (int, error) {
	if s.intake == nil {
		have := s.store.replica.cfg.Payloads.Image(s.store.replica.Shared())
		r, w := io.Pipe()
		s.intake, s.pipe, s.done = s.store.replica.cfg.Payloads.NewIntake(have), w, make(chan error, 1)
		go func() {
			err := s.relocate(r)
			r.CloseWithError(err)
			s.done <- err
		}()
	}
	return s.pipe.Write(b)
}

// relocate rewrites the snapshot in r so that it refers to this node's payload files. It reads r to its
// end even if the snapshot cannot be stored. [receivingSink.Close] reports such a storage error.
func (s *receivingSink) relocate(r io.Reader) error {
	log, err := BatchesOf(s.store.log)
	if err != nil {
		return err
	}
	if err := s.intake.ReadLog(log); err != nil {
		return err
	}
	files := new(backlog.Files)
	if s.to.sink != nil {
		files = s.to.sink.Files
	}
	return snapshot.Relocate(&s.to, r, files, func(queue uint64, m *fsm.MessageRecord) error {
		_ = s.intake.Place(queue, m) // Ignore the error here, because intake.Finish returns it again.
		return nil
	})
}

// Close implements raft.SnapshotSink. If the disk is full, Close frees the payloads that the leader's
// snapshot does not need, so that the leader's next attempt can succeed.
func (s *receivingSink) Close() error {
	if s.intake == nil { // This node has written its own snapshot.
		return s.to.sink.Close()
	}
	s.pipe.Close()
	if err := <-s.done; err != nil {
		s.store.failed()
		return errors.Join(fmt.Errorf("cannot read the leader's snapshot: %w", err), s.discard())
	}
	intake, err := s.intake, s.to.err
	if err == nil {
		err = intake.Finish()
	}
	if err == nil {
		// Drop s.intake, because its reference to the old state machine keeps that machine in memory, and the old
		// and new states may not both fit.
		s.intake = nil
		err = s.to.sink.Close()
	} else {
		err = errors.Join(err, s.discard())
	}
	if storage.IsNoSpace(err) {
		intake.Reclaim(s.index)
	}
	if err != nil {
		s.store.failed()
		return fmt.Errorf("cannot store the leader's snapshot: %w", err)
	}
	return nil
}

// Cancel implements raft.SnapshotSink.
func (s *receivingSink) Cancel() error {
	if s.intake != nil {
		s.pipe.CloseWithError(io.ErrUnexpectedEOF)
		<-s.done // Ignore the error, because Raft has already logged why it cancels.
	}
	return s.discard()
}

// discard removes everything that was written.
func (s *receivingSink) discard() error {
	if s.intake != nil {
		s.intake.Abort()
		s.intake = nil
	}
	if s.to.sink == nil {
		return nil
	}
	return s.to.sink.Cancel()
}
