package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
)

// Op is an operation on a lease.
type Op byte

// These operations end a delivery's lease, except for OpRenew, which extends it. Each does the same as the
// [Client] method of the same name.
const (
	OpAck Op = iota + 1
	OpNack
	OpRelease
	OpFail
	OpDiscard
	OpRenew
	OpPostpone
	opProgress
)

var opRoutes = map[Op]string{
	OpAck: "ack", OpNack: "nack", OpRelease: "release", OpFail: "fail", OpDiscard: "discard", OpRenew: "renew", OpPostpone: "postpone",
	opProgress: "progress",
}

// returnsMessage reports whether the operation puts a message back without counting a retry.
func (op Op) returnsMessage() bool { return op == OpRelease || op == OpPostpone }

// endsLease reports whether the operation settles its message.
func (op Op) endsLease() bool { return op != OpRenew && op != opProgress }

// Settle is an operation on a lease with its options, for [Client.Settle] and
// [Client.SettleBatch]. Durations are rounded up to whole seconds. An option that the
// operation does not have is an error.
type Settle struct {
	Lease string
	Op    Op
	// Delay is how long the message stays invisible after an OpRelease, OpPostpone or OpNack. Zero means no
	// delay after a release, and the queue's retry backoff after a nack.
	Delay time.Duration
	// Backoff is an alternative to Delay that can also request no delay after a nack. If it is not nil, it
	// overrides the queue's retry backoff, even if it points to zero.
	Backoff *time.Duration
	// Reason says why an OpNack, OpPostpone or OpFail was necessary. Its first 256 bytes are stored
	// with the message.
	Reason string
	// LeaseFor is how long the lease lasts after an OpRenew. Zero selects the queue's lease
	// timeout.
	LeaseFor time.Duration
	// KeepPlace puts the message of an OpRelease without a delay back where it was, instead of behind the backlog,
	// unless its queue has tenants. It applies to all releases of a batch.
	KeepPlace bool
	// Result, if not nil, is stored with an OpAck. It is a pointer so that a Settle is comparable.
	Result *[]byte

	guards bool // whether an OpRenew leaves a last attempt uncounted; it applies to all renewals of a batch
}

// These are values of the Prefer header.
const (
	preferPlace = "keep-place"
	preferBrief = "brief-lease"
	preferGuard = "guard-last-attempt"
)

// prefer adds a value to the Prefer header of a request.
func (k call) prefer(value string) {
	if earlier := k.header.Get("Prefer"); earlier != "" {
		value = earlier + ", " + value
	}
	k.header.Set("Prefer", value)
}

// preferFor adds the preferences that any of the operations has.
func (k call) preferFor(settles ...Settle) {
	if slices.ContainsFunc(settles, func(s Settle) bool { return s.KeepPlace }) {
		k.prefer(preferPlace)
	}
	if slices.ContainsFunc(settles, func(s Settle) bool { return s.guards }) {
		k.prefer(preferGuard)
	}
}

// check rejects options that could not take effect.
func (s *Settle) check() error {
	route, known := opRoutes[s.Op]
	switch {
	case !known:
		return fmt.Errorf("%d is not an operation on a lease", s.Op)
	case (s.Delay != 0 || s.Backoff != nil) && s.Op != OpNack && !s.Op.returnsMessage():
		return fmt.Errorf("a delay applies only to nack, release and postpone, not to %s", route)
	case s.Delay != 0 && s.Backoff != nil && s.Delay != *s.Backoff:
		return errors.New("set Delay or Backoff, not both")
	case s.Reason != "" && s.Op != OpNack && s.Op != OpFail && s.Op != OpPostpone:
		return fmt.Errorf("a reason applies only to nack, postpone and fail, not to %s", route)
	case s.KeepPlace && s.Op != OpRelease:
		return fmt.Errorf("KeepPlace applies only to release, not to %s", route)
	case s.LeaseFor != 0 && s.Op != OpRenew:
		return fmt.Errorf("a lease length applies only to renew, not to %s", route)
	case s.Result != nil && s.Op != OpAck && s.Op != opProgress:
		return fmt.Errorf("a result applies only to ack, not to %s", route)
	case s.LeaseFor < 0:
		return errNegativeLease
	}
	return nil
}

func (s Settle) size() int {
	if s.Result == nil {
		return 0
	}
	return len(*s.Result)
}

// clone returns a copy that stays unchanged while a shared request carries it.
func (s Settle) clone() Settle {
	if s.Result != nil {
		s.Result = new(append([]byte{}, *s.Result...))
	}
	return s
}

func (s *Settle) delaySeconds() (seconds int64, given bool) {
	if s.Backoff != nil {
		return wholeSeconds(max(*s.Backoff, 0)), true
	}
	return wholeSeconds(max(s.Delay, 0)), s.Delay > 0
}

// Ack reports that a delivery was processed, and removes the message.
//
// Like every request that ends a lease, an ack is retried if its response is lost, and repeating it within
// two minutes succeeds again. The error [StaleToken] with the outcome [Refused] means that the lease ended
// in some other way. [StaleToken] with the outcome [Unknown] means that the cluster could not tell whether
// an earlier attempt succeeded.
func (c *Client) Ack(ctx context.Context, lease string) error {
	return c.Settle(ctx, Settle{Lease: lease, Op: OpAck})
}

