package faulttest

import (
	"cmp"
	"context"
	"syscall"
	"time"
)

const (
	// togetherBudget limits how long the case "together" samples timings.
	togetherBudget = 15 * time.Second

	// stopBurst is how many messages are sent before a SIGTERM, so that one may be waiting inside the consumer.
	stopBurst = 2
	// stopMargin is how much longer than its handlers a consumer may take to exit.
	stopMargin = 5 * time.Second
)

// observe times the handler while nothing fails.
func (r *consumerRun) observe(ctx context.Context) error {
	r.restarts = func(error) bool { return false }
	for len(r.unsent) > 0 {
		acked, err := r.handleToAck(ctx)
		if err != nil {
			return err
		}
		acked.complete()
		if err := r.awaitEffects(ctx, r.HangAfter/4); err != nil || r.lacksEffects {
			return err
		}
		r.effectTime = max(r.effectTime, r.ackTimes[len(r.ackTimes)-1]+time.Since(acked.at))
	}
	return r.drain(ctx)
}

// loseAcks kills the consumer at each ack, and drops the ack. A consumer that lived would repeat it.
func (r *consumerRun) loseAcks(ctx context.Context) error {
	return r.killAtAcks(ctx, func(*event) {})
}

// applyAcks kills the consumer at each ack, which then reaches the cluster.
func (r *consumerRun) applyAcks(ctx context.Context) error {
	return r.killAtAcks(ctx, (*event).complete)
}

func (r *consumerRun) killAtAcks(ctx context.Context, then func(ack *event)) error {
	for len(r.unsent) > 0 {
		acked, err := r.handleToAck(ctx)
		if err != nil {
			return err
		}
		r.instances[0].crash()
		then(acked)
		r.hits++
		if err := r.replace(ctx); err != nil {
			return err
		}
		if err := r.passFor(ctx, r.effectTime-r.handlerTime()); err != nil { // The next kill must not hit this line.
			return err
		}
	}
	return nil
}

// deliverTwice gives each message to two processes at the same moment.
func (r *consumerRun) deliverTwice(ctx context.Context) error {
	// The second process starts after the first is ready, because both may set up the same database.
	if err := r.passUntil(ctx, r.HangAfter, r.allReceive); err != nil {
		return err
	}
	if err := r.start(ctx, 1); err != nil {
		return err
	}
	for r.samplesMore(togetherBudget) {
		if err := r.passUntil(ctx, r.HangAfter, r.allReceive); err != nil || !r.allReceive() {
			return err
		}
		held, err := r.offerToBoth(ctx)
		if err != nil {
			return err
		}
		for _, e := range held {
			e.pass()
		}
		r.attempts++
		if err := r.drain(ctx); err != nil || held[0].from == held[len(held)-1].from {
			return err
		}
		r.hits++
	}
	return nil
}

// offerToBoth sends a line, and ends its lease until another process has received it too, or none does. It
// returns the deliveries, which the processes do not have yet.
func (r *consumerRun) offerToBoth(ctx context.Context) (held []*event, err error) {
	e, err := r.offer(ctx, 1)
	for until := time.Now().Add(r.HangAfter); e != nil; {
		if held = append(held, e); e.from != held[0].from {
			break
		}
		if err := r.endWaits(ctx); err != nil {
			return nil, err
		}
		e, err = r.catch(ctx, delivery, time.Until(until))
	}
	return held, err
}

// killInHandlers kills the consumer at a different moment of each message. If the ack comes first, the attempt
// has missed, and the next ones aim earlier.
func (r *consumerRun) killInHandlers(ctx context.Context) error {
	span := r.handlerTime()
	for r.samplesMore(r.KillFor) {
		moment := time.Duration(r.fraction() * float64(span))
		acked, err := r.handle(ctx, 1, moment)
		if err != nil {
			return err
		}
		if r.attempts++; acked == nil {
			r.hits++
			span, err = r.handlerTime(), r.replace(ctx)
		} else {
			acked.complete()
			span, err = min(moment, r.ackTimes[len(r.ackTimes)-1]), r.drain(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// stopInHandlers stops the consumer in the first half of a handler, as a container runtime would: the main
// process gets SIGTERM, and everything is killed once it has exited or its time is up.
func (r *consumerRun) stopInHandlers(ctx context.Context) error {
	for len(r.unsent) > 0 {
		acked, err := r.handle(ctx, stopBurst, time.Duration((0.1+0.4*r.fraction())*float64(r.handlerTime())))
		if err != nil {
			return err
		}
		in := r.instances[0]
		in.stopping = true
		_ = in.cmd.Process.Signal(syscall.SIGTERM) // It fails only if the process has exited.
		if r.attempts++; acked == nil {
			r.hits++
		} else {
			acked.pass()
		}
		if err := r.passUntil(ctx, r.grace()+stopMargin, func() bool { return isClosed(in.exited) }); err != nil {
			return err
		}
		if err := r.replace(ctx); err != nil {
			return err
		}
	}
	return nil
}

// loseQuorum kills two nodes between two messages. One is the node of a consumer that knows a single address,
// because a long poll at the survivor could outlast the outage.
func (r *consumerRun) loseQuorum(ctx context.Context) error {
	r.restarts = func(exit error) bool { return exit != nil }
	acked, err := r.handleToAck(ctx)
	if err != nil {
		return err
	}
	acked.complete()
	r.cluster.killAllBut(r.endpoints.API[1])
	r.hits++
	ending := r.passFor(ctx, r.Outage)
	if err := cmp.Or(r.cluster.revive(ctx), ending); err != nil {
		return err
	}
	if err := r.send(ctx, 1); err != nil {
		return err
	}
	return r.drain(ctx)
}
