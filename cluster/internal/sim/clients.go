package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/simnet"
	"github.com/spoolraft/spoolraft/fsm"
)

// queues lists the workload's queues in order of creation. Producers send to the first queue, and the
// "move" step moves messages to the second.
var queues = [...]string{"sent", "moved"}

const (
	leaseSeconds = 5
	retryPause   = 100 * time.Millisecond
	// lostRequestTime is how long a client waits for a request that the network has lost.
	lostRequestTime = time.Second

	// The manual lets a queue postpone a message by maxPostponement once suspectRetries of its leases have expired.
	maxPostponement = 15 * time.Minute
	suspectRetries  = 2
)

// ensureQueues creates the queues. Its commands add log entries even if the queues already exist, so
// callers also use it to check that the cluster can commit a write.
func (r *run) ensureQueues() error {
	c := &client{run: r}
	patch := fsm.Patch{
		Set: fsm.FieldDedupWindow | fsm.FieldLeaseTimeout | fsm.FieldUnlimitedRetries,
		To:  fsm.Settings{DedupWindowSeconds: 1800, LeaseTimeoutSeconds: leaseSeconds, UnlimitedRetries: true},
	}
	if r.Results {
		patch.Set |= fsm.FieldResultRetention
		patch.To.ResultRetentionSeconds = resultSeconds
	}
	for _, queue := range queues {
		out := c.do(fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: queue, Patch: patch})[0]
		if out.Err != nil || out.Result.Code != fsm.CodeOK && out.Result.Code != fsm.CodeQueueExists {
			return fmt.Errorf("a write fails with code %d (error: %v)", out.Result.Code, out.Err)
		}
	}
	return nil
}

// clients are the producers, consumers, publishers and workers that run from one recovery check
// ([run.check]) to the next.
type clients struct {
	stop    chan struct{}
	running sync.WaitGroup
}

func startClients(r *run) *clients {
	all := &clients{stop: make(chan struct{})}
	roles := slices.Concat(
		slices.Repeat([]func(*client){(*client).produce}, r.Producers),
		slices.Repeat([]func(*client){(*client).consume}, r.Consumers),
		slices.Repeat([]func(*client){(*client).publish}, r.Publishers),
		slices.Repeat([]func(*client){(*client).workForTenants}, r.TenantWorkers),
	)
	if r.Publishers > 0 {
		roles = append(roles, (*client).resubscribe)
	}
	for _, e := range r.explorers {
		if r.reference.stepMs.Load() == 0 {
			roles = append(roles, func(*client) { e.explore() })
		}
	}
	if r.Results {
		roles = append(roles, (*client).attend)
	}
	for i, work := range roles {
		c := &client{run: r, dice: newDice(r.Seed, uint64(100*r.checks+i))}
		all.running.Go(func() {
			for {
				select {
				case <-time.After(c.dice.upTo(r.Think)):
					work(c)
				case <-all.stop:
					return
				}
			}
		})
	}
	return all
}

// flood sends messages until a node that is currently down would need a snapshot to catch up, or until ten
// seconds have passed. The leader must have dropped the entries that the node needs. It normally keeps
// at least its last 128 entries, and about as much log as it writes between two snapshots. So flood waits
// for more than 128 sends and for two compactions of the leader's log.
func (r *run) flood() {
	var sends atomic.Int64
	var done atomic.Bool
	defer done.Store(true)
	c := &client{run: r, dice: r.dice}
	r.clients.running.Go(func() {
		for ; !done.Load(); time.Sleep(10 * time.Millisecond) {
			c.produce()
			sends.Add(1)
		}
	})
	for snapshots, end := 0, time.Now().Add(10*time.Second); snapshots < 2 || sends.Load() < 150; snapshots++ {
		if await(&r.trigger, eventCompact, r.resolve("leader"), time.Until(end)) == nil {
			return
		}
	}
}

// client sends each request to a random node, and records all results in the [ledger], which checks them
// against the safety rules.
type client struct {
	run  *run
	dice *dice
	only *process // if not nil, the process that gets all commands
	last *process // the process that served the last request

	session fsm.Call // the latest call

	ballast []fsm.Command // These commands lead each request, to make it bulk work. Their outcomes are ignored.
}

var (
	errAllDown = fmt.Errorf("%w: all nodes are down", fsm.ErrNotApplied)
	errLost    = fmt.Errorf("%w: the request did not reach the node", fsm.ErrNotApplied)
	errCrashed = fmt.Errorf("%w: the node has crashed", fsm.ErrUnknown)
)

