package budget

import (
	"math"
	"runtime"
	"testing"
)

// Once a process's memory counts as full, it stays full until the usage falls below resumePercent.
func TestFullUntilBelowTheLowerLevel(t *testing.T) {
	used := int64(0)
	m := New(1000, func() int64 { return used })
	for _, step := range []struct {
		used           int64
		full, critical bool
	}{{700, false, false}, {701, true, false}, {650, true, false}, {649, false, false}, {700, false, false}, {851, true, true}, {0, false, false}} {
		changed, was := m.Changed(), m.Full()
		used = step.used
		m.Look()
		if m.Full() != step.full || m.Critical() != step.critical || m.Used() != used {
			t.Errorf("at %d: full %v, critical %v, used %d", used, m.Full(), m.Critical(), m.Used())
		}
		select {
		case <-changed:
			if was == m.Full() {
				t.Errorf("at %d: a change was told, and there is none", used)
			}
		default:
			if was != m.Full() {
				t.Errorf("at %d: the change was not told", used)
			}
		}
	}
}

// Without a limit, the Memory is nil, and a nil Memory is never full.
func TestNoLimit(t *testing.T) {
	m := Start(Limit{})
	m.Add(math.MaxInt64)
	if m.Share(2, 1000) != 1000 || New(1000, m.Used).Share(2, 1000) != 500 {
		t.Error("a share is no part of the limit, or there is no limit and it is less than asked for")
	}
	if m != nil || m.Full() || m.Critical() || m.Limit() != 0 || m.Used() != 0 || m.Changed() != nil {
		t.Error("what has no limit is full")
	}
}

// Once enough bytes have been added, Add forces a garbage collection instead of waiting for the runtime to
// start one.
func TestAddForcesACollection(t *testing.T) {
	m := New(1000, func() int64 { return 600 })
	m.Add(99)
	if len(m.due) != 0 {
		t.Error("a little has a collection done")
	}
	m.Add(1)
	if len(m.due) != 1 {
		t.Error("nobody looks although it may be full")
	}
	m.Look()
	m.Add(99)
	if len(m.due) != 1 {
		t.Error("a look does not begin anew")
	}
}

// Unreachable memory does not count as live.
func TestLiveExcludesGarbage(t *testing.T) {
	const size = 64 << 20
	look := func() int64 {
		runtime.GC()
		return live()
	}
	before := look()
	kept := make([]byte, size)
	with := look()
	runtime.KeepAlive(kept)
	after := look()
	if with-before < size*9/10 || with-after < size*9/10 {
		t.Errorf("%d bytes without, %d with %d more, %d without them again", before, with, size, after)
	}
}

func TestWhichLimitApplies(t *testing.T) {
	const none, gib = math.MaxInt64, 1 << 30
	for _, test := range []struct {
		asked          Size
		set            int64
		group, machine uint64
		want           Size
		from           string
	}{
		{5, 6, 7, 8, 5, "--memory"},
		{0, 6, 7, 8, 6, "GOMEMLIMIT"},
		{0, none, 10 * gib, 100 * gib, 9 * gib, "90% of what the control group allows"},
		{0, none, 10 * gib, 0, 9 * gib, "90% of what the control group allows"},
		{0, none, 100 * gib, 4 * gib, 3 * gib, "75% of the machine's memory"},
		{0, none, 0, 4 * gib, 3 * gib, "75% of the machine's memory"},
		{0, none, 0, 0, 0, ""},
	} {
		if got := choose(test.asked, test.set, test.group, test.machine); got != (Limit{test.want, test.from}) {
			t.Errorf("%+v: %+v", test, got)
		}
	}
}

func TestSizeAsText(t *testing.T) {
	for text, want := range map[string]Size{"1700MiB": 1700 << 20, "2GiB": 2 << 30, "1TiB": 1 << 40, "1536KiB": 1536 << 10, "7B": 7, "0": 0} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); err != nil || s != want || s.String() != text {
			t.Errorf("%s is %d, written %s, %v", text, s, s, err)
		}
	}
	for _, text := range []string{"", "MiB", "-1", "1.5GiB", "2GB", "2gib", "9000000TiB", "1 GiB"} {
		if s := Size(0); s.UnmarshalText([]byte(text)) == nil {
			t.Errorf("%q is taken for %d", text, s)
		}
	}
}

func TestWhatIsReservedCountsAsUsed(t *testing.T) {
	m := New(1000, func() int64 { return 100 })
	m.Reserve(800)
	if m.Look(); m.Used() != 900 || !m.Full() || m.Critical() {
		t.Errorf("%d bytes are used; full: %t, critical: %t", m.Used(), m.Full(), m.Critical())
	}
	m.Reserve(-800)
	if m.Look(); m.Used() != 100 || m.Full() {
		t.Errorf("%d bytes are used; full: %t", m.Used(), m.Full())
	}
}

func TestHeadroomEndsBeforeMemoryIsFull(t *testing.T) {
	for used, want := range map[int64]int64{100: 520, 620: 0, 690: -70} {
		if m := New(1000, func() int64 { return used }); m.Headroom() != want || m.Full() {
			t.Errorf("with %d bytes in use, the headroom is %d and full is %t", used, m.Headroom(), m.Full())
		}
	}
}

func TestHeadroomThatMayBeUsedUpIsMeasuredAgain(t *testing.T) {
	for added, want := range map[int64]bool{119: false, 120: true} {
		m := New(1000, func() int64 { return 500 })
		m.Add(added)
		m.Headroom()
		if due := len(m.due) > 0; due != want {
			t.Errorf("after %d added bytes, a measurement is due: %t", added, due)
		}
	}
}

func TestMakeRoomCollectsOnlyForALargeAllocationThatDoesNotFit(t *testing.T) {
	const limit = 1 << 30
	for _, c := range []struct {
		limit, bytes int64
		collections  uint32
	}{{limit, limit / 2, 0}, {limit, limit - maxMarginBytes, 1}, {1000, 1000 / marginPart, 0}} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		New(c.limit, live).MakeRoom(c.bytes)
		runtime.ReadMemStats(&after)
		if got := after.NumForcedGC - before.NumForcedGC; got != c.collections {
			t.Errorf("%+v: %d collections", c, got)
		}
	}
}
