package sim

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file runs small calls beside bulk work, so that they overtake it in the follower's frames and the leader's entries.

const (
	// mixMbit lets a full entry take long enough for the next ones to queue up, but less than [fsm.MaxOverlapMs].
	mixMbit     = 100
	bulkClients = 6
	pollers     = 3
	smallPause  = 15 * time.Millisecond
)

// mix runs bulk work, small sends and long polls for the step's duration, while the schedule goes on.
func (r *run) mix(s Step) {
	r.limitLinks(mixMbit)
	r.calm = false
	r.slowed = true
	r.tenure = nil
	end := time.Now().Add(s.Duration)
	repeat := func(work func()) {
		r.operators.Go(func() {
			for time.Now().Before(end) && r.wait(smallPause) {
				work()
			}
		})
	}
	ballast := oneOf(r.dice, staleWrites(100, 6000), staleWrites(1, 600<<10), staleWrites(1, 1200<<10))
	for range bulkClients {
		repeat((&client{run: r, dice: r.dice, ballast: ballast}).produce)
	}
	for range pollers {
		repeat(r.poll)
	}
	// Small sends do not wait for each other, so that some arrive just after a fault.
	repeat(func() { r.operators.Go((&client{run: r, dice: r.dice}).produce) })
}

func staleWrites(count, bytes int) []fsm.Command {
	return slices.Repeat([]fsm.Command{staleWrite(bytes)}, count)
}

// poll makes one long poll with a receive key, which the leader may wake ahead of a send, and acks what it gets.
func (r *run) poll() {
	p := r.anyProcess()
	if p == nil {
		return
	}
	key := fsm.FingerprintOf(fmt.Sprint("poll ", r.polls.Add(1)))
	woken := make(chan struct{})
	leave := p.AwaitKey(fsm.DefaultSpool, queues[0], key, sync.OnceFunc(func() { close(woken) }))
	select {
	case <-woken:
	case <-time.After(time.Second):
	}
	poller := &client{run: r, only: p}
	leases := poller.lease(fsm.Command{Op: fsm.OpReceiveMany, Spool: fsm.DefaultSpool, Queue: queues[0], Count: 20, MaxBytes: 1 << 20, ReceiveKey: key})
	leave()
	r.operators.Go(func() { (&client{run: r}).ackAll(leases) })
}
