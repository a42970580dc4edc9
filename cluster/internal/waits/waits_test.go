package waits

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// fakeQueue describes what a receive would find.
type fakeQueue struct {
	code    fsm.Code
	visible int
	due     time.Time // when one more message becomes visible
}

func (q *fakeQueue) receivable(string, string) (fsm.Prospect, int64) {
	now := time.Now()
	p := fsm.Prospect{Code: q.code, Visible: q.visible, Queue: 1}
	if !q.due.IsZero() {
		if now.Before(q.due) {
			p.WakeAtMs = q.due.UnixMilli()
		} else {
			p.Visible++
		}
	}
	if p.Code == fsm.CodeOK && p.Visible == 0 {
		p.Code = fsm.CodeEmpty
	}
	return p, now.UnixMilli()
}

func openWaits(q *fakeQueue) (*List, func(n int) []*Waiter, *atomic.Int64) {
	w := New(q.receivable, time.Second)
	w.Serve(true)
	woken := new(atomic.Int64)
	add := func(n int) (ws []*Waiter) {
		for range n {
			ws = append(ws, w.Add("s", "q", func(lost bool) {
				if !lost {
					woken.Add(1)
				}
			}))
		}
		return ws
	}
	return w, add, woken
}

func sent(n int) *fsm.Batch {
	return &fsm.Batch{Commands: make([]fsm.Command, 1, n)}
}

func TestWakesAsManyAsThereAreMessages(t *testing.T) {
	q := new(fakeQueue)
	w, add, woken := openWaits(q)
	ws := add(10)
	b := sent(1)
	b.Commands[0] = fsm.Command{Op: fsm.OpSend, Spool: "s", Queue: "q"}
	w.Applied(b, nil)
	if woken.Load() != 0 {
		t.Fatalf("%d woken for nothing", woken.Load())
	}
	q.visible = 3
	w.Applied(b, nil)
	w.Applied(b, nil)
	if woken.Load() != 3 {
		t.Fatalf("%d woken for 3 messages", woken.Load())
	}
	q.visible = 2 // The first waiter got its message.
	w.End(ws[0])
	if woken.Load() != 3 {
		t.Errorf("%d woken, although the other two have their turn", woken.Load())
	}
	w.End(ws[1]) // This waiter was woken, but ends its long poll without receiving.
	if woken.Load() != 4 {
		t.Errorf("%d woken, although a turn is free", woken.Load())
	}
	b.Commands[0].Queue = "other"
	q.visible = 10
	w.Applied(b, nil)
	b.Commands[0] = fsm.Command{Op: fsm.OpAck, Spool: "s", Token: fsm.Token{Queue: 2}}
	w.Applied(b, nil)
	if woken.Load() != 4 {
		t.Error("another queue's message woke somebody")
	}
	b.Commands[0] = fsm.Command{Op: fsm.OpNack, Spool: "s", Token: fsm.Token{Queue: 1}}
	w.Applied(b, nil)
	if woken.Load() != 10 {
		t.Errorf("%d woken", woken.Load())
	}
	for _, x := range ws {
		w.End(x)
		w.End(x)
	}
	if len(w.queues) != 0 || len(w.events) != 0 {
		t.Errorf("%d queues and %d events are left", len(w.queues), len(w.events))
	}
}

func TestAnErrorWakesAllWaiters(t *testing.T) {
	q := new(fakeQueue)
	w, add, woken := openWaits(q)
	add(5)
	q.code = fsm.CodeQueueNotFound
	w.Applied(&fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpDeleteQueue, Spool: "s", Queue: "q"}}}, nil)
	if woken.Load() != 5 {
		t.Errorf("%d woken", woken.Load())
	}
}

func TestADrainedQueueWakesItsWaiters(t *testing.T) {
	q := new(fakeQueue)
	w, add, woken := openWaits(q)
	add(3)
	q.code = fsm.CodeQueueNotFound
	w.Applied(&fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpAck, Spool: "s", Token: fsm.Token{Queue: 1}}}}, nil)
	if woken.Load() != 3 {
		t.Errorf("%d woken", woken.Load())
	}
}

func TestLostLeadershipWakesWaiters(t *testing.T) {
	q := new(fakeQueue)
	w := New(q.receivable, time.Second)
	lost := 0
	tell := func(l bool) {
		if l {
			lost++
		}
	}
	w.Add("s", "q", tell)
	if lost != 1 {
		t.Error("a wait where nobody leads")
	}
	w.Serve(true)
	x := w.Add("s", "q", tell)
	w.Serve(false)
	if lost != 2 {
		t.Error("a wait outlived the lead")
	}
	w.End(x)
}

func TestWakeByClockAndByTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &fakeQueue{due: time.Now().Add(10 * time.Second)}
		w, add, woken := openWaits(q)
		stop, done := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(done)
			w.Run(stop)
		}()
		add(3)
		time.Sleep(9 * time.Second)
		synctest.Wait()
		if woken.Load() != 0 {
			t.Errorf("%d woken too early", woken.Load())
		}
		time.Sleep(1010 * time.Millisecond)
		synctest.Wait()
		if woken.Load() != 1 {
			t.Errorf("%d woken when one was due", woken.Load())
		}
		time.Sleep(time.Second) // The woken waiter never receives the message, so after a timeout the next waiter is woken.
		synctest.Wait()
		if woken.Load() != 2 {
			t.Errorf("%d woken after the turn was over", woken.Load())
		}
		close(stop)
		<-done
	})
}

func TestWakesOneWaiterForEachToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := fsm.New()
		apply := func(c fsm.Command) fsm.Code {
			c.Spool, c.Queue = fsm.DefaultSpool, "q"
			return m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: time.Now().UnixMilli(), Commands: []fsm.Command{c}})[0].Code
		}
		apply(fsm.Command{Op: fsm.OpInit, ClusterID: "c"})
		apply(fsm.Command{Op: fsm.OpCreateQueue, Patch: fsm.Patch{
			Set: fsm.FieldRecvRateLimit, To: fsm.Settings{RecvRateLimit: fsm.RateLimit{IntervalMicros: 100_000, Burst: 3}},
		}})
		for range 50 {
			apply(fsm.Command{Op: fsm.OpSend})
		}
		w := New(func(spool, queue string) (fsm.Prospect, int64) {
			nowMs := time.Now().UnixMilli()
			return m.Receivable(spool, queue, nowMs), nowMs
		}, time.Minute)
		w.Serve(true)
		go w.Run(t.Context().Done())
		var waiters []*Waiter
		woken := make(chan int, 20)
		for i := range cap(woken) {
			waiters = append(waiters, w.Add(fsm.DefaultSpool, "q", func(bool) { woken <- i }))
		}
		for want := range waiters {
			got := <-woken
			synctest.Wait()
			if code := apply(fsm.Command{Op: fsm.OpReceive}); got != want || code != fsm.CodeOK {
				t.Fatalf("waiter %d was woken at turn %d, and its receive got code %d", got, want, code)
			}
			w.End(waiters[got])
		}
	})
}
