package fsm_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// pool simulates the workers of the queue "q" in log time, and measures what each tenant gets from them.
// A message with the payload "fatal" kills its worker.
type pool struct {
	*rig
	dice     *rand.Rand
	rules    fsm.Version
	settings fsm.Settings
	workers  []worker
	slots    int   // of each worker
	batch    int   // the most messages in one receive
	tickMs   int64 // how often the workers act
	// inRounds makes each worker settle a batch at its end, and only then receive again. If sequential is set, it
	// also handles one message after the other.
	inRounds, sequential bool
	kind                 consumerKind
	receives             int
	tenants              map[string]*customer
	grants               int
	lostAcks             int
}

type consumerKind string

const (
	ownWorker consumerKind = "worker"
	plainHTTP consumerKind = "HTTP"
	// receiveLoop calls the receive method of a client, which sends a key.
	receiveLoop consumerKind = "client"
	overSQS     consumerKind = "SQS"
)

type worker struct {
	jobs   []runningJob
	upAtMs int64
	// pollMs is when its long poll began, or 0 if it has none.
	pollMs int64
	source uint32 // its address, if the workers have their own
}

type runningJob struct {
	fsm.Delivery
	endMs     int64
	abandoned bool
}

// customer is a tenant's workload and its results.
type customer struct {
	jobMs int64 // the mean; jobs take between half and one and a half times as long
	busy  bool  // whether each delivered message is replaced
	// abandons, if set, reports whether the next job fails, and leaves its lease to expire.
	abandons func() bool

	grants, running, peak int
	workedMs              int64
	leases                map[fsm.MessageID]int64 // their deadlines
	sinceMs, worstWaitMs  int64
	// passed counts the grants to others that the bound in TENANTS.md limits.
	passed, worstPassed int
}

func newPool(t *testing.T, seed uint64, workers, slots int, change func(*fsm.Settings)) *pool {
	return newPoolUnder(t, fsm.Version(*poolRules), seed, workers, slots, change)
}

func newPoolUnder(t *testing.T, rules fsm.Version, seed uint64, workers, slots int, change func(*fsm.Settings)) *pool {
	p := &pool{
		rig: newRig(t), dice: rand.New(rand.NewPCG(seed, 0)), workers: make([]worker, workers), slots: slots, batch: slots, tickMs: 5,
		tenants: map[string]*customer{}, kind: ownWorker, rules: rules,
	}
	p.ok(fsm.AdoptRules(rules, false))
	p.create("dead", nil)
	p.create("q", func(s *fsm.Settings) {
		if s.LeaseTimeoutSeconds, s.MaxRetries, s.DeadLetterQueue = 300, 10, "dead"; change != nil {
			change(s)
		}
		p.settings = *s
	})
	return p
}

// addBusy adds tenants that always have a backlog.
func (p *pool) addBusy(jobMs int64, names ...string) {
	for _, name := range names {
		p.add(name, jobMs).busy = true
		for range p.batch + 60 {
			p.ok(sendAs(name))
		}
	}
}

func (p *pool) add(name string, jobMs int64) *customer {
	p.tenants[name] = &customer{jobMs: jobMs, sinceMs: p.nowMs, leases: map[fsm.MessageID]int64{}}
	return p.tenants[name]
}

func (p *pool) run(ms int64) {
	for endMs := p.nowMs + ms; p.nowMs < endMs; p.nowMs += p.tickMs {
		for i := range p.workers {
			w := &p.workers[i]
			p.finish(w)
			for p.nowMs >= w.upAtMs && len(w.jobs) < p.slots && p.receive(w) {
			}
		}
	}
}

func (p *pool) finish(w *worker) {
	if slices.ContainsFunc(w.jobs, func(j runningJob) bool { return j.Payload == "fatal" && j.endMs <= p.nowMs }) {
		p.crash(w)
	}
	if p.awaitsBatch(w) && slices.ContainsFunc(w.jobs, func(j runningJob) bool { return j.endMs > p.nowMs }) {
		return
	}
	w.jobs = slices.DeleteFunc(w.jobs, func(j runningJob) bool {
		if j.endMs > p.nowMs {
			return false
		}
		if !j.abandoned && p.do(fsm.Command{Op: fsm.OpAck, Token: leaseOf(j.Delivery)}).Code != fsm.CodeOK {
			p.lostAcks++
		}
		c := p.tenants[j.Envelope.Tenant()]
		c.running--
		delete(c.leases, j.ID)
		return true
	})
}

