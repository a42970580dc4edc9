package workload

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// UsesSQS reports whether a workload drives the SQS API.
func UsesSQS(name string) bool { return name == SQSStandard || name == SQSFIFO }

const (
	sqsStandardQueue = "sqs"
	sqsDeadQueue     = "sqs-dead"
	sqsFIFOQueue     = "sqs:fifo"
	sqsGroups        = 12

	// SQSMaxReceives is the number of times that the standard queue delivers a message before
	// dead-lettering it.
	SQSMaxReceives = 3

	// constantInvocation is the invocation id for simulating a client that reuses one id for all its SDK
	// calls.
	constantInvocation = "00000000-0000-4000-8000-000000000001"
	// longestRetryAfter is the maximum time that SDKs wait when a response asks for a delay.
	longestRetryAfter = 5 * time.Second
)

// sqs is the workload that imitates an application with an AWS SDK. The application is behind a load
// balancer that sends each attempt to a different node.
type sqs struct{ fifo bool }

// Queues implements Workload.
func (w sqs) Queues() []Queue {
	if w.fifo {
		return []Queue{{Name: sqsFIFOQueue, SQS: map[string]string{"FifoQueue": "true", "ContentBasedDeduplication": "true"}}}
	}
	redrive := fmt.Sprintf(`{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:%s","maxReceiveCount":%d}`, sqsDeadQueue, SQSMaxReceives)
	return []Queue{{Name: sqsDeadQueue, SQS: map[string]string{}}, {Name: sqsStandardQueue, SQS: map[string]string{"RedrivePolicy": redrive}}}
}

func (s *Session) invocationID() string {
	return fmt.Sprintf("%08x-0000-4000-8000-%012x", s.Dice.Uint32(), s.Dice.Uint64N(1<<48))
}

// invoke makes one SDK call: a limited number of attempts under one invocation id. It returns
// the last attempt.
func (s *Session) invoke(id string, attempt func(client.Attempt) []*history.Op) []*history.Op {
	limit := dice.Pick(s.Dice, []int{3, 8})
	for at := (client.Attempt{Target: s.anywhere(), Client: s.Client, Invocation: id, Number: 1}); ; at.Number++ {
		items := attempt(at)
		if !sdkRetries(items[0]) || at.Number == limit {
			return items
		}
		time.Sleep(min(max(items[0].RetryAfter, s.Dice.Between(0, shortBackoff<<at.Number)), longestRetryAfter))
		at.Target = s.elsewhere(at.Node)
	}
}

// sdkRetries reports whether an SDK would repeat the request. An SDK never repeats the failed entries of a
// successful batch.
func sdkRetries(o *history.Op) bool {
	broken := o.Outcome != history.OK && o.ErrorKind == ""
	return broken || o.Status >= http.StatusInternalServerError || o.Status == http.StatusForbidden && o.ErrorKind == history.Throttled
}

// insist makes new SDK calls until every entry of the batch has a definite outcome or s.deadline has
// passed.
func (s resolver) insist(attempt func(client.Attempt) []*history.Op) []*history.Op {
	for {
		items := s.invoke(s.invocationID(), attempt)
		open := slices.ContainsFunc(items, func(o *history.Op) bool { return sdkRetries(o) || o.Outcome == history.Unknown })
		if !open || time.Now().After(s.deadline) {
			return items
		}
		time.Sleep(backoff)
	}
}

// Unit implements Workload.
func (w sqs) Unit(ctx context.Context, session *Session) {
	s := newResolver(session)
	switch produce := s.Dice.Chance(0.4); {
	case produce && w.fifo:
		w.produceFIFO(s)
	case produce:
		w.produceStandard(s)
	case w.fifo:
		w.consume(ctx, s, sqsFIFOQueue)
	default:
		w.consume(ctx, s, []string{sqsStandardQueue, sqsDeadQueue}[s.Dice.Weighted(90, 10)])
	}
}

// messages returns one to four new messages for the queue.
func (w sqs) messages(s resolver, queue string) []client.SendRequest {
	list := make([]client.SendRequest, 1+s.Dice.Weighted(60, 15, 15, 10))
	for i := range list {
		list[i] = s.message(queue, "", fmt.Sprint(s.name("m"), ".", i))
		list[i].Key, list[i].Traceparent = "", ""
	}
	return list
}

