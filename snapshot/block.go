package snapshot

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// Version is the newest format version. This package reads every version from 1, and writes the
// lowest one that can hold the state.
const Version = 10

// versionOf returns the lowest format version that can hold the state, so that a rollback can read
// the snapshot until the cluster adopts a later log version.
//
//   - Version 2 added documents, which are stored configuration such as channels and API keys.
//   - Version 3 added the log version that the cluster has upgraded to.
//   - Version 4 added the fields of log version [fsm.DeliveryOptions], and the gaps in message ids that a
//     restore leaves.
//   - Version 5 added the fields of log version [fsm.PayloadIdentity].
//   - Version 6 added the fields of log version [fsm.FairShares].
//   - Version 7 added the fields of log version [fsm.SpareSlots].
//   - Version 8 added the fields of log version [fsm.SparedMessages].
//   - Version 9 added the records of log version [fsm.Calls].
//   - Version 10 added the records of log version [fsm.Declarations].
func versionOf(img *fsm.Image) uint32 {
	switch h := img.Header(); {
	case h.Rules >= fsm.Declarations:
		return 10
	case h.Rules >= fsm.Calls:
		return 9
	case h.Rules >= fsm.SparedMessages:
		return 8
	case h.Rules >= fsm.SpareSlots:
		return 7
	case h.Rules >= fsm.FairShares:
		return 6
	case h.Rules >= fsm.PayloadIdentity:
		return 5
	case h.Rules >= fsm.DeliveryOptions || hasGaps(img):
		return 4
	case h.Rules > 0:
		return 3
	case h.Revision > 0:
		return 2
	}
	return 1
}

func hasGaps(img *fsm.Image) bool {
	for q := range img.Queues() {
		if len(q.Summary().Gaps) > 0 {
			return true
		}
	}
	return false
}

// BlockBytes limits a block's payload, unless the block holds a single large record.
const BlockBytes = 128 << 10

const (
	magic         = "SPOOLSNP"
	preambleBytes = len(magic) + 4 + 4 // magic, version, checksum
	frameBytes    = 1 + 4 + 4          // kind, length, checksum
	readBytes     = 64 << 10           // the size of a reader's buffer

	maxRecordBytes  = 2048 // the longest record, not counting a message's payload
	maxPayloadBytes = fsm.MaxPayloadBytes + maxRecordBytes
)

// These are the kinds of blocks. The numbers are part of the format.
const (
	blockHeader   = 1
	blockRecords  = 2
	blockEnd      = 3
	blockManifest = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// blockSum returns the checksum of a block. It continues from the checksum of the previous block, so that
// the reader detects a missing, repeated or reordered block.
func blockSum(previous uint32, frame, payload []byte) uint32 {
	sum := crc32.Update(previous, castagnoli, frame[:5])
	return crc32.Update(sum, castagnoli, payload)
}

// blockWriter collects records into blocks. It keeps the first error in err, and writes nothing
// after it.
type blockWriter struct {
	w   io.Writer
	buf []byte // space for the block's frame (its kind, length and checksum), followed by the payload
	sum uint32
	err error
}

func newBlockWriter(w io.Writer, version uint32) *blockWriter {
	b := &blockWriter{w: w}
	b.buf = binary.LittleEndian.AppendUint32([]byte(magic), version)
	b.sum = crc32.Checksum(b.buf, castagnoli)
	b.buf = binary.LittleEndian.AppendUint32(b.buf, b.sum)
	b.write()
	return b
}

// room grows the buffer for a record with a payload of n bytes. If the record could make the current block
// too large, room writes that block first.
func (b *blockWriter) room(n int) {
	n += maxRecordBytes
	if used := len(b.buf) - frameBytes; used > 0 && used+n > BlockBytes {
		b.flush(blockRecords)
	}
	b.buf = slices.Grow(b.buf, n)
}

// flush writes the collected bytes as one block, unless there are none.
func (b *blockWriter) flush(kind byte) {
	payload := b.buf[frameBytes:]
	if len(payload) == 0 {
		return
	}
	b.buf[0] = kind
	binary.LittleEndian.PutUint32(b.buf[1:], uint32(len(payload)))
	b.sum = blockSum(b.sum, b.buf, payload)
	binary.LittleEndian.PutUint32(b.buf[5:], b.sum)
	b.write()
}

func (b *blockWriter) write() {
	if b.err == nil {
		_, b.err = b.w.Write(b.buf)
	}
	if cap(b.buf) < BlockBytes || cap(b.buf) > 2*BlockBytes {
		b.buf = make([]byte, frameBytes, frameBytes+BlockBytes)
	}
	b.buf = b.buf[:frameBytes]
}

// blockReader reads blocks one after the other.
type blockReader struct {
	r     *bufio.Reader
	start int64 // where the current block begins
	read  int64
	buf   []byte
	sum   uint32

	version uint32
	places  Places // the files of message payloads that the snapshot may refer to
}

func (b *blockReader) damaged(format string, args ...any) error {
	return &DamagedError{Offset: b.start, What: fmt.Sprintf(format, args...)}
}

// fill reads n bytes into b.buf. It grows the buffer only as the bytes arrive, so that a damaged length
// cannot cause a large allocation.
func (b *blockReader) fill(n int) error {
	b.buf = b.buf[:0]
	for len(b.buf) < n {
		step := min(n-len(b.buf), max(len(b.buf), BlockBytes))
		b.buf = slices.Grow(b.buf, step)
		got, err := io.ReadFull(b.r, b.buf[len(b.buf):len(b.buf)+step])
		b.buf = b.buf[:len(b.buf)+got]
		b.read += int64(got)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return b.damaged("it is cut short after %d bytes", b.read)
		}
		if err != nil {
			return fmt.Errorf("read the snapshot at byte %d: %w", b.read, err)
		}
	}
	return nil
}

