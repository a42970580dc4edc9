package client

import (
	"context"
	"errors"
	"time"
)

// start ends a receive, and gives its first messages to the handlers that it has reserved.
func (r *consumerRun) start(wanted demand, leases []*keptLease, limited bool) {
	r.slots.endReceive(wanted, len(leases), limited)
	reserved := min(len(leases), wanted.count)
	for _, l := range leases[:reserved] {
		r.begin(l)
	}
	if len(leases) > reserved {
		r.startPrefetched(leases[reserved:])
	}
}

// startPrefetched gives each message to a handler, in order, and releases those for which none becomes idle in time.
func (r *consumerRun) startPrefetched(leases []*keptLease) {
	patience, cancel := context.WithTimeout(r.receiving, startWithin)
	defer cancel()
	for len(leases) > 0 && r.slots.awaitHandler(patience) {
		r.begin(leases[0])
		leases = leases[1:]
	}
	r.slots.endWaiting(len(leases) == 0)
	for _, l := range leases {
		r.tasks.Go(func() {
			l.settle(Settle{Op: OpRelease, KeepPlace: true})
			r.slots.settled(1)
		})
	}
}

// begin starts the task of a message that has a handler. An abandoned handler keeps the goroutine, but not the task.
func (r *consumerRun) begin(l *keptLease) {
	r.tasks.Add(1)
	select {
	case r.spare <- l:
	default:
		go r.runEach(l)
	}
}

// runEach runs a job, and then waits for others until the run ends, because a new goroutine would have to grow its stack.
func (r *consumerRun) runEach(first *keptLease) {
	r.run(first)
	for l := range r.spare {
		r.run(l)
	}
}

func (r *consumerRun) run(l *keptLease) {
	l.awaitConfirmation()
	endTurn, entered := r.enter(l)
	if !entered || !r.mayStart(l) {
		defer r.tasks.Done()
		defer endTurn()
		if entered {
			r.gate.leave()
		}
		r.giveBack(l)
		return
	}
	began := time.Now()
	l.started.Store(&began)
	r.handle(l, func(err error) {
		defer r.tasks.Done()
		defer endTurn() // The ack of an attempt that counts must be stored before another job can kill the process.
		needsAck := r.conclude(l, err)
		r.gate.leave()
		r.finish(l, time.Since(began), needsAck)
	})
}

func (r *consumerRun) mayStart(l *keptLease) bool {
	return !l.lost() && r.receiving.Err() == nil && !r.pause.isOn()
}

// giveBack frees the handler of a message that has not started, and returns the message to its place.
func (r *consumerRun) giveBack(l *keptLease) {
	defer r.slots.settled(1)
	r.slots.skip()
	if l.lost() {
		l.close()
		r.report(l.delivery, l.lossBeforeStart())
		return
	}
	l.settle(Settle{Op: OpRelease, KeepPlace: true})
}

// finish frees the handler of a job. It waits for the ack only if the job has a turn at the gate.
func (r *consumerRun) finish(l *keptLease, took time.Duration, needsAck bool) {
	switch {
	case !needsAck:
		r.slots.finish(took, nil)
		r.slots.settled(1)
	case l.delivery.aloneFor > 0:
		r.slots.finish(took, nil)
		r.ack(l)
	case !r.slots.finish(took, l):
		r.ack(l)
	}
}

// conclude settles a message by its handler's error, unless that needs an ack.
func (r *consumerRun) conclude(l *keptLease, err error) (needsAck bool) {
	d := l.delivery
	if errors.Is(err, ErrSettled) {
		l.close()
		return false
	}
	if l.settledByHandler() {
		l.close()
		if err != nil {
			r.report(d, err)
		}
		return false
	}
	if err == nil || isDuplicate(d, err) { // Try the ack even if the lease seems lost, because only the cluster knows for certain.
		return true
	}
	if l.lost() {
		l.close()
		r.report(d, ErrLeaseLost)
		if _, panicked := errors.AsType[*panicError](err); panicked {
			r.report(d, err)
		}
		return false
	}
	_, permanent := errors.AsType[permanentError](err)
	if later, ok := errors.AsType[*notNowError](err); ok && !permanent {
		r.notNow(l, later.delay, failureReason(err))
		return false
	}
	defer r.report(d, err) // Report the error last, so that a slow callback does not delay the fail, release or nack.
	switch {
	case permanent:
		l.settle(Settle{Op: OpFail, Reason: failureReason(err)})
	case r.working.Err() != nil:
		l.settle(Settle{Op: OpRelease, KeepPlace: true})
	case l.foundNoRoom.Load():
		r.awaitRoom(l, failureReason(err))
	default:
		r.retry(l, d, err)
	}
	return false
}

// retry nacks a message so that it is delivered again after a backoff.
func (r *consumerRun) retry(l *keptLease, d *Delivery, err error) {
	nack := Settle{Op: OpNack, Reason: failureReason(err)}
	delay, own := r.backoff(d, err)
	if own || !d.queueBackoff {
		nack.Backoff = &delay
	}
	l.settle(nack)
}
