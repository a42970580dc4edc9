package httpapi

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"net/http"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
)

func receive(c *request) *problem {
	return c.receiveWith(c.s.maxPayloadBytes, func(ctx context.Context) (fsm.Result, error) {
		if c.hasReceiveOptions() {
			return c.s.broker.ReceiveWith(ctx, c.receiveCommand(fsm.OpReceive))
		}
		return c.s.broker.Receive(ctx, c.spool, c.queue)
	}, c.deliver)
}

// workerWaitSeconds is the length of every long poll of the workers in this project's clients. Up to 0.11.0, nothing
// else in a request tells them from a program that calls a client's receive method.
const workerWaitSeconds = 2

// hasReceiveOptions reports whether a receive needs a complete command.
func (c *request) hasReceiveOptions() bool {
	return c.query.given&receiveOptions != 0 || c.query.perGroup > 1 || c.waitedMs > 0 || c.wantsGuard() || c.prefers(preferBrief)
}

// headerAhead asks for further messages, which the consumer will start soon.
const headerAhead = "Spoolraft-Ahead"

// readAhead returns how many messages a receive may fetch ahead.
func (c *request) readAhead() (uint32, *problem) {
	text, given, p := c.header(headerAhead)
	if !given || p != nil {
		return 0, p
	}
	ahead, err := strconv.ParseUint(text, 10, 32)
	if err != nil || ahead > fsm.MaxReceiveCount {
		return 0, badRequest("The header %s must be a number from 0 to %d", headerAhead, fsm.MaxReceiveCount)
	}
	return uint32(ahead), nil
}

// addressHash returns a hash of the client's address, by which a queue tells consumers on different machines from
// a lone one.
func (c *request) addressHash() uint32 {
	address := cmp.Or(c.s.proxies.clientOf(c.r), addressIn(c.r.RemoteAddr)).As16()
	return max(1, crc32.ChecksumIEEE(address[:]))
}

// receiveCommand returns a receive with the request's options.
func (c *request) receiveCommand(op fsm.Op) *fsm.Command {
	fromWorker := c.prefers(preferGuard) || c.query.waitSeconds == workerWaitSeconds
	keyedByHand := c.hasReceiveKey() && !fromWorker
	leaseSeconds := c.leaseSeconds()
	return &fsm.Command{
		Op: op, Spool: c.spool, Queue: c.queue, ReceiveKey: c.receiveKey, PerGroup: uint32(c.query.perGroup),
		LeaseSeconds: leaseSeconds, HasLease: leaseSeconds > 0, Guard: c.wantsGuard(),
		WaitedMs: c.waitedMs, AddressHash: c.addressHash(), MayAbandon: keyedByHand,
	}
}

// scopedReceiveKey binds the receive's idempotency key (its receive key) to the request's API key. A
// receive that repeats an earlier receive key gets the same leases. Without the binding, a client with
// another API key could obtain those leases by using the same receive key.
func (c *request) scopedReceiveKey() fsm.Fingerprint {
	return fsm.FingerprintOf(string(c.digest[:]) + c.query.receiveKey)
}

func (c *request) hasReceiveKey() bool { return c.receiveKey != fsm.Fingerprint{} }

// beginReceive checks that this node can serve a receive, and reads its key.
func (c *request) beginReceive() *problem {
	if !c.loadSealer() {
		return problemNoState
	}
	if c.s.draining.Err() != nil {
		return problemShuttingDown
	}
	if c.query.receiveKey != "" {
		c.receiveKey = c.scopedReceiveKey()
	}
	return nil
}

// receiveWith runs a receive whose payloads total at most maxBytes. If there is no message, it
// waits for as long as the request allows.
func (c *request) receiveWith(maxBytes int64, tryReceive func(context.Context) (fsm.Result, error), deliver func(*fsm.Result) error) *problem {
	if p := c.beginReceive(); p != nil {
		return p
	}
	begun := time.Now()
	attempt := func(woken bool) (fsm.Result, error) {
		r, err := c.receiveWithinBudget(maxBytes, woken, tryReceive)
		if c.sqs != nil && r.Code == fsm.CodeRateLimited { // SQS has no such error, so the receive waits as if the queue were empty.
			r.Code = fsm.CodeEmpty
		}
		return r, err
	}
	result, err := attempt(false)
	if err == nil && c.waitsAfter(&result) && c.query.waitSeconds > 0 {
		again := func(woken bool) (fsm.Result, error) {
			c.admission = c.newAdmission(time.Now()) // The poll's own wait was no wait for admission.
			c.waitedMs = uint32(time.Since(begun).Milliseconds())
			return attempt(woken)
		}
		return c.wait(begun.Add(time.Duration(c.query.waitSeconds)*time.Second), again, deliver)
	}
	return c.finishReceive(&result, err, deliver)
}