func (p *pool) awaitsBatch(w *worker) bool { return (p.inRounds || p.sequential) && len(w.jobs) > 0 }

func (p *pool) crash(w *worker) {
	for _, j := range w.jobs {
		p.tenants[j.Envelope.Tenant()].running--
	}
	w.jobs, w.upAtMs, w.pollMs = nil, p.nowMs+500, 0
}

// receiveCommand returns the next receive of a worker.
func (p *pool) receiveCommand(w *worker) fsm.Command {
	count := uint32(min(p.batch, p.slots-len(w.jobs)))
	c := fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: count, MaxBytes: 1 << 20, NoFailedState: p.kind == overSQS}
	if p.receives++; p.kind == ownWorker || p.kind == receiveLoop {
		c.ReceiveKey = fsm.FingerprintOf(strconv.Itoa(p.receives))
	}
	if p.rules >= fsm.AbandonedLeases {
		c.MayAbandon, c.WaitedMs = p.kind == receiveLoop, uint32(p.nowMs-cmp.Or(w.pollMs, p.nowMs))
		c.AddressHash = w.source
	}
	return c
}

func (p *pool) receive(w *worker) bool {
	if p.awaitsBatch(w) {
		return false
	}
	if p.prospect().Code != fsm.CodeOK {
		w.pollMs = cmp.Or(w.pollMs, p.nowMs)
		return false
	}
	got, startMs := p.do(p.receiveCommand(w)).Deliveries, p.nowMs
	w.pollMs = 0
	for _, d := range got {
		c := p.tenants[d.Envelope.Tenant()]
		ms := c.jobMs/2 + p.dice.Int64N(c.jobMs+1)
		if d.Payload == "fatal" {
			ms = c.jobMs / 3
		}
		w.jobs = append(w.jobs, runningJob{d, startMs + ms, c.abandons != nil && c.abandons()})
		if p.sequential {
			startMs += ms
		}
		p.noteWaits()
		p.grants++
		c.grants, c.running, c.workedMs, c.peak = c.grants+1, c.running+1, c.workedMs+ms, max(c.peak, c.running+1)
		c.sinceMs, c.passed, c.leases[d.ID] = p.nowMs, 0, d.LeaseExpiresAtMs
		if c.busy {
			p.ok(sendAs(d.Envelope.Tenant()))
		}
	}
	return len(got) > 0
}

// noteWaits counts a grant toward the wait of each busy tenant that is below its limit.
func (p *pool) noteWaits() {
	for _, c := range p.tenants {
		for id, endMs := range c.leases {
			if endMs <= p.nowMs {
				delete(c.leases, id)
			}
		}
		load := int64(len(c.leases))
		if limit := int64(p.settings.TenantConcurrency); !c.busy || limit > 0 && load >= limit {
			c.sinceMs = p.nowMs
		} else if p.nowMs-c.sinceMs > load*load*1000 {
			c.passed++
		}
		c.worstPassed, c.worstWaitMs = max(c.worstPassed, c.passed), max(c.worstWaitMs, p.nowMs-c.sinceMs)
	}
}

// evenness returns the smallest number of grants among the tenants, as a fraction of the largest.
func (p *pool) evenness(names ...string) float64 {
	order := func(a, b string) int { return cmp.Compare(p.tenants[a].grants, p.tenants[b].grants) }
	return float64(p.tenants[slices.MinFunc(names, order)].grants) / float64(max(1, p.tenants[slices.MaxFunc(names, order)].grants))
}

// timeShare returns a tenant's time in handlers, as a fraction of an equal share.
func (p *pool) timeShare(name string) float64 {
	var totalMs int64
	for _, c := range p.tenants {
		totalMs += c.workedMs
	}
	return float64(p.tenants[name].workedMs) * float64(len(p.tenants)) / float64(totalMs)
}

func (p *pool) atLeast(least, got float64, format string, args ...any) {
	p.t.Helper()
	if p.t.Logf(format+": %.2f", append(args, got)...); got < least {
		p.t.Errorf("that is less than %.2f", least)
	}
}
