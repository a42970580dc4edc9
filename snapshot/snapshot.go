package snapshot

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/decode"
)

// Write writes the state in img to w. The caller is responsible for any fsync.
func Write(w io.Writer, img *fsm.Image) error {
	return write(w, img, nil, nil)
}

// Salvage is a callback that handles a payload that cannot be read from its file. It returns another copy
// of the payload, or [ErrLeaveOut]. Any other error aborts the snapshot.
type Salvage func(s fsm.Stored, unread error) (string, error)

// ErrLeaveOut can be returned by a [Salvage] callback to make [WriteBackup] write the message without
// its payload. That needs snapshot format 4 or later. If the snapshot is written in an earlier format,
// ErrLeaveOut aborts it like any other error.
var ErrLeaveOut = errors.New("there is no good copy of the payload")

// WriteBackup is like [Write], but calls salvage for each payload that cannot be read from its file, and adds
// the manifest that [CheckBackup] reads.
func WriteBackup(w io.Writer, img *fsm.Image, salvage Salvage) error {
	return write(w, img, nil, salvage)
}

// WriteReferring is like [Write], but writes references for the payloads that are already in files. The
// state must be at a log version after [fsm.BaseVersion], whose snapshots contain all payloads.
func WriteReferring(w io.Writer, img *fsm.Image, places Places) error {
	return write(w, img, &numbered{places: places, numbers: make(map[fsm.Place]uint64)}, nil)
}

func write(w io.Writer, img *fsm.Image, files *numbered, salvage Salvage) error {
	header := img.Header()
	version := versionOf(img)
	form := version
	if files != nil {
		form += referring
	}
	out := newBlockWriter(w, form)
	out.buf = appendHeader(out.buf, header, version)
	out.flush(blockHeader)

	var n counts
	for s := range img.Spools() {
		out.room(0)
		out.buf = appendSpool(out.buf, s, version)
		n.spools++
	}
	texts := &textSource{files: files, salvage: salvage}
	for topic, m := range img.SharedPayloads() {
		if !texts.prepare(out, topic, &m, version) {
			break
		}
		texts.lost.shared(topic, &m)
		out.buf = appendShared(out.buf, topic, &m, files, version)
	}
	for q := range img.Queues() {
		writeQueue(out, q, texts, version, &n)
		if out.err != nil {
			break
		}
	}
	for t := range img.Topics() {
		writeTopic(out, t, version, &n)
	}
	writeDocuments(out, img, version, &n)
	for r := range img.Receipts() {
		out.room(0)
		out.buf = appendReceipt(out.buf, r)
		n.receipts++
	}
	for r := range img.ReceiptRuns {
		out.room(0)
		out.buf = appendReceiptRun(out.buf, r)
		n.receipts++
	}
	for r := range img.Calls() {
		out.room(len(r.Runs) * maxCallRunBytes)
		out.buf = appendCall(out.buf, r)
		n.calls++
	}
	out.flush(blockRecords)

	if isBackup := salvage != nil; isBackup && version >= firstWithManifest {
		writeManifest(out, header, n, texts.lost.messages)
	}
	out.buf = appendEnd(out.buf, n, version)
	out.flush(blockEnd)
	if out.err != nil {
		return fmt.Errorf("write the snapshot: %w", out.err)
	}
	return nil
}

func writeQueue(out *blockWriter, q fsm.SavedQueue, texts *textSource, version uint32, n *counts) {
	record := q.Record()
	out.room(len(record.Jobs)*maxJobBytes + len(record.Gaps)*maxGapBytes + (len(record.Trail.Rows)+len(record.LostCopies))*maxTrailRowBytes + len(record.Metadata.Text))
	out.buf = appendQueue(out.buf, record, version)
	n.queues++
	for m := range q.Messages() {
		if !texts.prepare(out, record.Number, &m, version) {
			return
		}
		texts.lost.message(&record, &m)
		out.buf = appendMessage(out.buf, m, texts.files, version)
		n.messages++
	}
	writeResults(out, q, &record, texts, version, n)
	writeClaims(out, q.Claims(), version, n)
}

func writeClaims(out *blockWriter, claims iter.Seq[fsm.ClaimRecord], version uint32, n *counts) {
	for c := range claims {
		out.room(0)
		out.buf = appendClaim(out.buf, c, version)
		n.claims++
		if out.err != nil {
			return
		}
	}
}

func writeDocuments(out *blockWriter, img *fsm.Image, version uint32, n *counts) {
	for ch := range img.Channels() {
		record := ch.Record()
		out.room(len(record.Document))
		out.buf = appendChannel(out.buf, record)
		n.channels++
		for c := range ch.Claims() {
			out.room(0)
			out.buf = appendChannelClaim(out.buf, c, version)
			n.channelClaims++
			if out.err != nil {
				return
			}
		}
		for m := range ch.Marks() {
			out.room(0)
			out.buf = appendMark(out.buf, m)
			n.marks++
		}
	}
	for d := range img.Connectors() {
		out.room(len(d.Document))
		out.buf = appendConnector(out.buf, d)
		n.documents++
	}
	for d := range img.APIKeys() {
		out.room(len(d.Document))
		out.buf = appendAPIKey(out.buf, d)
		n.documents++
	}
	for d := range img.KeyStores() {
		out.room(len(d.Document))
		out.buf = appendKeyStores(out.buf, d)
		n.documents++
	}
	for d := range img.Declarations() {
		out.room(len(d.Document))
		out.buf = appendDeclarations(out.buf, d)
		n.documents++
	}
}

