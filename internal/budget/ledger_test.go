package budget

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// holdingRequest is a request that records how it was interrupted.
type holdingRequest struct {
	hold             *Hold
	bytes            int64
	claimed, waiting bool
	cut, woken       interruptions
}

type interruptions int

func (n *interruptions) Interrupt() { *n++ }

func begin(m *Memory, address uint64, bytes int64) *holdingRequest {
	r := &holdingRequest{hold: new(Hold), bytes: bytes}
	m.Begin(r.hold, address, bytes, &r.cut)
	return r
}

// beginPolls starts requests that wait, and returns them.
func beginPolls(t *testing.T, m *Memory, key uint64, count int) (polls []*holdingRequest) {
	for range count {
		r := begin(m, 0, 1000)
		if !r.hold.Claim(key) {
			t.Fatal("a poll was refused, although an older one could end")
		}
		r.hold.BeginWait(&r.woken)
		polls = append(polls, r)
	}
	return polls
}

func stillWaiting(polls []*holdingRequest) (count int) {
	for _, r := range polls {
		if r.woken == 0 {
			count++
		}
	}
	return count
}

func TestPollsBorrowFreeMemoryAndGiveItBack(t *testing.T) {
	const limit = 800_000
	data := int64(limit / 10)
	var polls []*holdingRequest
	m := New(limit, func() int64 { return data + 1000*int64(stillWaiting(polls)) })
	few := beginPolls(t, m, 1, 20)
	polls = append(beginPolls(t, m, 2, 1000), few...)
	if got := stillWaiting(polls); got != 480 {
		t.Errorf("%d polls wait, want 480 in the 60%% that are free", got)
	}
	data = limit * 2 / 10
	m.Look()
	if got := stillWaiting(polls); got != 400 || m.Full() {
		t.Errorf("beside more data, %d polls wait, want 400; full: %v", got, m.Full())
	}
	data = limit * 7 / 10
	m.Add(limit / 2)
	m.Look()
	m.Look()
	if got := stillWaiting(polls); got != 100 || !m.Full() {
		t.Errorf("on a full node, %d polls wait, want the assured 100; full: %v", got, m.Full())
	}
	if stillWaiting(few) != len(few) {
		t.Error("the key with few polls lost some")
	}
}

func TestACrowdMakesTheProcessFullOnlyIfItsMemoryLasts(t *testing.T) {
	const limit = 800_000
	live := int64(limit / 10)
	m := New(limit, func() int64 { return live })
	for begin(m, 0, 1000).hold.Claim(1) {
	}
	live = limit * 9 / 10
	m.Look()
	if m.Full() {
		t.Error("one measurement made the process full, although no data was added")
	}
	m.Add(limit * 6 / 10)
	m.Look()
	if !m.Full() {
		t.Error("the process is not full, although the requests cannot give their memory back")
	}
}

func TestStalledRequestsAndTheirRefusalsDoNotMakeTheProcessFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 800_000
		const data, garbage = limit / 10, limit / 20
		live := int64(data)
		m := New(limit, func() int64 { return live })
		for range 1000 {
			begin(m, 0, 1000).hold.Claim(1)
		}
		holds := m.Totals()
		live = data + garbage + holds.Keys + holds.Strangers
		time.Sleep(time.Minute)
		if m.Look(); m.Full() || !m.Critical() {
			t.Errorf("with %+v, %d bytes count as used, and %d are live", holds, m.Used(), live)
		}
	})
}

func TestFrequentCollectionsBesideACrowdDoNotMakeTheProcessFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 800_000
		live := int64(limit / 10)
		m := New(limit, func() int64 { return live })
		m.CountClients(func() int64 { return limit / 4 })
		live = limit * 8 / 10
		begun := time.Now()
		for ; !m.Full() && time.Since(begun) < time.Minute; m.Look() {
			time.Sleep(50 * time.Millisecond)
		}
		if took := time.Since(begun).Truncate(time.Second); took != 12*time.Second {
			t.Errorf("the usage took %v to rise by 60%% of the limit", took)
		}
	})
}

func TestAKeyThatHoldsLittleIsAdmitted(t *testing.T) {
	m := New(800_000, func() int64 { return 800_000 })
	admitted := 0
	for begin(m, 0, 1000).hold.Claim(1) {
		admitted++
	}
	if other := begin(m, 0, 1000).hold.Claim(2); admitted != 100 || !other {
		t.Errorf("one key got %d requests, want 100; another key was admitted: %v", admitted, other)
	}
}

func TestAKeyWithLongPollsIsServedBesideACrowd(t *testing.T) {
	m := New(800_000, func() int64 { return 0 })
	polls := beginPolls(t, m, 1, 100)
	for begin(m, 0, 1000).hold.Claim(2) {
	}
	send := begin(m, 1, 1000)
	if !send.hold.Claim(1) || !send.hold.Grow(1000) || stillWaiting(polls) != len(polls) {
		t.Errorf("the send was refused, or it ended a poll: %d still wait", stillWaiting(polls))
	}
	send.hold.Release()
	more := beginPolls(t, m, 1, 1000)
	if got := stillWaiting(more); got != 50 {
		t.Errorf("%d further polls wait, want the 50 that fit in the newcomers' part", got)
	}
}