// produceStandard sends to the standard queue, and retries only as an SDK does. Some calls reuse an
// invocation id for different messages. Others repeat both the id and the messages, as a cloned
// process would.
func (w sqs) produceStandard(s resolver) {
	list := w.messages(s, sqsStandardQueue)
	send := func(at client.Attempt) []*history.Op { return s.API.SQSSend(requestContext(), at, list...) }
	switch id := s.invocationID(); s.Dice.Weighted(80, 10, 10) {
	case 0:
		s.invoke(id, send)
	case 1:
		s.invoke(constantInvocation, send)
	case 2:
		s.invoke(id, send)
		s.invoke(id, send)
	}
}

// produceFIFO sends to up to two groups, deduplicated by id or by content. It sometimes
// repeats a send that has succeeded.
func (w sqs) produceFIFO(s resolver) {
	list, first := w.messages(s, sqsFIFOQueue), s.Dice.IntN(sqsGroups)
	for i := range list {
		list[i].Group = fmt.Sprint("g", first+s.Dice.Weighted(75, 25))
		if s.Dice.Chance(0.5) {
			list[i].Key = list[i].Payload
		}
	}
	for range 1 + s.Dice.Weighted(85, 15) {
		s.insist(func(at client.Attempt) []*history.Op { return s.API.SQSSend(requestContext(), at, list...) })
	}
}

func (w sqs) receive(s resolver, queue string, leaseSeconds int) *history.Op {
	r := client.KeyedRecvRequest{Queue: queue, Max: 1 + s.Dice.IntN(10), LeaseSeconds: leaseSeconds, WaitSeconds: s.Dice.Weighted(70, 30)}
	if w.fifo {
		r.Key = s.name("recv")
	}
	receive := func(at client.Attempt) []*history.Op { return []*history.Op{s.API.SQSReceive(requestContext(), at, r)} }
	got := s.invoke(s.invocationID(), receive)[0]
	if w.fifo && len(got.Deliveries) > 0 && s.Dice.Chance(0.15) {
		s.invoke(s.invocationID(), receive)
	}
	return got
}

// consume receives messages and deletes most of them. It makes some messages visible again, extends the
// visibility timeout of others, or lets the timeout expire. It sometimes uses a receipt handle that is no
// longer valid.
func (w sqs) consume(ctx context.Context, s resolver, queue string) {
	got := w.receive(s, queue, dice.Pick(s.Dice, []int{1, 2, 4}))
	if len(got.Deliveries) > 0 && got.LeaseSeconds == 1 && s.Dice.Chance(0.1) {
		wait(ctx, s.Dice.Between(900*time.Millisecond, 1500*time.Millisecond))
	}
	var done []client.Token
	for _, d := range got.Deliveries {
		lease := client.RepeatableLease(got, d)
		change := func(seconds int) {
			s.insist(func(at client.Attempt) []*history.Op {
				return []*history.Op{s.API.SQSChangeVisibility(requestContext(), at, lease, seconds)}
			})
		}
		switch s.Dice.Weighted(65, 20, 5, 4, 3, 3) {
		case 0:
			done = append(done, lease)
		case 1:
			change(0)
		case 2:
			change(0)
			done = append(done, lease)
		case 3:
			change(got.LeaseSeconds + 1)
			done = append(done, lease)
		case 4:
			change(got.LeaseSeconds + 1)
		case 5: // Let the lease expire.
		}
	}
	w.delete(s, done)
}

func (w sqs) delete(s resolver, leases []client.Token) {
	if len(leases) > 0 {
		s.insist(func(at client.Attempt) []*history.Op { return s.API.SQSDelete(requestContext(), at, leases...) })
	}
}

// Finish implements Workload. It deletes all messages through the SQS API.
func (w sqs) Finish(ctx context.Context, s *Session) {
	var queues []string
	for _, q := range w.Queues() {
		queues = append(queues, q.Name)
	}
	repeatUntil(ctx, s, emptied(queues), func(s resolver) {
		got := w.receive(s, dice.Pick(s.Dice, queues), 6)
		var leases []client.Token
		for _, d := range got.Deliveries {
			leases = append(leases, client.RepeatableLease(got, d))
		}
		if w.delete(s, leases); len(leases) == 0 {
			wait(ctx, backoff)
		}
	})
}
