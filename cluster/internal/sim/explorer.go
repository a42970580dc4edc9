package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
)

// explorerPrefix begins the name of each explorer's spool.
const explorerPrefix = "explored-"

// explorer is a client that uses every operation and option in a spool of its own. It has no expectations
// itself, because the [reference] knows the right response to any request.
type explorer struct {
	author
	run            *run
	last           *process      // the process that served the last request
	recent         []fsm.Command // commands to repeat
	wait           *openWait
	channelVersion uint64 // as of the last renewal of the permit
}

func (r *run) newExplorer(name string, stream uint64) *explorer {
	return &explorer{run: r, author: newAuthor(newDice(r.Seed, stream), explorerPrefix+name, r.reference)}
}

// explore makes a few requests. Some have so little time that the explorer gives up on the way.
func (e *explorer) explore() {
	commands := e.commands()
	if len(e.recent) > 0 && e.oneIn(4) {
		commands = append(commands, oneOf(e.dice, e.recent...))
	}
	e.recent = append(e.recent[max(len(e.recent)-10, 0):], commands...)
	e.call(e.patience(12), commands...)
	e.checkWait()
	receive := e.receive()
	if e.oneIn(4) {
		e.probe(receive.Queue)
	}
	if out := e.call(e.patience(4), receive); len(out) > 0 && out[0].Err == nil && out[0].Result.Code == fsm.CodeEmpty && e.wait == nil {
		e.beginWait(receive.Queue)
	}
	e.read(e.run.anyProcess(), e.query())
}

// patience returns the timeout of a request. Once in n times, it is about as short as a commit.
func (e *explorer) patience(n int) time.Duration {
	if e.oneIn(n) {
		return e.upTo(2*e.run.Fsync + 6*e.run.Link)
	}
	return 10 * time.Second
}