func (c *client) do(commands ...fsm.Command) []fsm.Outcome {
	if c.last = cmp.Or(c.only, c.run.anyProcess()); c.last == nil {
		return slices.Repeat([]fsm.Outcome{{Err: errAllDown}}, len(commands))
	}
	if c.last.loses(commands) {
		time.Sleep(lostRequestTime)
		return slices.Repeat([]fsm.Outcome{{Err: errLost}}, len(commands))
	}
	outcomes := c.last.DoAll(context.Background(), slices.Concat(c.ballast, commands))[len(c.ballast):]
	if !c.last.alive() {
		return slices.Repeat([]fsm.Outcome{{Err: errCrashed}}, len(commands))
	}
	return outcomes
}

// loses reports whether a client's request is too large to reach the node.
func (p *process) loses(commands []fsm.Command) bool {
	bytes := 0
	for i := range commands {
		bytes += len(commands[i].Payload)
	}
	return p.machine.conditions().losesLarge && bytes >= simnet.MTU
}

// produce sends a few messages, and retries those with a key or a call until their outcome is known. Sometimes it then
// checks at once that they are stored, with a read or a repeated send.
func (c *client) produce() {
	messages := make([]*message, 1+c.dice.below(3))
	call := c.sometimesCall()
	for i := range messages {
		messages[i] = c.run.ledger.newMessage(c.dice.below(c.run.Payload), call == nil && !c.dice.oneIn(4))
		messages[i].call, messages[i].item = call, uint16(i)
	}
	for open := messages; len(open) > 0; {
		if open = c.send(open); len(open) > 0 {
			time.Sleep(retryPause)
		}
	}
	stored := c.run.ledger.repeatable(messages)
	if call != nil {
		stored = c.run.ledger.acknowledged(messages)
	}
	if len(stored) > 0 && c.dice.oneIn(4) {
		c.send(stored)
	} else if c.dice.oneIn(2) {
		_, _ = c.read() // Ignore the error, because a failed read violates no rule.
	}
}

// sometimesCall returns the name of the client's next call, or nil. The ticket may be from a node that is far behind.
func (c *client) sometimesCall() *fsm.Call {
	p := c.run.anyProcess()
	if p == nil || !c.dice.oneIn(3) {
		return nil
	}
	ticket, ok := p.Ticket()
	if !ok {
		return nil
	}
	if c.session.Number == 0 {
		c.session.Session = fsm.FingerprintOf(fmt.Sprint("producer ", c.run.sessions.Add(1)))
	}
	c.session.Number++
	c.session.Ticket = ticket
	return new(c.session)
}

// send makes one attempt to send the messages, and returns the messages that must be retried.
func (c *client) send(messages []*message) (open []*message) {
	commands := make([]fsm.Command, len(messages))
	for i, m := range messages {
		commands[i] = fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: queues[0], Payload: m.payload, Keyed: m.keyed}
		if m.call != nil {
			commands[i].Call, commands[i].CallItem = m.call, m.item
		}
		if m.keyed {
			commands[i].Key = fsm.FingerprintOf(m.name)
		}
	}
	c.run.ledger.sending(messages)
	before, acknowledged := c.run.ledger.known(), false
	for i, out := range c.sendOrPublish(commands) {
		if c.run.ledger.sent(messages[i], before, out) {
			open = append(open, messages[i])
		}
		acknowledged = acknowledged || out.Err == nil && out.Result.Code == fsm.CodeOK
	}
	if acknowledged {
		c.last.emit(eventAck)
	}
	return open
}

func (c *client) read() (fsm.Stats, error) {
	p, before := c.run.anyProcess(), c.run.ledger.known()
	if p == nil {
		return fsm.Stats{}, errAllDown
	}
	a, err := p.Read(context.Background(), fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Limit: len(queues) + 1})
	if !p.alive() {
		return fsm.Stats{}, errCrashed
	}
	if err == nil {
		var got counts
		if i := slices.IndexFunc(a.Queues, func(q fsm.QueueStats) bool { return q.Name == queues[0] }); i >= 0 {
			got = counts{a.Queues[i].Stats.Totals.Added, a.Queues[i].Stats.Totals.Acked}
		}
		c.run.ledger.read(p.machine.name, before, got)
	}
	return a.Sum, err
}

// consume receives a few messages. It acks most, releases some, and lets some leases expire.
func (c *client) consume() {
	var acks, releases []*lease
	leases := c.receive(oneOf(c.dice, queues[0], queues[0], queues[0], queues[1]), 1+c.dice.below(6))
	if c.run.Results {
		c.work(leases)
	}
	for _, l := range leases {
		switch c.dice.below(10) {
		case 0:
		case 1:
			releases = append(releases, l)
		default:
			acks = append(acks, l)
		}
	}
	if len(releases) > 0 {
		c.run.ledger.releasing(releases)
		c.do(settlements(fsm.OpRelease, releases)...)
	}
	c.addResults(acks)
	c.ackAll(acks)
	if c.run.Results && len(acks) > 0 && c.dice.oneIn(2) {
		c.waitFor(acks[0].message)
	}
}

