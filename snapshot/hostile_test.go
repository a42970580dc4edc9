package snapshot

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/decode"
)

// forge builds a snapshot from arbitrary blocks, with valid checksums.
type forge struct {
	data []byte
	sum  uint32
}

func newForge(version uint32) *forge {
	f := &forge{data: binary.LittleEndian.AppendUint32([]byte(magic), version)}
	f.sum = crc32.Checksum(f.data, castagnoli)
	f.data = binary.LittleEndian.AppendUint32(f.data, f.sum)
	return f
}

func (f *forge) block(kind byte, payload []byte) *forge {
	frame := binary.LittleEndian.AppendUint32([]byte{kind}, uint32(len(payload)))
	f.sum = blockSum(f.sum, frame, payload)
	f.data = append(f.data, frame...)
	f.data = binary.LittleEndian.AppendUint32(f.data, f.sum)
	f.data = append(f.data, payload...)
	return f
}

// emptyMachine returns a state machine whose only queue and channel have been deleted.
func emptyMachine() *fsm.Machine {
	m := fsm.New()
	m.Apply(1, fsm.Batch{Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"},
		fsm.AdoptRules(fsm.LastVersion, true),
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"},
		{Op: fsm.OpDeleteQueue, Spool: fsm.DefaultSpool, Queue: "q"},
		{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in"},
		{Op: fsm.OpDeleteDocument, Kind: fsm.ChannelDocument, Name: "in"},
	}})
	return m
}

func emptyHeader() []byte { return appendHeader(nil, emptyMachine().Image().Header(), Version) }

func emptyBody(version uint32) (spools []byte, n counts) {
	for s := range emptyMachine().Image().Spools() {
		spools = appendSpool(spools, s, version)
		n.spools++
	}
	return spools, n
}

func emptyForge() (*forge, counts) {
	f := newForge(Version).block(blockHeader, emptyHeader())
	spools, n := emptyBody(Version)
	return f.block(blockRecords, spools), n
}

// queue is a record that is valid in an empty state machine.
var queue = fsm.QueueRecord{
	Number: 1, Spool: fsm.DefaultSpool, Name: "q", State: fsm.QueueActive, NextMessage: 2,
	Settings: fsm.Settings{DedupWindowSeconds: 60, RetentionSeconds: 60},
}

// channel is a snapshot record of a channel's configuration that is valid in an empty state machine. Its
// Version must not exceed the revision counter in the snapshot's header. Version 1 is safe, because that
// counter is at least 1 in the header that the tests forge.
var channel = fsm.ChannelRecord{DocumentRecord: fsm.DocumentRecord{Name: "in", Version: 1, Document: "{}"}}

// withQueue forges a queue with one defect.
func withQueue(spoil func(*fsm.QueueRecord)) func(*forge, counts) {
	q := queue
	spoil(&q)
	return func(f *forge, _ counts) { f.block(blockRecords, appendQueue(nil, q, Version)) }
}

// withMessage forges a visible message with one defect.
func withMessage(spoil func(*fsm.MessageRecord)) func(*forge, counts) {
	m := fsm.MessageRecord{Number: 1, State: fsm.StateVisible}
	spoil(&m)
	return func(f *forge, _ counts) {
		f.block(blockRecords, appendMessage(appendQueue(nil, queue, Version), m, nil, Version))
	}
}

// withParts forges a message record whose flags announce the given optional parts, although the record
// does not contain them.
func withParts(parts byte) func(*forge, counts) {
	records := appendMessage(appendQueue(nil, queue, Version), fsm.MessageRecord{Number: 1, State: fsm.StateVisible}, nil, Version)
	records[len(records)-4] = parts
	return func(f *forge, _ counts) { f.block(blockRecords, records) }
}

