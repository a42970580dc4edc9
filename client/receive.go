package client

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Delivery is a received message. It stays leased until the lease expires or the consumer ends it, for
// example with an ack or a nack.
type Delivery struct {
	ID             string
	Retries        int
	CreatedAt      time.Time
	Lease          string
	LeaseExpiresAt time.Time // by the server's clock; zero if the lease never expires
	Payload        []byte
	Traceparent    string // see [Message]; empty if the sender gave none
	Metadata

	// FirstID and FirstCreatedAt are the id and creation time from the message's first send. They are zero if
	// the message has never moved, or if its last move did not record them.
	FirstID        string    `json:",omitempty"`
	FirstCreatedAt time.Time `json:",omitzero"`

	// MaxResultBytes is the size limit of a result or a progress report. It is 0 if the queue keeps no results.
	MaxResultBytes int `json:",omitempty"`
	// OnReport, if set, is called with the encoded progress of each [Delivery.Report]. It is for tests that build their
	// own deliveries, whose reports go nowhere else.
	OnReport func(progress []byte) `json:"-"`

	stableID string
	client   *Client    // stores the reports
	kept     *keptLease // takes the result; nil outside a [Consumer] or a [TestSpool]

	// Only a [Consumer] sets the following fields.
	end          time.Time     // when the lease expires, by this process's clock; zero if it never does
	age          time.Duration // how long the response may have waited in a buffer, and so how much earlier the lease may end
	brief        bool          // whether the lease may be shorter than the queue's, until it is renewed
	aloneFor     time.Duration // for how long this last attempt may hold up other jobs in order to run alone
	queueBackoff bool          // whether the queue has its own retry backoff
}

// ErrNoStableID is the error of [Delivery.StableID].
var ErrNoStableID = errors.New("the message came without a stable id")

// StableID returns the UUID that the message keeps through retries, dead-lettering, redrives, moves and
// restores. Use it to recognize work that is already done. If the server sent none, StableID returns
// [ErrNoStableID], because an empty id would make all messages look like duplicates.
func (d *Delivery) StableID() (string, error) {
	if d.stableID == "" {
		return "", ErrNoStableID
	}
	return d.stableID, nil
}

// SetStableID sets the result of [Delivery.StableID], for tests that build their own deliveries.
func (d *Delivery) SetStableID(id string) { d.stableID = id }

// ReceiveOptions are the options of [Client.ReceiveWith] and [Client.ReceiveBatchWith].
// Durations are rounded up to whole seconds.
type ReceiveOptions struct {
	Wait     time.Duration // how long to wait for a message, up to a minute
	LeaseFor time.Duration // replaces the queue's lease timeout for this receive, unless it is 0

	// PerGroup is how many consecutive messages of one group a batch may hold. Process them in
	// order. The default is 1.
	PerGroup int

	// Ahead is how many messages a batch may hold beyond its size, for a program that will start them in a moment. The
	// cluster adds only messages that keep a retry if the program crashes.
	Ahead int

	// Key is the receive key, for programs that retry receives themselves. Repeating a receive with the same
	// key returns the same leases. Generate the key with [crypto/rand.Text]. Reuse it until a receive returns
	// messages or [ReceiveKeySpent], or until you call [Client.AbandonReceive]. If Key is empty, the
	// client manages the key.
	Key string
}

func (o ReceiveOptions) check() error {
	blank := o.Key != "" && strings.Trim(o.Key, " ") == ""
	if blank || len(o.Key) > maxReceiveKey || strings.ContainsFunc(o.Key, func(r rune) bool { return r < ' ' || r > '~' }) {
		return errors.New("the receive key must be 1 to 256 printable ASCII characters, and not only spaces")
	}
	if o.LeaseFor < 0 {
		return errNegativeLease
	}
	return nil
}

// Receive leases the next message, waiting up to a minute for one. It returns nil if none
// arrived. If a response is lost, the retry returns the same lease. If ctx ends while a
// request is in flight, Receive takes up to a second more to release what that request leased.
func (c *Client) Receive(ctx context.Context, queue string, wait time.Duration) (*Delivery, error) {
	return c.ReceiveWith(ctx, queue, ReceiveOptions{Wait: wait})
}

// ReceiveWith is [Client.Receive] with options.
func (c *Client) ReceiveWith(ctx context.Context, queue string, o ReceiveOptions) (*Delivery, error) {
	return withReceiveKey(ctx, c, queue, o, func(key string) (*Delivery, error) {
		return c.receiveOne(ctx, queue, c.receiveCall(queue, "/recv", o).keyed(key))
	})
}

// ReceiveBatch leases up to max messages, where max is 1 to 1,000. It waits up to a minute for the first
// message, and returns an empty result if no message arrived. It handles failures as [Client.Receive]
// does.
func (c *Client) ReceiveBatch(ctx context.Context, queue string, max int, wait time.Duration) ([]*Delivery, error) {
	return c.ReceiveBatchWith(ctx, queue, max, ReceiveOptions{Wait: wait})
}

