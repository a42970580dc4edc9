package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// maxAnswerBytes bounds what an answer may hold: the largest payload that any
// server can be configured to take, and some more.
const maxAnswerBytes = 65 << 20

// effect is what a call can do, and so when it may be made again.
type effect uint8

const (
	reads     effect = iota // nothing changes
	once                    // made twice, it does no more than once: it has a key, or a token that is used up
	everyTime               // made twice, it may happen twice
)

// call is one request to come.
type call struct {
	effect effect
	method string
	path   string // escaped
	query  url.Values
	header http.Header
	body   []byte        // nil: none
	wait   time.Duration // the server may take this long on purpose
	stream bool          // the caller reads the answer

	timeout  time.Duration   // of one attempt, without the wait; 0: that of the [pace]
	retrying context.Context // if set, its end stops retries but not an attempt in flight
	fallback *call           // the request for a cluster that does not support this one

	ownRateWait bool // the caller waits out a rate limit, so RateLimited is not retried

	// read takes what a 2xx answer has. It is false where that is none that the
	// contract gives: the page of a proxy, say.
	read func(*answer) bool
}

// noBody reads an answer that has nothing but its status.
func noBody(status int) func(*answer) bool {
	return func(a *answer) bool { return a.status == status }
}

type answer struct {
	status   int
	header   http.Header
	body     []byte
	stream   io.ReadCloser // in place of the body, where the call asks for it
	attempts int
	legacy   bool // it responds to the call's fallback
}

func (c *Client) inSpool(path string) string {
	return "/v1/spools/" + url.PathEscape(c.config.Spool) + path
}

// do makes the call, and again where it may end better and cannot happen twice.
// A nil error means a 2xx answer of the contract, read to its end. Any other is an [*Error]. It
// is Unknown as soon as one attempt's outcome was, since that attempt may have
// landed, or may yet.
func (c *Client) do(ctx context.Context, k call) (*answer, error) {
	var attempts attemptLog
	for p := c.newPace(); ; {
		a, err := c.attemptOrFallback(ctx, p, k)
		if err == nil {
			a.attempts = p.attempts
			return a, nil
		}
		attempts.record(err, p)
		if !c.again(err, k.effect) || k.ownRateWait && err.Kind == RateLimited || !p.next(cmp.Or(k.retrying, ctx), err) {
			noteLeaseError(ctx, k.header.Get(headerLease), err)
			return nil, gaveUp(err, p.attempts, attempts.unknown)
		}
	}
}

// receiptWindow is how long the client relies on the receipt of a repeatable settlement.
// The server keeps it for 120 seconds by its own clock.
const receiptWindow = 100 * time.Second

// attemptLog tracks whether any failed attempt at one change may have taken effect.
type attemptLog struct {
	unknown        bool
	withoutReceipt bool // an attempt was not a repeatable settlement
}

func (l *attemptLog) record(e *Error, p *pace) {
	l.unknown = l.unknown || e.Outcome == Unknown
	l.withoutReceipt = l.withoutReceipt || !e.repeatable
	if e.Kind == StaleToken && !l.withoutReceipt && time.Since(p.start) < receiptWindow {
		l.unknown = false // a successful attempt would have left a receipt
	}
}

// again reports whether a call that failed like this is to be made again.
func (c *Client) again(e *Error, of effect) bool {
	return e.passing() && (e.Outcome != Unknown || of != everyTime && c.config.RetryFor > 0)
}

func gaveUp(e *Error, attempts int, unknown bool) *Error {
	last := *e
	if attempts > 1 {
		last.Message = fmt.Sprintf("Gave up after %d attempts. Last error: %s", attempts, e.Message)
	}
	if unknown {
		last.Outcome = Unknown
	}
	return &last
}

const (
	firstPause = 50 * time.Millisecond
	maxPause   = 2 * time.Second
)

// pace says when the next attempt at something may begin.
type pace struct {
	c        *Client
	start    time.Time
	timeout  time.Duration // of the next attempt
	pause    time.Duration
	attempts int
	shortcut bool // the first attempt went to the leader, and is not part of a round
}

func (c *Client) newPace() *pace {
	return &pace{c: c, start: time.Now(), timeout: min(c.firstTimeout, c.config.Timeout), pause: firstPause, attempts: 1}
}

// next waits for the next attempt, and reports whether there is one. Nodes that
// were not tried yet are tried at once, a whole round of them is followed by a
// pause. Without time for retries the first round is the only one.
func (p *pace) next(ctx context.Context, e *Error) bool {
	var wait time.Duration
	tried := p.attempts
	if p.shortcut {
		tried--
	}
	untried := elsewhere(e) && (tried == 0 || tried%len(p.c.nodes) != 0)
	if !untried {
		wait = p.wait(e)
		if errors.Is(e, context.DeadlineExceeded) {
			p.timeout = min(2*p.timeout, p.c.config.Timeout)
		}
	}
	over := time.Since(p.start)+wait > p.c.config.RetryFor
	if p.c.config.RetryFor < 0 {
		over = !untried
	}
	if over || ctx.Err() != nil {
		return false
	}
	if p.c.config.OnRetry != nil {
		notify(ctx, "OnRetry", func() { p.c.config.OnRetry(e) })
	}
	p.attempts++
	return sleep(ctx, wait)
}