func TestForgedSnapshots(t *testing.T) {
	message := fsm.MessageRecord{Number: 1, State: fsm.StateVisible}
	header := emptyHeader()
	for _, c := range []struct {
		name string
		make func(f *forge, n counts)
		want string
	}{
		{"no header", func(f *forge, n counts) { *f = *newForge(Version).block(blockEnd, appendEnd(nil, n, Version)) }, "where the header should be"},
		{"long header", func(f *forge, n counts) { *f = *newForge(Version).block(blockHeader, append(header, 0)) }, "the header: a record is not"},
		{"short header", func(f *forge, n counts) { *f = *newForge(Version).block(blockHeader, header[:len(header)-1]) }, "the header: a record is not"},
		{"two headers", func(f *forge, n counts) { f.block(blockHeader, header) }, "a block of kind 1"},
		{"unknown block", func(f *forge, n counts) { f.block(9, []byte{1}) }, "a block of kind 9"},
		{"unknown record", func(f *forge, n counts) { f.block(blockRecords, []byte{9}) }, "a record of kind 9"},
		{"message without a queue", func(f *forge, n counts) { f.block(blockRecords, appendMessage(nil, message, nil, Version)) }, "a record of kind 3"},
		{"claim without a queue", func(f *forge, n counts) { f.block(blockRecords, appendClaim(nil, fsm.ClaimRecord{}, Version)) }, "a record of kind 4"},
		{"message after a claim", func(f *forge, n counts) {
			f.block(blockRecords, appendMessage(appendClaim(appendQueue(nil, queue, Version), fsm.ClaimRecord{Message: 1}, Version), message, nil, Version))
		}, "does not belong here"},
		{"message that failed in no queue", func(f *forge, n counts) {
			from := message
			from.Origin = &fsm.Origin{Queue: "no name"}
			f.block(blockRecords, appendMessage(appendQueue(nil, queue, Version), from, nil, Version))
		}, "an impossible state"},
		{"spool after a queue", func(f *forge, n counts) {
			f.block(blockRecords, appendSpool(appendQueue(nil, queue, Version), fsm.SpoolRecord{Name: "z"}, Version))
		}, "a record of kind 1"},
		{"claim of a channel without one", func(f *forge, n counts) {
			f.block(blockRecords, appendChannelClaim(nil, fsm.ChannelClaimRecord{}, Version))
		}, "a record of kind 6"},
		{"queue after a channel", func(f *forge, n counts) {
			f.block(blockRecords, appendQueue(appendChannel(nil, channel), queue, Version))
		}, "a record of kind 2"},
		{"channel after a connector", func(f *forge, n counts) {
			f.block(blockRecords, appendChannel(appendConnector(nil, channel.DocumentRecord), channel))
		}, "a record of kind 5"},
		{"channel of a later revision", func(f *forge, n counts) {
			later := channel
			later.Version = 3
			f.block(blockRecords, appendChannel(nil, later))
		}, "impossible version"},
		{"claim that is settled and can lapse", func(f *forge, n counts) {
			f.block(blockRecords, appendChannelClaim(appendChannel(nil, channel), fsm.ChannelClaimRecord{Settled: true, LapsesAtMs: 1, WindowEndsMs: 1}, Version))
		}, "a claim of channel"},
		{"channel in version 1", func(f *forge, n counts) {
			header := appendHeader(nil, emptyMachine().Image().Header(), 1)
			spools, _ := emptyBody(1)
			*f = *newForge(1).block(blockHeader, header).block(blockRecords, appendChannel(spools, channel))
		}, "a record of kind 5"},
		{"receipt in version 3", func(f *forge, n counts) {
			spools, _ := emptyBody(3)
			*f = *newForge(3).block(blockHeader, appendHeader(nil, emptyMachine().Image().Header(), 3)).block(blockRecords, appendReceipt(spools, fsm.ReceiptRecord{}))
		}, "a record of kind 10"},
		{"receipt from the future", func(f *forge, n counts) { f.block(blockRecords, appendReceipt(nil, fsm.ReceiptRecord{AtMs: 1})) }, "a receipt is out of order"},
		{"queue after a receipt", func(f *forge, n counts) {
			f.block(blockRecords, appendQueue(appendReceipt(nil, fsm.ReceiptRecord{}), queue, Version))
		}, "a record of kind 2"},
		{"receipt that the hash does not know", func(f *forge, n counts) {
			n.receipts++
			f.block(blockRecords, appendReceipt(nil, fsm.ReceiptRecord{})).block(blockEnd, appendEnd(nil, n, Version))
		}, "hash"},
		{"queue that is its own dead-letter queue", withQueue(func(q *fsm.QueueRecord) { q.Settings.DeadLetterQueue = q.Name }), "an impossible state or setting"},
		{"backoff without a maximum", withQueue(func(q *fsm.QueueRecord) { q.Settings.RetryBackoff.InitialSeconds = 1 }), "an impossible state or setting"},
		{"redrive with a target", withQueue(func(q *fsm.QueueRecord) {
			q.Jobs = []fsm.Job{{ID: "j", Action: fsm.ActionMove, To: "to", ToOrigin: true, Status: fsm.JobRunning}}
		}), "is invalid"},
		{"receive key without a lease", withMessage(func(m *fsm.MessageRecord) { m.ReceiveKey[0] = 1 }), "an impossible state"},
		{"change that the queue has not counted", withMessage(func(m *fsm.MessageRecord) { m.Change = 1 }), "an impossible state"},
		{"reason that is not UTF-8", withMessage(func(m *fsm.MessageRecord) { m.Reason = "\xff" }), "an impossible state"},
		{"long reason", withMessage(func(m *fsm.MessageRecord) { m.Reason = strings.Repeat("r", fsm.MaxReasonBytes+1) }), "a record is not"},
		{"unknown part of a message", withParts(1 << 6), "a record is not"},
		{"details of a missing origin", withParts(partOrigin), "a record is not"},
		{"more gaps than bytes", func(f *forge, n counts) {
			// The record's last three bytes encode the count of skipped ranges of message numbers (fsm.Gap) and the
			// empty metadata. Replace those bytes with a huge count.
			record := appendQueue(nil, queue, 4)
			f.block(blockRecords, binary.AppendUvarint(record[:len(record)-3], 1<<60))
		}, "a record is not"},
		{"half a record", func(f *forge, n counts) { f.block(blockRecords, appendQueue(nil, queue, Version)[:9]) }, "a record is not"},
		{"queue that the hash does not know", func(f *forge, n counts) {
			n.queues++
			f.block(blockRecords, appendQueue(nil, queue, Version)).block(blockEnd, appendEnd(nil, n, Version))
		}, "hash"},
		{"wrong counts", func(f *forge, n counts) {
			n.messages++
			f.block(blockEnd, appendEnd(nil, n, Version))
		}, "it holds 1 spools, 0 queues, 0 messages and 0 remembered keys, and should hold"},
		{"long end", func(f *forge, n counts) { f.block(blockEnd, append(appendEnd(nil, n, Version), 0)) }, "the end: "},
		{"no end", func(f *forge, n counts) {}, "cut short"},
		{"empty block", func(f *forge, n counts) { f.block(blockRecords, nil) }, "0 bytes"},
		{"records after the end", func(f *forge, n counts) {
			f.block(blockEnd, appendEnd(nil, n, Version)).block(blockRecords, appendQueue(nil, queue, Version))
		}, "data after its end"},
		{"no snapshot", func(f *forge, n counts) { f.data = []byte("PK\x03\x04 is something else") }, "does not start with a snapshot header"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f, n := emptyForge()
			c.make(f, n)
			m, err := Read(bytes.NewReader(f.data))
			var damaged *DamagedError
			if m != nil || !errors.As(err, &damaged) {
				t.Fatalf("got machine %v, error %v; want a DamagedError", m != nil, err)
			}
			if !strings.Contains(damaged.What, c.want) {
				t.Errorf("it says %q, want %q in it", damaged.What, c.want)
			}
		})
	}
	t.Run("the forge itself", func(t *testing.T) {
		f, n := emptyForge()
		if _, err := Read(bytes.NewReader(f.block(blockEnd, appendEnd(nil, n, Version)).data)); err != nil {
			t.Fatal(err)
		}
	})
}

