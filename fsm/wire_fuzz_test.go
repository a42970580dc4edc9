package fsm_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// The decoders accept exactly one encoding of each value. They reject everything else as either
// malformed or written by a later version.

func wantDecodeError(t *testing.T, err error) {
	t.Helper()
	var later fsm.LaterError
	if !errors.Is(err, fsm.ErrMalformed) && !errors.As(err, &later) {
		t.Fatalf("error %v, want ErrMalformed or a LaterError", err)
	}
}

// everyField returns a command with many fields set, more than any real command combines. Decoding into a
// batch that holds this command reveals fields that the decoder fails to reset.
func everyField() fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Drain: true, Keyed: true, Count: 1, Version: 1, Name: "n", Queue: "q", Payload: "p", UID: "u", ClusterID: "c", Secret: fsm.Secret{1}}
}

func FuzzDecodeBatch(f *testing.F) {
	f.Add(fsm.AppendBatch(nil, fsm.Batch{NowMs: 1}))
	f.Add(fsm.AppendBatch(nil, fsm.Batch{NowMs: 1, Commands: commandsOf(deliveryCommands())}))
	for _, named := range everyCommand() {
		f.Add(fsm.AppendBatch(nil, fsm.Batch{NowMs: 1_700_000_000_000, Commands: []fsm.Command{named.c}}))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := fsm.DecodeBatch(data)
		if err != nil {
			wantDecodeError(t, err)
			return
		}
		if again := fsm.AppendBatch(nil, b); !bytes.Equal(again, data) {
			t.Fatalf("%x decodes, and encodes as %x", data, again)
		}
		room := fsm.Batch{Commands: []fsm.Command{everyField()}}
		if err := room.Decode(data, ""); err != nil || !bytes.Equal(fsm.AppendBatch(nil, room), data) || !slices.EqualFunc(room.Commands, b.Commands, func(x, y fsm.Command) bool { return reflect.DeepEqual(x, y) }) {
			t.Fatalf("%x decodes into used room as %+v, %v", data, room, err)
		}
		// Applying a batch that decodes must not panic, and must give one result per command.
		m := fsm.New()
		m.Apply(1, fsm.Batch{Commands: []fsm.Command{
			{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, false),
			{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "o"}, {Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "wide"},
		}})
		if results := m.Apply(2, b); len(results) != len(b.Commands) {
			t.Fatalf("%d results for %d commands", len(results), len(b.Commands))
		}
	})
}

func decodeCommands(data []byte) ([]fsm.Command, error) {
	var b fsm.Batch
	err := b.DecodeCommands(data, "")
	return b.Commands, err
}

// decodeResults reads exactly n results.
func decodeResults(data []byte, n int) ([]fsm.Result, error) {
	all := make([]fsm.Result, n)
	err := fsm.DecodeResults(data, "", func(yield func(*fsm.Result) bool) {
		for i := range all {
			if !yield(&all[i]) {
				return
			}
		}
	})
	return all, err
}

func FuzzDecodeCommands(f *testing.F) {
	for _, named := range everyCommand() {
		f.Add(fsm.AppendCommands(nil, []fsm.Command{named.c, named.c}))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		cs, err := decodeCommands(data)
		if err != nil {
			wantDecodeError(t, err)
			return
		}
		if again := fsm.AppendCommands(nil, cs); !bytes.Equal(again, data) {
			t.Fatalf("%x decodes, and encodes as %x", data, again)
		}
	})
}

func FuzzDecodeResults(f *testing.F) {
	for _, named := range everyResult() {
		f.Add(fsm.AppendResult(nil, &named.r), 1)
	}
	f.Fuzz(func(t *testing.T, data []byte, n int) {
		if n < 0 || n > len(data) {
			return // Each result takes at least one byte.
		}
		rs, err := decodeResults(data, n)
		if err != nil {
			wantDecodeError(t, err)
			return
		}
		var again []byte
		for i := range rs {
			again = fsm.AppendResult(again, &rs[i])
		}
		if !bytes.Equal(again, data) {
			t.Fatalf("%x decodes, and encodes as %x", data, again)
		}
	})
}

