package cluster

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// keyedReceive is the receive of a long poll in the queue q.
func keyedReceive(key string) fsm.Command {
	return fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q", ReceiveKey: fsm.FingerprintOf(key)}
}

// sleepingPoll registers a long poll in the queue q with a receive key, or without one if the key is empty.
// The result tells whether it has been woken.
func sleepingPoll(t *testing.T, n *Node, key string) *atomic.Bool {
	woken := new(atomic.Bool)
	wake := func() { woken.Store(true) }
	if key == "" {
		t.Cleanup(n.Await(fsm.DefaultSpool, "q", wake))
	} else {
		t.Cleanup(n.AwaitKey(fsm.DefaultSpool, "q", fsm.FingerprintOf(key), wake))
	}
	return woken
}

func TestAPollThatIsWokenAheadGetsEachMessageOnce(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader := c.leader()
		makeQueue(t, leader, "import")
		makeQueue(t, leader, "q")
		for number, n := range c.others() {
			key := fmt.Sprint("job-", number)
			poll := make(chan received, 1)
			leave := n.AwaitKey(fsm.DefaultSpool, "q", fsm.FingerprintOf(key), sync.OnceFunc(func() {
				go func() {
					r, err := n.ReceiveWith(t.Context(), new(keyedReceive(key)))
					poll <- received{r, err}
				}()
			}))
			waiting(t, fixed(leader), "q", 1)
			mustDo(t, n, keyed("import", key, filler.Pad("", 64<<10)))
			mustDo(t, n, keyed("q", key, key))
			if r := mustReceive(t, poll); r.Payload != key {
				t.Fatalf("%s received %+v, want %s", name(n), r, key)
			}
			leave()
			if r := mustDo(t, n, keyedReceive("another")); r.Code != fsm.CodeEmpty {
				t.Fatalf("%s then received %+v", name(n), r)
			}
		}
	})
}

// The followers cannot store the send, so the leader cannot apply it. The import comes from a follower that may respond before
// the leader, because the batcher then accepts even a key that is in flight.
func TestWhichSendsBesideBulkWorkWakeAPollBeforeTheyAreApplied(t *testing.T) {
	update := func(patch fsm.Patch) []fsm.Command {
		return []fsm.Command{{Op: fsm.OpUpdateQueue, Queue: "q", Patch: patch}}
	}
	job, delayed := keyed("q", "job", "job"), keyed("q", "job", "job")
	delayed.DelaySeconds = 60
	for what, test := range map[string]struct {
		applied, inFlight []fsm.Command
		receiveKey        string
		closed, wakes     bool
	}{
		"a keyed poll":         {receiveKey: "r", wakes: true},
		"a poll without a key": {},
		"a paused queue":       {receiveKey: "r", applied: update(fsm.Patch{Set: fsm.FieldPaused, To: fsm.Settings{Paused: true}})},
		"a rate limit": {receiveKey: "r", applied: update(fsm.Patch{
			Set: fsm.FieldRecvRateLimit, To: fsm.Settings{RecvRateLimit: fsm.RateLimit{IntervalMicros: 1_000_000, Burst: 1}},
		})},
		"a duplicate":      {receiveKey: "r", applied: []fsm.Command{delayed}},
		"a key in flight":  {receiveKey: "r", inFlight: []fsm.Command{delayed}},
		"a closed batcher": {receiveKey: "r", closed: true},
		"a full spool":     {receiveKey: "r", applied: []fsm.Command{{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 1}}, keyed("import", "only", "only")}},
	} {
		for _, node := range []string{"a", "b"} {
			t.Run(what+" at "+node, func(t *testing.T) {
				virtual(t, func(t *testing.T) {
					c := newStalledImport(t)
					for _, cmd := range test.applied {
						mustDo(t, c.nodes["a"], cmd)
					}
					woken := sleepingPoll(t, c.nodes[node], test.receiveKey)
					waiting(t, fixed(c.nodes["a"]), "q", 1)
					c.stall(stalls["hung disks"], nil)
					c.requests.Go(func() { _, _ = c.nodes["c"].Do(within(t), new(keyed("import", "k", filler.Pad("", 64<<10)))) })
					await.Until(t, "a follower may respond before the leader", func() bool { return c.nodes["a"].noticed.Pending() > 0 })
					for _, cmd := range test.inFlight {
						c.start(cmd)
					}
					if test.closed {
						c.nodes["a"].batcher.SetOpen(false)
					}
					c.start(job)
					if asleep := c.nodes["a"].waits.Count(fsm.DefaultSpool, "q") == 1; asleep == test.wakes {
						t.Fatalf("the poll is asleep: %t", asleep)
					}
					if test.wakes {
						await.Until(t, "the poll is woken", woken.Load)
					}
				})
			})
		}
	}
}