// Read reads r to its end, and builds a new state machine from what [Write] wrote. The error is
// a [*DamagedError], a [*VersionError] or an error from r.
func Read(r io.Reader) (*fsm.Machine, error) {
	return ReadWithin(r, nil, func(*fsm.Machine) {})
}

// ReadWithin is like [Read], for a state that may not fit in memory. After each block, it passes the
// partial state to the callback relieve, which may move payloads from memory to disk. The snapshot may
// refer to payload files only if places is not nil.
func ReadWithin(r io.Reader, places Places, relieve func(*fsm.Machine)) (*fsm.Machine, error) {
	m, _, err := Load(r, places, func(m *fsm.Machine) error {
		relieve(m)
		return nil
	})
	return m, err
}

// Load reads a snapshot like [ReadWithin], but also returns the snapshot's summary. After each block it
// calls relieve, which may move payloads from memory to disk, and it stops if relieve returns an error.
func Load(r io.Reader, places Places, relieve func(*fsm.Machine) error) (*fsm.Machine, Summary, error) {
	return load(r, places, nil, relieve)
}

// load implements [Load] and, if file is not nil, [LoadInPlace].
func load(r io.Reader, places Places, file fsm.Place, relieve func(*fsm.Machine) error) (*fsm.Machine, Summary, error) {
	in, header, err := begin(r, places)
	if err != nil {
		return nil, Summary{}, err
	}
	to := &restore{to: fsm.NewBuilder(header), version: in.version, files: numbered{places: in.places}}
	for {
		kind, payload, err := in.next()
		switch {
		case err != nil, in.isManifest(kind):
		case kind == blockEnd:
			m, err := finish(in, to, payload)
			return m, summarize(in.version, header, to.n), err
		case kind != blockRecords:
			err = in.damaged("a block of kind %d, which does not belong here", kind)
		default:
			if err = to.records(payload, blockPlace{file, in.read}); err != nil {
				err = in.damaged("%v", err)
			} else {
				to.to.Relieve(func(m *fsm.Machine) { err = relieve(m) })
			}
		}
		if err != nil {
			return nil, Summary{}, err
		}
	}
}

// begin reads the preamble and the header.
func begin(r io.Reader, places Places) (*blockReader, fsm.HeaderRecord, error) {
	in := &blockReader{r: bufio.NewReaderSize(r, readBytes), places: places}
	if err := in.preamble(); err != nil {
		return nil, fsm.HeaderRecord{}, err
	}
	header, err := in.header()
	return in, header, err
}

// header reads the first block.
func (b *blockReader) header() (h fsm.HeaderRecord, err error) {
	kind, payload, err := b.next()
	if err != nil {
		return h, err
	}
	if kind != blockHeader {
		return h, b.damaged("a block of kind %d where the header should be", kind)
	}
	d := decoder{Reader: decode.From(payload), version: b.version}
	h = d.header()
	if err := d.end(); err != nil {
		return h, b.damaged("the header: %v", err)
	}
	if h.Rules > fsm.LastVersion {
		return h, &VersionError{Version: b.version, Rules: h.Rules}
	}
	return h, nil
}

// counts decodes the payload of a snapshot's last block, which holds the number of records of each kind.
func (b *blockReader) counts(payload []byte) (counts, error) {
	d := decoder{Reader: decode.From(payload), version: b.version}
	n := d.counts()
	if err := d.end(); err != nil {
		return n, b.damaged("the end: %v", err)
	}
	return n, nil
}

func finish(in *blockReader, to *restore, payload []byte) (*fsm.Machine, error) {
	want, err := in.counts(payload)
	if err != nil {
		return nil, err
	}
	if to.n != want {
		return nil, in.damaged("it holds %s, and should hold %s", to.n, want)
	}
	if err := in.end(); err != nil {
		return nil, err
	}
	m, err := to.to.Finish()
	if err != nil {
		return nil, in.damaged("%v", err)
	}
	return m, nil
}

// restore passes records to a builder, and checks that they are in the order that the format
// requires.
type restore struct {
	to   *fsm.Builder
	n    counts
	last byte // the kind of the last record

	version uint32
	files   numbered
}

// firstFormatWith returns the format version that introduced a kind of record.
func firstFormatWith(kind byte) int {
	switch {
	case kind >= recordDeclarations:
		return 10
	case kind == recordCall:
		return 9
	case kind == recordShared:
		return 6
	case kind >= recordKeyStores:
		return 5
	case kind == recordReceipt:
		return 4
	case kind == recordMark:
		return 3
	case kind >= recordChannel:
		return 2
	}
	return 1
}

