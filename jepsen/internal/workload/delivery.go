package workload

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// These are the queues of the delivery workload.
const (
	blockingQueue = "blocking" // a failed message blocks its group until a job recovers the message
	retriedQueue  = "retried"  // failed messages go to deadQueue
	deadQueue     = "dead"     // clients consume its messages, and jobs redrive them
	probeQueue    = "probe"    // used once, after the faults; failed messages go to probeDead
	probeDead     = "probe-dead"
)

const (
	deliveryGroups = 24
	invalidDelay   = 604_801
	recoverJob     = `{"action":"recover"}`
	redriveJob     = `{"action":"move","toOrigin":true,"perSecond":50}`
)

// groupTenants all use the same names for their groups.
var groupTenants = []string{"", "t1", "t2", "t3"}

// retries implements the workload named "delivery". Its consumers end the leases of grouped and ungrouped
// messages in every possible way (ack, nack and so on). Meanwhile an operator pauses queues, makes failed
// messages visible again, and moves dead-lettered messages back to their original queues.
type retries struct {
	keys    receiveKeys
	pausing sync.Mutex
}

// Queues implements Workload.
func (w *retries) Queues() []Queue {
	queue := func(name string, maxRetries int, deadLetters string) Queue {
		s := settings(30, maxRetries, longWindowSeconds)
		s.RetryBackoff, s.DeadLetterQueue = &history.Backoff{InitialSeconds: 1, MaxSeconds: 2}, deadLetters
		return Queue{Name: name, Settings: s}
	}
	dead := queue(deadQueue, 0, "")
	dead.Settings.UnlimitedRetries = true
	return []Queue{
		dead, queue(retriedQueue, 1, deadQueue), queue(blockingQueue, 2, ""),
		queue(probeDead, 0, ""), queue(probeQueue, 0, probeDead),
	}
}

// Unit implements Workload.
func (w *retries) Unit(ctx context.Context, session *Session) {
	s := newResolver(session)
	queue := dice.Pick(s.Dice, []string{blockingQueue, retriedQueue})
	switch s.Dice.Weighted(300, 600, 50, 20, 10, 5, 15) {
	case 0:
		w.produce(s, queue)
	case 1:
		w.consume(ctx, s, queue)
	case 2:
		w.consume(ctx, s, deadQueue)
	case 3:
		s.API.OpenJob(requestContext(), s.anywhere(), s.Client, blockingQueue, s.name("recover"), recoverJob)
	case 4:
		s.API.OpenJob(requestContext(), s.anywhere(), s.Client, deadQueue, s.name("redrive"), redriveJob)
	case 5:
		if w.pausing.TryLock() {
			defer w.pausing.Unlock()
			s.pause(queue, true)
			wait(ctx, s.Dice.Between(0, time.Second))
			s.pause(queue, false)
		}
	case 6:
		s.API.Stats(requestContext(), s.anywhere(), s.Client, queue, false)
	}
}

func (s resolver) pause(queue string, paused bool) {
	s.resolve(func(at client.Target) *history.Op {
		return s.API.UpdateQueue(requestContext(), at, s.Client, queue, history.Settings{Paused: &paused})
	})
}

// produce sends a batch of a few messages with up to two names of groups, and up to two tenants. Some messages are invalid on
// purpose. To keep a group in order, the server must reject not only an invalid message but also the
// batch's later messages of the same group.
func (w *retries) produce(s resolver, queue string) {
	group := func() string { return fmt.Sprint("g", s.Dice.IntN(deliveryGroups/len(groupTenants))) }
	main := group()
	groups := []string{main, main, group(), ""}
	mainTenant := dice.Pick(s.Dice, groupTenants)
	tenants := []string{mainTenant, mainTenant, dice.Pick(s.Dice, groupTenants)}
	list := make([]client.SendRequest, 1+s.Dice.IntN(4))
	for i := range list {
		list[i] = s.message(queue, dice.Pick(s.Dice, groups), fmt.Sprint(s.name("m"), ".", i))
		list[i].Tenant = dice.Pick(s.Dice, tenants)
		switch s.Dice.Weighted(85, 7, 8) {
		case 1:
			list[i].DelaySeconds = 1
		case 2:
			list[i].DelaySeconds, list[i].Expect = invalidDelay, "invalid"
		}
	}
	s.send(list...)
}

