package cluster

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/filler"
)

func TestAPollThatIsWokenAheadGetsEachMessageOnce(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader := c.leader()
		makeQueue(t, leader, "import")
		makeQueue(t, leader, "q")
		besideBulk := func(n *Node, key string) {
			waiting(t, fixed(leader), "q", 1)
			mustDo(t, n, keyed("import", key, filler.Pad("", 64<<10)))
			mustDo(t, n, keyed("q", key, key))
		}
		for number, n := range c.others() {
			key := fmt.Sprint("job-", number)
			poll := receiving(t.Context(), n, "q")
			besideBulk(n, key)
			if r := mustReceive(t, poll); r.Payload != key {
				t.Fatalf("%s received %+v, want %s", name(n), r, key)
			}

			var woken atomic.Bool
			leave := n.Await(fsm.DefaultSpool, "q", func() { woken.Store(true) })
			besideBulk(n, key)
			if synctest.Wait(); woken.Load() {
				t.Errorf("%s: a duplicate woke a poll", name(n))
			}
			leave()
			waiting(t, fixed(leader), "q", 0)
		}
	})
}

// The leader is cut off, so it cannot apply the send.
func TestASendBesideBulkWorkWakesAPollBeforeItIsApplied(t *testing.T) {
	for _, paused := range []bool{false, true} {
		t.Run(fmt.Sprint("paused=", paused), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				c := newCluster(t, 3, nil)
				leader := c.leader()
				makeQueue(t, leader, "import")
				makeQueue(t, leader, "q")
				mustDo(t, leader, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldPaused, To: fsm.Settings{Paused: paused}}})
				var woken atomic.Bool
				defer leader.Await(fsm.DefaultSpool, "q", func() { woken.Store(true) })()
				mustDo(t, leader, keyed("import", "k", filler.Pad("", 64<<10)))
				c.net.Isolate(name(leader), c.otherNames(name(leader))...)
				var sending sync.WaitGroup
				defer sending.Wait()
				sending.Go(func() { _, _ = leader.Do(t.Context(), new(keyed("q", "k", "job"))) })
				if synctest.Wait(); woken.Load() == paused || leader.ExpectsMessage(fsm.DefaultSpool, "q") {
					t.Errorf("paused: %t, woken: %t", paused, woken.Load())
				}
			})
		})
	}
}

// A batch that fills the window lets small commands into the log, so only the leadership check keeps the receive out.
func TestAPollThatIsWokenWithoutAQuorumIsRefused(t *testing.T) {
	for _, batchBytes := range []int{64 << 10, 1 << 20} {
		t.Run(fmt.Sprint(batchBytes), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				c := newCluster(t, 3, nil)
				leader := c.leader()
				makeQueue(t, leader, "import")
				makeQueue(t, leader, "q")
				var woken atomic.Bool
				defer leader.Await(fsm.DefaultSpool, "q", func() { woken.Store(true) })()
				c.net.Isolate(name(leader), c.otherNames(name(leader))...)
				var sending sync.WaitGroup
				defer sending.Wait()
				for _, send := range []fsm.Command{keyed("import", "k", filler.Pad("", batchBytes)), keyed("q", "k", "job")} {
					sending.Go(func() { _, _ = leader.Do(t.Context(), &send) })
					synctest.Wait()
				}
				if !woken.Load() {
					t.Fatal("the send woke no poll")
				}
				receive := fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q", ReceiveKey: fsm.FingerprintOf("r")}
				if r, err := leader.ReceiveWith(t.Context(), receive); !errors.Is(err, fsm.ErrNotApplied) {
					t.Errorf("the receive got %v and the error %v", r.Code, err)
				}
			})
		})
	}
}