func TestStrangersBorrowHalfOfWhatKeysLeaveFree(t *testing.T) {
	const limit = 800_000
	data := int64(limit / 10)
	m := New(limit, func() int64 { return data })
	for range 1000 {
		begin(m, 0, 1000)
	}
	if got := m.Clients(); got != 240_000 {
		t.Errorf("strangers hold %d bytes, want half of the 60%% that are free", got)
	}
	data = limit * 7 / 10
	m.Look()
	if got := m.Clients(); got != limit/assuredPart {
		t.Errorf("on a full node, strangers hold %d bytes, want their assured part", got)
	}
}

func TestGeneratedHoldsKeepTheRules(t *testing.T) {
	const limit, keys = 800_000, 4
	for seed := range uint64(50) {
		dice := rand.New(rand.NewPCG(seed, 0))
		m := New(limit, func() int64 { return limit })
		var open []*holdingRequest
		for range 1000 {
			open = append(open, begin(m, dice.Uint64N(3), dice.Int64N(5000)))
			for range 3 {
				step(dice, open[dice.IntN(len(open))], keys)
			}
			if dice.IntN(2) == 0 {
				at := dice.IntN(len(open))
				open[at].hold.Release()
				open = slices.Delete(open, at, at+1)
			}
			var ofStrangers, ofKeys int64
			for _, r := range open {
				switch running := r.claimed && r.woken == 0; {
				case r.cut > 1, r.woken > 1, r.cut > 0 && running, r.woken > 0 && !r.waiting:
					t.Fatalf("seed %d: a request was interrupted wrongly: %+v", seed, r)
				case running:
					ofKeys += r.bytes
				case r.cut == 0:
					ofStrangers += r.bytes
				}
			}
			if ofStrangers > limit/assuredPart || ofKeys > limit/assuredPart+2*limit/newcomersPart || ofStrangers+ofKeys != m.Clients() {
				t.Fatalf("seed %d: strangers hold %d, keys hold %d, and %d are counted", seed, ofStrangers, ofKeys, m.Clients())
			}
		}
		for _, r := range open {
			r.hold.Release()
		}
		if left := m.Totals(); left != (Totals{}) {
			t.Fatalf("seed %d: %+v remains after every request has ended", seed, left)
		}
	}
}

// step takes a request to one of its possible next stages.
func step(dice *rand.Rand, r *holdingRequest, keys uint64) {
	switch {
	case !r.claimed:
		r.claimed = r.hold.Claim(dice.Uint64N(keys))
	case r.waiting:
		r.waiting = r.hold.EndWait()
	case dice.IntN(2) == 0:
		r.hold.BeginWait(&r.woken)
		r.waiting = true
	case dice.IntN(3) == 0:
		r.hold.BeginWork()
	case dice.IntN(3) == 0:
		r.hold.EndWork()
	case r.hold.Grow(500):
		r.bytes += 500
	}
}

func TestAdmittedRequestsGrowOnlyWithinTheLimit(t *testing.T) {
	m := New(800_000, func() int64 { return 0 })
	var admitted []*holdingRequest
	for r := begin(m, 0, 1000); r.hold.Claim(1); r = begin(m, 0, 1000) {
		admitted = append(admitted, r)
	}
	grown := 0
	for _, r := range admitted {
		if r.hold.Grow(1000) {
			grown++
		} else {
			r.hold.Release()
		}
	}
	if keys := m.ledger.keys; keys.held > keys.limit || grown != len(admitted)/2 {
		t.Errorf("%d of %d requests have grown, and hold %d of %d bytes", grown, len(admitted), keys.held, keys.limit)
	}
	other := begin(m, 1, 1000)
	if !other.hold.Claim(2) || !other.hold.Grow(1000) {
		t.Error("another key's request was refused")
	}
}

// TestAMeasurementMayBeOlderThanTheHolds lets each measurement see any holds between those of two calls of Look.
func TestAMeasurementMayBeOlderThanTheHolds(t *testing.T) {
	const limit, data = 800_000, 80_000
	const room = limit/100*fullPercent - data
	for seed := range uint64(20) {
		dice := rand.New(rand.NewPCG(seed, 0))
		var held, seen int64
		m := New(limit, func() int64 { return data + seen })
		r := begin(m, 0, 0)
		r.hold.Claim(1)
		for range 100 {
			next := dice.Int64N(room)
			seen = min(held, next) + dice.Int64N(max(held, next)-min(held, next)+1)
			r.hold.Add(next - held)
			held = next
			m.Look()
			if got := m.ledger.keys.limit; got != room {
				t.Fatalf("seed %d: the keys may hold %d bytes, want the %d that the data leaves", seed, got, room)
			}
		}
	}
}

func TestLongPollsLeaveRoomToBorrow(t *testing.T) {
	m := New(800_000, func() int64 { return 0 })
	polls := beginPolls(t, m, 1, 400)
	r := begin(m, 0, 1000)
	r.hold.Claim(2)
	fitting := r.hold.HasSpare(100_000, 90) && r.hold.Grow(100_000)
	if beyond := r.hold.HasSpare(100_000, 90); !fitting || beyond || stillWaiting(polls) != len(polls) {
		t.Errorf("free memory is lent: %v; more is lent: %v; %d polls still wait", fitting, beyond, stillWaiting(polls))
	}
}
