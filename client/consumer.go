package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// DefaultDrainFor is how long a [Consumer] lets running handlers finish at shutdown.
const DefaultDrainFor = 30 * time.Second

const (
	// pollWait is how long one receive waits for a message. It is short, because a shutdown waits for receives
	// in progress to finish. Cancelling them at once would be unsafe: a cancelled receive may still lease a
	// message, which the consumer would never get.
	pollWait = 2 * time.Second
	// failoverAfter is how long a consumer waits for an unresponsive node before it tries the
	// next one.
	failoverAfter = 2 * time.Second
	// downloadTarget is how long the download of a batch should take at most. Its handlers wait for all of it.
	downloadTarget = time.Second
	// reportAfter is how long a receive is retried before its failure is first reported.
	reportAfter = 10 * time.Second
	// errorPause is the pause after a request that failed in spite of the client's retries.
	errorPause = time.Second
	// gatewayErrors is how often in a row a consumer repeats a request after a rejection that may be a gateway's.
	gatewayErrors = 30
	// maxRatePause limits how long the consumer waits for a queue's rate limit to allow another delivery,
	// because the limit may be raised meanwhile.
	maxRatePause = 2 * time.Second
	// defaultAbandonAfter is the default of [Consumer.AbandonAfter].
	defaultAbandonAfter = 2 * time.Second
	// settleGrace is how long the consumer keeps trying to send a message's result, such as an ack or a nack,
	// after the shutdown deadline (see [Consumer.DrainFor]) has passed or the lease has ended.
	settleGrace = 5 * time.Second
)

// Consumer receives messages from a queue and passes each to a handler, renewing the lease while the
// handler runs. Delivery is at least once, so the handler must be idempotent.
//
// One receive request fetches messages for all idle workers, and settlements and renewals share requests. If the
// handler is fast, the consumer also prefetches what it can finish in about 50 ms. It never waits for a batch to fill.
//
// No callback can stop a consumer. The consumer survives a panic or runtime.Goexit in any callback, and
// waits at most two seconds for each callback other than Handle.
type Consumer struct {
	Client *Client
	Queue  string

	// Handle processes one message. Its result decides what the consumer does with the message:
	//   - If it returns nil, the consumer acks the message. To store a result with the ack, see [WithResult].
	//   - If it has settled the message itself, or returns [ErrSettled], the consumer leaves the message alone.
	//     The consumer notices a settlement that uses the handler's context, and any ack by its own Client.
	//   - If it returns the [DedupClaimed] error of its own [Client.AckAndSend] or [Client.AckAndPublish], the
	//     consumer acks the message, because its successor is stored already.
	//   - If it returns a [Permanent] error, the message fails without further retries.
	//   - If it returns a [NotNow] error, the consumer postpones the message, and pauses its receives for as long.
	//   - If it fails after its AckAndSend or AckAndPublish got [SpoolFull] or [NodeFull], the consumer postpones
	//     the message, which uses no retry.
	//   - If it returns any other error or panics, the consumer nacks the message, which is retried after a
	//     backoff while it has retries left.
	//
	// The error's text is stored as the failure reason.
	//
	// The context is cancelled when the lease is lost, when Timeout expires, and when a shutdown has lasted
	// for DrainFor. The handler's own settlement does not cancel it.
	Handle func(ctx context.Context, d *Delivery) error

	Workers  int           // how many messages are handled at a time; the default is 1
	DrainFor time.Duration // how long handlers may continue at shutdown; the default is DefaultDrainFor
	OnError  func(error)   // OnError receives the errors that do not end Run, perhaps concurrently. By default, they go to the standard logger.

	// NoPrefetch makes the consumer hold at most one message for each worker, however fast the handler is.
	NoPrefetch bool

	// OnDeliveryError, if set, is called instead of OnError for errors that concern one message.
	OnDeliveryError func(d *Delivery, err error)

	// Logger gets the warnings about handlers that run for long, and a line for each pause. The default is [slog.Default].
	Logger *slog.Logger

	// Timeout limits one call of Handle. Zero means no limit.
	Timeout time.Duration
	// AbandonAfter is how long a handler gets to return after its Timeout has passed, or after DrainFor has
	// passed during a shutdown. The consumer then nacks or releases the message while the handler still runs,
	// and the worker moves on. The default is two seconds.
	AbandonAfter time.Duration
	// LeaseFor replaces the queue's lease timeout. If the process crashes, its messages wait this long before
	// they are delivered again. The maximum is a year. Zero selects the queue's lease timeout, or at most
	// 25 seconds during the first second of a lease if the handler is usually fast.
	LeaseFor time.Duration
	// Backoff returns the delay before a failed message is retried. The maximum is a week. If Backoff is nil,
	// panics or does not return in time, the queue's retry backoff applies. If the queue has none, the delay
	// grows exponentially from one second to five minutes, with jitter.
	Backoff func(d *Delivery, err error) time.Duration
}

// consumerRun is the state of one call of [Consumer.Run].
type consumerRun struct {
	*Consumer
	receiving context.Context // ends when the shutdown begins
	working   context.Context // ends at the drain deadline
	waiting   context.Context // ends when the remaining handlers are abandoned
	tasks     sync.WaitGroup
	slots     *slots
	renewer   *renewer
	gate      *gate
	pause     pause
	spare     chan *keptLease // reaches a goroutine that has finished its job

	settlements sharer[Settle]

	hasReceived atomic.Bool // whether a receive has succeeded, even without a message
}

