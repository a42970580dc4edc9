package budget

import (
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Small requests do not overtake a large one, and a request that times out stops blocking the
// others.
func TestPoolServesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100)
		held := Reservation{Pool: p}
		if !held.TryGrow(60, 60) {
			t.Fatal("an empty pool gives nothing")
		}
		got := make(chan int64, 3)
		take := func(bytes int64, timeout time.Duration) {
			go func() {
				if (&Reservation{Pool: p}).Grow(bytes, bytes, Within(timeout)) {
					got <- bytes
				} else {
					got <- -bytes
				}
			}()
			synctest.Wait()
		}
		take(45, time.Minute)
		take(10, time.Hour)
		if len(got) != 0 {
			t.Errorf("%d was given where there was no room, or before its turn", <-got)
		}
		time.Sleep(time.Minute)
		if first, second := <-got, <-got; first+second != -45+10 {
			t.Errorf("after a minute: %d and %d", first, second)
		}
		take(45, time.Minute)
		held.Set(0)
		if bytes := <-got; bytes != 45 {
			t.Errorf("%d once there was room", bytes)
		}
	})
}

// Requests that are larger than the pool succeed, one at a time.
func TestPoolLetsTheLargestPass(t *testing.T) {
	p := NewPool(100)
	first, large, later := Reservation{Pool: p}, Reservation{Pool: p}, Reservation{Pool: p}
	if !first.TryGrow(50, 50) || !large.TryGrow(1000, 1000) {
		t.Error("a piece larger than the pool does not pass")
	}
	if later.TryGrow(1, 1) {
		t.Error("another passes beside it")
	}
	large.Set(0)
	if !later.TryGrow(50, 50) {
		t.Error("there is no room after it")
	}
}

// A nil pool grants every request.
func TestANilPoolIsUnlimited(t *testing.T) {
	p := NewPool(0)
	if p != nil || !(&Reservation{Pool: p}).TryGrow(1<<60, 1<<60) {
		t.Error("a pool without an end has one")
	}
}

// One owner uses all the memory that the pool allows a single owner, or even more. Other owners must still
// get memory from the extra amount that the pool keeps in reserve for them.
func TestAnOwnerCannotTakeTheWholePool(t *testing.T) {
	p := NewPool(100)
	greedy := Reservation{Pool: p, Owner: 1}
	if !greedy.Grow(1000, 1000, Deadline{}) {
		t.Fatal("an empty pool rejected a request")
	}
	if second := (Reservation{Pool: p, Owner: 1}); second.Grow(1, 1, Deadline{}) {
		t.Error("an owner got more than its share")
	}
	other := Reservation{Pool: p, Owner: 2}
	if !other.Grow(50, 1000, Deadline{}) {
		t.Error("another owner cannot use the reserve for a request of unknown size")
	}
	if other.Grow(1, 1000, Deadline{}) {
		t.Error("two requests that exceed the pool run at the same time")
	}
	greedy.Set(0)
	if !other.Grow(950, 1000, Deadline{}) {
		t.Error("a request cannot exceed the pool after the previous one has ended")
	}
}

// A busy owner's small requests do not starve another owner's large request. The waiting large request
// does not block an owner that holds little memory.
func TestOwnersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100)
		busy := Reservation{Pool: p, Owner: 1}
		busy.Set(80)
		(&Reservation{Pool: p, Owner: 4}).Set(25)
		large := make(chan bool)
		go func() { large <- (&Reservation{Pool: p, Owner: 2}).Grow(50, 50, Within(time.Minute)) }()
		synctest.Wait()
		if (&Reservation{Pool: p, Owner: 1}).Grow(10, 10, Within(time.Second)) {
			t.Error("the busy owner overtook the large request")
		}
		if !(&Reservation{Pool: p, Owner: 3}).Grow(10, 10, Within(time.Second)) {
			t.Error("a quiet owner waited for the large request")
		}
		busy.Set(60)
		if !<-large {
			t.Error("the large request failed although memory was released")
		}
	})
}

// The requests grow in steps, and together need many times the size of the pool. All of them must finish.
// Together they must never exceed the pool by more than one request, and the pool must be empty
// afterwards.
func TestGrowingReservationsDoNotDeadlock(t *testing.T) {
	const size, largest = 100, 300
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			p := NewPool(size)
			var requests sync.WaitGroup
			for i := range uint64(20) {
				dice := rand.New(rand.NewPCG(seed, i))
				requests.Go(func() {
					r := Reservation{Pool: p, Owner: dice.Uint64N(1 + seed%4)}
					defer r.Set(0)
					for total := 1 + dice.Int64N(largest)>>dice.IntN(4); r.Bytes() < total; {
						if !r.Grow(min(1+dice.Int64N(10), total-r.Bytes()), total, Within(time.Hour)) {
							t.Errorf("seed %d: a request is stuck with %d of %d bytes", seed, r.Bytes(), total)
							return
						}
						if held := heldIn(p); held > size+size/2+largest {
							t.Errorf("seed %d: the requests hold %d bytes", seed, held)
						}
						time.Sleep(time.Duration(dice.IntN(100)) * time.Millisecond) // This is virtual time.
					}
				})
			}
			requests.Wait()
			if p.taken != 0 || p.oversized != nil || len(p.accounts) != 0 || len(p.turns) != 0 {
				t.Errorf("seed %d: the idle pool has %d bytes, %d accounts and %d turns", seed, p.taken, len(p.accounts), len(p.turns))
			}
		})
	}
}

func heldIn(p *Pool) (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range p.accounts {
		bytes += a.held
	}
	return bytes
}
