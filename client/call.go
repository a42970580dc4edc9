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
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// maxResponseBytes limits the size of a response. It is slightly above the largest payload that a
// server can be configured to accept.
const maxResponseBytes = 65 << 20

// effect says what a request can change, which determines whether it is safe to retry.
type effect uint8

const (
	reads     effect = iota // The request changes nothing.
	once                    // The request is idempotent, because it has a key or a single-use token.
	everyTime               // The request may take effect again each time it is sent.
)

// call describes an API request, which may take several attempts.
type call struct {
	effect effect
	method string
	path   string // already URL-escaped
	query  url.Values
	header http.Header
	body   []byte        // nil if the request has no body
	wait   time.Duration // how long the server may hold the request, as in a long poll
	stream bool          // whether the caller reads the response body itself

	timeout  time.Duration   // One attempt may stall for timeout + wait. If timeout is 0, the request's retry schedule ([attemptSchedule]) supplies it.
	buffered time.Duration   // see [Client.watchUpload]
	retrying context.Context // If retrying is set, its cancellation stops retries but not an attempt in flight.

	oneAttempt   bool   // whether the caller handles any failure itself
	patient      bool   // whether the request must not be abandoned early, although it is safe to repeat
	receivesFrom string // the queue of a receive whose leases are renewed while its response arrives
	ownRateWait  bool   // the caller handles rate limits itself, so [Client.do] does not retry after RateLimited

	send  *sendCall // set if the request stores messages and is to be named
	items []int     // the positions of a batch's messages in that call

	// read decodes a 2xx response. It reports false if the response is not a valid API
	// response, such as a page from a proxy.
	read func(*response) bool
}

// noBody returns a read function that only checks the response's status.
func noBody(status int) func(*response) bool {
	return func(a *response) bool { return a.status == status }
}

type response struct {
	status   int
	header   http.Header
	body     []byte
	stream   io.ReadCloser // used instead of the body field if [call.stream] is set
	attempts int
	// failOver is set by the call's read function if items of a batch might succeed on another node.
	failOver bool

	began   time.Time          // when the headers arrived
	renewed map[string]renewal // the leases that were renewed while the body arrived
}

func (c *Client) inSpool(path string) string {
	return "/v1/spools/" + url.PathEscape(c.config.Spool) + path
}

// do sends a request, and retries it after temporary failures if a retry cannot apply a change twice. On
// success it returns a valid 2xx response. Every error is an [*Error]. If any attempt had an unknown
// outcome, the error's outcome is also [Unknown], because that attempt may have taken effect or may still
// do so.
func (c *Client) do(ctx context.Context, k call) (*response, error) {
	return c.doWithin(ctx, c.newAttemptSchedule(), k, attemptLog{})
}

// doWithin is [Client.do] for a request that may have had attempts as a part of another.
func (c *Client) doWithin(ctx context.Context, p *attemptSchedule, k call, attempts attemptLog) (*response, error) {
	defer p.releaseTurn()
	p.send = k.send
	for {
		a, err := c.attempt(ctx, p, k)
		if err == nil {
			a.attempts = p.attempts
			return a, nil
		}
		attempts.record(err, p)
		k.send.noteFailure(err)
		callerHandles := k.oneAttempt || k.ownRateWait && err.Kind == RateLimited
		if !c.again(err, k.effect, k.send) || callerHandles || !p.next(cmp.Or(k.retrying, ctx), err) {
			return nil, c.giveUp(ctx, k, err, p.attempts, attempts)
		}
	}
}

// giveUp returns the error of a request whose last attempt has failed with e, and tells the consumer that it concerns.
func (c *Client) giveUp(ctx context.Context, k call, e *Error, attempts int, log attemptLog) *Error {
	lease := k.header.Get(headerLease)
	noteLeaseError(ctx, lease, e)
	c.noteNoRoom(ctx, lease, e)
	last := gaveUp(e, attempts, log.unknown)
	if e.Kind == DedupClaimed {
		last.lease = lease
	}
	return last
}

const paramRepeatable = "repeatable"

// repeatable returns the request k, such as an ack or a nack, with a parameter that asks the server to
// remember its result, so that a retry gets the same result. If [Config.Repeatable] is off, it returns k
// unchanged.
func (c *Client) repeatable(k call) call {
	if c.config.Repeatable {
		k.query.Set(paramRepeatable, "true")
	}
	return k
}

// receiptWindow is how long the client trusts the server to remember the result of a settlement, such as
// an ack. The server remembers a result only if the request has paramRepeatable, and keeps it for 120
// seconds by its own clock.
const receiptWindow = 100 * time.Second

// attemptLog tracks whether any failed attempt at one change may have taken effect.
type attemptLog struct {
	unknown bool
}