func TestUnknownVersion(t *testing.T) {
	for _, v := range []uint32{0, referring, Version + 1, referring + Version + 1, 1 << 31} {
		_, err := Read(bytes.NewReader(newForge(v).data))
		var version *VersionError
		if !errors.As(err, &version) || version.Version != v {
			t.Errorf("version %d: %v", v, err)
		}
	}
}

// A snapshot whose blocks are intact but rearranged must be rejected.
func TestExchangedBlocksAreRefused(t *testing.T) {
	f := newForge(Version)
	at := []int{len(f.data)}
	for i := range 4 {
		f.block(blockRecords, bytes.Repeat([]byte{byte(i)}, 5))
		at = append(at, len(f.data))
	}
	block := func(i int) []byte { return f.data[at[i]:at[i+1]] }
	for name, blocks := range map[string][]int{
		"missing":   {0, 2, 3},
		"repeated":  {0, 1, 1, 2},
		"exchanged": {0, 2, 1, 3},
	} {
		in := &blockReader{r: bufio.NewReader(bytes.NewReader(append(bytes.Clone(f.data[:at[0]]), joined(block, blocks)...)))}
		if err := in.preamble(); err != nil {
			t.Fatal(err)
		}
		var err error
		for range blocks {
			if _, _, err = in.next(); err != nil {
				break
			}
		}
		if err == nil || !strings.Contains(err.Error(), "checksum") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func joined(block func(int) []byte, order []int) (data []byte) {
	for _, i := range order {
		data = append(data, block(i)...)
	}
	return data
}

// allocated returns the number of bytes that f allocates.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// TestHostileLengths reads input that declares large lengths but contains only a few bytes.
func TestHostileLengths(t *testing.T) {
	withLength := func(n uint32, follow int) []byte {
		data := newForge(Version).data
		data = append(data, blockHeader)
		data = binary.LittleEndian.AppendUint32(data, n)
		return append(data, make([]byte, 4+follow)...)
	}
	message := binary.AppendUvarint([]byte{recordMessage, 1, byte(fsm.StateVisible), 0, 0, 0, 0, 0, 0, 0, 0}, fsm.MaxPayloadBytes)
	inRecord, _ := emptyForge()
	inRecord.block(blockRecords, append(appendQueue(nil, queue, Version), message...))
	for _, c := range []struct {
		name  string
		data  []byte
		bound uint64
	}{
		{"block of 64 MiB that has nothing", withLength(maxPayloadBytes, 0), 1 << 20},
		{"block of 64 MiB that has 300 KiB", withLength(maxPayloadBytes, 300<<10), 3 << 20},
		{"block beyond the bound", withLength(maxPayloadBytes+1, 1000), 1 << 20},
		{"block of 4 GiB", withLength(1<<32-1, 1000), 1 << 20},
		{"payload of 64 MiB in a small record", inRecord.data, 1 << 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			var err error
			got := allocated(func() { _, err = Read(bytes.NewReader(c.data)) })
			if _, ok := errors.AsType[*DamagedError](err); !ok {
				t.Errorf("error %v, want a DamagedError", err)
			}
			if got > c.bound {
				t.Errorf("%d bytes of input made it allocate %d, bound %d", len(c.data), got, c.bound)
			}
		})
	}
}

// TestWriteIsStreamed writes a snapshot of 20 MB, and checks that Write allocates only a small part of
// that size.
func TestWriteIsStreamed(t *testing.T) {
	m := fsm.New()
	m.Apply(1, fsm.Batch{Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"},
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"},
	}})
	payload := strings.Repeat("x", 10_000)
	for i := range uint64(2_000) {
		m.Apply(2+i, fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: payload}}})
	}
	img := m.Image()
	var largest largestWrite
	if got := allocated(func() {
		if err := Write(&largest, img); err != nil {
			t.Error(err)
		}
	}); got > 2<<20 {
		t.Errorf("writing allocated %d bytes", got)
	}
	if largest.total < 20_000_000 || largest.bytes > BlockBytes+frameBytes {
		t.Errorf("wrote %d bytes, at most %d at once", largest.total, largest.bytes)
	}
}

