package fsm_test

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

var repetitive = strings.Repeat("order ", 90)

func noise(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return string(b)
}

func compressed(b fsm.Batch) fsm.Batch {
	b.Commands = slices.Clone(b.Commands)
	for i := range b.Commands {
		b.Commands[i] = *b.Commands[i].Compressed()
	}
	return b
}

func compressingRig(t *testing.T) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.Compression, false))
	r.create("q", nil)
	return r
}

func TestOnlyMessagesThatShrinkAreCompressed(t *testing.T) {
	for name, c := range map[string]fsm.Command{
		"a short payload": send("q", repetitive[:511]),
		"a huge payload":  send("q", strings.Repeat("x", 1<<20+1)),
		"a small gain":    send("q", noise(8000)+repetitive),
		"a random bundle": mustBundle(send("q", noise(600)), send("q", noise(700))),
		"a document":      {Op: fsm.OpPutDocument, Payload: repetitive},
	} {
		if c.Compressed() != &c {
			t.Errorf("%s was changed", name)
		}
	}
}

func TestAMixedBatchComesBackExactly(t *testing.T) {
	payloads := []string{noise(600), repetitive, "", repetitive + "!", strings.Repeat("x", 1<<20), "last"}
	var sends []fsm.Command
	for i, payload := range payloads {
		sends = append(sends, fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: payload})
		if i%3 == 0 {
			sends[i].Trace, sends[i].Envelope = aTrace(1), envelope("", map[string]string{"a": "b"})
		}
	}
	original := slices.Clone(sends)
	for _, whole := range []fsm.Command{mustBundle(sends...), fsm.SendInOrder(sends)} {
		for _, onDisk := range []bool{false, true} {
			r := compressingRig(t)
			r.ok(throughTheLog(compressed(fsm.Batch{Commands: []fsm.Command{whole}}), true).Commands[0])
			want := len(strings.Join(payloads, "")) + 2*sends[0].Envelope.Len()
			if held, counted := r.m.PayloadSizes().InMemory, r.stats("q").DataBytes; held > 100<<10 || counted != uint64(want) {
				t.Errorf("%d bytes are held and %d counted, of %d", held, counted, want)
			}
			if onDisk {
				moveOut(r.m, 1000)
			}
			got := r.ok(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 10, MaxBytes: fsm.MaxPayloadBytes})
			if err := got.Load(); err != nil || !slices.EqualFunc(got.Deliveries, original, func(d fsm.Delivery, c fsm.Command) bool {
				return d.Payload == c.Payload && d.Envelope == c.Envelope && d.Trace == c.Trace
			}) {
				t.Errorf("command %d, on disk %t: other messages came back: %v", whole.Op, onDisk, err)
			}
		}
	}
	if !reflect.DeepEqual(sends, original) {
		t.Error("the caller's commands were changed")
	}
}

func TestCompressionWaitsForAdoption(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.Compression-1, false))
	r.create("q", nil)
	one := send("q", repetitive)
	r.want(fsm.CodeInvalidCommand, *one.Compressed())
	r.ok(*new(mustBundle(one, one)).Compressed())
	if got := r.states("q"); got != "" {
		t.Errorf("the queue holds %s", got)
	}
}

// These parts of a send are written by hand, because a compressor's output may differ between processors.
const sendHead, snappyBlock, savedOption = "\x01\x86\x07default\x01q\x00\x00\x06", "\x41\x00x\xfe\x01\x00", "\x80\x80\x80\x01"

func compressedCommands() []namedCommand {
	commands, err := decodeCommands([]byte(sendHead + snappyBlock + savedOption + "\x3b"))
	if err != nil {
		panic(err)
	}
	return []namedCommand{{"compressed send", commands[0]}}
}

func TestAPayloadThatDoesNotExpandIsNeverDelivered(t *testing.T) {
	for entry, want := range map[string]string{
		sendHead + snappyBlock + savedOption + "\x3b":                  strings.Repeat("x", 65),
		sendHead + snappyBlock + savedOption + "\x3c":                  "", // The length is wrong.
		sendHead + snappyBlock[:4] + "\x02\x00" + savedOption + "\x3b": "", // The copy starts before the payload.
	} {
		commands, err := decodeCommands([]byte(entry))
		if err != nil {
			t.Fatal(err)
		}
		r := compressingRig(t)
		r.ok(commands[0])
		got := r.ok(recv("q"))
		if err := got.Load(); got.Payload != want || errors.Is(err, fsm.ErrBadCopy) != (want == "") || got.Loaded() != (want != "") {
			t.Errorf("%q delivers %q: %v", entry, got.Payload, err)
		}
	}
}

