package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/spoolraft/spoolraft/fsm"
)

// timeout bounds a whole operation, including dialing, waiting for a free connection and
// reading the reply.
const timeout = 2 * time.Second

// keepAlive probes an idle connection before a typical NAT or load balancer forgets it.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 30 * time.Second, Interval: 5 * time.Second, Count: 3}

// pool holds the connections to one server.
type pool struct {
	connections *redis.Pool
	// inUse limits the connections. The library's own limit can panic if the pool is closed while a caller waits.
	inUse  chan struct{}
	closed atomic.Bool
}

func newPool(e endpoint) *pool {
	return &pool{
		inUse: make(chan struct{}, e.connections),
		connections: &redis.Pool{
			DialContext: e.connect, TestOnBorrow: checkIdle,
			MaxIdle: e.idleConnections, IdleTimeout: e.idleTime, MaxConnLifetime: e.lifetime,
		},
	}
}

func (p *pool) close() error {
	p.closed.Store(true)
	return p.connections.Close()
}

// do runs one command. It never repeats it.
func (p *pool) do(ctx context.Context, command string, args ...any) (any, error) {
	return p.use(ctx, func(c redis.Conn) (any, error) { return c.Do(command, args...) })
}

// use runs an operation on a connection, within [timeout]. A cancellation ends only the wait for a connection, so that
// it leaves no outcome unknown.
func (p *pool) use(ctx context.Context, operation func(redis.Conn) (any, error)) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := p.borrow(ctx)
	if p.closed.Load() && err != nil {
		return nil, fsm.ErrClosed
	}
	if err != nil {
		return nil, notApplied{err}
	}
	defer p.giveBack(c)
	deadline, _ := ctx.Deadline()
	reply, err := operation(bounded{c, deadline})
	if isReply(err) {
		return nil, notApplied{err}
	}
	return reply, err
}

func (p *pool) borrow(ctx context.Context) (redis.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	select {
	case p.inUse <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c, err := p.connections.GetContext(ctx)
	if err != nil {
		<-p.inUse
	}
	return c, err
}

func (p *pool) giveBack(c redis.Conn) {
	c.Close()
	<-p.inUse
}

// notApplied marks the error of an operation that has changed nothing, because the server rejected it or was not reached.
type notApplied struct{ error }

func (e notApplied) Unwrap() []error { return []error{e.error, fsm.ErrNotApplied} }

// isReply reports whether an error is the server's answer.
func isReply(err error) bool { return errors.As(err, new(redis.Error)) }

// bounded gives all commands on a connection one deadline.
type bounded struct {
	redis.Conn
	deadline time.Time
}

func (b bounded) Do(command string, args ...any) (any, error) {
	left := max(time.Until(b.deadline), time.Nanosecond) // 0 would mean no limit.
	reply, err := redis.DoWithTimeout(b.Conn, left, command, args...)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, fmt.Errorf("%w: %w", context.DeadlineExceeded, err)
	}
	return reply, err
}

// connection is a connection of the library, together with its socket.
type connection struct {
	redis.ConnWithTimeout
	socket net.Conn // beneath TLS
}

// DoWithTimeout closes the connection if the server has become a replica, because after a failover its
// name leads to the new primary.
func (c connection) DoWithTimeout(limit time.Duration, command string, args ...any) (any, error) {
	reply, err := c.ConnWithTimeout.DoWithTimeout(limit, command, args...)
	if isReply(err) && strings.Contains(err.Error(), "READONLY ") {
		c.Close()
	}
	return reply, err
}

// checkIdle rejects a connection that the server has closed, as after a restart or its idle timeout.
func checkIdle(c redis.Conn, _ time.Time) error {
	if isReadable(c.(connection).socket) {
		return net.ErrClosed
	}
	return nil
}

// connect opens a connection and logs in, before the deadline of ctx.
func (e endpoint) connect(ctx context.Context) (redis.Conn, error) {
	dialer := net.Dialer{KeepAliveConfig: keepAlive}
	socket, err := dialer.DialContext(ctx, e.network, e.address)
	if err != nil {
		return nil, err
	}
	c, err := e.logIn(ctx, socket)
	if err != nil {
		socket.Close()
		return nil, err
	}
	return connection{c.(redis.ConnWithTimeout), socket}, nil
}

func (e endpoint) logIn(ctx context.Context, socket net.Conn) (redis.Conn, error) {
	stream := socket
	if e.tls != nil {
		secured := tls.Client(socket, e.tls) // The library's own handshake would ignore the deadline.
		if err := secured.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		stream = secured
	}
	c := redis.NewConn(stream, timeout, timeout)
	deadline, _ := ctx.Deadline()
	session := bounded{c, deadline}
	err := e.authenticate(session)
	if err == nil && e.database != 0 {
		_, err = session.Do("SELECT", e.database)
	}
	if err == nil && e.clientName != "" {
		_, err = session.Do("CLIENT", "SETNAME", e.clientName)
	}
	return c, err
}

// authenticate first names the user, because a server without a password accepts only that form of AUTH. Servers before
// Redis 6, and some proxies, know only the other.
func (e endpoint) authenticate(c redis.Conn) error {
	hasCredentials := e.password != "" || e.user != "" && e.emptyPassword
	if !hasCredentials {
		return nil
	}
	_, err := c.Do("AUTH", cmp.Or(e.user, "default"), e.password)
	if isReply(err) && e.user == "" {
		_, err = c.Do("AUTH", e.password)
	}
	return err
}
