package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// minPoolAge is how long a replacement survives timeouts. The handshakes of a new pool can overload a load
// balancer, and the resulting timeouts must not start them again.
const minPoolAge = 30 * time.Second

// nodeTransport leaves connections whose node has gone silent. Behind a load balancer, the address still works
// then, but net/http would keep using the connections that it has. DESIGN.md gives the rules.
type nodeTransport struct {
	first    *pool
	replaced sync.Map // the current *pool of each host that has left the first
}

// pool is a set of connections.
type pool struct {
	*http.Transport
	created time.Time
}

// NewTransport returns a transport that leaves dead connections as a client's default transport does. Use it
// for [Config.Transport], or below your own wrapper. It changes base, which must be fully configured and unused.
func NewTransport(base *http.Transport) http.RoundTripper {
	base.DialContext = watchingDialer(base.DialContext)
	http2 := *cmp.Or(base.HTTP2, new(http.HTTP2Config))
	// The ping timeout of net/http would close a slow connection whose ping waits behind data.
	http2.SendPingTimeout, http2.PingTimeout = pingAfter, noPingTimeout
	base.HTTP2 = &http2
	return borrowTransport(base)
}

// borrowTransport applies only the rule for timeouts, and does not change base, which may be in use elsewhere.
func borrowTransport(base *http.Transport) http.RoundTripper {
	return &nodeTransport{first: &pool{Transport: base}}
}

// expendableKey is the context key of a bool, which says whether a request may be abandoned early.
type expendableKey struct{}

// isExpendable reports whether a request is safe and cheap to repeat, and whether the client would repeat it.
func (c *Client) isExpendable(k call) bool {
	strandsLeases := k.receivesFrom != "" && !k.query.Has(paramReceiveKey)
	safe := k.effect != everyTime && !strandsLeases
	return safe && !k.patient && len(k.body) <= largeBody && c.config.RetryFor > 0
}

// RoundTrip implements [http.RoundTripper].
func (t *nodeTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	p, size := t.poolOf(r.URL.Host), max(r.ContentLength, 0)
	expendable, _ := r.Context().Value(expendableKey{}).(bool)
	var connected atomic.Bool
	var carrier atomic.Pointer[watchedConn]
	moveTo := func(c *watchedConn) { // net/http may try several connections.
		if c != nil {
			c.unanswered.Add(size)
			if !expendable {
				c.protect()
			}
		}
		if previous := carrier.Swap(c); previous != nil {
			previous.unanswered.Add(-size)
			if !expendable {
				previous.unprotect()
			}
		}
	}
	defer moveTo(nil)
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		connected.Store(true)
		c := watchedBelow(info.Conn)
		moveTo(c)
		if c != nil && !c.used.Swap(true) && isHTTP2(info.Conn) {
			go t.watch(c, p, r.URL)
		}
	}}
	response, err := p.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	if err != nil {
		wentSilent := connected.Load() && timedOut(r.Context(), err)
		if wentSilent && time.Since(p.created) >= minPoolAge {
			t.replace(r.URL.Host, p)
		}
		return nil, err
	}
	mayBeLarge := response.ContentLength < 0 || response.ContentLength > largeBody
	if c := carrier.Load(); c != nil && (!expendable || mayBeLarge) {
		c.protect()
		response.Body = protectedBody{response.Body, sync.OnceFunc(c.unprotect)}
	}
	return response, nil
}

// protectedBody is the body of a response whose connection is protected until the body is closed.
type protectedBody struct {
	io.ReadCloser
	unprotect func()
}

func (b protectedBody) Close() error {
	defer b.unprotect()
	return b.ReadCloser.Close()
}

// CloseIdleConnections closes the connections that carry no request.
func (t *nodeTransport) CloseIdleConnections() {
	t.first.CloseIdleConnections()
	for _, p := range t.replaced.Range {
		p.(*pool).CloseIdleConnections()
	}
}

func timedOut(ctx context.Context, err error) bool {
	deadline, limited := ctx.Deadline()
	overdue := limited && !time.Now().Before(deadline) // http.Client's timeout may be reported as a cancellation.
	failure, ok := errors.AsType[net.Error](err)
	return overdue || ok && failure.Timeout() || errors.Is(context.Cause(ctx), context.DeadlineExceeded)
}

func (t *nodeTransport) poolOf(host string) *pool {
	if p, ok := t.replaced.Load(host); ok {
		return p.(*pool)
	}
	return t.first
}

// replace gives a host a new pool, once for all the requests that time out in the old one.
func (t *nodeTransport) replace(host string, old *pool) {
	next := &pool{old.Clone(), time.Now()}
	next.IdleConnTimeout = cmp.Or(next.IdleConnTimeout, idleTimeout)
	if config := next.TLSClientConfig; config != nil && slices.Contains(config.NextProtos, "h2") {
		next.ForceAttemptHTTP2 = true // The clone would otherwise offer HTTP/2 without speaking it.
	}
	t.replaced.LoadOrStore(host, old)
	if t.replaced.CompareAndSwap(host, old, next) {
		go old.CloseIdleConnections() // Closing a TLS connection writes to it, which can block.
	}
}

// watch checks an HTTP/2 connection for silence, until it is closed.
func (t *nodeTransport) watch(c *watchedConn, p *pool, node *url.URL) {
	address := net.JoinHostPort(node.Hostname(), cmp.Or(node.Port(), "443"))
	c.closeWhenDead(func() bool { return p.accepts(address) }, sync.OnceFunc(func() { t.replace(node.Host, p) }))
}

// accepts reports whether a server at the address completes a TLS handshake.
func (p *pool) accepts(address string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	c, err := p.NewClientConn(ctx, "https", address)
	if err == nil {
		_ = c.Close() // It has carried no request.
	}
	return err == nil
}
