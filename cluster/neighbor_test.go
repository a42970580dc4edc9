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
	"github.com/spoolraft/spoolraft/test/await"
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

// wakeBehindImport starts a fault on the links to all followers, and then sends a large message and a job to the leader.
// It returns the outcome of the keyed receive with which a long poll follows the job.
func wakeBehindImport(t *testing.T, c *testCluster, importBytes int, fault func(leader, follower string)) <-chan received {
	t.Helper()
	leader := c.leader()
	var woken atomic.Bool
	t.Cleanup(leader.Await(fsm.DefaultSpool, "q", func() { woken.Store(true) }))
	for _, follower := range c.otherNames(name(leader)) {
		fault(name(leader), follower)
	}
	var requests sync.WaitGroup
	t.Cleanup(requests.Wait)
	for _, send := range []fsm.Command{keyed("import", "k", filler.Pad("", importBytes)), keyed("q", "k", "job")} {
		requests.Go(func() { _, _ = leader.Do(t.Context(), &send) })
		synctest.Wait()
	}
	if !woken.Load() {
		t.Fatal("the send woke no poll")
	}
	poll := make(chan received, 1)
	requests.Go(func() {
		r, err := leader.ReceiveWith(t.Context(), fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q", ReceiveKey: fsm.FingerprintOf("r")})
		poll <- received{r, err}
	})
	synctest.Wait()
	return poll
}

// The followers respond, but the import's entry does not reach them yet.
func TestAJobAndItsWokenReceiveShareAnEntryBehindAnImport(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 5, nil)
		leader := c.leader()
		makeQueue(t, leader, "import")
		makeQueue(t, leader, "q")
		before := leader.raft.Instance().LastIndex()
		poll := wakeBehindImport(t, c, 64<<10, c.net.LoseLarge)
		await.Until(t, "the job has an entry", func() bool { return leader.raft.Instance().LastIndex() >= before+2 })
		if leader.replica.AppliedIndex() > before {
			t.Fatal("the job waited for the import's entry")
		}
		c.net.Heal()
		if r := mustReceive(t, poll); r.Payload != "job" {
			t.Errorf("the poll got %+v", r)
		}
	})
}

// An import that fills the window lets small commands into the log, so only the leadership check keeps the receive out.
func TestAPollThatIsWokenWithoutAQuorumIsRefused(t *testing.T) {
	for _, importBytes := range []int{64 << 10, 1 << 20} {
		for _, silent := range []bool{false, true} {
			t.Run(fmt.Sprint(importBytes, ",silent=", silent), func(t *testing.T) {
				virtual(t, func(t *testing.T) {
					c := newCluster(t, 3, nil)
					makeQueue(t, c.leader(), "import")
					makeQueue(t, c.leader(), "q")
					got := <-wakeBehindImport(t, c, importBytes, func(leader, follower string) {
						if silent {
							c.net.Isolate(leader, follower)
						} else {
							c.net.Refuse(leader, follower)
							c.net.Refuse(follower, leader)
						}
					})
					if !errors.Is(got.err, fsm.ErrNotApplied) {
						t.Errorf("the receive got %v and the error %v", got.r.Code, got.err)
					}
				})
			})
		}
	}
}