// ReceiveBatchWith is [Client.ReceiveBatch] with options.
func (c *Client) ReceiveBatchWith(ctx context.Context, queue string, max int, o ReceiveOptions) ([]*Delivery, error) {
	k := c.receiveBatchCall(queue, max, o)
	return withReceiveKey(ctx, c, queue, o, func(key string) ([]*Delivery, error) {
		deliveries, _, err := c.receive(ctx, k.keyed(key))
		return deliveries, err
	})
}

// receive makes a single or batch receive.
func (c *Client) receive(ctx context.Context, k call) (deliveries []*Delivery, a *response, err error) {
	k.read = func(a *response) (ok bool) {
		deliveries, ok = a.deliveries()
		return ok
	}
	if a, err = c.do(ctx, k); err != nil {
		return nil, nil, err
	}
	maxResultBytes := a.maxResultBytes()
	for _, d := range deliveries {
		d.client = c
		d.MaxResultBytes = maxResultBytes
		if r, ok := a.renewed[d.Lease]; ok {
			d.LeaseExpiresAt = r.expiresAt
		}
	}
	return deliveries, a, nil
}

// leasedUnder repeats a receive without its payloads.
func (c *Client) leasedUnder(ctx context.Context, queue, key string) ([]*Delivery, error) {
	k := c.receiveBatchCall(queue, 1, ReceiveOptions{}).keyed(key)
	k.receivesFrom = ""
	k.query.Set("leasesOnly", "true")
	deliveries, _, err := c.receive(ctx, k)
	return deliveries, err
}

// AbandonReceive releases the messages that were leased under a receive key. It repeats the receive to
// learn their leases. Call it when you give up on a receive whose outcome is unknown. Otherwise, any
// messages from that receive stay leased until their leases expire.
func (c *Client) AbandonReceive(ctx context.Context, queue, key string) error {
	deliveries, err := c.leasedUnder(ctx, queue, key)
	if err != nil && !errors.Is(err, ReceiveKeySpent) && !errors.Is(err, RateLimited) {
		return err
	}
	releases := make([]Settle, len(deliveries))
	for i, d := range deliveries {
		releases[i] = Settle{Lease: d.Lease, Op: OpRelease}
	}
	_, err = c.SettleBatch(ctx, releases)
	return err
}

const (
	maxReceiveKey = 256
	// abandonFor is how long a cancelled receive may take to release the messages that it leased.
	abandonFor = time.Second
)

// withReceiveKey calls receive with o.Key, the key by which the server recognizes a retried receive and
// returns the same leases. If o has no key and [Config.Repeatable] is set, withReceiveKey generates one.
// In that case, if ctx ends while the outcome is unknown, it also tries to release any messages that the
// receive leased.
func withReceiveKey[T any](ctx context.Context, c *Client, queue string, o ReceiveOptions, receive func(key string) (T, error)) (received T, err error) {
	if err := o.check(); err != nil {
		return received, invalid(err)
	}
	key := o.Key
	if key != "" || !c.config.Repeatable {
		return receive(key)
	}
	for spent := true; spent; spent = errors.Is(err, ReceiveKeySpent) {
		key = rand.Text()
		received, err = receive(key)
	}
	if ctx.Err() != nil && errors.Is(err, Unknown) {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonFor)
		defer cancel()
		_ = c.AbandonReceive(cleanup, queue, key) // Ignore a failed cleanup. The caller gets an Unknown error either way, and so knows that a message may be leased.
	}
	return received, err
}

func (c *Client) receiveCall(queue, route string, o ReceiveOptions) call {
	q := url.Values{"waitSeconds": {strconv.FormatInt(wholeSeconds(o.Wait), 10)}}
	setLeaseFor(q, o.LeaseFor)
	if o.PerGroup != 0 && o.PerGroup != 1 {
		q.Set("perGroup", strconv.Itoa(o.PerGroup))
	}
	h := http.Header{}
	if c.config.RetryFor > 0 { // Ask the server to wait for the rate limit, because the client would retry a 429 anyway.
		h.Set("Prefer", "wait-for-rate-limit")
	}
	// Setting timeout stops the client from abandoning a slow attempt early in order to retry it. Unless the
	// receive has an idempotency key, the retry could not recover a message that the abandoned attempt had
	// leased. [call.keyed] clears the timeout if it adds such a key.
	return call{effect: once, method: http.MethodPost, path: c.queuePath(queue) + route, query: q, header: h, wait: o.Wait, timeout: c.config.StallTimeout, receivesFrom: queue}
}