// No compressor here gives snappyBlock, so it stands for the output of another kind of processor.
func TestAPayloadThatCannotBeCompressedAgain(t *testing.T) {
	r, want := compressingRig(t), strings.Repeat("x", 65)
	decoded, err := decodeCommands([]byte(sendHead + snappyBlock + savedOption + "\x3b"))
	if err != nil || decoded[0].Expanded().Payload != want {
		t.Fatalf("the command is %+v: %v", decoded, err)
	}
	r.ok(decoded[0])
	r.restore()
	moveOut(r.m, 1000)
	r.restore()
	if got := r.ok(recv("q")); got.Load() != nil || got.Payload != want {
		t.Errorf("a receive gives %q", got.Payload)
	}
}

// Otherwise a step that encrypts its messages could multiply the backlog of a full cluster.
func TestAnAckAndSendGrowsByItsStoredSize(t *testing.T) {
	r := compressingRig(t)
	r.ok(*new(send("q", repetitive)).Compressed())
	step := withLease(fsm.OpAckAndSend, r.ok(recv("q")))
	step.Spool, step.Queue = fsm.DefaultSpool, "q"
	for payload, want := range map[string]bool{repetitive: false, repetitive[:400]: false, "done" + repetitive[7:]: false, repetitive + noise(20): true, noise(len(repetitive)): true} {
		if step.Payload = payload; r.m.Grows(0, step.Compressed()) != want {
			t.Errorf("whether %.8q grows the state is not %t", payload, want)
		}
	}
}

func TestCompressedRecordsRebuildTheSameState(t *testing.T) {
	for _, onDisk := range []bool{false, true} {
		r := compressingRig(t)
		r.ok(*new(send("q", repetitive)).Compressed())
		if onDisk {
			moveOut(r.m, 1000)
		}
		r.restore() // This compares the hashes.
		image := r.m.Image()
		q := slices.Collect(image.Queues())[0]
		record := slices.Collect(q.Messages())[0]
		if onDisk {
			record.Payload, _ = new(fsm.PlaceReader).Read(record.Placed)
		}
		if len(record.Payload)+int(record.Saved) != len(repetitive) || record.Saved == 0 {
			t.Errorf("on disk %t: the payload is %.20q", onDisk, record.Payload)
		}

		record.Payload, record.Placed = strings.ToUpper(record.Payload), nil
		b := fsm.NewBuilder(image.Header())
		added := errors.Join(b.AddSpool(slices.Collect(image.Spools())[0]), b.AddQueue(q.Record()), b.AddMessage(record))
		if _, err := b.Finish(); added != nil || err == nil {
			t.Errorf("on disk %t: an edited payload gives the errors %v and %v, want a different hash", onDisk, added, err)
		}
	}
}

func TestOmittingDeliveriesChangesOnlyTheResults(t *testing.T) {
	receives := []fsm.Command{
		recv("q"),
		{Op: fsm.OpReceiveMany, Queue: "q", Count: 2, MaxBytes: fsm.MaxPayloadBytes, ReceiveKey: fsm.FingerprintOf("key")},
		{Op: fsm.OpReceiveMany, Queue: "q", Count: 2, MaxBytes: fsm.MaxPayloadBytes, HasLease: true},
	}
	responder, other := compressingRig(t), compressingRig(t)
	other.m.OmitDeliveries(true)
	for range 5 {
		responder.ok(send("q", "payload"))
		other.ok(send("q", "payload"))
	}
	for i, c := range receives {
		full, bare := responder.ok(c), other.ok(c)
		if len(full.Deliveries) > 0 {
			full.Payload, bare.Payload = full.Deliveries[1].Payload, bare.Deliveries[1].Payload
		}
		if full.Payload != "payload" || bare.Payload != "" {
			t.Errorf("receive %d gives the payloads %q and %q, want one only at the responder", i, full.Payload, bare.Payload)
		}
		if responder.m.Hash() != other.m.Hash() {
			t.Errorf("the states differ after receive %d", i)
		}
	}
}

func TestOnlyADeferringMachineNeedsLoadForPayloadsInMemory(t *testing.T) {
	for deferred, want := range map[bool]string{false: repetitive, true: ""} {
		r := compressingRig(t)
		if deferred {
			r.m.DeferExpansion()
		}
		r.ok(*new(mustBundle(send("q", repetitive), send("q", repetitive))).Compressed())
		one := r.ok(recv("q"))
		many := r.ok(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 1, MaxBytes: fsm.MaxPayloadBytes})
		handle := fsm.Token{Sort: fsm.Handle, Queue: one.ID.Queue, Message: one.ID.Message, Moves: one.Moves}
		seen := r.m.Read(0, fsm.Query{Kind: fsm.QueryInspect, Spool: fsm.DefaultSpool, Token: handle})
		check := func(want string) {
			t.Helper()
			if got := [...]string{one.Payload, many.Deliveries[0].Payload, seen.Payload}; got != [...]string{want, want, want} {
				t.Errorf("deferred %t: the payloads are %.20q, want %.20q", deferred, got, want)
			}
		}
		check(want)
		if err := errors.Join(one.Load(), many.Load(), seen.Load()); err != nil {
			t.Fatal(err)
		}
		check(repetitive)
	}
}
