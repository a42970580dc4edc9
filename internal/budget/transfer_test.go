package budget

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type fakeClient struct{ interrupted atomic.Bool }

func (c *fakeClient) Interrupt() { c.interrupted.Store(true) }

// A transfer holds memory from a [Pool] while data moves to or from a client. Here, owner 1 has a transfer
// that is slow but still makes progress, and a second request waits for memory. The pool interrupts the
// transfer only if that request's owner holds less memory than owner 1. The test runs in virtual time.
func TestSlowTransfersGiveWayToSmallerOwners(t *testing.T) {
	for name, test := range map[string]struct {
		owner    uint64
		holds    int64
		givesWay bool
	}{"smaller": {2, 0, true}, "larger": {2, 700, false}, "the same": {1, 0, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, client := NewPool(1000), new(fakeClient)
				(&Reservation{Pool: p, Owner: test.owner}).Set(test.holds)
				slow := &Reservation{Pool: p, Owner: 1}
				slow.BeginTransfer(client)
				slow.Grow(600, 600, Deadline{})
				interrupted := make(chan bool)
				go func() {
					for i := 0; i < 12 && slow.Grow(1, 1000, Within(time.Second)); i++ {
						time.Sleep(stalledAfter / 2)
					}
					interrupted <- slow.Set(0)
				}()
				waiter := &Reservation{Pool: p, Owner: test.owner}
				granted := waiter.Grow(501, 300, Within(5*time.Second))
				if reported := <-interrupted; granted != test.givesWay || reported != granted || client.interrupted.Load() != granted {
					t.Errorf("granted %t, interrupted %t, reported %t", granted, client.interrupted.Load(), reported)
				}
				if waiter.Set(0); heldIn(p) != test.holds || p.oversized != nil || len(p.transfers) != 0 {
					t.Errorf("%d bytes and %d transfers remain", heldIn(p), len(p.transfers))
				}
			})
		})
	}
}

// Owner 2 already holds the most memory that one owner may use. It could not get more even if owner 1
// freed its memory, so the pool must not interrupt the stalled upload or download of owner 1.
func TestATransferIsNotInterruptedInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, client := NewPool(100), new(fakeClient)
		stalled := &Reservation{Pool: p, Owner: 1}
		stalled.BeginTransfer(client)
		stalled.Grow(50, 50, Deadline{})
		(&Reservation{Pool: p, Owner: 2}).Set(100)
		if (&Reservation{Pool: p, Owner: 2}).Grow(10, 10, Within(time.Minute)) || client.interrupted.Load() {
			t.Error("an owner got more than its share, or interrupted another")
		}
	})
}
