package storage

import (
	"errors"
	"io"
	"math"
	"os"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// StoredSnapshot is an open snapshot that refers to this node's payload files. Another node does not have
// those files, so it is sent a converted snapshot instead. [StoredSnapshot.whole] includes all payloads,
// and [StoredSnapshot.Outline] leaves out those in files, which the other node fetches separately.
type StoredSnapshot struct {
	io.ReadCloser
	path  string
	files *backlog.Files
	store *snapshotStore
}

// refers reports whether the snapshot at path refers to payload files. It also reports true if the
// snapshot cannot be opened, because a wrong false could get the snapshot sent without its payloads. After
// true, the caller wraps the snapshot in a [StoredSnapshot], which opens it again for sending and reports
// any error.
func refers(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return true
	}
	defer f.Close()
	return snapshot.Refers(f)
}

// whole returns the snapshot with all payloads included, and its length.
func (s *StoredSnapshot) whole() (r io.ReadCloser, bytes int64, err error) {
	return s.stream(snapshot.InlineBytes, func(w io.Writer, r io.Reader, places snapshot.Places) error {
		err := snapshot.Inline(w, r, places)
		if _, unread := errors.AsType[*fsm.UnreadError](err); unread {
			// Request a new snapshot, because this one may never become readable. The node fetches a good copy of a
			// damaged payload only while its message exists, and the message may have been removed since this snapshot
			// was taken.
			s.store.renew()
		}
		return err
	})
}

// Outline returns the snapshot without the payloads that are in files, and its length. The receiving node
// fetches those payloads separately. A snapshot from before log version [fsm.PayloadRepair] has no such
// form, so Outline then returns the same as [StoredSnapshot.whole].
func (s *StoredSnapshot) Outline() (r io.ReadCloser, bytes int64, err error) {
	f, err := os.Open(s.path)
	if err != nil {
		return nil, 0, err
	}
	header, err := snapshot.ReadHeader(f, s.files)
	f.Close()
	switch {
	case err != nil:
		return nil, 0, err
	case header.Rules < fsm.PayloadRepair:
		// This snapshot is too old to be sent without its payloads. Request a new one, so that a later transfer
		// can leave them out.
		s.store.renew()
		return s.whole()
	}
	return s.stream(snapshot.OutlineBytes, snapshot.Outline)
}

// stream returns a reader for the converted snapshot that the function write produces. It also returns the
// length, which the function measure computes, because Raft sends the length before the data.
func (s *StoredSnapshot) stream(measure func(io.Reader, snapshot.Places) (int64, error), write func(io.Writer, io.Reader, snapshot.Places) error) (io.ReadCloser, int64, error) {
	f, err := os.Open(s.path)
	if err != nil {
		return nil, 0, err
	}
	bytes, err := measure(io.NewSectionReader(f, 0, math.MaxInt64), s.files)
	if err != nil {
		f.Close()
		return nil, 0, err
	}
	r, w := io.Pipe()
	go func() {
		defer f.Close()
		w.CloseWithError(write(w, f, s.files))
	}()
	return r, bytes, nil
}