func (c *Client) receiveBatchCall(queue string, max int, o ReceiveOptions) call {
	k := c.receiveCall(queue, "/recv-batch", o)
	k.query.Set("max", strconv.Itoa(max))
	if o.Ahead != 0 {
		k.header.Set("Spoolraft-Ahead", strconv.Itoa(o.Ahead))
	}
	k.header.Set("Accept", typeBatch+";traceparent=1;metadata=1;routing=1;stable=1;priority=1")
	return k
}

// keyed returns the receive request k with an idempotency key added, so that a retry gets the same
// messages. If key is empty, it returns k unchanged.
func (k call) keyed(key string) call {
	if key != "" {
		k.query.Set(paramReceiveKey, key)
		k.timeout = 0
	}
	return k
}

const (
	paramReceiveKey   = "receiveKey"
	paramLeaseSeconds = "leaseSeconds"
)

var errNegativeLease = errors.New("the lease length must not be negative")

func setLeaseFor(q url.Values, leaseFor time.Duration) {
	if leaseFor > 0 {
		q.Set(paramLeaseSeconds, strconv.FormatInt(wholeSeconds(leaseFor), 10))
	}
}

// receiveOne receives at most one message.
func (c *Client) receiveOne(ctx context.Context, queue string, k call) (*Delivery, error) {
	deliveries, _, err := c.receive(ctx, k)
	if len(deliveries) == 0 {
		return nil, err
	}
	d := deliveries[0]
	if key := k.query.Get(paramReceiveKey); d.AttributesOmitted && key != "" {
		if err := c.fetchAttributes(ctx, queue, key, d); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// fetchAttributes gets the attributes that were too large for a header. It repeats the receive as a batch
// receive, because a batch response has the attributes in its body. It reuses the idempotency key of the
// original receive, so that the server returns the same message.
func (c *Client) fetchAttributes(ctx context.Context, queue, key string, d *Delivery) error {
	replayed, err := c.ReceiveBatchWith(ctx, queue, 1, ReceiveOptions{Key: key})
	if e, failed := errors.AsType[*Error](err); failed {
		e.Outcome = Unknown // Even if the batch receive had no effect, the original receive has leased d, so the error must not say that nothing happened.
		return e
	}
	if len(replayed) > 0 && replayed[0].Lease == d.Lease {
		if !d.end.IsZero() { // The lease may have been renewed during this download.
			d.end = d.end.Add(replayed[0].LeaseExpiresAt.Sub(d.LeaseExpiresAt))
		}
		d.Metadata, d.LeaseExpiresAt = replayed[0].Metadata, replayed[0].LeaseExpiresAt
	}
	return nil
}

// delivery returns the message in the response to a single receive, or nil if there is none.
func (a *response) delivery() *Delivery {
	if a.header.Get(headerID) == "" || a.header.Get(headerLease) == "" {
		return nil
	}
	d := &Delivery{
		ID: a.header.Get(headerID), Lease: a.header.Get(headerLease), Payload: a.body, Traceparent: a.header.Get(headerTrace),
		CreatedAt: a.instant(headerCreated), LeaseExpiresAt: a.instant(headerExpires), Metadata: a.metadata(),
		stableID: a.header.Get(headerStableID), FirstID: a.header.Get(headerFirstID), FirstCreatedAt: a.instant(headerFirstCreated),
	}
	d.Retries, _ = strconv.Atoi(a.header.Get(headerRetries))
	return d
}

// deliveries returns the messages in the response to a single or batch receive. It reports false if the
// response is neither.
func (a *response) deliveries() (deliveries []*Delivery, ok bool) {
	if d := a.delivery(); d != nil {
		return []*Delivery{d}, true
	}
	deliveries, ok = readDeliveries(a.body)
	return deliveries, ok || a.status == http.StatusNoContent
}

// maxResultBytes returns 0 if the queue of a receive keeps no results.
func (a *response) maxResultBytes() int {
	limit, _ := strconv.Atoi(a.header.Get(headerMaxResult))
	return limit
}

// instant returns the time in a header, or zero if the header is missing.
func (a *response) instant(header string) time.Time {
	at, _ := time.Parse(time.RFC3339, a.header.Get(header))
	return at
}

// longestLease is the maximum length of a lease that expires.
const longestLease = 365 * 24 * time.Hour

// remaining returns the remaining time of the lease in a response, unless that lease never expires.
func (a *response) remaining() (left time.Duration, expires bool) {
	ms, err := strconv.ParseInt(a.header.Get(headerRemaining), 10, 64)
	return time.Duration(ms) * time.Millisecond, err == nil
}

// localEnd converts the expiry of a lease in a response to this process's clock. The result is zero if the lease
// never expires.
func (a *response) localEnd(at time.Time) time.Time {
	left, expires := a.remaining()
	if at.IsZero() || !expires {
		return time.Time{}
	}
	return a.began.Add(left)
}