// records decodes a block of records. No record spans two blocks.
func (r *restore) records(payload []byte, block blockPlace) error {
	d := decoder{Reader: decode.From(payload), version: r.version, files: &r.files, block: block}
	for len(d.Rest) > 0 {
		kind := d.Byte()
		if !follows(kind, r.last) || int(r.version) < firstFormatWith(kind) {
			return fmt.Errorf("a record of kind %d, which does not belong here", kind)
		}
		r.last = kind
		if err := r.record(kind, &d); err != nil {
			return err
		}
	}
	return nil
}

// follows reports whether a record of the given kind may come next. The argument last is the kind of the
// previous record, or 0 if there is none.
func follows(kind, last byte) bool {
	if last == recordShared {
		return kind == recordShared || kind == recordQueue
	}
	if last == recordCall {
		return kind == recordCall
	}
	if last == recordReceiptRun {
		return kind == recordReceiptRun || kind == recordCall
	}
	switch kind {
	case recordFinished:
		return last == recordQueue || last == recordMessage || last == recordFinished
	case recordOutput:
		return last == recordQueue || last == recordMessage || last == recordFinished || last == recordOutput
	}
	if last == recordTopic || last == recordFinished || last == recordOutput {
		// Any kind of record that may follow a deduplication key's record (recordClaim) may also follow these.
		last = recordClaim
	}
	switch kind {
	case recordSpool:
		return last <= recordSpool
	case recordShared:
		return last == recordSpool
	case recordQueue, recordTopic:
		return last >= recordSpool && last <= recordClaim
	case recordMessage:
		return last == recordQueue || last == recordMessage
	case recordClaim:
		return last >= recordQueue && last <= recordClaim
	case recordChannel:
		return last >= recordSpool && last <= recordChannelClaim || last == recordMark
	case recordChannelClaim:
		return last == recordChannel || last == recordChannelClaim
	case recordMark:
		return last == recordChannel || last == recordChannelClaim || last == recordMark
	case recordConnector:
		return last >= recordSpool && last <= recordConnector || last == recordMark
	case recordAPIKey:
		return last >= recordSpool && last < recordReceipt
	case recordKeyStores:
		return last >= recordSpool && last != recordReceipt && last != recordDeclarations
	case recordDeclarations:
		return last >= recordSpool && last != recordReceipt
	case recordReceipt, recordReceiptRun, recordCall:
		return last >= recordSpool
	default:
		return false
	}
}

func (r *restore) record(kind byte, d *decoder) error {
	switch kind {
	case recordSpool:
		r.n.spools++
		return add(r.to, (*fsm.Builder).AddSpool, d, (*decoder).spool)
	case recordShared:
		topic, m := d.shared()
		if d.Err != nil {
			return d.failure()
		}
		return r.to.AddSharedPayload(topic, m)
	case recordQueue:
		r.n.queues++
		return add(r.to, (*fsm.Builder).AddQueue, d, (*decoder).queue)
	case recordTopic:
		r.n.documents++
		return add(r.to, (*fsm.Builder).AddTopic, d, (*decoder).topic)
	case recordMessage:
		r.n.messages++
		return add(r.to, (*fsm.Builder).AddMessage, d, (*decoder).message)
	case recordFinished:
		r.n.results++
		return add(r.to, (*fsm.Builder).AddFinished, d, (*decoder).finished)
	case recordOutput:
		r.n.results++
		return add(r.to, (*fsm.Builder).AddOutput, d, (*decoder).output)
	case recordChannel:
		r.n.channels++
		return add(r.to, (*fsm.Builder).AddChannel, d, (*decoder).channel)
	case recordChannelClaim:
		r.n.channelClaims++
		return add(r.to, (*fsm.Builder).AddChannelClaim, d, (*decoder).channelClaim)
	case recordMark:
		r.n.marks++
		return add(r.to, (*fsm.Builder).AddMark, d, (*decoder).mark)
	case recordConnector:
		r.n.documents++
		return add(r.to, (*fsm.Builder).AddConnector, d, (*decoder).document)
	case recordAPIKey:
		r.n.documents++
		return add(r.to, (*fsm.Builder).AddAPIKey, d, (*decoder).document)
	case recordKeyStores:
		r.n.documents++
		return add(r.to, (*fsm.Builder).AddKeyStores, d, (*decoder).document)
	case recordDeclarations:
		r.n.documents++
		return add(r.to, (*fsm.Builder).AddDeclarations, d, (*decoder).document)
	case recordReceipt:
		r.n.receipts++
		return add(r.to, (*fsm.Builder).AddReceipt, d, (*decoder).receipt)
	case recordReceiptRun:
		r.n.receipts++
		return add(r.to, (*fsm.Builder).AddReceiptRun, d, (*decoder).receiptRun)
	case recordCall:
		r.n.calls++
		return add(r.to, (*fsm.Builder).AddCall, d, (*decoder).call)
	default:
		r.n.claims++
		return add(r.to, (*fsm.Builder).AddClaim, d, (*decoder).claim)
	}
}

func add[R any](to *fsm.Builder, add func(*fsm.Builder, R) error, d *decoder, decode func(*decoder) R) error {
	rec := decode(d)
	if d.Err != nil {
		return d.failure()
	}
	return add(to, rec)
}
