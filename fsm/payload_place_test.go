package fsm_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// pile is an in-memory stand-in for a payload file.
type pile struct{ strings.Reader }

// moveOut imitates a node that spills payloads from memory to files, and compacts those files. It handles
// payloads in runs, which are groups of consecutive payloads. To imitate compaction, it moves every nth of
// the already spilled runs to a new file. It then spills the runs that are in memory, but skips every nth
// one, so that some payloads stay in memory.
func moveOut(m *fsm.Machine, nth int) {
	i, image := 0, m.Image()
	for run := range image.Placed() {
		if i++; i%nth == 0 {
			if err := image.Load(&run, new(fsm.PlaceReader)); err != nil {
				panic(err)
			}
			m.Move(run, strings.NewReader(strings.Join(run.Texts, "")), 0)
		}
	}
	for run := range m.Image().Oldest() {
		if i++; i%nth != 0 {
			const before = "something before"
			p := new(pile)
			p.Reset(before + strings.Join(run.Texts, ""))
			m.Move(run, p, int64(len(before)))
		}
	}
}

type brokenDisk struct{ error }

func (b brokenDisk) ReadAt([]byte, int64) (int, error) { return 0, b.error }

// A damaged payload reaches neither a consumer nor a snapshot.
func TestDamagedPayloadIsNeverDelivered(t *testing.T) {
	damaged := new(pile)
	damaged.Reset("a payloae")
	for name, disk := range map[string]fsm.Place{"altered": damaged, "unreadable": brokenDisk{errors.New("no")}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.create("q", nil)
			r.ok(send("q", "a payload"))
			for run := range r.m.Image().Oldest() {
				r.m.Move(run, disk, 0)
			}
			image := r.m.Image()
			got, unread := r.ok(recv("q")), new(fsm.UnreadError)
			if got.Loaded() || got.Payload != "" {
				t.Errorf("applying read the disk: %+v", got)
			}
			if err := got.Load(); !errors.As(err, &unread) || got.Payload != "" {
				t.Errorf("loading gives %q and error %v", got.Payload, err)
			}
			for q := range image.Queues() {
				for x := range q.Messages() {
					if text, err := new(fsm.PlaceReader).Read(x.Placed); !errors.As(err, &unread) || text != "" {
						t.Errorf("an image gives %q and error %v", text, err)
					}
				}
			}
		})
	}
}

// PayloadSizes stays correct when payloads are moved out of memory, and when their queue is deleted.
// wornDisk counts its reads, and fails those that cover the offset bad.
type wornDisk struct {
	*strings.Reader
	bad   int64
	reads int
}

func (d *wornDisk) ReadAt(p []byte, offset int64) (int, error) {
	if d.reads++; offset <= d.bad && d.bad < offset+int64(len(p)) {
		return 0, errors.New("a bad sector")
	}
	return d.Reader.ReadAt(p, offset)
}

func TestOneReadPassesOverOtherPayloadsUnlessItFails(t *testing.T) {
	for bad, wantReads := range map[int64]int{-1: 1, 1: 3} {
		r := newOrderRig(t, nil)
		for i, payload := range strings.Split("abcdef", "") {
			r.ok(urgent(send("q", payload), uint8(1-i%2)))
		}
		disk := &wornDisk{Reader: strings.NewReader("abcdef"), bad: bad}
		for run := range r.m.Image().Oldest() {
			r.m.Move(run, disk, 0)
		}
		got := r.ok(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 3, MaxBytes: 100})
		err := got.Load()
		if d := got.Deliveries; err != nil || d[0].Payload+d[1].Payload+d[2].Payload != "ace" || disk.reads != wantReads {
			t.Errorf("with a fault at %d, %d reads gave %+v and %v", bad, disk.reads, d, err)
		}
	}
}

func TestPayloadSizes(t *testing.T) {
	r := newRig(t)
	r.create("q", nil)
	r.create("other", nil)
	payload := strings.Repeat("x", 1000)
	for range 600 {
		r.ok(send("q", payload))
	}
	r.ok(send("other", payload))
	want := func(inMemory, placed int) {
		t.Helper()
		got := r.m.PayloadSizes()
		if got.Placed != uint64(1000*placed) || got.InMemory < uint64(1000*inMemory) || got.InMemory > uint64(1100*inMemory) {
			t.Errorf("the sizes are %+v; want %d payloads in memory and %d elsewhere", got, inMemory, placed)
		}
	}
	want(601, 0)
	// The payloads form groups of 256, 256, 88 and 1, oldest first. This moves the first and third groups out
	// of memory.
	moveOut(r.m, 2)
	want(257, 344)
	for range 256 {
		r.ok(withLease(fsm.OpAck, r.ok(recv("q"))))
	}
	want(257, 88)
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	want(1, 0)
}
