package snapshot

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/decode"
)

// referring is a flag that is added to the format version of a snapshot that refers to payloads in other
// files. Such a snapshot can be used only together with those files.
const referring = 1 << 16

// Places maps between the payload files that a snapshot refers to and the names under which the snapshot
// records them.
type Places interface {
	Name(fsm.Place) string
	Place(name string) (fsm.Place, error)
}

var errRefers = errors.New("this is a node's local snapshot, which refers to payload files in its data directory: take a backup instead")

// numbered assigns numbers to the files that a snapshot refers to.
type numbered struct {
	places  Places // nil if the snapshot must not refer to any file
	numbers map[fsm.Place]uint64
	files   []fsm.Place
}

// append appends a payload's length and checksum to dst. Unless n is nil, it also appends the payload's
// offset and the number of its file. The first time that it writes a file's number, it also writes the
// file's name.
func (n *numbered) append(dst []byte, p *fsm.Placed) []byte {
	dst = binary.LittleEndian.AppendUint32(appendUvarints(dst, uint64(p.Bytes)), p.Sum)
	if n == nil {
		return dst
	}
	number, known := n.numbers[p.In]
	if !known {
		number = uint64(len(n.numbers))
		n.numbers[p.In] = number
	}
	dst = appendUvarints(dst, uint64(p.At), number)
	if !known {
		dst = appendString(dst, n.places.Name(p.In))
	}
	return dst
}

// refers reports whether the snapshot refers to payloads in separate files, instead of containing all
// payloads itself.
func (d *decoder) refers() bool { return d.files != nil && d.files.places != nil }

// placed decodes a payload's length and checksum and, if the snapshot refers to payload files, the
// payload's offset and file. It is the inverse of [numbered.append]. The result is valid until the next
// call.
func (d *decoder) placed() *fsm.Placed {
	p := &d.lastPlaced
	*p = fsm.Placed{In: fsm.Nowhere, Bytes: d.Uint32()}
	if b := d.Fixed(4); b != nil {
		p.Sum = binary.LittleEndian.Uint32(b)
	}
	if p.Bytes > fsm.MaxTextBytes {
		d.Fail()
	}
	if !d.refers() {
		return p
	}
	p.At = d.Int63()
	number, known := d.Uvarint(), uint64(len(d.files.files))
	if number == known {
		name := d.String(fsm.MaxNameBytes)
		if d.Err != nil {
			return p
		}
		file, err := d.files.places.Place(name)
		if err != nil {
			d.Err = err
			return p
		}
		d.files.files = append(d.files.files, file)
	}
	if number > known {
		d.Fail()
		return p
	}
	p.In = d.files.files[number]
	return p
}

// Refers reports whether a snapshot refers to payloads that are stored in separate files. It returns false
// if the snapshot's preamble cannot be read.
func Refers(r io.Reader) bool {
	in := &blockReader{r: bufio.NewReaderSize(r, preambleBytes)}
	return errors.Is(in.preamble(), errRefers)
}

// Inline copies a snapshot from r to w. Where the snapshot refers to a payload in a payload file, Inline
// writes the payload itself, so that the copy does not depend on those files.
func Inline(w io.Writer, r io.Reader, places Places) error {
	var from fsm.PlaceReader
	return inline(w, r, places, from.Read)
}

// Outline copies a snapshot, and replaces each reference into a payload file with just the payload's
// length and checksum. The node that receives the copy must obtain the payloads separately.
func Outline(w io.Writer, r io.Reader, places Places) error {
	return rewrite(w, r, places, nil, &rewriter{change: func(uint64, *fsm.MessageRecord) error { return nil }})
}

// OutlineBytes returns the size of the copy that [Outline] writes of a snapshot.
func OutlineBytes(r io.Reader, places Places) (int64, error) {
	var n countingWriter
	err := Outline(&n, r, places)
	return int64(n), err
}

// Relocate copies a snapshot from another node, and makes the copy refer to this node's payload files. For
// each message it calls the place callback, which may change the location of the message's payload. For a
// shared payload, it calls place once, as if that were a message of its topic. If the location is
// [fsm.Nowhere], the snapshot left the payload out, and the callback must set a location. If the snapshot is
// still at log version [fsm.BaseVersion], the copy includes all payloads and the callback is not called.
func Relocate(w io.Writer, r io.Reader, to Places, place func(queue uint64, m *fsm.MessageRecord) error) error {
	return rewrite(w, r, nil, to, &rewriter{change: place})
}

// ReadHeader returns the header of a snapshot.
func ReadHeader(r io.Reader, places Places) (fsm.HeaderRecord, error) {
	_, header, err := begin(r, places)
	return header, err
}

