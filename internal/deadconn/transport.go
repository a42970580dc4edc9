package deadconn

import (
	"cmp"
	"context"
	"crypto/tls"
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
	// maxSilence is how long a request may wait before its HTTP/2 connection gets no further ones.
	maxSilence = 8 * time.Second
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
	replaced sync.Map // the current *pool of each host that has left the first
}

// pool is a set of connections.
type pool struct {
	*http.Transport
	created time.Time
}

// ForServices returns a transport that sends through base, and later through clones of it.
func ForServices(base *http.Transport) *Transport { return &Transport{first: &pool{Transport: base}} }

// RoundTrip implements [http.RoundTripper].
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	p := t.poolOf(r.URL.Host)
	var connected, multiplexed atomic.Bool
	defer time.AfterFunc(maxSilence, func() {
		if multiplexed.Load() {
			t.replace(r.URL.Host, p)
		}
	}).Stop()
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		connected.Store(true)
		secure, ok := info.Conn.(*tls.Conn)
		multiplexed.Store(ok && secure.ConnectionState().NegotiatedProtocol == "h2")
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
	if next.TLSHandshakeTimeout > 0 {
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
