package backlog

import (
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestNoSpillIsThrownAwayWhileQueuesGrow(t *testing.T) {
	const queues = 50
	m, s := stocked(t, 0, "first"), newStore(t.TempDir(), 1<<20)
	for i := range queues {
		apply(t, m, fsm.Command{Op: fsm.OpCreateQueue, Queue: strconv.Itoa(i)})
	}
	grow := func() {
		for i := range queues {
			apply(t, m, fsm.Command{Op: fsm.OpSend, Queue: strconv.Itoa(i), Payload: strings.Repeat(strconv.FormatUint(m.AppliedIndex(), 10), 250)})
		}
	}
	watch(s).onSync = func() error { grow(); return nil }
	for range 100 {
		grow()
		if err := s.Spill(m); err != nil {
			t.Fatal(err)
		}
	}
	if placed := int64(m.PayloadSizes().Placed); placed == 0 || s.Written() != placed || s.Full(m) {
		t.Errorf("%d bytes were written, and the sizes are %+v", s.Written(), m.PayloadSizes())
	}
	var from fsm.PlaceReader
	for stored := range m.Image().Stored() {
		if _, err := from.Check(&stored.Placed); err != nil {
			t.Fatal(err)
		}
	}
}

func TestASpillIsSmallAndLeavesOutWhatWasAcked(t *testing.T) {
	const limit, size = 16 * fileBytes, 64 << 10
	m, s := stocked(t, limit, strings.Repeat("x", size)), newStore(t.TempDir(), limit)
	watch(s)
	for range 2 {
		if err := s.Spill(m); err != nil || s.Written() != fileBytes {
			t.Fatalf("one payload too many caused writes of %d bytes: %v", s.Written(), err)
		}
	}
	for range 2*fileBytes/size + 3 {
		r := apply(t, m, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		apply(t, m, fsm.Command{Op: fsm.OpAck, Token: fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}})
	}
	err := s.SpillEarly(m)
	if placed := int64(m.PayloadSizes().Placed); err != nil || placed < fileBytes || s.Written()-fileBytes != placed {
		t.Errorf("%d more bytes were written, of which %d are needed: %v", s.Written()-fileBytes, placed, err)
	}
}

type sized struct {
	Machine
	sizes fsm.PayloadSizes
}

func (m sized) PayloadSizes() fsm.PayloadSizes { return m.sizes }

func TestABacklogOnDiskGivesMemoryBack(t *testing.T) {
	for _, mib := range []struct{ share, onDisk, limit uint64 }{{1000, 0, 1000}, {1000, 600, 700}, {1000, 1 << 20, 64}, {10, 1 << 20, 10}} {
		s, m := newStore(t.TempDir(), mib.share<<20), sized{sizes: fsm.PayloadSizes{InMemory: mib.limit << 20, Placed: mib.onDisk << 20}}
		atLimit := s.Full(m)
		if m.sizes.InMemory++; atLimit || !s.Full(m) {
			t.Errorf("%+v: the store spills at another size", mib)
		}
		if m.sizes.InMemory = mib.share << 20; s.Swamped(m) {
			t.Errorf("%+v: applying waits for the disk within the share", mib)
		}
	}
}

func TestASmallDiskLowersTheLimitOnlyIfThePayloadsFitOnIt(t *testing.T) {
	const minFree = 12 << 20
	for lacking, spills := range map[uint64]bool{0: true, 1: false} {
		m := stocked(t, 4<<20, strings.Repeat("x", 1<<16))
		free := minFree + m.PayloadSizes().InMemory - lacking
		s := newStore(t.TempDir(), 1<<30)
		s.FitDisk(minFree, func() (uint64, error) { return free, nil })
		if !s.MayBeFull(m) || s.Full(m) != spills {
			t.Errorf("with %d bytes free, full is %t", free, s.Full(m))
		}
		if err := s.Relieve(m); err != nil {
			t.Fatal(err)
		}
		if sizes := m.PayloadSizes(); (sizes.InMemory <= free/diskPart) != spills || (sizes.Placed > 0) != spills {
			t.Errorf("with %d bytes free, the sizes are %+v", free, sizes)
		}
	}
}

func TestTheLimitFollowsTheFreeDiskSpace(t *testing.T) {
	var free uint64
	s := newStore(t.TempDir(), 1<<40)
	s.FitDisk(0, func() (uint64, error) { return free, nil })
	for _, c := range []struct {
		freeMiB, inMemoryMiB uint64
		full                 bool
	}{{160, 10, false}, {160, 11, true}, {80, 11, true}, {80, 6, true}, {80, 5, false}, {1600, 100, false}, {1600, 101, true}} {
		free = c.freeMiB << 20
		if got := s.Full(sized{sizes: fsm.PayloadSizes{InMemory: c.inMemoryMiB << 20}}); got != c.full {
			t.Errorf("%+v: full is %t", c, got)
		}
	}
}
