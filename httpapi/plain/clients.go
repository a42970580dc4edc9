package plain

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// SpareConnections is the number of connections that are accepted beyond the limit, for clients that have
// not presented an API key. Health checks are such clients. They must get a response even if long polls
// have taken all regular connections, because the node is still healthy then.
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
	Header time.Duration // how long a new connection may take to send its first request
	Idle   time.Duration // between two requests
	Write  time.Duration // from the end of the request's headers until the client has read the response
	// Closing is how long clients may take at a shutdown to read the responses to their long polls. LastCalls
	// is how long requests in progress may take to finish at a shutdown.
	Closing, LastCalls time.Duration
}

// Clients tracks the client connections of all listeners.
type Clients struct {
	Times
	limit       int
	refused     prometheus.Counter
	headerNames map[string]string // maps spellings of well-known header names to their canonical form; see [namesOf]
	logger      *slog.Logger
	draining    context.Context
	drain       func()

	mu               sync.Mutex
	byKey, byAddress owners // byKey holds the connections that an API key owns (see [Clients.Claim]); byAddress holds the rest, grouped by client address
}

// NewClients returns an empty connection tracker.
func NewClients(config Config) (*Clients, error) {
	c := &Clients{
		Times: config.Times,
		limit: config.MaxConnections,
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "spoolraft_http_connections_refused_total",
			Help: "Client connections rejected, or closed in favor of another client, because the connection limit was reached.",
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
func (c *Clients) Connected() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.byKey.total + c.byAddress.total)
}

// CountRefused counts, in a metric, a connection that was rejected or closed because the connection limit
// was reached.
func (c *Clients) CountRefused() { c.refused.Inc() }

// enter registers a new connection. The connection counts against the client's address until an
// authenticated request uses it. If the connection limit and the SpareConnections beyond it are used up,
// enter first closes another connection that has not authenticated. A client without an API key therefore
// never displaces a client that has one.
func (c *Clients) enter(conn *net.TCPConn) *socket {
	s := &socket{TCPConn: conn, clients: c}
	s.use()
	address := AddressOwner(conn.RemoteAddr().String())
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.limit > 0 && c.byKey.total+c.byAddress.total >= c.limit+SpareConnections {
		other, _ := c.byAddress.leastNeeded()
		c.displace(other)
	}
	c.byAddress.add(s, address)
	return s
}

// Claim records that an authenticated request is using its connection. The parameter key identifies the
// request's API key or, for a webhook, its channel. The first such request on a connection makes its key
// the owner of the connection.
//
// If keys already own as many connections as the limit allows, Claim closes a connection of the key that
// owns the most. If closing one would not make the shares of the keys more even, Claim returns false
// instead.
func (c *Clients) Claim(r *http.Request, key uint64) bool {
	s := socketOf(r)
	if s == nil {
		return true
	}
	if s.use(); s.claimed.Load() {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.in != &c.byAddress {
		return s.in != nil // Another HTTP/2 request has claimed the connection, or it is closed.
	}
	if c.limit > 0 && c.byKey.total >= c.limit {
		other, count := c.byKey.leastNeeded()
		if count <= len(c.byKey.sockets[key])+1 {
			c.CountRefused()
			return false
		}
		c.displace(other)
	}
	c.byAddress.remove(s)
	c.byKey.add(s, key)
	s.claimed.Store(true)
	return true
}

// displace closes the connection s to make room for another one when the connection limit is reached, and
// counts s as refused. The caller holds c.mu.
func (c *Clients) displace(s *socket) {
	s.in.remove(s)
	c.CountRefused()
	_ = s.TCPConn.Close()
}

func (c *Clients) leave(s *socket) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.in != nil {
		s.in.remove(s)
	}
}
