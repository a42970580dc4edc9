package sim

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// This file checks how well the cluster serves its clients.

// staleWrite returns a stale ack-and-send. It changes no queue, and enters the log even while a full disk stops sends.
func staleWrite(bytes int) fsm.Command {
	return fsm.Command{Op: fsm.OpAckAndSend, Spool: fsm.DefaultSpool, Queue: queues[0], Token: fsm.Token{Sort: fsm.Lease, Queue: 1}, Payload: filler.Text(bytes)}
}

// serve requires that some node accepts a write, whatever the faults and the changes of membership.
func (r *run) serve(s Step) {
	begun, limit := time.Now(), cmp.Or(s.Duration, recoveryTime)
	for served := false; !served && r.wait(retryPause); {
		if served = r.probe() != nil; time.Since(begun) > limit {
			r.violate(ruleService, "no node has accepted a write for %v", limit)
		}
	}
}

// recoverSpeed requires that writes become as fast as the hardware of the setup allows, and stay so for five seconds.
func (r *run) recoverSpeed(Step) {
	limit := 20*time.Millisecond + 8*r.Link + 6*r.Fsync // A write may wait for an earlier one, and for a new log file.
	for begun, fast := time.Now(), 0; fast < 10 && r.wait(time.Second/2); {
		sent := time.Now()
		if r.probe() != nil && time.Since(sent) <= limit {
			fast++
		} else if fast = 0; time.Since(begun) > recoveryTime {
			r.violate(ruleService, "a quorum could write within %v, but a write still takes %v", limit, time.Since(sent))
		}
	}
}

// An overload is three times what the slowest supported links carry, in batches of small writes.
const (
	linkCapacity                 = minMbit * 1_000_000 / 8
	overloadItems, overloadBytes = 20, 6000
	overloadPause                = overloadItems * overloadBytes * time.Second / (3 * linkCapacity)
)

// overload offers an overload, and checks how the cluster copes.
func (r *run) overload(Step) {
	const requests = 400
	r.limitLinks(minMbit)
	defer r.limitLinks(r.Mbit)
	r.calm = false
	var stored, unknown, failedAcks atomic.Int64
	var clients sync.WaitGroup
	write, begun := staleWrite(overloadBytes), time.Now()
	for range requests {
		clients.Go(func() {
			for _, out := range (&client{run: r}).do(slices.Repeat([]fsm.Command{write}, overloadItems)...) {
				if out.Err == nil {
					stored.Add(1)
				} else if errors.Is(out.Err, fsm.ErrUnknown) {
					unknown.Add(1)
				}
			}
		})
		clients.Go(func() {
			if (&client{run: r}).do(fsm.Command{Op: fsm.OpAck, Spool: write.Spool, Token: write.Token})[0].Err != nil {
				failedAcks.Add(1)
			}
		})
		time.Sleep(overloadPause)
	}
	clients.Wait()
	used := float64(stored.Load()*overloadBytes) / time.Since(begun).Seconds() / linkCapacity
	if used < 0.8 || 100*unknown.Load() >= requests*overloadItems || failedAcks.Load() > 0 {
		r.violate(ruleService, "under overload, writes used %.0f%% of the links, %d of %d had an unknown outcome, and %d acks failed",
			100*used, unknown.Load(), requests*overloadItems, failedAcks.Load())
	}
}

// swamp limits the links, and offers an overload for the step's duration while the schedule goes on.
func (r *run) swamp(s Step) {
	r.limitLinks(minMbit)
	r.calm, r.slowed, r.tenure = false, true, nil
	write := staleWrite(overloadBytes)
	r.operators.Go(func() {
		for end := time.Now().Add(s.Duration); time.Now().Before(end); time.Sleep(overloadPause) {
			r.operators.Go(func() { (&client{run: r}).do(slices.Repeat([]fsm.Command{write}, overloadItems)...) })
		}
	})
}

// crowd stores a few messages, and has more consumers than that ask for one each while the schedule goes on.
func (r *run) crowd(Step) {
	const messages, consumers = 10, 30
	sent := make([]*message, messages)
	for i := range sent {
		sent[i] = r.ledger.newMessage(0, false)
	}
	(&client{run: r}).send(sent)
	for range consumers {
		r.operators.Go(func() {
			c := &client{run: r}
			time.Sleep(r.dice.upTo(time.Second / 2))
			for leases := c.receive(queues[0], 1); len(leases) > 0; time.Sleep(retryPause) {
				leases = c.ackOnce(leases)
			}
		})
	}
}

// drain pauses the clients, and requires that the current leader delivers every message.
func (r *run) drain(Step) {
	if r.pauseClients() && r.eventually((&client{run: r}).drain) {
		r.clients = startClients(r)
	}
}