// consume receives and settles messages. It sometimes repeats a successful request, like a
// client that missed the response.
func (w *retries) consume(ctx context.Context, s resolver, queue string) {
	r, got := w.keys.receive(s, client.KeyedRecvRequest{
		Queue: queue, Key: s.name("recv"), LeaseSeconds: dice.Pick(s.Dice, []int{1, 2, 6}), WaitSeconds: s.Dice.Weighted(70, 30),
		Max: s.Dice.IntN(5), PerGroup: dice.Pick(s.Dice, []int{1, 1, 3}),
	})
	if len(got.Deliveries) == 0 {
		return
	}
	if r.LeaseSeconds == 1 && s.Dice.Chance(0.05) {
		wait(ctx, s.Dice.Between(900*time.Millisecond, 1100*time.Millisecond)) // Settle at about the time when the lease expires.
	}
	for _, d := range got.Deliveries {
		if s.Dice.Chance(0.15) {
			s.receive(r)
		}
		w.handle(s, got, d)
	}
	if s.Dice.Chance(0.15) {
		s.receive(r)
	}
}

// handle settles one delivery, or lets its lease expire.
func (w *retries) handle(s resolver, got *history.Op, d history.Delivery) {
	if got.LeaseSeconds == 1 && s.Dice.Chance(0.1) {
		return
	}
	r := client.SettleRequest{Kind: history.Ack, Token: client.RepeatableLease(got, d)}
	settle := func() { s.settle(r) }
	switch s.Dice.Weighted(35, 20, 8, 12, 5, 20) {
	case 1:
		r.Kind, r.Reason, r.DelaySeconds = history.Nack, s.name("100% naïve+\n"), s.Dice.Weighted(80, 20)
	case 2:
		r.Kind, r.DelaySeconds = history.Release, s.Dice.Weighted(80, 20)
	case 3:
		if got.Queue != deadQueue { // A failed dead letter would stay in its queue, where Finish does not recover it.
			r.Kind, r.Reason = history.Fail, s.name("declined")
		}
	case 4:
		r.Kind = history.Discard
	case 5:
		keyed := s.Dice.Chance(0.5)
		r.Kind, settle = history.AckAndSend, func() { s.forward(got, d, retriedQueue, keyed) }
	}
	settle()
	if s.Dice.Chance(0.2) {
		settle()
	}
	if r.Kind != history.Ack && s.Dice.Chance(0.1) {
		s.settle(client.SettleRequest{Kind: history.Ack, Token: r.Token, Expect: "stale_token"})
	}
}

// Finish implements Workload. It acks all messages. It makes the failed messages of blockingQueue
// deliverable again, but not those of retriedQueue, because the server itself must move those to the
// dead-letter queue.
func (w *retries) Finish(ctx context.Context, s *Session) {
	probeWakeUps(ctx, s)
	queues := []string{blockingQueue, retriedQueue, deadQueue}
	nothingLeft := emptied(queues)
	empty := func(s resolver) bool {
		s.API.OpenJob(requestContext(), s.anywhere(), s.Client, blockingQueue, s.name("recover"), recoverJob)
		for _, queue := range queues {
			s.pause(queue, false) // Resume on every round, because a pause request that a client gave up on may still take effect late.
		}
		return nothingLeft(s)
	}
	repeatUntil(ctx, s, empty, func(s resolver) {
		_, got := w.keys.receive(s, client.KeyedRecvRequest{
			Queue: dice.Pick(s.Dice, queues), Key: s.name("recv"), LeaseSeconds: 6, Max: 50, PerGroup: 10,
		})
		s.ackAll(got)
		if len(got.Deliveries) == 0 {
			wait(ctx, backoff)
		}
	})
}

// probeWakeUps checks that dead-lettering a message wakes long polls. It starts one poll for the second
// message of a group, and another on the dead-letter queue. It then fails the group's first message, which
// the server moves to the dead-letter queue. The move must wake both polls.
func probeWakeUps(ctx context.Context, session *Session) {
	s := newResolver(session)
	s.send(s.message(probeQueue, "g", "probe.1"), s.message(probeQueue, "g", "probe.2"))
	poll := func(s resolver, queue, key string) *history.Op {
		return s.receive(client.KeyedRecvRequest{Queue: queue, Key: key, LeaseSeconds: 60, WaitSeconds: 20, Expect: history.ExpectDelivery})
	}
	head := poll(s, probeQueue, "head")
	var polls sync.WaitGroup
	for i, queue := range []string{probeQueue, probeDead} {
		f := newResolver(s.fork(i))
		polls.Go(func() { f.ackAll(poll(f, queue, "waiting")) })
	}
	// Give the polls time to arrive. A late poll is harmless, because it finds its message
	// immediately.
	wait(ctx, 3*backoff)
	for _, d := range head.Deliveries {
		s.settle(client.SettleRequest{Kind: history.Fail, Token: client.RepeatableLease(head, d)})
	}
	polls.Wait()
}