func (l *attemptLog) record(e *Error, p *attemptSchedule) {
	l.unknown = l.unknown || e.Outcome == Unknown
	if e.Kind == StaleToken && e.repeatable && time.Since(p.start) < receiptWindow {
		// No earlier attempt took effect. If one had, the server would have remembered it and reported success
		// again instead of StaleToken.
		l.unknown = false
	}
}

// again reports whether to retry a request after the error e. The argument send may be nil.
func (c *Client) again(e *Error, of effect, send *sendCall) bool {
	idempotent := of != everyTime || send.isNamed()
	safe := e.Outcome != Unknown || idempotent && c.config.RetryFor > 0
	return e.retriable() && safe || send.mayRestart(e)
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

// attemptSchedule schedules the attempts of one request.
type attemptSchedule struct {
	c         *Client
	start     time.Time
	restarted bool          // whether start has been moved
	due       time.Time     // when the latest attempt was due
	timeout   time.Duration // timeout of the next attempt
	pause     time.Duration
	attempts  int
	// shortcut is set if the first attempt went directly to the leader. That attempt does not count as
	// part of a round over the nodes.
	shortcut bool
	send     *sendCall // nil unless the request stores messages
	endTurn  func()    // set while the request has a turn of a [sharer]
}

func (p *attemptSchedule) releaseTurn() {
	if p.endTurn != nil {
		p.endTurn()
		p.endTurn = nil
	}
}

func (c *Client) newAttemptSchedule() *attemptSchedule {
	now := time.Now()
	return &attemptSchedule{c: c, start: now, due: now, timeout: min(c.firstTimeout, c.config.StallTimeout), pause: firstPause, attempts: 1}
}

// next waits until the next attempt is due, and reports false if the client must give up instead. A round
// consists of one attempt at each node. The client fails over within a round without a pause, and pauses
// between rounds. If retries are off, there is only one round.
func (p *attemptSchedule) next(ctx context.Context, e *Error) bool {
	if !shouldFailOver(e) { // In an outage the request keeps its turn, so that new operations gather.
		p.releaseTurn()
	}
	var wait time.Duration
	tried := p.attempts
	if p.shortcut {
		tried--
	}
	untried := shouldFailOver(e) && (tried == 0 || tried%len(p.c.nodes) != 0)
	if !untried {
		wait = p.wait(e)
		if errors.Is(e, context.DeadlineExceeded) {
			p.timeout = min(2*p.timeout, p.c.config.StallTimeout)
		}
	}
	if usedAllTime := time.Since(p.due) > p.c.config.RetryFor; usedAllTime && !p.restarted && p.send.needsNoWindow() {
		p.start = time.Now() // One silent node must leave time for a retry.
		p.restarted = true
	}
	over := time.Since(p.start)+wait > p.c.config.RetryFor
	if unreachable := p.c.config.FailIfUnreachable && !p.c.connected.Load(); unreachable || p.c.config.RetryFor < 0 {
		over = !untried
	}
	if over || ctx.Err() != nil {
		return false
	}
	if p.c.config.OnRetry != nil {
		notify(ctx, "OnRetry", func() { p.c.config.OnRetry(e) })
	}
	p.attempts++
	p.due = time.Now().Add(wait)
	return sleep(ctx, wait)
}

// wait returns the pause before the next attempt. Jitter keeps clients that failed together
// from retrying together.
func (p *attemptSchedule) wait(e *Error) time.Duration {
	wait := cmp.Or(e.RetryAfter, p.pause)
	p.pause = min(2*p.pause, maxPause)
	return wait + rand.N(wait/2+1)
}

// busy reports whether an HTTP status indicates a temporary condition.
func busy(status int) bool {
	return status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}

// shouldFailOver reports whether a request that failed with e might succeed on another node.
func shouldFailOver(e *Error) bool {
	return e.Status == 0 || e.Status >= 500 || e.foreign || e.Kind == CallForgotten // A node that is far behind issues old tickets.
}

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

// headerWaited keeps a send that an overloaded node has refused in its place in line.
const headerWaited = "Spoolraft-Waited-Ms"

// attempt sends the request once, to the current node or directly to the leader.
func (c *Client) attempt(ctx context.Context, p *attemptSchedule, k call) (*response, *Error) {
	if strings.HasPrefix(k.path, faultsPath) {
		c.shortcut.stop() // Stop routing requests to the leader, because fault rules apply only on the node that received them.
	}
	if k.send != nil {
		if err := c.nameAttempt(ctx, p, &k); err != nil {
			return nil, err
		}
	}
	if p.attempts > 1 && k.send != nil {
		k.header.Set(headerWaited, strconv.FormatInt(time.Since(p.start).Milliseconds(), 10))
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
	k.timeout, k.buffered = cmp.Or(k.timeout, timeout), p.bufferedFor(k)
	trip := c.roundTrip
	if k.stream {
		trip = c.open
	}
	a, err := trip(ctx, address, k)
	if err == nil || !err.unconnected {
		c.connected.Store(true)
	}
	switch {
	case err == nil || err.Status != 0 && !err.foreign:
		c.reachedCluster.Store(true)
	case err.foreign && !busy(err.Status) && !c.reachedCluster.Load():
		// No spoolraft node has ever responded to this client. The address therefore probably belongs to an
		// unrelated server rather than to a proxy in front of the cluster, and retrying would not help.
		err.final = true
		err.Message += " Check the API address."
	}
	if k.send != nil {
		c.noteTicket(a, err)
	}
	if err != nil {
		err.repeatable = k.query.Has(paramRepeatable)
	}
	cancelled := errors.Is(orTimeout(ctx, ctx.Err()), context.Canceled)
	if err == nil && a.failOver || err != nil && shouldFailOver(err) && !cancelled {
		if address == current {
			c.node.CompareAndSwap(node, node+1) // Advance by one node only, even if many concurrent requests failed.
		}
		c.shortcut.failed(address)
	}
	if err != nil {
		return a, err
	}
	if k.suitsShortcut() {
		c.noteLeader(address, a.header)
	}
	c.warnOnce(a.header.Get(headerWarning))
	return a, nil
}

func (c *Client) roundTrip(ctx context.Context, node string, k call) (*response, *Error) {
	if c.config.Timeout > 0 {
		limited, cancel := context.WithTimeout(ctx, c.config.Timeout+k.wait)
		defer cancel()
		ctx = limited
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := stallTimer{time.AfterFunc(k.timeout+k.wait, func() { cancel(context.DeadlineExceeded) }), k.timeout + k.wait}
	defer stall.Stop()
	// Track whether the transport tried to get a connection and whether it got one. A request certainly
	// reached no server only if the transport tried and failed. A custom transport may not report these
	// events, so their absence proves nothing.
	var asked, connected atomic.Bool
	_, reportsConnections := c.config.Transport.(*nodeTransport)
	asked.Store(reportsConnections)
	traced := httptrace.WithClientTrace(context.WithValue(ctx, expendableKey{}, c.isExpendable(k)), &httptrace.ClientTrace{
		GetConn: func(string) { asked.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	req, err := c.request(traced, node, k)
	if err != nil {
		return nil, invalid(err)
	}
	if len(k.body) > largeBody {
		c.watchUpload(ctx, node, k, req, stall)
	}
	change := k.effect != reads
	res, err := c.exchange(req)
	if err != nil {
		return nil, lost(orTimeout(ctx, err), connected.Load() || !asked.Load(), change)
	}
	defer res.Body.Close()
	stall.restart()
	a := &response{status: res.StatusCode, header: res.Header, began: time.Now()}
	if k.receivesFrom != "" {
		defer c.keepDuringDownload(ctx, k, a)()
	}
	if a.body, err = readBody(res, stall.restart); err != nil {
		return nil, lost(orTimeout(ctx, err), true, change)
	}
	if a.status < 200 || a.status > 299 {
		return nil, responseError(a, change)
	}
	if !k.read(a) {
		return nil, foreign(a, change)
	}
	return a, nil
}

// readBody reads a response into a buffer of its declared size, because growing one would copy large payloads several times.
func readBody(res *http.Response, onProgress func()) ([]byte, error) {
	declared := min(max(res.ContentLength, 0), maxResponseBytes)
	body := bytes.NewBuffer(make([]byte, 0, declared+bytes.MinRead))
	_, err := body.ReadFrom(progressReader{io.LimitReader(res.Body, maxResponseBytes), onProgress})
	return body.Bytes(), err
}

// orTimeout returns a transport's error, unless the attempt timed out. Some transports report that as a
// cancellation.
func orTimeout(ctx context.Context, err error) error {
	if errors.Is(err, context.Canceled) && context.Cause(ctx) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// exchange sends a request. If a user-supplied transport panics, exchange converts the panic to an error.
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
	// Compare with nil instead of checking the length, so that an empty body is still sent with its length.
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

// checkHeader rejects a header value with control characters. The error omits the value, which
// may be a secret.
func checkHeader(name, value string) error {
	for i := range len(value) {
		if value[i] < ' ' || value[i] == 0x7f {
			return fmt.Errorf("the value for the header %s has a control character", name)
		}
	}
	return nil
}

// fetch sends the request and decodes its JSON response.
func fetch[T any](ctx context.Context, c *Client, k call) (v T, err error) {
	k.read = func(a *response) bool {
		v = *new(T) // Discard anything that an earlier attempt decoded.
		return json.Unmarshal(a.body, &v) == nil
	}
	_, err = c.do(ctx, k)
	return v, err
}

// withJSON returns the call with v as its JSON body.
func (k call) withJSON(v any) call {
	k.header = http.Header{"Content-Type": {"application/json"}}
	k.body, _ = json.Marshal(v) // Marshaling cannot fail for the types of this package.
	return k
}

// reason describes a transport error, without the method and URL that net/http adds.
func reason(err error) string {
	if u, ok := errors.AsType[*url.Error](err); ok {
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