// finishReceive writes the response to a receive. It delivers the granted messages, or releases
// them if the client has disconnected.
func (c *request) finishReceive(r *fsm.Result, err error, deliver func(*fsm.Result) error) *problem {
	switch {
	case err != nil:
		return problemOfError(err)
	case r.Code == fsm.CodeEmpty:
		c.outcome = outcomeEmpty
		c.respondEmpty()
		return nil
	case c.sqs != nil && r.Code != fsm.CodeOK:
		return problemOfSQS(sqs.ErrorOf(r, nil))
	}
	if p := problemOfResult(r, c.queue); p != nil {
		return p
	}
	// A client that appears to have disconnected may have closed only its sending side and still be reading.
	// Without TLS, a TCP reset after the write shows that the client is really gone. Other connections
	// offer no such check, so respond as if there were no message, and release the leases below.
	//
	// A receive that has an idempotency key (a receive key) gets its messages anyway, because a 204 would
	// wrongly say that no messages were leased under that key.
	closed := c.clientGone()
	mayRead := !closed || conns.MayBeHalfClosed(c.r)
	if mayRead || c.hasReceiveKey() {
		err := deliver(r)
		arrives := err == nil && mayRead && !(closed && conns.IsReset(c.r))
		if arrives {
			return nil
		}
	} else {
		c.respondEmpty()
	}
	c.outcome = outcomeClientGone
	c.releaseLeases(r)
	return nil
}

// respondEmpty writes the response to a receive that got no message.
func (c *request) respondEmpty() {
	if c.sqs != nil {
		_ = c.respondSQS()
	} else {
		c.respond(http.StatusNoContent)
	}
}

// deliver writes the response for a message that was just leased to the client, and flushes it. An error
// means that the client cannot have received the message.
func (c *request) deliver(r *fsm.Result) error {
	c.setMessageID(r.ID)
	c.set(headerLease, c.sealer.Seal(tokenOf(fsm.Lease, r)))
	c.setLeaseEnd(r)
	c.set(headerRetries, strconv.FormatUint(uint64(r.Retries), 10))
	c.setTime(headerCreatedAt, r.CreatedAtMs)
	c.setTrace(r.Trace)
	c.linkTo(r.Trace)
	c.setMetadata(r.Envelope, r.Reason, r.Origin, r.Publication, r.Priority)
	c.setRetryBackoff(r)
	c.setCrashTerms(r)
	c.setMaxResult(r)
	c.setIdentity(format.IdentityOf(r.StableID, r.First))
	c.noteSQSFields(r.Envelope, r.Publication)
	if err := c.respondBody(http.StatusOK, typePayload, r.Payload); err != nil {
		return err
	}
	return c.flush()
}

// setLeaseEnd sets the headers for a new lease's deadline, unless the lease never expires. It
// also sends the remaining time, because the client's clock may differ.
func (c *request) setLeaseEnd(r *fsm.Result) {
	if r.LeaseExpiresAtMs != 0 {
		c.set(headerLeaseExpiresAt, format.Time(r.LeaseExpiresAtMs))
		c.setLeaseRemaining(r, r.LeaseExpiresAtMs)
	}
}

// setLeaseRemaining sets the header with the time that remains until endMs. Lease deadlines are in log
// time, the clock that timestamps log entries, so the current time must be in log time too.
// setLeaseRemaining uses this node's estimate of that clock, or the result's timestamp if that is later.
func (c *request) setLeaseRemaining(r *fsm.Result, endMs int64) {
	nowMs := max(c.s.broker.NowMs(), r.AtMs)
	c.set(headerLeaseRemaining, strconv.FormatInt(max(endMs-nowMs, 0), 10))
}

// setRetryBackoff tells a consumer whether the queue delays retries, so that it needs no backoff of its own.
func (c *request) setRetryBackoff(r *fsm.Result) {
	if r.Backoff {
		c.set(headerRetryBackoff, "true")
	}
}

// flush writes the buffered response to the connection.
func (c *request) flush() error {
	err := http.NewResponseController(c.w).Flush()
	if errors.Is(err, http.ErrNotSupported) {
		return nil
	}
	return err
}

// releaseLeases releases the leases that could not be delivered to the client. If the release fails, the
// leases expire normally. It releases nothing if the receive has an idempotency key (a receive key),
// because a retry with that key may already have returned the same leases to the client.
func (c *request) releaseLeases(r *fsm.Result) {
	if c.hasReceiveKey() {
		return
	}
	leases := []fsm.Token{tokenOf(fsm.Lease, r)}
	if len(r.Deliveries) > 0 {
		leases = leases[:0]
	}
	for i := range r.Deliveries {
		leases = append(leases, leaseOf(&r.Deliveries[i]))
	}
	releases := make([]fsm.Command, len(leases))
	for i, lease := range leases {
		releases[i] = fsm.Command{Op: fsm.OpRelease, Spool: c.spool, Token: lease}
	}
	_ = c.s.broker.DoAll(c.traced(c.s.deadlines.next(0)), releases)
}

// clientGone reports whether the client has closed its connection, or only its sending side. It reports false if a
// shutdown canceled the request's context, because the client is then still waiting for a response.
func (c *request) clientGone() bool {
	ctx := c.r.Context()
	canceled := ctx.Err() != nil && context.Cause(ctx) != errDraining
	return canceled || conns.HasHungUp(c.r)
}