// ackAll acks the leases, and retries until each ack has a result.
func (c *client) ackAll(leases []*lease) {
	for len(leases) > 0 {
		leases = c.ackOnce(leases)
		if len(leases) > 0 {
			time.Sleep(retryPause)
		}
	}
}

func (c *client) receive(queue string, count int) []*lease {
	return c.lease(fsm.Command{Op: fsm.OpReceiveMany, Spool: fsm.DefaultSpool, Queue: queue, Count: uint32(count), MaxBytes: 1 << 20})
}

// lease makes one attempt at a receive, and returns the leases that it was granted.
func (c *client) lease(receive fsm.Command) []*lease {
	begun := time.Now()
	out := c.do(receive)[0]
	if out.Err != nil || out.Result.Code != fsm.CodeOK {
		return nil
	}
	return c.run.ledger.granted(out.Result, begun, time.Now())
}

// ackOnce makes one attempt to ack the leases, and returns those whose acks must be retried.
func (c *client) ackOnce(leases []*lease) (open []*lease) {
	c.run.ledger.acking(leases)
	for i, out := range c.do(settlements(fsm.OpAck, leases)...) {
		if result := leases[i].result; result != nil {
			c.run.ledger.wrote(result, out)
		}
		if out.Err != nil {
			open = append(open, leases[i])
		} else if code := out.Result.Code; code == fsm.CodeOK || code == fsm.CodeDuplicate {
			c.run.ledger.acked(leases[i])
		}
	}
	return open
}

func settlements(op fsm.Op, leases []*lease) (commands []fsm.Command) {
	for _, l := range leases {
		commands = append(commands, l.command(op, l.result))
	}
	return commands
}

// drain acks all messages, and returns an error unless the queues are empty afterwards. It waits for those that a
// queue has postponed because their leases expired repeatedly.
func (c *client) drain() error {
	c.ackVisible()
	if err := c.drainMirrors(); err != nil {
		return err
	}
	for end := time.Now().Add(maxPostponement); c.hasDelayedSuspect() && c.run.wait(time.Second); c.ackVisible() {
		if time.Now().After(end) {
			c.run.violate(ruleProgress, "a message is still postponed after %v%s", maxPostponement, c.describeLeftovers())
		}
	}
	c.ackVisible() // The last one may have become due just now.
	stats, err := c.read()
	if err == nil && stats.Total > 0 {
		return fmt.Errorf("%d messages cannot be received, of which %d have failed%s", stats.Total, stats.Failed, c.describeLeftovers())
	}
	return err
}

// hasDelayedSuspect reports whether a queue may have postponed a message. The clients never nack, so each retry
// stands for an expired lease.
func (c *client) hasDelayedSuspect() bool {
	p := c.run.anyProcess()
	isSuspect := func(m fsm.MessageInfo) bool { return m.Retries >= suspectRetries }
	return p != nil && slices.ContainsFunc(queues[:], func(queue string) bool {
		a, _ := p.Read(context.Background(), fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: queue, State: fsm.StateDelayed, Limit: 1000})
		return slices.ContainsFunc(a.Messages, isSuspect)
	})
}

func (c *client) ackVisible() {
	for _, queue := range queues {
		for leases := c.receive(queue, fsm.MaxReceiveCount); len(leases) > 0; leases = c.receive(queue, fsm.MaxReceiveCount) {
			c.ackOnce(leases)
		}
	}
}

// describeLeftovers describes the first message of each queue that is not empty, as each node sees it. A run cannot be
// repeated exactly, so its violation must say what was stuck.
func (c *client) describeLeftovers() (text string) {
	for _, p := range c.run.processes() {
		for _, queue := range queues {
			a, _ := p.ReadStale(context.Background(), fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: queue, Limit: 1})
			for _, m := range a.Messages {
				text += fmt.Sprintf("; at %d, %s has %+v in %s", time.Now().UnixMilli(), p.machine.name, m, queue)
			}
		}
	}
	return text
}

// repeatAllKeys sends every acknowledged keyed message again.
func (c *client) repeatAllKeys() error {
	for some := range slices.Chunk(c.run.ledger.repeatable(c.run.ledger.all()), 100) {
		if len(c.send(some)) > 0 {
			return errors.New("the repeat of a send gets no result")
		}
	}
	return nil
}