// Run consumes until ctx ends. It then stops receiving, lets running handlers finish, settles their
// messages and returns nil. After DrainFor it cancels the remaining handlers and releases their messages
// without counting a retry. It waits at most AbandonAfter for handlers that ignore their context.
//
// Run keeps going through outages, rate limits and the suspension of its spool. If the cluster rejects
// receives permanently, because the queue is missing or the API key is invalid, Run shuts down in the same
// way and returns that error. If it must first wait for handlers, it also reports the error at once.
func (c *Consumer) Run(ctx context.Context) error {
	if c.Client == nil || c.Handle == nil {
		return errors.New("a Consumer needs a Client and a Handle function")
	}
	if c.Workers < 0 || c.Timeout < 0 || c.AbandonAfter < 0 || c.LeaseFor < 0 {
		return errors.New("a Consumer's Workers, Timeout, AbandonAfter and LeaseFor must not be negative; 0 selects the default")
	}
	receiving, stop := context.WithCancel(ctx)
	defer stop()
	working, cancel := withGrace(receiving, cmp.Or(c.DrainFor, DefaultDrainFor))
	defer cancel()
	waiting, stopWaiting := withGrace(working, c.abandonAfter())
	defer stopWaiting()
	polling, cancelPolls := withGrace(receiving, pollWait+failoverAfter)
	defer cancelPolls()
	r := &consumerRun{
		Consumer: c, receiving: receiving, working: working, waiting: waiting,
		slots: newSlots(max(c.Workers, 1), !c.NoPrefetch), renewer: newRenewer(), gate: &processGate,
		spare: make(chan *keptLease),
	}
	defer close(r.spare)
	c.Client.runs.Store(r, true)
	defer c.Client.runs.Delete(r)
	renewing, stopRenewing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopRenewing()
	go r.renewer.run(renewing)
	var rejection error
	var once sync.Once
	r.tasks.Add(1) // The loop is a task too, because it looks after the acks that have gathered.
	for {
		wanted := r.slots.awaitDemand(receiving)
		if wanted.count == 0 && len(wanted.acks) == 0 {
			r.tasks.Done()
			r.tasks.Wait()
			return rejection
		}
		if wanted.count == 0 {
			r.tasks.Go(func() { r.ackAll(wanted.acks) })
			continue
		}
		r.tasks.Go(func() {
			deliveries, err := r.next(polling, wanted)
			limited := errors.Is(err, RateLimited)
			if err != nil && !limited {
				stop()
				once.Do(func() {
					rejection = err
					if r.slots.holdsMoreThan(wanted.count) {
						r.reportOutage(fmt.Errorf("no more messages can be received, so the worker stops after its running jobs: %w", err), true)
					}
				})
			}
			r.start(wanted, r.keepAll(deliveries), limited)
		})
	}
}

// fastFailoverClient returns a client that tries the next node after firstTimeout. It is for requests that
// must finish before a lease or a shutdown ends. The returned client calls OnRetry in the background, so
// that a slow callback cannot delay a retry.
func (r *consumerRun) fastFailoverClient(firstTimeout time.Duration) *Client {
	var onRetry func(*Error)
	if own := r.Client.config.OnRetry; own != nil {
		onRetry = func(e *Error) {
			e = new(*e)
			go notifyBriefly("OnRetry", func() { own(e) })
		}
	}
	c := r.Client.WithRetries(DefaultRetryFor, firstTimeout, onRetry)
	c.config.Timeout = 0 // Giving up on a slow download would only repeat it.
	return c
}

// temporary reports whether a consumer should wait for the cause of an error to go away.
func temporary(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.retriable() || e.foreign || busy(e.Status) || e.Status == http.StatusPaymentRequired)
}

// mayBeFromGateway reports whether a rejection lacks a kind. Gateways word theirs as nodes do. A 400 does not count,
// because a node rejects an invalid request without a kind.
func mayBeFromGateway(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && !temporary(err) && e.Kind == "" && e.Status > http.StatusBadRequest
}

func (c *Consumer) report(d *Delivery, err error) {
	switch {
	case d != nil && c.OnDeliveryError != nil:
		notifyBriefly("OnDeliveryError", func() { c.OnDeliveryError(new(*d), err) })
	case c.OnError != nil:
		notifyBriefly("OnError", func() { c.OnError(err) })
	case d != nil:
		notifyBriefly("the log", func() { log.Printf("spoolraft: queue %s: message %s: %v", c.Queue, d.ID, err) })
	default:
		notifyBriefly("the log", func() { log.Printf("spoolraft: queue %s: %v", c.Queue, err) })
	}
}

func (c *Consumer) log(level slog.Level, message string, args ...any) {
	logger := cmp.Or(c.Logger, slog.Default()).With("queue", c.Queue)
	notifyBriefly("the log", func() { logger.Log(context.Background(), level, message, args...) })
}

// reportOutage reports why the consumer cannot receive. Without OnError, it logs only the first error of an outage.
func (c *Consumer) reportOutage(err error, first bool) {
	if first || c.OnError != nil {
		c.report(nil, err)
	}
}

// reportLater reports an error without delaying a renewal or a settlement.
func (r *consumerRun) reportLater(d *Delivery, err error) {
	r.tasks.Go(func() { r.report(d, err) })
}

// withGrace returns a context that ends one grace period after its parent. If the parent has
// already ended, the period starts now.
func withGrace(parent context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	stop := context.AfterFunc(parent, func() {
		sleep(ctx, grace)
		cancel()
	})
	return ctx, func() {
		stop()
		cancel()
	}
}
