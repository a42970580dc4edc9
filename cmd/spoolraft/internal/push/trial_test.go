package push

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	faultBegins = time.Second
	horizon     = 4 * time.Hour
)

// rule handles one delivery. It calls post to make the request, which returns the status.
type rule interface {
	handle(ctx context.Context, d *client.Delivery, post func() int) (client.Op, time.Duration)
}

// currentRule puts a simulated request in the place of the real one.
type currentRule struct {
	Service
	retryAfter time.Duration
}

func (r *currentRule) handle(ctx context.Context, d *client.Delivery, post func() int) (client.Op, time.Duration) {
	return r.conclude(ctx, d, post(), r.retryAfter)
}

// job is a message and what became of it. Its times count from the start of the trial.
type job struct {
	sent          time.Duration
	group, tenant string
	badNumber     int // counts the messages that always fail, from 1; 0 in a good one
	priority      uint8
	dice          *rand.Rand

	posts, retries int
	spared         bool   // whether a failure of it used no retry
	fate           string // "acked", "dead" or "ignored"; empty if it was deleted or is still stored
	ended          time.Duration
}

// trial runs a worker with some rule against the real state machine and a simulated service, in virtual time.
type trial struct {
	situation
	t     *testing.T
	m     *fsm.Machine
	start time.Time
	jobs  []*job

	mu            sync.Mutex
	earlyRequests int // in the first 30 seconds of the fault
}

type settlement struct {
	delivery fsm.Delivery
	op       client.Op
	delay    time.Duration
}

func runTrial(t *testing.T, s situation, r rule) *trial {
	x := &trial{situation: s, m: fsm.New(), jobs: s.jobs()}
	synctest.Test(t, func(t *testing.T) {
		x.t, x.start = t, time.Now()
		settings := fsm.Settings{MaxRetries: 10, RetentionSeconds: uint32(s.retention.Seconds()), DeadLetterQueue: "dead"}
		for _, c := range []fsm.Command{
			{Op: fsm.OpInit, ClusterID: "c", Secret: fsm.Secret{7}}, fsm.AdoptRules(fsm.LastVersion, false),
			{Op: fsm.OpCreateQueue, Queue: "dead"}, {Op: fsm.OpCreateQueue, Queue: "q", Patch: fsm.FullPatch(settings)},
		} {
			x.must(c)
		}
		x.work(r)
	})
	return x
}

func (x *trial) now() time.Duration { return time.Since(x.start) }

func (x *trial) apply(c fsm.Command) fsm.Result {
	c.Spool = fsm.DefaultSpool
	return x.m.Apply(x.m.AppliedIndex()+1, fsm.Batch{NowMs: time.Now().UnixMilli(), Commands: []fsm.Command{c}})[0]
}

func (x *trial) must(c fsm.Command) {
	if r := x.apply(c); r.Code != fsm.CodeOK {
		x.t.Fatalf("command %d has the result %d", c.Op, r.Code)
	}
}

func (x *trial) work(r rule) {
	ctx, stop := context.WithCancel(x.t.Context())
	var slots sync.WaitGroup
	defer slots.Wait()
	defer stop()
	settled, free, sent := make(chan settlement, x.slots), x.slots, 0
	for mayHaveFailed := false; x.now() < x.lasts(); {
		for ; sent < len(x.jobs) && x.jobs[sent].sent <= x.now(); sent++ {
			x.send(sent)
		}
		if mayHaveFailed {
			x.collectDeadLetters()
		}
		for _, d := range x.receive("q", free) {
			free--
			slots.Go(func() { settled <- x.handle(ctx, r, d) })
		}
		wake := x.lasts()
		if sent < len(x.jobs) {
			wake = x.jobs[sent].sent
		}
		if dueMs, ok := x.m.NextDueMs(); ok {
			wake = min(wake, time.UnixMilli(dueMs).Sub(x.start))
		}
		if p := x.m.Receivable(fsm.DefaultSpool, "q", 0); free > 0 && (p.Code == fsm.CodeOK || p.WakeAtMs > 0) {
			wake = min(wake, time.UnixMilli(max(p.WakeAtMs, x.m.NowMs()+1)).Sub(x.start))
		}
		select {
		case s := <-settled:
			free, mayHaveFailed = free+1, s.op != client.OpRelease || x.retention == shortRetention
			x.settle(s)
		case <-time.After(wake - x.now()):
			mayHaveFailed = true
		}
	}
}