// wait is how long to leave the nodes alone. Clients that failed together don't come
// back together.
func (p *pace) wait(e *Error) time.Duration {
	wait := cmp.Or(e.RetryAfter, p.pause)
	p.pause = min(2*p.pause, maxPause)
	return wait + rand.N(wait/2+1)
}

// busy reports whether a status says of itself that it may pass.
func busy(status int) bool {
	return status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}

// elsewhere reports whether another node may do better than the one that failed.
func elsewhere(e *Error) bool { return e.Status == 0 || e.Status >= 500 || e.foreign }

func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// attempt makes the call once, at the current node or by the shortcut to the leader.
func (c *Client) attempt(ctx context.Context, p *pace, k call) (*answer, *Error) {
	if strings.HasPrefix(k.path, faultsPath) {
		c.shortcut.stop() // fault rules belong to one node, so requests must stay there
	}
	node := c.node.Load()
	current := c.nodes[int(node)%len(c.nodes)]
	address, timeout := current, p.timeout
	if p.attempts == 1 && k.suitsShortcut() {
		short := c.mayCutShort(k)
		address = cmp.Or(c.shortcut.address(short && !endsSoon(ctx)), current)
		if p.shortcut = address != current; p.shortcut && short {
			timeout = min(timeout, shortcutTimeout)
		}
	}
	k.timeout = cmp.Or(k.timeout, timeout)
	trip := c.roundTrip
	if k.stream {
		trip = c.open
	}
	a, err := trip(ctx, address, k)
	switch {
	case err == nil || err.Status != 0 && !err.foreign:
		c.met.Store(true)
	case err.foreign && !busy(err.Status) && !c.met.Load():
		// Not a proxy between us and the cluster, but some other server.
		err.final = true
		err.Message += " Check the API address."
	}
	if err != nil {
		err.repeatable = k.query.Has(paramRepeatable)
	}
	if err != nil && elsewhere(err) && !errors.Is(ctx.Err(), context.Canceled) {
		if address == current {
			c.node.CompareAndSwap(node, node+1) // once, however many calls it failed
		}
		c.shortcut.failed(address)
	}
	if err == nil && k.suitsShortcut() {
		c.noteLeader(address, a.header)
	}
	return a, err
}

func (c *Client) roundTrip(ctx context.Context, node string, k call) (*answer, *Error) {
	ctx, cancel := context.WithTimeout(ctx, k.timeout+k.wait)
	defer cancel()
	// Only who asked for a connection and got none has surely reached nobody. A
	// transport of somebody's own may not tell.
	var asked, connected atomic.Bool
	_, tells := c.config.Transport.(*http.Transport)
	asked.Store(tells)
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { asked.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	req, err := c.request(ctx, node, k)
	if err != nil {
		return nil, invalid(err)
	}
	change := k.effect != reads
	res, err := c.exchange(req)
	if err != nil {
		return nil, lost(err, connected.Load() || !asked.Load(), change)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswerBytes))
	if err != nil {
		return nil, lost(err, true, change)
	}
	a := &answer{status: res.StatusCode, header: res.Header, body: body}
	if a.status < 200 || a.status > 299 {
		return nil, answerError(a, change)
	}
	if !k.read(a) {
		return nil, foreign(a, change)
	}
	return a, nil
}

// exchange sends a request, and survives the failure of a transport that the user supplied.
func (c *Client) exchange(req *http.Request) (res *http.Response, err error) {
	if c.config.Transport == sharedTransport() {
		return c.http.Do(req)
	}
	if failure := isolate(context.Background(), "the transport", func() { res, err = c.http.Do(req) }); failure != nil {
		return nil, errors.New(failureReason(failure))
	}
	return res, err
}

func (c *Client) request(ctx context.Context, node string, k call) (*http.Request, error) {
	target := node + k.path
	if len(k.query) > 0 {
		target += "?" + k.query.Encode()
	}
	// A body of no bytes still declares its length.
	var body io.Reader
	if k.body != nil {
		body = bytes.NewReader(k.body)
	}
	req, err := http.NewRequestWithContext(ctx, k.method, target, body)
	if err != nil {
		return nil, err
	}
	for name, values := range k.header {
		if err := checkHeader(name, values[0]); err != nil {
			return nil, err
		}
		req.Header[name] = values
	}
	if err := checkHeader("Authorization", c.config.Key); err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+c.config.Key)
	return req, nil
}

// checkHeader refuses what no request can carry. The value may be a secret.
func checkHeader(name, value string) error {
	for i := range len(value) {
		if value[i] < ' ' || value[i] == 0x7f {
			return fmt.Errorf("the value for the header %s has a control character", name)
		}
	}
	return nil
}

// fetch makes the call and reads the JSON of its answer.
func fetch[T any](ctx context.Context, c *Client, k call) (v T, err error) {
	k.read = func(a *answer) bool {
		v = *new(T) // without what an earlier attempt may have left
		return json.Unmarshal(a.body, &v) == nil
	}
	_, err = c.do(ctx, k)
	return v, err
}

// withJSON gives the call a body.
func (k call) withJSON(v any) call {
	k.header = http.Header{"Content-Type": {"application/json"}}
	k.body, _ = json.Marshal(v) // the types of this package always can be
	return k
}

// reason is the innermost one, without the method and address that net/http puts
// in front.
func reason(err error) string {
	var u *url.Error
	if errors.As(err, &u) {
		err = u.Err
	}
	var timeout net.Error
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the server closed it"
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return "the request timed out"
	default:
		return err.Error()
	}
}