// stalledImport is a cluster whose leader, node "a", has an import's entry in flight that no follower has stored.
type stalledImport struct {
	*testCluster
	t        *testing.T
	logs     map[string]*refusingLog
	entry    uint64 // the index of that entry
	requests sync.WaitGroup
}

func newStalledImport(t *testing.T) *stalledImport {
	c := &stalledImport{t: t, logs: map[string]*refusingLog{"a": {}, "b": {}, "c": {}}}
	c.testCluster = newCluster(t, 3, func(name string, cfg *Config) {
		cfg.tuning.WrapLog = func(s storage.LogStore) storage.LogStore {
			c.logs[name].LogStore = s
			return c.logs[name]
		}
	})
	t.Cleanup(c.requests.Wait)
	lead(t, c.testCluster, "a")
	makeQueue(t, c.nodes["a"], "import")
	makeQueue(t, c.nodes["a"], "q")
	return c
}

// stall starts a fault at both followers, and then sends the leader a message of each size.
func (c *stalledImport) stall(fault func(c *stalledImport, follower string), sizes []int) {
	c.settled()
	fault(c, "b")
	fault(c, "c")
	c.entry = c.nodes["a"].raft.Instance().LastIndex() + 1
	for number, size := range sizes {
		c.start(keyed("import", fmt.Sprint(number), filler.Pad("", size)))
	}
}

// start gives the leader a command, and returns once nothing more happens without the passage of time.
func (c *stalledImport) start(cmd fsm.Command) <-chan received {
	outcome := make(chan received, 1)
	c.requests.Go(func() {
		r, err := c.nodes["a"].Do(within(c.t), &cmd)
		outcome <- received{r, err}
	})
	synctest.Wait()
	return outcome
}

// startJob sends a message for which a long poll waits, and makes that poll's receive.
func (c *stalledImport) startJob(key string) (send, poll <-chan received) {
	woken := sleepingPoll(c.t, c.nodes["a"], key)
	if send = c.start(keyed("q", key, key)); !woken.Load() {
		c.t.Fatal("the send woke no poll")
	}
	return send, c.start(keyedReceive(key))
}

// jobEntries returns the operations on the queue q in each entry that has any, from the import's entry on.
func (c *stalledImport) jobEntries() (entries [][]fsm.Op) {
	for index := c.entry; index <= c.nodes["a"].raft.Instance().LastIndex(); index++ {
		var entry raft.Log
		if err := c.logs["a"].GetLog(index, &entry); err != nil {
			c.t.Fatal(err)
		}
		batch, err := fsm.DecodeBatch(entry.Data)
		if err != nil {
			c.t.Fatal(err)
		}
		var ops []fsm.Op
		for _, cmd := range batch.Commands {
			if cmd.Queue == "q" {
				ops = append(ops, cmd.Op)
			}
		}
		if ops != nil {
			entries = append(entries, ops)
		}
	}
	return entries
}

// These are the sizes of the messages of three imports. The first leaves room in the window, the second fills it, and the
// third also has messages queued.
var importSizes = [][]int{{64 << 10}, {1 << 20, 1 << 20}, {1 << 20, 1 << 20, 1 << 20, 1 << 20}}

