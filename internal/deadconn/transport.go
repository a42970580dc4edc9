package deadconn

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// minPoolAge is how long a replacement survives timeouts. The handshakes of a new pool can overload a load
	// balancer, and the resulting timeouts must not start them again.
	minPoolAge = 30 * time.Second
	// idleTimeout ends the connections of a replaced pool if the transport sets no limit.
	idleTimeout = 90 * time.Second
	// busyHandshakeTimeout lets a request wait for a busy service on a new connection, as it would have on the old one.
	busyHandshakeTimeout = 10 * time.Minute
)

// Transport is an [http.RoundTripper] that leaves dead connections.
type Transport struct {
	first    *pool
	patient  bool     // whether a silent HTTP/2 connection is only avoided, instead of closed
	replaced sync.Map // the current *pool of each host that has left the first
}

// pool is a set of connections.
type pool struct {
	*http.Transport
	created time.Time
}

// New returns a transport for requests to nodes, which answer pings however busy they are. It changes base, which
// must be fully configured and unused.
func New(base *http.Transport) *Transport {
	base.DialContext = watchingDialer(base.DialContext)
	base.HTTP2 = &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: never}
	return Borrow(base)
}

// ForServices is like [New] for requests to users' services. It sends no pings, and ends no request whose host is alive.
func ForServices(base *http.Transport) *Transport {
	base.DialContext = watchingDialer(base.DialContext)
	return &Transport{first: &pool{Transport: base}, patient: true}
}

// Borrow applies only the rule for timeouts, and does not change base, which may be in use elsewhere.
func Borrow(base *http.Transport) *Transport { return &Transport{first: &pool{Transport: base}} }

// RoundTrip implements [http.RoundTripper].
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	p, size := t.poolOf(r.URL.Host), max(r.ContentLength, 0)
	var connected atomic.Bool
	var carrier atomic.Pointer[conn]
	moveTo := func(c *conn) { // net/http may try several connections.
		if c != nil {
			c.unanswered.Add(size)
		}
		if previous := carrier.Swap(c); previous != nil {
			previous.unanswered.Add(-size)
		}
	}
	defer moveTo(nil)
	if t.patient {
		defer time.AfterFunc(maxSilence, func() {
			if carrier.Load() != nil {
				t.replace(r.URL.Host, p)
			}
		}).Stop()
	}
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		connected.Store(true)
		c := belowHTTP2(info.Conn)
		moveTo(c)
		if c != nil && !t.patient {
			p.watch(c, r)
		}
	}}
	response, err := p.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	wentSilent := err != nil && connected.Load() && timedOut(r.Context(), err)
	if wentSilent && time.Since(p.created) >= minPoolAge {
		t.replace(r.URL.Host, p)
	}
	return response, err
}

// CloseIdleConnections closes the connections that carry no request.
func (t *Transport) CloseIdleConnections() {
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

func (t *Transport) poolOf(host string) *pool {
	if p, ok := t.replaced.Load(host); ok {
		return p.(*pool)
	}
	return t.first
}

// replace gives a host a new pool, once for all the requests that time out in the old one.
func (t *Transport) replace(host string, old *pool) {
	next := &pool{old.Clone(), time.Now()}
	next.IdleConnTimeout = cmp.Or(next.IdleConnTimeout, idleTimeout)
	if t.patient && next.TLSHandshakeTimeout > 0 {
		next.TLSHandshakeTimeout = busyHandshakeTimeout
	}
	if config := next.TLSClientConfig; config != nil && slices.Contains(config.NextProtos, "h2") {
		next.ForceAttemptHTTP2 = true // The clone would otherwise offer HTTP/2 without speaking it.
	}
	t.replaced.LoadOrStore(host, old)
	if t.replaced.CompareAndSwap(host, old, next) {
		go old.CloseIdleConnections() // Closing a TLS connection writes to it, which can block.
	}
}

// watch starts the check for silence on the first use of a connection.
func (p *pool) watch(c *conn, r *http.Request) {
	if !c.used.Swap(true) {
		address := net.JoinHostPort(r.URL.Hostname(), cmp.Or(r.URL.Port(), "443"))
		go c.closeWhenDead(func() bool { return p.accepts(address) })
	}
}

// accepts reports whether a server at the address completes a TLS handshake.
func (p *pool) accepts(address string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	c, err := p.NewClientConn(ctx, "https", address)
	if err == nil {
		_ = c.Close() // It has carried no request.
	}
	return err == nil
}