func (x *trial) send(i int) {
	envelope, err := fsm.NewEnvelope(x.jobs[i].group, nil)
	if tenant := x.jobs[i].tenant; tenant != "" {
		envelope, err = fsm.Envelope{}.WithTenant(tenant)
	}
	if err != nil {
		x.t.Fatal(err)
	}
	x.must(fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: strconv.Itoa(i), Envelope: envelope, Priority: x.jobs[i].priority})
}

func (x *trial) receive(queue string, count int) []fsm.Delivery {
	if count == 0 || x.m.Receivable(fsm.DefaultSpool, queue, time.Now().UnixMilli()).Code != fsm.CodeOK {
		return nil
	}
	c := fsm.Command{Op: fsm.OpReceiveMany, Queue: queue, Count: uint32(count), MaxBytes: 1 << 20}
	if x.fault == "tenant" { // A worker's key takes time, and matters only to the turns of tenants.
		c.ReceiveKey = fsm.FingerprintOf(strconv.FormatUint(x.m.AppliedIndex(), 10))
	}
	return x.apply(c).Deliveries
}

func (x *trial) collectDeadLetters() {
	x.apply(fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: fsm.MaxReceiveCount})
	for _, d := range x.receive("dead", fsm.MaxReceiveCount) {
		x.jobOf(d).fate, x.jobOf(d).ended = "dead", x.now()
		x.must(fsm.Command{Op: fsm.OpAck, Token: leaseOf(d)})
	}
}

func (x *trial) jobOf(d fsm.Delivery) *job {
	i, _ := strconv.Atoi(d.Payload)
	return x.jobs[i]
}

func leaseOf(d fsm.Delivery) fsm.Token {
	return fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
}

func (x *trial) handle(ctx context.Context, r rule, d fsm.Delivery) settlement {
	j := x.jobOf(d)
	delivery := &client.Delivery{ID: d.Payload, Retries: int(d.Retries), CreatedAt: time.UnixMilli(d.CreatedAtMs), Metadata: client.Metadata{Tenant: j.tenant}}
	delivery.Priority = int(d.Priority)
	op, delay := r.handle(ctx, delivery, func() int {
		x.mu.Lock()
		if j.posts++; x.now() >= faultBegins && x.now() < faultBegins+30*time.Second {
			x.earlyRequests++
		}
		status := x.statusFor(j, x.now())
		// No two requests end together, so the order of goroutines matters little.
		took := 50*time.Millisecond + time.Duration(j.dice.Int64N(int64(time.Millisecond)))
		x.mu.Unlock()
		if status == noResponse {
			took += 10 * time.Second
		}
		sleep.For(ctx, took)
		return status
	})
	return settlement{d, op, delay}
}

// settle does what the consumer and the server's API do with a handler's result.
func (x *trial) settle(s settlement) {
	x.mu.Lock()
	defer x.mu.Unlock()
	j, c, fate := x.jobOf(s.delivery), fsm.Command{Token: leaseOf(s.delivery)}, ""
	switch {
	case s.op == client.OpAck:
		c.Op, fate = fsm.OpAck, "acked"
	case s.op == client.OpFail:
		c.Op = fsm.OpFail
	case x.ignores(j):
		c.Op, fate = fsm.OpDiscard, "ignored"
	case s.op == client.OpNack:
		limit := min(time.Second<<s.delivery.Retries, 5*time.Minute)
		c.Op, c.HasDelay, s.delay = fsm.OpNack, true, limit-time.Duration(j.dice.Int64N(int64(limit/2)))
		j.retries++
	default:
		c.Op, c.KeepRetention = fsm.OpRelease, s.delay > 0
	}
	c.DelaySeconds = uint32((s.delay + time.Second - 1) / time.Second)
	if x.apply(c).Code != fsm.CodeOK {
		return // Its retention has ended.
	}
	if j.spared = j.spared || c.Op == fsm.OpRelease && s.delay > 0; fate != "" {
		j.fate, j.ended = fate, x.now()
	}
}

// ignores saves time in the idle hours, by leaving only enough bad messages to look like an outage.
// Urgent ones all stay until the good messages are done.
func (x *trial) ignores(j *job) bool {
	if x.urgent > 0 {
		return j.badNumber > 0 && !slices.ContainsFunc(x.jobs, func(j *job) bool { return j.badNumber == 0 && j.fate == "" })
	}
	return j.badNumber > longRun+2 && x.now() > x.faultEnds()+15*time.Minute
}
