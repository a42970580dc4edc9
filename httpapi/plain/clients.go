package plain

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// SpareConnections is the number of connections that are accepted beyond the limit, for
// requests that need no API key. A node that is full of long polls is healthy, and must still
// respond to health checks.
const SpareConnections = 16

// Config configures [Clients].
type Config struct {
	Times
	MaxConnections int      // 0 means no limit
	Headers        []string // the API's frequent request headers
	Logger         *slog.Logger
	Metrics        prometheus.Registerer
	Draining       context.Context // canceled when the server shuts down
	Drain          func()          // cancels Draining
}

// Times holds the timeouts for clients and for the server's shutdown.
type Times struct {
	Header time.Duration // for the first request of a connection
	Idle   time.Duration // between two requests
	Write  time.Duration // from the end of the request's headers until the client has read the response
	// At a shutdown, Closing is how long clients may take to read the responses to parked
	// requests, and LastCalls is how long requests in progress may take to finish.
	Closing, LastCalls time.Duration
}

// Clients tracks the client connections of all listeners.
type Clients struct {
	Times
	limit       int64
	open        atomic.Int64
	refused     prometheus.Counter
	headerNames map[string]string // see [namesOf]
	logger      *slog.Logger
	draining    context.Context
	drain       func()
}

// NewClients returns an empty connection tracker.
func NewClients(config Config) (*Clients, error) {
	c := &Clients{
		Times: config.Times,
		limit: int64(config.MaxConnections),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "spoolraft_http_connections_refused_total",
			Help: "Client connections rejected, immediately or at their first request, because the connection limit was reached.",
		}),
		headerNames: namesOf(config.Headers),
		logger:      config.Logger,
		draining:    config.Draining,
		drain:       config.Drain,
	}
	open := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "spoolraft_http_connections",
		Help: "Open client connections.",
	}, func() float64 { return float64(c.Connected()) })
	if err := config.Metrics.Register(open); err != nil {
		return nil, err
	}
	return c, config.Metrics.Register(c.refused)
}

// Connected returns the number of open connections.
func (c *Clients) Connected() int64 { return c.open.Load() }

// CountRefused counts a connection that was over the limit and whose first request was rejected.
func (c *Clients) CountRefused() { c.refused.Inc() }

// enter counts a new connection. If the connection is over the limit, enter closes it and
// returns nil.
func (c *Clients) enter(conn *net.TCPConn) *socket {
	s := &socket{TCPConn: conn, clients: c}
	n := c.open.Add(1)
	if c.limit == 0 || n <= c.limit {
		return s
	}
	if s.spare = n <= c.limit+SpareConnections; s.spare {
		return s
	}
	c.refused.Inc()
	s.end()
	return nil
}

func (c *Clients) leave() { c.open.Add(-1) }
