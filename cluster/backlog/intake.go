package backlog

import (
	"cmp"
	"crypto/rand"
	"errors"
	"hash/crc32"
	"math"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/vfs"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Intake decides where to store the payloads of a snapshot from another node. Installing that snapshot
// discards this node's own snapshot, log and unused files. The intake therefore preserves every payload in
// them that the new state needs:
//
//   - A payload that is already in one of this node's files stays there, even if its message now has a
//     different id. If the log or the incoming snapshot may hold a second copy, the intake first verifies
//     the copy in the file, so that it never discards a good copy in favor of a damaged one.
//   - A payload that is in the incoming snapshot, in this node's memory or in its log is written to disk
//     once, either inline in the new snapshot or to a file.
//   - For any other payload, the intake only reserves an offset in a new file, called a planned file. A
//     [Repairer] fetches the payload later. Until then, that offset may hold a guess: a local payload with
//     the same length and checksum (see guess.go).
type Intake struct {
	store    *Store
	have     *fsm.Image
	locator  *fsm.Locator // finds messages in the node's current state
	kept     *Files       // the files of this node's snapshot
	reader   fsm.PlaceReader
	needed   neededBlocks
	unsynced unsynced
	inMemory uint64 // the size of the payloads that stay inline in the snapshot instead of going to a file

	log          Log
	fromMs, toMs int64 // the earliest and latest times at which the messages in the log were sent
	// shapes holds the length and checksum of each payload in this node's state and log. Before log version
	// [fsm.PayloadIdentity], a message that moved between queues could lose its original id, and its payload
	// can then be matched only by length and checksum. From that version on, shapes is empty.
	shapes           shapes
	fromLog, guesses carry

	planned *file
	// plannedToCarry is the new file that has space reserved for the payloads that this node will copy from
	// its own data: from its log or, as a guess, from a local payload with the same length and checksum. A
	// [carry] copies these payloads in no particular order. Keeping them apart from the others limits the
	// number of files that it writes to.
	plannedToCarry *file
	writing        *file
	to             vfs.File // the open handle of the file in the writing field
	piece          []byte   // buffered data that is not written yet
	written        []string // the paths of all files that were written
	err            error    // the error of the first failed write; once it is set, nothing more is written
}

// NewIntake returns an [Intake], which decides where to store the payloads of a snapshot from another
// node. Its argument is a copy of this node's current state, which must come from [Store.Image].
func (s *Store) NewIntake(have *fsm.Image) *Intake {
	return &Intake{store: s, have: have, locator: have.Locator(), kept: s.Kept(), needed: make(neededBlocks), unsynced: make(unsynced), guesses: carry{mask: guessMask}}
}

// ReadLog scans the payloads in the node's whole Raft log, so that the intake can reuse them for the
// incoming snapshot. It notes the range of times at which they were sent. Call it before [Intake.Place].
// The intake keeps the log, because [Intake.Finish] reads it again.
func (in *Intake) ReadLog(log Log) error {
	in.log = log
	guesses := in.have.Header().Rules < fsm.PayloadIdentity
	err := in.logged(func(bornMs int64, text []byte) error {
		in.fromMs, in.toMs = cmp.Or(in.fromMs, bornMs), bornMs
		if guesses {
			in.shapes.addText(text)
		}
		return nil
	})
	if guesses {
		in.shapes.addState(in.have)
	}
	return err
}

// logged calls visit for each payload in this node's Raft log.
func (in *Intake) logged(visit visitText) error {
	return in.log.texts(in.have.Header(), math.MaxInt64, visit)
}

// Place updates m, a message from a snapshot that this node is receiving, so that m says where its payload
// is on this node. After an error, the snapshot cannot be finished. The caller may still pass the
// remaining messages to Place, so that [Intake.Reclaim] learns which payloads it must not free.
func (in *Intake) Place(queue uint64, m *fsm.MessageRecord) error {
	want, birth := fsm.Stored{ID: fsm.MessageID{Queue: queue, Message: m.Number}}, m.BirthIn(queue)
	absent := m.Placed != nil
	if absent {
		want.Placed = *m.Placed
	} else {
		end := len(in.piece)
		in.piece = append(in.piece, m.Payload...) // Copy the string into this buffer temporarily, so that the checksum gets a []byte without an allocation.
		want.Bytes, want.Sum = uint32(len(m.Payload)), crc32.Checksum(in.piece[end:], castagnoli)
		in.piece = in.piece[:end]
	}
	text, placed, ok := in.find(want, birth)
	mayBeLogged := in.fromMs <= birth.AtMs && birth.AtMs <= in.toMs
	if placed != nil && (mayBeLogged || !absent) {
		if _, err := in.reader.Check(placed); err != nil {
			placed, ok = nil, false
		} else {
			in.unsynced.relyOn(placed)
		}
	}
	switch {
	case placed != nil:
		m.Payload, m.Placed = "", placed
		return nil
	case absent && !ok:
		in.planAbsent(m.Placed, birth, mayBeLogged)
		return nil
	case absent:
		m.Payload, m.Placed = text, nil
	}
	if in.inMemory += uint64(len(m.Payload)); in.inMemory <= in.store.most/2 {
		return nil
	}
	if in.err == nil {
		in.err = in.write(m, want.Sum)
	}
	return in.err
}

// find returns this node's copy of a payload. It looks under the message's current id. If that fails, it
// searches by the id that the message got when it was first sent (birth.ID), because a move to another
// queue changes the current id. If the copy is in a file, find marks its blocks as needed, so that
// [Intake.Reclaim] does not free them.
func (in *Intake) find(want fsm.Stored, birth fsm.Birth) (text string, placed *fsm.Placed, ok bool) {
	if text, placed, ok = in.have.Payload(&want); !ok {
		if want.ID, ok = in.locator.Find(birth.ID); ok {
			text, placed, ok = in.have.Payload(&want)
		}
	}
	if placed != nil {
		in.needed.add(placed)
	}
	return text, placed, ok
}

// planAbsent reserves an offset in a new file for a payload that the incoming snapshot refers to and this
// node's state lacks. It also records where [Intake.Finish] should look for a local copy: in the Raft log
// if mayBeLogged is set, and among this node's payloads if one of them may have the same length and
// checksum.
func (in *Intake) planAbsent(p *fsm.Placed, birth fsm.Birth, mayBeLogged bool) {
	mayGuess := in.shapes.has(p)
	if !mayBeLogged && !mayGuess {
		in.planned = in.plan(in.planned, p)
		return
	}
	in.plannedToCarry = in.plan(in.plannedToCarry, p)
	if mayBeLogged {
		in.fromLog.want(birth.AtMs, p)
	}
	if mayGuess {
		in.guesses.want(0, p)
	}
}

// plan reserves a position for p at the end of the file last, without writing anything to disk. If last is
// nil or full, plan starts a new file instead. It returns the file that it used.
func (in *Intake) plan(last *file, p *fsm.Placed) *file {
	if last == nil || last.bytes >= fileBytes {
		last = in.store.file(in.store.path(rand.Text()), 0)
		last.partial.Store(true)
	}
	p.In, p.At = last, last.bytes
	last.bytes += int64(p.Bytes)
	return last
}

// write appends the payload of the snapshot's message m to a payload file, through a buffer. It replaces
// the payload in m with its location in that file.
func (in *Intake) write(m *fsm.MessageRecord, sum uint32) (err error) {
	if in.to == nil {
		if in.to, err = in.store.create(); err != nil {
			return err
		}
		in.writing, in.written = in.store.file(in.to.Name(), 0), append(in.written, in.to.Name())
		in.unsynced[in.writing] = true
	}
	in.piece = append(in.piece, m.Payload...)
	m.Payload, m.Placed = "", &fsm.Placed{In: in.writing, At: in.writing.bytes, Bytes: uint32(len(m.Payload)), Sum: sum}
	switch in.writing.bytes += int64(m.Placed.Bytes); {
	case in.writing.bytes >= fileBytes:
		return in.closeFile()
	case len(in.piece) >= pieceBytes:
		return in.flush()
	}
	return nil
}

func (in *Intake) flush() error {
	n, err := in.to.WriteAt(in.piece, in.writing.bytes-int64(len(in.piece)))
	in.store.written.Add(int64(n))
	if in.piece = in.piece[:0]; err != nil {
		return err
	}
	return in.to.Sync()
}

func (in *Intake) closeFile() error {
	if in.to == nil {
		return nil
	}
	err := errors.Join(in.flush(), in.to.Close())
	in.to = nil
	return err
}

// Finish writes the remaining payloads of a received snapshot to the payload files, and makes the files
// durable. Where this node lacks a payload but has a local one with the same length and checksum, Finish
// first writes that local payload as a guess. It then writes the payloads that are only in the Raft log.
// The caller must not complete the snapshot until Finish has returned.
func (in *Intake) Finish() error {
	if in.err != nil {
		return in.err
	}
	if err := in.closeFile(); err != nil {
		return err
	}
	if err := in.guesses.copy(in, in.guessable); err != nil {
		return err
	}
	if err := in.fromLog.copy(in, in.logged); err != nil {
		return err
	}
	return in.unsynced.sync()
}

// Abort removes the written files immediately, because they may have filled the disk.
func (in *Intake) Abort() {
	if in.to != nil {
		in.to.Close()
	}
	for _, path := range in.written {
		in.store.remove(path)
	}
}
