package waits

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// waitsRig is a test fixture that connects a state machine to a list of waiters (long polls), without a
// cluster.
type waitsRig struct {
	w   *List
	rnd *rand.Rand
	log []string // the steps so far, for failure messages

	mu    sync.Mutex
	m     *fsm.Machine
	index uint64
	woken []*rigWaiter
}

type rigWaiter struct {
	queue string
	at    *Waiter
}

func newWaitsRig(seed uint64) *waitsRig {
	r := &waitsRig{m: fsm.New(), rnd: rand.New(rand.NewPCG(seed, 0))}
	r.w = New(r.receivable, time.Second)
	r.w.Serve(true)
	r.apply(fsm.Command{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, false))
	return r
}

func (r *waitsRig) receivable(spool, queue string) (fsm.Prospect, int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := max(time.Now().UnixMilli(), r.m.NowMs())
	return r.m.Receivable(spool, queue, now), now
}

func (r *waitsRig) apply(cs ...fsm.Command) []fsm.Result {
	b := fsm.Batch{NowMs: time.Now().UnixMilli(), Commands: cs}
	r.mu.Lock()
	r.index++
	results := r.m.Apply(r.index, b)
	r.mu.Unlock()
	for i, c := range cs {
		r.log = append(r.log, fmt.Sprintf("%d: op %d, queue %q, %+v, drain %v: code %d", b.NowMs, c.Op, c.Queue, c.Token, c.Drain, results[i].Code))
	}
	r.w.Applied(&b, results)
	return results
}

func (r *waitsRig) wait(queue string) {
	x := &rigWaiter{queue: queue}
	x.at = r.w.Add(fsm.DefaultSpool, queue, func(bool) {
		r.mu.Lock()
		r.woken = append(r.woken, x)
		r.mu.Unlock()
	})
}

// answer makes each woken waiter attempt a receive. A waiter that gets no message starts waiting again.
func (r *waitsRig) answer() {
	for {
		synctest.Wait()
		r.mu.Lock()
		woken := r.woken
		r.woken = nil
		r.mu.Unlock()
		if len(woken) == 0 {
			return
		}
		for _, x := range woken {
			got := r.apply(fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: x.queue})[0]
			r.w.End(x.at)
			if got.Code == fsm.CodeEmpty {
				r.wait(x.queue)
			}
		}
	}
}

var rigQueues = []string{"a", "b"}

func pick[T any](r *waitsRig, from ...T) T { return from[r.rnd.IntN(len(from))] }

func (r *waitsRig) tokens(state fsm.MessageState, sort fsm.TokenSort) (all []fsm.Token) {
	image := r.m.ImageAt(time.Now().UnixMilli())
	for _, q := range rigQueues {
		for _, x := range image.Read(fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: q, State: state, Limit: 100}).Messages {
			all = append(all, fsm.Token{Sort: sort, Queue: x.ID.Queue, Message: x.ID.Message, Moves: x.Moves})
		}
	}
	return all
}

// command returns a random command that eventually makes a message visible, or that makes a queue's
// receives fail.
func (r *waitsRig) command() fsm.Command {
	c := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: pick(r, rigQueues...)}
	op := pick(r, fsm.OpSend, fsm.OpSend, fsm.OpSend, fsm.OpReceive, fsm.OpReceive, fsm.OpReceive, fsm.OpAck, fsm.OpNack, fsm.OpNack, fsm.OpRelease,
		fsm.OpFail, fsm.OpRenew, fsm.OpRenew, fsm.OpRecover, fsm.OpRecover, fsm.OpAckAndSend, fsm.OpDeleteQueue, fsm.OpCreateQueue, fsm.OpCreateQueue, fsm.OpUpdateQueue,
		fsm.OpOpenJob, fsm.OpWork, fsm.OpWork)
	lease := fsm.Settings{LeaseTimeoutSeconds: pick[uint32](r, 0, 1, 2), MaxRetries: 1, RetentionSeconds: 60}
	switch op {
	case fsm.OpSend:
		c.DelaySeconds = pick[uint32](r, 0, 0, 1, 3)
		return c
	case fsm.OpDeleteQueue:
		c.Drain = pick(r, true, true, false)
	case fsm.OpCreateQueue:
		c.Patch = fsm.FullPatch(lease)
	case fsm.OpUpdateQueue:
		c.Patch = fsm.Patch{Set: fsm.FieldLeaseTimeout, To: lease}
	case fsm.OpReceive:
	case fsm.OpOpenJob:
		c.Name, c.JobOrder = fmt.Sprint(r.index), &fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateFailed}
		if to := pick(r, rigQueues...); to != c.Queue {
			c.Action, c.To = fsm.ActionMove, to
		}
	case fsm.OpWork:
		c.Count = 2
	default:
		state, sort := fsm.StatePending, fsm.Lease
		if op == fsm.OpRecover {
			state, sort = fsm.StateFailed, fsm.Handle
		}
		tokens := r.tokens(state, sort)
		if len(tokens) == 0 {
			return c
		}
		c.Token = pick(r, tokens...)
		if op != fsm.OpAckAndSend {
			c.Queue = ""
		}
	}
	c.Op = op
	return c
}

// sleeper looks for a missed wake-up: a queue whose waiters are all still waiting, although a receive
// would return a message or an error. It describes that queue, or returns "" if there is none.
func (r *waitsRig) sleeper() string {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	for k, q := range r.w.queues {
		if p, _ := r.receivable(k.spool, k.queue); q.fifo.Len() > 0 && q.turns.Len() == 0 && p.Code != fsm.CodeEmpty && p.Code != fsm.CodeRateLimited {
			return fmt.Sprintf("%d wait for %s, where a receive would find %+v", q.fifo.Len(), k.queue, p)
		}
	}
	return ""
}

// Every command that makes a message visible, or that makes a queue's receives fail, must wake a waiter of
// that queue.
func TestEveryVisibleMessageWakesAWaiter(t *testing.T) {
	for seed := range uint64(60) {
		synctest.Test(t, func(t *testing.T) {
			r := newWaitsRig(seed)
			stop, done := make(chan struct{}), make(chan struct{})
			go func() { defer close(done); r.w.Run(stop) }()
			defer func() { close(stop); <-done }()
			for range 150 {
				if r.rnd.IntN(4) == 0 {
					r.wait(pick(r, rigQueues...))
				} else {
					r.apply(r.command(), r.command())
				}
				r.answer()
				time.Sleep(maxCheckInterval + pick(r, 0, 0, 100*time.Millisecond, time.Second, 20*time.Second))
				r.answer()
				if s := r.sleeper(); s != "" {
					t.Fatalf("seed %d: %s, after\n%s", seed, s, strings.Join(r.log[max(0, len(r.log)-15):], "\n"))
				}
			}
		})
	}
}

// A command for a queue without waiters must not cause a check of any other queue.
func TestAcksOfAnotherQueue(t *testing.T) {
	looks := 0
	w := New(func(string, string) (fsm.Prospect, int64) {
		looks++
		return fsm.Prospect{Code: fsm.CodeEmpty, Queue: 1}, 0
	}, time.Second)
	w.Serve(true)
	w.Add("s", "q", func(bool) {})
	looks = 0
	w.Applied(&fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpAck, Spool: "s", Token: fsm.Token{Sort: fsm.Lease, Queue: 1 << 40, Message: 1}}}}, nil)
	if looks > 0 {
		t.Errorf("an ack of a queue that is gone looked %d times at another", looks)
	}
}
