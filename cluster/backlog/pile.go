package backlog

import (
	"errors"
	"os"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/vfs"
)

// fileBytes is the target size of a file. One large payload can make a file larger.
const fileBytes = 8 << 20

// pieceBytes is how much is written and fsynced at a time. Larger pieces would delay the Raft log's next
// fsync. They would also need larger kernel buffers, which count against the container's memory limit.
const pieceBytes = 1 << 20

// pile moves a state machine's payloads from memory to a sequence of files.
type pile struct {
	store *Store
	m     Machine

	to      vfs.File // nil if no file is open
	piece   []byte
	bytes   int64
	flushed int64 // the offset of piece
	runs    []written
	err     error
}

// written is an [fsm.Run], a sequence of one queue's payloads, with its offset in the file.
type written struct {
	run fsm.Run
	at  int64
}

func (s *Store) newPile(m Machine) *pile { return &pile{store: s, m: m} }

func (p *pile) add(run fsm.Run) (err error) {
	if p.to == nil {
		if p.to, err = p.store.create(); err != nil {
			return err
		}
	}
	p.runs = append(p.runs, written{run, p.bytes})
	p.bytes += int64(run.Bytes)
	for _, text := range run.Texts {
		if p.piece = append(p.piece, text...); len(p.piece) >= pieceBytes {
			p.flush()
		}
	}
	if p.bytes < fileBytes {
		return nil
	}
	return p.finish()
}

func (p *pile) flush() {
	if p.err == nil {
		_, p.err = p.to.WriteAt(p.piece, p.flushed)
	}
	if p.err == nil {
		p.err = p.to.Sync()
	}
	p.piece, p.flushed = p.piece[:0], p.flushed+int64(len(p.piece))
}

// finish completes the current file and makes the state machine refer to the payloads in that file instead
// of their copies in memory. After an error, it removes the file instead. It fsyncs the directory before
// it updates the state machine, because from then on a snapshot may refer to the file.
func (p *pile) finish() error {
	if p.to == nil {
		return nil
	}
	p.flush()
	path := p.to.Name()
	err := errors.Join(p.err, p.to.Close())
	if err == nil {
		err = p.store.fs.SyncDir(p.store.dir)
	}
	if err != nil {
		return errors.Join(err, os.Remove(path))
	}
	p.store.written.Add(p.bytes)
	f := p.store.file(path, p.bytes)
	f.pristine.Store(true)
	p.store.moving.Lock()
	for _, x := range p.runs {
		p.m.Move(x.run, f, x.at)
	}
	p.store.moving.Unlock()
	p.to, p.bytes, p.flushed, p.runs = nil, 0, 0, nil
	return nil
}