// formOf returns the format version in a preamble, with the flag [referring].
func formOf(preamble []byte) uint32 { return binary.LittleEndian.Uint32(preamble[len(magic):]) }

// form reads the preamble of any format version, and returns its [formOf].
func (b *blockReader) form() (uint32, error) {
	if err := b.fill(preambleBytes); err != nil {
		return 0, err
	}
	if string(b.buf[:len(magic)]) != magic {
		return 0, b.damaged("it does not start with a snapshot header")
	}
	covered := b.buf[:preambleBytes-4]
	b.sum = crc32.Checksum(covered, castagnoli)
	if binary.LittleEndian.Uint32(b.buf[len(covered):]) != b.sum {
		return 0, b.damaged("the checksum of its header does not match")
	}
	return formOf(b.buf), nil
}

// preamble reads the preamble, and rejects a snapshot whose records this reader cannot use.
func (b *blockReader) preamble() error {
	version, err := b.form()
	if err != nil {
		return err
	}
	if b.version = version &^ referring; b.version < 1 || b.version > Version {
		return &VersionError{Version: version}
	}
	if refers := version != b.version; !refers {
		b.places = nil
	} else if b.places == nil {
		return errRefers
	}
	return nil
}

// next returns the next block. The payload is valid until the following call.
func (b *blockReader) next() (kind byte, payload []byte, err error) {
	b.start = b.read
	if err := b.fill(frameBytes); err != nil {
		return 0, nil, err
	}
	frame := [frameBytes]byte(b.buf)
	n := binary.LittleEndian.Uint32(frame[1:])
	if n == 0 || n > maxPayloadBytes {
		return 0, nil, b.damaged("a block declares %d bytes, but must have 1 to %d", n, maxPayloadBytes)
	}
	if cap(b.buf) > 4*BlockBytes {
		b.buf = nil // Release the buffer of a large message.
	}
	if err := b.fill(int(n)); err != nil {
		return 0, nil, err
	}
	b.sum = blockSum(b.sum, frame[:], b.buf)
	if binary.LittleEndian.Uint32(frame[5:]) != b.sum {
		return 0, nil, b.damaged("the checksum of the block does not match")
	}
	return frame[0], b.buf, nil
}

// end returns an error if any data follows.
func (b *blockReader) end() error {
	b.start = b.read
	switch _, err := b.r.ReadByte(); {
	case err == nil:
		return b.damaged("it has data after its end")
	case errors.Is(err, io.EOF):
		return nil
	default:
		return fmt.Errorf("read the snapshot at byte %d: %w", b.read, err)
	}
}