func TestAJobAndItsWokenReceiveShareAnEntryBehindAnImport(t *testing.T) {
	for _, sizes := range [][]int{importSizes[0], importSizes[2]} {
		t.Run(fmt.Sprint(sizes), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				c := newStalledImport(t)
				c.stall(func(c *stalledImport, follower string) { c.logs[follower].full.Store(true) }, sizes)
				_, poll := c.startJob("job")
				c.logs["b"].full.Store(false)
				if r := mustReceive(t, poll); r.Payload != "job" {
					t.Errorf("the poll got %+v", r)
				}
				if got := c.jobEntries(); len(got) != 1 || !slices.Equal(got[0], []fsm.Op{fsm.OpSend, fsm.OpReceive}) {
					t.Errorf("the entries have the operations %v", got)
				}
			})
		})
	}
}

// In the last three faults, the followers still respond to a leadership check.
var stalls = map[string]func(c *stalledImport, follower string){
	"silence": func(c *stalledImport, follower string) { c.net.Isolate("a", follower) },
	"refused connections": func(c *stalledImport, follower string) {
		c.net.Refuse("a", follower)
		c.net.Refuse(follower, "a")
	},
	"lost large packets": func(c *stalledImport, follower string) { c.net.LoseLarge("a", follower) },
	"full disks":         func(c *stalledImport, follower string) { c.logs[follower].full.Store(true) },
	"hung disks": func(c *stalledImport, follower string) {
		c.logs[follower].pause.hold(c.t)
		c.logs[follower].full.Store(true)
	},
}

// The queue may have a message that an earlier poll has yet to receive. A send enters the log only as any small command
// does: behind a full window, and then only if it does not wait for its receive.
func TestAnEarlyWakeupPutsNothingIntoALogThatStandsStill(t *testing.T) {
	for stall, fault := range stalls {
		for _, sizes := range importSizes {
			for _, hasMessage := range []bool{false, true} {
				t.Run(fmt.Sprint(stall, sizes, hasMessage), func(t *testing.T) {
					virtual(t, func(t *testing.T) {
						c := newStalledImport(t)
						if hasMessage {
							sleepingPoll(t, c.nodes["a"], "")
							mustDo(t, c.nodes["a"], keyed("q", "earlier", "earlier"))
						}
						c.stall(fault, sizes)
						send, firstPoll := c.startJob("first")
						_, secondPoll := c.startJob("second")
						for _, got := range []received{<-firstPoll, <-secondPoll} {
							followersRespond := stall != "silence" && stall != "refused connections"
							confirmedEmpty := followersRespond && !hasMessage && got.err == nil && got.r.Code == fsm.CodeEmpty
							if !errors.Is(got.err, fsm.ErrNotApplied) && !confirmedEmpty {
								t.Errorf("a receive got %v and the error %v", got.r.Code, got.err)
							}
						}
						overtakes := slices.Equal(sizes, importSizes[1])
						if got := <-send; errors.Is(got.err, fsm.ErrUnknown) && !overtakes {
							t.Errorf("the send got the error %v", got.err)
						}
					})
				})
			}
		}
	}
}

// The leader applies an entry some time after it is committed, so applying one does not show that a quorum is still there.
func TestAnEntryThatWasCommittedBeforeASendAdmitsNoReceive(t *testing.T) {
	for stall, fault := range stalls {
		t.Run(stall, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				c := newStalledImport(t)
				c.settled()
				applying, resume := make(chan struct{}), make(chan struct{})
				holdUpTheEntry := sync.OnceFunc(func() { close(applying); <-resume })
				t.Cleanup(c.nodes["a"].Await(fsm.DefaultSpool, "import", holdUpTheEntry))
				committed := c.start(keyed("import", "committed", filler.Pad("", 64<<10)))
				<-applying
				fault(c, "b")
				fault(c, "c")
				_, poll := c.startJob("job")
				close(resume)
				if got := <-committed; got.err != nil {
					t.Fatalf("the entry before the fault got the error %v", got.err)
				}
				if got := <-poll; errors.Is(got.err, fsm.ErrUnknown) {
					t.Errorf("the receive got the error %v", got.err)
				}
			})
		})
	}
}
