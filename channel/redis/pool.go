package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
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
	// failures counts the operations that have failed. A connection from before the last of them is not used again,
	// because the server's address may lead to a new primary by now.
	failures atomic.Uint64
}

func newPool(e endpoint) *pool {
	p := &pool{inUse: make(chan struct{}, e.Connections)}
	p.connections = &redis.Pool{
		DialContext:  func(ctx context.Context) (redis.Conn, error) { return e.connect(ctx, p.failures.Load()) },
		TestOnBorrow: p.checkIdle,
		MaxIdle:      e.IdleConnections, IdleTimeout: e.IdleTime, MaxConnLifetime: e.Lifetime,
	}
	return p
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
	if err != nil {
		p.failures.Add(1)
	}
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
	socket   net.Conn // beneath TLS
	failures uint64   // the pool's count when the connection was opened
}

// checkIdle rejects a connection that is older than a failure, or that the server has closed, as after its idle timeout.
func (p *pool) checkIdle(c redis.Conn, _ time.Time) error {
	if idle := c.(connection); idle.failures != p.failures.Load() || isReadable(idle.socket) {
		return net.ErrClosed
	}
	return nil
}