// call sends commands to a random node, and has the responses checked. It may leave some out; see
// [reference.begin].
func (e *explorer) call(timeout time.Duration, commands ...fsm.Command) (outs []fsm.Outcome) {
	if e.last = e.run.anyProcess(); e.last == nil || e.last.loses(commands) {
		return nil
	}
	permitted := e.oneIn(2)
	call := e.reference.begin(commands, permitted)
	if len(call) == 0 {
		return nil
	}
	commands = nil
	for _, q := range call {
		commands = append(commands, q.command)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if permitted {
		ctx = permit.With(ctx, e)
	}
	w := e.run.during(func() {
		switch outs = make([]fsm.Outcome, 1); {
		case len(commands) > 1:
			outs = e.last.DoAll(ctx, commands)
		case commands[0].ReceiveKey != fsm.Fingerprint{}: // Without a key, the node could add releases of its own.
			outs[0].Result, outs[0].Err = e.last.ReceiveWith(ctx, &commands[0])
		default:
			outs[0].Result, outs[0].Err = e.last.Do(ctx, &commands[0])
		}
	})
	for i, q := range call {
		if !e.last.alive() {
			outs[i] = fsm.Outcome{Err: errCrashed}
		}
		e.reference.end(q, outs[i], w)
	}
	return outs
}

// Permit implements [permit.Holder]. It goes stale whenever the explorer changes its channel.
func (e *explorer) Permit() fsm.Permit {
	return fsm.PermitOf(fsm.ChannelDocument, e.spool, e.channelVersion)
}

// Renew implements [permit.Holder].
func (e *explorer) Renew(context.Context) error {
	e.channelVersion = 0
	for _, d := range e.peek(fsm.Query{Kind: fsm.QueryDocument, Document: fsm.ChannelDocument, Name: e.spool}).Documents {
		e.channelVersion = d.Version
	}
	if e.oneIn(4) {
		return permit.Withdrawn{}
	}
	return nil
}

// probe requires that a final response to an idle consumer's question was true at some moment.
func (e *explorer) probe(queue string) {
	p, receive := e.run.anyProcess(), fsm.Command{Op: fsm.OpReceive, Spool: e.spool, Queue: queue}
	if p == nil {
		return
	}
	var r fsm.Result
	var final bool
	var err error
	ctx, cancel := context.WithTimeout(context.Background(), e.patience(12))
	defer cancel()
	w := e.run.during(func() { r, final, err = p.Probe(ctx, receive) })
	if err != nil || !final || !p.alive() {
		return
	}
	e.reference.reached.note(finalProbe)
	e.reference.end(&request{command: receive}, fsm.Outcome{Result: r}, w)
}

// read has the answer to a query checked, and reports whether there was one.
func (e *explorer) read(p *process, q fsm.Query) bool {
	if p == nil {
		return false
	}
	var a fsm.QueryResult
	var err error
	w := e.run.during(func() { a, err = p.Read(context.Background(), q) })
	if err != nil || !p.alive() {
		return false
	}
	e.reference.checkQueryResult(q, a, w)
	return true
}

// openWait is a long poll that stays open while its explorer makes other requests.
type openWait struct {
	at    *process
	queue string
	woken chan struct{}
	leave func()
}

func (e *explorer) beginWait(queue string) {
	woken := make(chan struct{})
	e.wait = &openWait{e.last, queue, woken, e.last.Await(e.spool, queue, sync.OnceFunc(func() { close(woken) }))}
}

func (w *openWait) sleepsFor(d time.Duration) bool {
	select {
	case <-w.woken:
		return false
	case <-time.After(d):
		return true
	}
}

// maxWakeTime allows for the second in which a message is reserved for an earlier long poll.
const maxWakeTime = 1500 * time.Millisecond

// checkWait requires that the long poll is woken once its queue has a message to deliver, whatever the cause.
// The reads prove that its node is in contact with the leader.
func (e *explorer) checkWait() {
	w := e.wait
	due := func() bool {
		return codeIn(e.reference.now(), fsm.Command{Op: fsm.OpReceive, Spool: e.spool, Queue: w.queue}) == fsm.CodeOK
	}
	if w == nil || w.sleepsFor(time.Nanosecond) && w.at.alive() && !due() {
		return
	}
	connected := func() bool { return e.read(w.at, fsm.Query{Kind: fsm.QueryQueue, Spool: e.spool, Queue: w.queue}) }
	if w.sleepsFor(wakeTime) && connected() && due() && w.sleepsFor(maxWakeTime) && connected() && w.sleepsFor(wakeTime) && due() && !e.reference.skewed.Load() {
		e.run.violate(ruleWakes, "a long poll at %s sleeps, although the queue %s of %s has a message for it", w.at.machine.name, w.queue, e.spool)
	}
	w.leave()
	e.wait = nil
}

// burst sends, receives and acks [Setup.Burst] bytes, with one request each. Without faults, all must succeed.
// During faults, the schedule continues meanwhile.
func (r *run) burst(Step) {
	r.bursts++
	e := r.newExplorer(fmt.Sprint("burst", r.bursts), uint64(50+r.bursts))
	if !r.calm {
		r.operators.Go(func() { e.burst(10 * time.Second) })
		return
	}
	for _, out := range e.burst(5 * time.Minute) {
		if out.Err != nil {
			r.violate(ruleService, "without any fault, a request of a burst of %d bytes fails: %v", r.Burst, out.Err)
		}
	}
	r.calm = false // Some followers may be far behind.
}

func (e *explorer) burst(timeout time.Duration) []fsm.Outcome {
	to := fsm.Command{Spool: e.spool, Queue: exploredQueues[0]}
	as := func(op fsm.Op) fsm.Command { to.Op = op; return to }
	create := as(fsm.OpCreateQueue)
	create.Patch = fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 60}}
	outs := e.call(timeout, fsm.Command{Op: fsm.OpCreateSpool, Spool: e.spool}, create)

	sends := slices.Repeat([]fsm.Command{as(fsm.OpSend)}, oneOf(e.dice, 1, 5, 40, 300, fsm.MaxBundled))
	for i := range sends {
		size := e.run.Burst / len(sends)
		if len(sends) > 1 && e.oneIn(4) { // A small command must not overtake the large ones of its batch.
			size = 20
		}
		sends[i].Payload, sends[i].Keyed, sends[i].Key = e.payload(size), true, fsm.FingerprintOf(fmt.Sprint(e.below(10*len(sends))))
	}
	if since(&e.author, fsm.Calls, e.oneIn(2)) {
		call := e.author.call()
		for i := range sends {
			sends[i].Call, sends[i].CallItem = call, uint16(i)
		}
	}
	if e.oneIn(4) {
		sends = []fsm.Command{fsm.SendInOrder(sends)}
	}
	outs = append(outs, e.call(timeout, sends...)...)

	receive := as(fsm.OpReceiveMany)
	receive.Count, receive.MaxBytes = fsm.MaxReceiveCount, fsm.MaxPayloadBytes
	var acks []fsm.Command
	for _, out := range e.call(timeout, receive) {
		outs = append(outs, out)
		for _, d := range out.Result.Deliveries {
			acks = append(acks, fsm.Command{Op: fsm.OpAck, Spool: e.spool, Token: fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}})
		}
	}
	outs = append(outs, e.call(timeout, acks...)...)
	for (&client{run: e.run}).do(as(fsm.OpDeleteQueue))[0].Err != nil { // What is left would make the rest of the run slow.
		time.Sleep(retryPause)
	}
	return outs
}