// Nack returns a message to its queue and counts a retry. If no retries are left, the
// message fails. Use [Client.Settle] to add a reason or a delay.
func (c *Client) Nack(ctx context.Context, lease string) error {
	return c.Settle(ctx, Settle{Lease: lease, Op: OpNack})
}

// Fail marks a message as failed without further retries. Use [Client.Settle] to add a reason.
func (c *Client) Fail(ctx context.Context, lease string) error {
	return c.Settle(ctx, Settle{Lease: lease, Op: OpFail})
}

// Discard deletes a leased message.
func (c *Client) Discard(ctx context.Context, lease string) error {
	return c.Settle(ctx, Settle{Lease: lease, Op: OpDiscard})
}

// Release returns a message to its queue without counting a retry. The message stays
// invisible for the delay, rounded up to whole seconds.
func (c *Client) Release(ctx context.Context, lease string, delay time.Duration) error {
	return c.Settle(ctx, Settle{Lease: lease, Op: OpRelease, Delay: delay})
}

// Postpone is like [Client.Release], for work that was attempted and refused through no fault of the message.
// The message keeps the reason, and the delay does not restart its retention. If that ends, the message moves to
// the dead-letter queue, if there is one.
func (c *Client) Postpone(ctx context.Context, lease string, delay time.Duration, reason string) error {
	return c.Settle(ctx, Settle{Lease: lease, Op: OpPostpone, Delay: delay, Reason: reason})
}

// Settle performs one operation on a lease, with options.
func (c *Client) Settle(ctx context.Context, s Settle) error {
	if err := s.check(); err != nil {
		return invalid(err)
	}
	end := c.beginSettlement(ctx, s.Lease, s.Op)
	var err error
	if s.Op != OpRenew && c.mayShare(ctx) {
		err = c.settleShared(ctx, &c.shared.settlements, s.clone())
	} else {
		_, err = c.do(ctx, c.settleCall(s))
	}
	end(err == nil)
	return err
}

// settleShared makes a settlement in a request that it may share with others.
func (c *Client) settleShared(ctx context.Context, with *sharer[Settle], s Settle) error {
	p := c.newAttemptSchedule()
	lane := ""
	switch {
	case s.KeepPlace: // It applies to a whole request.
		lane = preferPlace
	case s.Op == opProgress: // Reports must not take the turns of settlements.
		lane = opRoutes[opProgress]
	}
	shared := with.share(ctx, c, operation[Settle]{lane: lane, item: s, size: s.size(), batch: c.settleBatch})
	if shared.succeeded() {
		return nil
	}
	_, err := c.complete(ctx, p, c.settleCall(s), shared)
	return err
}

func (c *Client) settleCall(s Settle) call {
	route := opRoutes[s.Op]
	if s.Op == OpAck && s.Result != nil {
		route = "ack-with-result"
	}
	k := c.tokenCall(route, headerLease, s.Lease)
	if s.Result != nil {
		k.header.Set("Content-Type", typePayload)
		k.body = *s.Result
	}
	setLeaseFor(k.query, s.LeaseFor)
	if seconds, given := s.delaySeconds(); given {
		k.header.Set(headerDelay, strconv.FormatInt(seconds, 10))
	}
	if s.Reason != "" {
		k.header.Set(headerReason, url.PathEscape(truncateReason(s.Reason)))
	}
	k.preferFor(s)
	if s.Op.endsLease() {
		k = c.repeatable(k)
	}
	return k
}

// Renew extends a lease, so that it expires one lease timeout of its queue from now. It returns the new
// expiry time, or the zero time if the lease never expires. The lease token stays the same.
func (c *Client) Renew(ctx context.Context, lease string) (time.Time, error) {
	return c.RenewFor(ctx, lease, 0)
}

// RenewFor is like [Client.Renew], but makes the lease expire after leaseFor, which may also shorten the
// lease. leaseFor is rounded up to whole seconds, and 0 selects the queue's lease timeout.
func (c *Client) RenewFor(ctx context.Context, lease string, leaseFor time.Duration) (time.Time, error) {
	if leaseFor < 0 {
		return time.Time{}, invalid(errNegativeLease)
	}
	r := c.renew(ctx, Settle{Lease: lease, Op: OpRenew, LeaseFor: leaseFor})
	return r.expiresAt, r.err
}

func (c *Client) renew(ctx context.Context, s Settle) renewal {
	a, err := c.do(ctx, c.settleCall(s))
	if err != nil {
		return renewal{err: err}
	}
	at := a.instant(headerExpires)
	return renewal{expiresAt: at, end: a.localEnd(at)}
}

// tokenCall returns a request that identifies its message by a token in the given header. The token is a
// lease, or a handle, which identifies a message without leasing it.
func (c *Client) tokenCall(route, header, token string) call {
	return call{
		effect: once, method: http.MethodPost, path: c.inSpool("/" + route), query: url.Values{},
		header: http.Header{header: {token}}, body: []byte{}, read: noBody(http.StatusNoContent),
	}
}