type largestWrite struct{ bytes, total int }

func (w *largestWrite) Write(b []byte) (int, error) {
	w.bytes = max(w.bytes, len(b))
	w.total += len(b)
	return len(b), nil
}

// FuzzRead checks that Read never panics, and that each accepted state can be written and read
// again.
func FuzzRead(f *testing.F) {
	empty, n := emptyForge()
	f.Add(empty.block(blockEnd, appendEnd(nil, n, Version)).data)
	latest, err := os.ReadFile("testdata/v4.snapshot")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(latest)
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := Read(bytes.NewReader(data))
		if err != nil {
			return
		}
		checkWritable(t, m)
	})
}

// FuzzRecords decodes records directly, because random bytes would rarely pass a block's checksum. It
// checks that each decoded record has only one encoding.
func FuzzRecords(f *testing.F) {
	message := fsm.MessageRecord{Number: 1, State: fsm.StatePending, DueMs: 5, Moves: 1, Retries: 2, LeaseMaxRetries: 3, Payload: "p"}
	message.Origin = &fsm.Origin{Queue: "o", FailedAtMs: 300, Retries: 4, Failure: fsm.FailedByLease}
	f.Add(appendClaim(appendMessage(appendQueue(nil, queue, Version), message, nil, Version), fsm.ClaimRecord{Message: 1}, Version))
	ordered := queue
	ordered.Settings.RetryBackoff, ordered.Settings.DeadLetterQueue = fsm.Backoff{InitialSeconds: 1, MaxSeconds: 300}, "dead"
	ordered.Changes, ordered.Gaps = 7, []fsm.Gap{{From: 1, To: 300}}
	ordered.Jobs = []fsm.Job{{ID: "j", Action: fsm.ActionMove, ToOrigin: true, PerSecond: 5, Status: fsm.JobRunning}}
	message.Origin.ID, message.Origin.Reason = fsm.MessageID{Queue: 2, Message: 3}, "before"
	message.Enveloped, message.Change, message.BackoffMs, message.Reason = true, 7, 500, "why"
	message.Group, message.UnblockedAtMs, message.ReceiveKey, message.Position = fsm.Fingerprint{1}, 4, fsm.Fingerprint{2}, 3
	f.Add(appendReceipt(appendMessage(appendQueue(nil, ordered, Version), message, nil, Version), fsm.ReceiptRecord{Sent: message.Origin.ID}))
	f.Add(appendSpool(nil, fsm.SpoolRecord{Name: "z", Suspended: true, Quotas: fsm.Quotas{MaxMessages: 300}}, Version))
	open := fsm.ChannelClaimRecord{Key: fsm.Fingerprint{1}, Owner: fsm.Owner{2}, LapsesAtMs: 5, WindowEndsMs: 7}
	f.Add(appendConnector(appendChannelClaim(appendChannel(nil, channel), open, Version), channel.DocumentRecord))
	f.Fuzz(func(t *testing.T, records []byte) {
		forged, n := emptyForge()
		forged.block(blockRecords, records).block(blockEnd, appendEnd(nil, n, Version))
		if m, err := Read(bytes.NewReader(forged.data)); err == nil {
			checkWritable(t, m)
		}
		if again, ok := recode(records); ok && !bytes.Equal(again, records) {
			t.Fatalf("%x decodes, and encodes as %x", records, again)
		}
	})
}

