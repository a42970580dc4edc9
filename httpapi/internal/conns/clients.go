package conns

import (
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/internal/budget"
)

// SpareConnections is the least number of connections that are accepted beyond the limit, for clients that
// have not presented an API key. Health checks are such clients. They must get a response even if long polls
// have taken all regular connections, because the node is still healthy then.
const SpareConnections = 16

// These are the estimates for the memory of a connection. That of an encrypted one includes an HTTP/1 request.
const (
	ConnectionBytes          = 20 << 10
	EncryptedConnectionBytes = 60 << 10
)

// leavingTime is how long a connection stays open after its key has had to give it up.
const leavingTime = time.Second

// Config configures [Clients].
type Config struct {
	HeaderTimeout  time.Duration  // how long a client may take to send the headers of a request
	MaxConnections int            // 0 means no limit
	Spare          int            // the connections beyond the limit, if that is more than [SpareConnections]
	Memory         *budget.Memory // nil for no limit
	Metrics        prometheus.Registerer
}

// Clients tracks the client connections of all listeners.
type Clients struct {
	headerTimeout time.Duration
	limit, spare  int
	refused       prometheus.Counter
	memory        *budget.Memory

	mu               sync.Mutex
	bytes            int64  // the estimate for all connections
	byKey, byAddress owners // byKey holds the connections that an API key owns (see [Clients.Claim]); byAddress holds the rest, grouped by client address
}

// NewClients returns an empty connection tracker.
func NewClients(config Config) (*Clients, error) {
	c := &Clients{
		headerTimeout: config.HeaderTimeout,
		limit:         config.MaxConnections,
		spare:         max(config.Spare, SpareConnections),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "spoolraft_http_connections_refused_total",
			Help: "Client connections rejected, or closed in favor of another client, because the limit on connections or on their memory was reached.",
		}),
		memory: config.Memory,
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

// Bytes returns an estimate of the memory of the open connections.
func (c *Clients) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}

// enter registers a new connection. The connection counts against the client's address until an
// authenticated request uses it. If the connection limit and the spare connections beyond it are used up,
// enter first closes another connection that has not authenticated. A client without an API key therefore
// never displaces a client that has one.
func (c *Clients) enter(conn *net.TCPConn, encrypted bool) *socket {
	s := &socket{TCPConn: conn, clients: c, address: AddressOwner(conn.RemoteAddr().String()), encrypted: encrypted, cut: make(chan struct{})}
	s.use()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.limit > 0 && c.byKey.total+c.byAddress.total >= c.limit+c.spare {
		other, _ := c.byAddress.leastNeeded()
		c.remove(other)
		c.refused.Inc()
		_ = other.TCPConn.Close()
	}
	c.byAddress.add(s, s.address)
	c.bytes += s.bytes()
	return s
}

// Claim records that an authenticated request is using its connection. The parameter key identifies the
// request's API key or, for a webhook, its channel. That key owns the connection until another claims it,
// as happens when a proxy reuses the connection for another client.
//
// If the connection has no owner and keys already own as many as the limit allows, the key that owns the
// most gives one up. If that would not make the shares of the keys more even, Claim returns false instead.
func (c *Clients) Claim(r *http.Request, key uint64) bool {
	s := socketOf(r)
	if s == nil {
		return true
	}
	if s.use(); s.claimed.Load() && s.owner.Load() == key {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.in == nil {
		return false // The connection is closed.
	}
	if s.in == &c.byAddress && c.limit > 0 && c.byKey.total >= c.limit {
		c.refused.Inc()
		other, count := c.byKey.leastNeeded()
		if count <= len(c.byKey.sockets[key])+1 {
			return false
		}
		c.displace(other)
	}
	s.in.remove(s)
	c.byKey.add(s, key)
	s.claimed.Store(true)
	return true
}

// Touch records that a request is still making progress, so that its key gives up other connections first.
func Touch(r *http.Request) {
	if s := socketOf(r); s != nil {
		s.use()
	}
}

// displace takes a connection from its key, and closes it after leavingTime unless it is claimed again.
// Closing it at once could cut off another key's request that a proxy has just sent on it. The caller holds
// c.mu.
func (c *Clients) displace(s *socket) {
	s.claimed.Store(false)
	c.byKey.remove(s)
	c.byAddress.add(s, s.owner.Load()) // The key takes the place of an address, which a proxy's clients share.
	time.AfterFunc(leavingTime, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if s.in == &c.byAddress {
			c.remove(s)
			_ = s.TCPConn.Close()
		}
	})
}

func (c *Clients) leave(s *socket) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.in != nil {
		c.remove(s)
	}
}

// remove forgets a connection that is being closed. The caller holds c.mu.
func (c *Clients) remove(s *socket) {
	s.in.remove(s)
	c.bytes -= s.bytes()
}