// The decoders must not allocate for lengths and counts that exceed their input.
func TestDecodersBoundTheirAllocations(t *testing.T) {
	uvarint := func(v uint64) []byte { return binary.AppendUvarint(nil, v) }
	join := func(parts ...[]byte) []byte { return bytes.Join(parts, nil) }
	ack := fsm.AppendCommands(nil, []fsm.Command{{Op: fsm.OpAck}})[1:]
	result := fsm.AppendResult(nil, &fsm.Result{})
	inputs := map[string][]byte{
		"many commands, none there":     join([]byte{1}, uvarint(1), uvarint(fsm.MaxBatchCommands)),
		"more commands than allowed":    join([]byte{1}, uvarint(1), uvarint(fsm.MaxBatchCommands+1), make([]byte, fsm.MaxBatchCommands+2)),
		"commands without end":          join([]byte{1}, uvarint(1), uvarint(1<<63)),
		"as many commands as bytes":     join([]byte{1}, uvarint(1), uvarint(60_000), bytes.Repeat([]byte{byte(fsm.OpAck)}, 60_000)),
		"one command less than said":    join([]byte{1}, uvarint(1), uvarint(10_000), bytes.Repeat(ack, 9_999)),
		"payload of 64 MiB, none there": join([]byte{1}, uvarint(1), uvarint(1), []byte{byte(fsm.OpSend), 0, 0, 0, 0}, uvarint(fsm.MaxPayloadBytes)),
		"payload of 2^63":               join([]byte{1}, uvarint(1), uvarint(1), []byte{byte(fsm.OpSend), 0, 0, 0, 0}, uvarint(1<<63)),
		"results, one less than said":   bytes.Repeat(result, 9_999),
	}
	rnd := rand.New(rand.NewPCG(1, 2))
	var all []fsm.Command
	for _, named := range everyCommand() {
		all = append(all, named.c)
	}
	whole := fsm.AppendBatch(nil, fsm.Batch{NowMs: 5, Commands: all})
	for range 200 {
		altered := bytes.Clone(whole)
		for range 1 + rnd.IntN(3) {
			altered[rnd.IntN(len(altered))] = byte(rnd.Uint32())
		}
		checkAllocations(t, "altered batch", altered)
	}
	for name, data := range inputs {
		checkAllocations(t, name, data)
	}
}

// checkAllocations checks that decoding allocates at most a fixed multiple of the input's size. The
// multiple is large, because a command that is encoded in four bytes takes a few hundred bytes once
// decoded.
func checkAllocations(t *testing.T, name string, data []byte) {
	t.Helper()
	bound := uint64(200*len(data) + 16<<10)
	for decoder, decode := range map[string]func() error{
		"DecodeBatch":    func() error { _, err := fsm.DecodeBatch(data); return err },
		"DecodeCommands": func() error { _, err := decodeCommands(data); return err },
		"DecodeResults":  func() error { _, err := decodeResults(data, len(data)/2+1); return err },
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := decode()
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; got > bound {
			t.Errorf("%s of %s (%d bytes) allocates %d bytes, bound %d; error %v", decoder, name, len(data), got, bound, err)
		}
	}
}

// No proper prefix of an encoded batch decodes.
func TestTruncatedBatches(t *testing.T) {
	for _, named := range everyCommand() {
		data := fsm.AppendBatch(nil, fsm.Batch{NowMs: 1_000, Commands: []fsm.Command{named.c}})
		for n := range data {
			if b, err := fsm.DecodeBatch(data[:n]); !errors.Is(err, fsm.ErrMalformed) {
				t.Errorf("%s, %d of %d bytes: %s, %v", named.name, n, len(data), show(b), err)
			}
		}
		if _, err := fsm.DecodeBatch(append(data, 0)); !errors.Is(err, fsm.ErrMalformed) {
			t.Errorf("%s and a byte more: %v", named.name, err)
		}
	}
}
