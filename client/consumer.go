package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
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
	//   - If it returns nil, the consumer acks the message.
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

	settlements *sharer[Settle]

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
		settlements: newSharer[Settle](),
	}
	c.Client.runs.Store(r, true)
	defer c.Client.runs.Delete(r)
	renewing, stopRenewing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopRenewing()
	go r.renewer.run(renewing)
	var rejection error
	var once sync.Once
	for {
		wanted := r.slots.awaitDemand(receiving)
		if wanted.count == 0 {
			r.tasks.Wait()
			return rejection
		}
		r.tasks.Go(func() {
			r.pause.await(receiving)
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

// start ends a receive, and gives its first messages to the handlers that it has reserved.
func (r *consumerRun) start(wanted demand, leases []*keptLease, limited bool) {
	r.slots.endReceive(wanted, len(leases), limited)
	reserved := min(len(leases), wanted.count)
	for _, l := range leases[:reserved] {
		r.tasks.Go(func() { r.run(l) })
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
		l := leases[0]
		leases = leases[1:]
		r.tasks.Go(func() { r.run(l) })
	}
	r.slots.endWaiting(len(leases) == 0)
	for _, l := range leases {
		r.tasks.Go(func() {
			l.settle(Settle{Op: OpRelease, KeepPlace: true})
			r.slots.settled()
		})
	}
}

// run processes a message that has a handler. The handler does not wait for the ack.
func (r *consumerRun) run(l *keptLease) {
	defer r.slots.settled()
	l.awaitConfirmation()
	endTurn, entered := r.enter(l)
	defer endTurn() // The ack of an attempt that counts must be stored before another job can kill the process.
	if !entered {
		r.giveBack(l)
		return
	}
	if !r.mayStart(l) {
		r.gate.leave()
		r.giveBack(l)
		return
	}
	began := time.Now()
	l.started.Store(&began)
	needsAck := r.process(l)
	r.gate.leave()
	r.slots.finish(time.Since(began))
	if needsAck {
		l.settle(Settle{Op: OpAck})
	}
}

func (r *consumerRun) mayStart(l *keptLease) bool {
	return !l.lost() && r.receiving.Err() == nil && !r.pause.isOn()
}

// giveBack frees the handler of a message that has not started, and returns the message to its place.
func (r *consumerRun) giveBack(l *keptLease) {
	r.slots.skip()
	if l.lost() {
		l.close()
		r.report(l.delivery, l.lossBeforeStart())
		return
	}
	l.settle(Settle{Op: OpRelease, KeepPlace: true})
}

// next polls for messages. All attempts carry the same random receive key, for which the
// server returns the same leases again. A retry therefore gets the messages of a lost response.
//
// next returns when it gets messages, when it is certain that no attempt leased a message, when an error
// is permanent, or when the shutdown begins. If the queue is rate limited, next first waits for the limit,
// but at most for maxRatePause. It then returns [RateLimited], unless an earlier attempt may have leased
// messages.
func (r *consumerRun) next(polling context.Context, wanted demand) ([]*Delivery, error) {
	c, key := r.fastFailoverClient(failoverAfter), rand.Text()
	unresolved := false // whether an attempt without a response may have leased messages
	reported, rejections := false, 0
	c.config.RetryFor = reportAfter
	if !c.reachedCluster.Load() { // The address may be wrong.
		c.config.RetryFor = errorPause
	}
	for r.receiving.Err() == nil {
		deliveries, retried, err := r.poll(polling, c, key, wanted)
		unresolved = unresolved || retried || errors.Is(err, Unknown)
		if rejections++; !mayBeFromGateway(err) {
			rejections = 0
		}
		awaitsGateway := r.hasReceived.Load() && rejections > 0 && rejections <= gatewayErrors
		switch {
		case len(deliveries) > 0, errors.Is(err, ReceiveKeySpent), err == nil && !unresolved:
			return deliveries, nil
		case err == nil, r.receiving.Err() != nil:
		case rejections == 1: // A mistake in the configuration ends a new consumer after the second one.
			sleep(r.receiving, errorPause)
		case !temporary(err) && !awaitsGateway:
			return nil, err
		case errors.Is(err, RateLimited):
			e, _ := errors.AsType[*Error](err)
			sleep(r.receiving, min(cmp.Or(e.RetryAfter, errorPause), maxRatePause))
			if !unresolved {
				return nil, err
			}
		default:
			r.reportOutage(err, !reported)
			c, reported = r.fastFailoverClient(failoverAfter), true
			sleep(r.receiving, errorPause)
		}
	}
	if unresolved {
		cleanup, cancel := withGrace(r.receiving, settleGrace)
		defer cancel()
		if err := r.fastFailoverClient(failoverAfter).AbandonReceive(cleanup, r.Queue, key); err != nil {
			r.report(nil, fmt.Errorf("messages may stay leased until their leases expire, because the last receive could not be undone: %w", err))
		}
	}
	return nil, nil
}

var errExpiredOnArrival = fmt.Errorf("the message was not processed, because it took longer to arrive than its lease lasts; unless the process was frozen, use a longer lease: %w", ErrLeaseLost)

// poll makes one receive request. The retried result reports whether the request took more than one
// attempt.
func (r *consumerRun) poll(ctx context.Context, c *Client, key string, wanted demand) (deliveries []*Delivery, retried bool, err error) {
	o := ReceiveOptions{Wait: pollWait, LeaseFor: min(r.LeaseFor, longestLease), Ahead: wanted.ahead}
	k := c.receiveCall(r.Queue, "/recv", o)
	if wanted.count+wanted.ahead > 1 {
		k = c.receiveBatchCall(r.Queue, wanted.count, o)
	}
	k = k.keyed(key)
	k.prefer(preferGuard)
	brief := wanted.fast && r.LeaseFor == 0
	if brief {
		k.prefer(preferBrief)
	}
	k.retrying, k.ownRateWait = r.receiving, true
	requested := time.Now()
	deliveries, a, err := c.receive(ctx, k)
	if err != nil {
		return nil, false, err
	}
	r.hasReceived.Store(true)
	r.slots.batch.fit(len(deliveries), time.Since(a.began), downloadTarget)
	aloneMs, _ := strconv.Atoi(a.header.Get(headerAlone))
	for _, d := range deliveries {
		d.end = a.localEnd(d.LeaseExpiresAt)
		if renewed, ok := a.renewed[d.Lease]; ok {
			d.end = renewed.end
		}
		if d.AttributesOmitted {
			if err := c.fetchAttributes(ctx, r.Queue, key, d); err != nil {
				return nil, false, err
			}
		}
		d.brief = brief
		d.aloneFor = time.Duration(aloneMs) * time.Millisecond
		d.queueBackoff = a.header.Get(headerBackoff) == "true"
		if len(deliveries) > 1 { // Copy the payload, so that a handler that keeps it does not keep the whole response in memory.
			d.Payload = bytes.Clone(d.Payload)
		}
	}
	deliveries = slices.DeleteFunc(deliveries, func(d *Delivery) bool {
		expired := !d.end.IsZero() && time.Now().After(d.end)
		if expired {
			r.reportLater(d, errExpiredOnArrival)
		}
		return expired
	})
	age := ageOf(requested)
	for _, d := range deliveries {
		d.age = age
	}
	return deliveries, a.attempts > 1, nil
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

// process runs the handler for one delivery. It settles the message, unless that needs an ack.
func (r *consumerRun) process(l *keptLease) (needsAck bool) {
	d := l.delivery
	err := r.handle(l.ctx, d)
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