func recode(records []byte) (again []byte, ok bool) {
	d := decoder{Reader: decode.From(records), version: Version}
	for len(d.Rest) > 0 {
		switch d.Byte() {
		case recordSpool:
			again = appendSpool(again, d.spool(), Version)
		case recordQueue:
			again = appendQueue(again, d.queue(), Version)
		case recordTopic:
			again = appendTopic(again, new(d.topic()), Version)
		case recordMessage:
			again = appendMessage(again, d.message(), nil, Version)
		case recordClaim:
			again = appendClaim(again, d.claim(), Version)
		case recordChannel:
			again = appendChannel(again, d.channel())
		case recordChannelClaim:
			again = appendChannelClaim(again, d.channelClaim(), Version)
		case recordConnector:
			again = appendConnector(again, d.document())
		case recordKeyStores:
			again = appendKeyStores(again, d.document())
		case recordDeclarations:
			again = appendDeclarations(again, d.document())
		case recordFinished:
			again = appendFinished(again, new(d.finished()))
		case recordAPIKey:
			again = appendAPIKey(again, d.document())
		case recordMark:
			again = appendMark(again, d.mark())
		case recordReceipt:
			again = appendReceipt(again, d.receipt())
		case recordReceiptRun:
			again = appendReceiptRun(again, d.receiptRun())
		default:
			return nil, false
		}
	}
	return again, d.Err == nil
}

// FuzzEnds is like FuzzRecords, for the header block and the end block.
func FuzzEnds(f *testing.F) {
	f.Add(emptyHeader(), appendEnd(nil, counts{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}, Version))
	f.Fuzz(func(t *testing.T, header, end []byte) {
		d := decoder{Reader: decode.From(header), version: Version}
		if h := d.header(); d.end() == nil && !bytes.Equal(appendHeader(nil, h, Version), header) {
			t.Fatalf("header %x decodes, and encodes as %x", header, appendHeader(nil, h, Version))
		}
		d = decoder{Reader: decode.From(end), version: Version}
		if n := d.counts(); d.end() == nil && !bytes.Equal(appendEnd(nil, n, Version), end) {
			t.Fatalf("end %x decodes, and encodes as %x", end, appendEnd(nil, n, Version))
		}
	})
}

func checkWritable(t *testing.T, m *fsm.Machine) {
	var buf bytes.Buffer
	if err := Write(&buf, m.Image()); err != nil {
		t.Fatal(err)
	}
	again, err := Read(&buf)
	if err != nil {
		t.Fatalf("cannot read what was read and written: %v", err)
	}
	if again.Hash() != m.Hash() {
		t.Fatalf("hash %x, was %x", again.Hash(), m.Hash())
	}
}

func TestATrailBeyondItsFormatsLimitIsRefused(t *testing.T) {
	for version, limit := range map[uint32]int{7: 1000, 8: 1500} {
		for _, rows := range []int{limit, limit + 1} {
			d := decoder{Reader: decode.From(appendTrailRows(nil, make([]fsm.TrailRow, rows))), version: version}
			d.trailRows()
			if refused := d.Err != nil; refused != (rows > limit) {
				t.Errorf("format %d with %d rows has the error %v", version, rows, d.Err)
			}
		}
	}
}