// InlineBytes returns the number of bytes that [Inline] writes: the size of the snapshot with each
// reference to a payload replaced by the payload itself. It reads no payloads.
func InlineBytes(r io.Reader, places Places) (int64, error) {
	var n countingWriter
	zeros := ""
	err := inline(&n, r, places, func(p *fsm.Placed) (string, error) {
		if len(zeros) < int(p.Bytes) {
			zeros = strings.Repeat("\x00", int(p.Bytes))
		}
		return zeros[:p.Bytes], nil
	})
	return int64(n), err
}

type countingWriter int64

func (n *countingWriter) Write(b []byte) (int, error) {
	*n += countingWriter(len(b))
	return len(b), nil
}

func inline(w io.Writer, r io.Reader, places Places, read func(*fsm.Placed) (string, error)) error {
	return rewrite(w, r, places, nil, &rewriter{change: func(_ uint64, m *fsm.MessageRecord) (err error) {
		if m.Placed != nil {
			m.Payload, err = read(m.Placed)
			m.Placed = nil
		}
		return err
	}})
}

// rewriter copies the records of a snapshot. It calls its change function for each message, to decide
// where the copy stores the payload.
type rewriter struct {
	out    *blockWriter
	files  *numbered // the files that the copy refers to, or nil
	change func(queue uint64, m *fsm.MessageRecord) error

	queue   uint64
	message fsm.MessageRecord
}

// rewrite copies a snapshot from r to w. A snapshot can refer to payload files by name. The argument
// "from" resolves the names in the original to files, and "to" provides the names to write into the copy.
// Either may be nil.
func rewrite(w io.Writer, r io.Reader, from, to Places, c *rewriter) error {
	in, header, err := begin(r, from)
	if err != nil {
		return err
	}
	form := in.version
	switch {
	case to == nil:
	case header.Rules == 0:
		c.change = func(uint64, *fsm.MessageRecord) error { return nil }
	default:
		c.files, form = &numbered{places: to, numbers: make(map[fsm.Place]uint64)}, form+referring
	}
	out := newBlockWriter(w, form)
	out.buf = appendHeader(out.buf, header, in.version)
	out.flush(blockHeader)
	c.out = out
	files := &numbered{places: in.places}
	for out.err == nil {
		kind, payload, err := in.next()
		if err != nil {
			return err
		}
		if kind == blockEnd {
			out.flush(blockRecords)
			out.buf = append(out.buf, payload...)
			out.flush(blockEnd)
			return errors.Join(out.err, in.end())
		}
		d := &decoder{Reader: decode.From(payload), version: in.version, files: files}
		for len(d.Rest) > 0 {
			if err := c.record(d); err != nil {
				return err
			}
		}
	}
	return out.err
}

func (c *rewriter) record(d *decoder) error {
	record := d.Rest
	switch kind := d.Byte(); kind {
	case recordMessage:
		c.message = d.message()
		if err := c.place(d); err != nil {
			return err
		}
		c.out.buf = appendMessage(c.out.buf, c.message, c.files, d.version)
		return nil
	case recordShared:
		c.queue, c.message = d.shared()
		if err := c.place(d); err != nil {
			return err
		}
		c.out.buf = appendShared(c.out.buf, c.queue, &c.message, c.files, d.version)
		return nil
	case recordOutput:
		r := d.output()
		c.queue, c.message = r.Holder, r.Text
		if err := c.place(d); err != nil {
			return err
		}
		r.Text = c.message
		c.out.buf = appendOutput(c.out.buf, &r, c.files, d.version)
		return nil
	case recordQueue:
		c.queue = d.queue().Number
	default:
		d.skip(kind)
	}
	record = record[:len(record)-len(d.Rest)]
	c.out.room(len(record))
	c.out.buf = append(c.out.buf, record...)
	return d.failure()
}

// place decides where the copy stores the text of the record that d has just read, and makes room for it.
func (c *rewriter) place(d *decoder) error {
	err := d.failure()
	if err == nil && !c.message.Shares {
		err = c.change(c.queue, &c.message)
	}
	c.out.room(len(c.message.Payload))
	return err
}

// skip reads a record that is not a queue, a message, a shared payload or an output.
func (d *decoder) skip(kind byte) {
	switch kind {
	case recordSpool:
		d.spool()
	case recordTopic:
		d.topic()
	case recordClaim:
		d.claim()
	case recordChannel:
		d.channel()
	case recordChannelClaim:
		d.channelClaim()
	case recordMark:
		d.mark()
	case recordReceipt:
		d.receipt()
	case recordReceiptRun:
		d.receiptRun()
	case recordFinished:
		d.finished()
	case recordCall:
		d.call()
	case recordConnector, recordAPIKey, recordKeyStores, recordDeclarations:
		d.document()
	default:
		d.Fail()
	}
}
