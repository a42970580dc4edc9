package budget

import (
	"testing"
	"testing/synctest"
	"time"
)

// Small requests do not overtake a large one, and a request that times out stops blocking the
// others.
func TestPoolServesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100)
		if !p.Take(60, 0) {
			t.Fatal("an empty pool gives nothing")
		}
		got := make(chan int64, 3)
		take := func(bytes int64, timeout time.Duration) {
			go func() {
				if p.Take(bytes, timeout) {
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
		p.Add(-60)
		if bytes := <-got; bytes != 45 {
			t.Errorf("%d once there was room", bytes)
		}
	})
}

// Requests that are larger than the pool succeed, one at a time.
func TestPoolLetsTheLargestPass(t *testing.T) {
	p := NewPool(100)
	if !p.Take(50, 0) || !p.Take(1000, 0) {
		t.Error("a piece larger than the pool does not pass")
	}
	if p.Take(1, 0) {
		t.Error("another passes beside it")
	}
	p.Add(-1000)
	if !p.Take(50, 0) {
		t.Error("there is no room after it")
	}
}

// A nil pool grants every request.
func TestANilPoolIsUnlimited(t *testing.T) {
	p := NewPool(0)
	p.Add(1)
	if p != nil || !p.Take(1<<60, 0) {
		t.Error("a pool without an end has one")
	}
}
