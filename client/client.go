package client

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// The defaults of a [Config].
const (
	DefaultSpool    = "default"
	DefaultTimeout  = 10 * time.Second
	DefaultRetryFor = time.Minute
)

// Config configures a [Client].
type Config struct {
	// Nodes are the addresses of one cluster's nodes, like http://10.0.0.1:8080,
	// with or without /v1. Any node accepts any request. At least one is required.
	Nodes []string
	Key   string // the API key
	Spool string // DefaultSpool if empty

	// InOrder makes the client start with the first address in Nodes. By default a client starts with a random
	// node, so that many clients spread over the cluster.
	InOrder bool
	// IgnoreLeader makes the client send all requests to one node until that node fails. By default, a client
	// that writes through a follower looks for the leader among Nodes in the background. It then directs its
	// sends and lease operations, such as acks, to the leader, which saves a round trip.
	IgnoreLeader bool

	// Timeout limits the whole of one attempt, not counting the wait of a receive. With zero, an attempt lasts
	// as long as it makes progress. The requests that a [Consumer] makes itself always do.
	Timeout time.Duration
	// StallTimeout ends an attempt that makes no progress for this long, not counting the wait of a receive.
	// Zero selects Timeout, or DefaultTimeout if that is zero too.
	StallTimeout time.Duration
	// RetryFor is how long temporary failures are retried. No attempt starts after this time has passed, except that
	// it begins anew, once, if a single attempt of a send without a key outlasts it. RetryFor plus one attempt should be
	// shorter than the deduplication window of the queues you send to, because the retry of a send with a key relies
	// on that window if the cluster cannot recognize the call. Zero selects DefaultRetryFor. A negative value turns
	// retries off, except that a request which certainly had no effect is tried once at each node.
	RetryFor time.Duration
	// FailIfUnreachable ends the retries after one attempt at each node, as long as no node has ever accepted a
	// connection from this client. An interactive program can then report a wrong address at once.
	FailIfUnreachable bool
	// OnRetry, if set, is called before each retry. If it panics, the client logs that and continues.
	OnRetry func(*Error)
	// OnWarning is called once for each distinct warning that comes with a successful response, for example
	// after a send without a group to a coalescing queue. If it is nil, the warning is logged.
	OnWarning func(string)
	// Repeatable makes receives and settlements (such as acks and nacks) safe to retry even if RetryFor is
	// negative. The client then marks these requests so that the server recognizes a repeat: a repeated
	// receive returns the same messages, and a repeated settlement succeeds. Repeatable is for programs with
	// their own retry loop. A client whose retries are on always marks these requests.
	Repeatable bool

	// Transport carries the requests, for example with custom certificates. If it is nil, the client uses a
	// transport that all clients share. A panic in the transport counts as a lost connection.
	//
	// After a timeout, the client continues with a clone of an [*http.Transport], to leave connections that may
	// be dead. Any other transport must detect them itself, or wrap the result of [NewTransport].
	Transport http.RoundTripper

	// Middleware wraps the client's sends and the handlers of its consumers. The first is the outermost.
	Middleware []Middleware
}

// Client makes requests to one spool (a namespace of queues) of a cluster. It is safe for concurrent use.
type Client struct {
	config Config
	nodes  []string // base URLs, without /v1
	http   *http.Client
	shared *sharers
	*clusterState

	// firstTimeout limits a stall until every node has been tried once. The limit doubles with each
	// further round over the nodes, up to config.StallTimeout.
	firstTimeout time.Duration
}

// clusterState is what a client has learned about its cluster.
type clusterState struct {
	node           atomic.Uint32 // index of the node for the next request, modulo the number of nodes
	connected      atomic.Bool   // whether any address has accepted a connection
	reachedCluster atomic.Bool   // whether any node of the cluster has responded
	shortcut       shortcut
	batchBytes     *batchLimit // for the payloads of one request
	proxyLimit     proxyLimit
	sessions       sessions
	kept           sync.Map // the *keptLease of each lease token that a consumer holds
	runs           sync.Map // the set of each running *consumerRun; a Consumer has no state, so that programs can copy it
	warned         sync.Map // the set of warnings that have been reported
}

// WithRetries returns a copy of c with different retry settings. The copy retries for the duration
// retryFor, and calls onRetry, which may be nil, before each retry. It tries the next node if a node does
// not respond within failoverAfter. That limit doubles with each round over the nodes, up to
// [Config.StallTimeout]. Both durations must be positive.
//
// The copy and c share what they learn about the cluster, such as which node responds.
func (c *Client) WithRetries(retryFor, failoverAfter time.Duration, onRetry func(*Error)) *Client {
	derived := *c
	derived.shared = new(sharers) // A shared request has the timeouts of one client.
	derived.firstTimeout = failoverAfter
	derived.config.RetryFor, derived.config.OnRetry, derived.config.Repeatable = retryFor, onRetry, true
	return &derived
}

// New returns a client, or an error if the configuration is invalid. It makes no request.
func New(config Config) (*Client, error) {
	if len(config.Nodes) == 0 {
		return nil, errors.New("at least one node address is required")
	}
	if config.Spool == "" {
		config.Spool = DefaultSpool
	}
	if config.Timeout < 0 || config.StallTimeout < 0 {
		return nil, errors.New("the timeout must not be negative; 0 selects the default")
	}
	config.StallTimeout = cmp.Or(config.StallTimeout, config.Timeout, DefaultTimeout)
	if config.RetryFor == 0 {
		config.RetryFor = DefaultRetryFor
	}
	switch transport := config.Transport.(type) {
	case nil:
		config.Transport = sharedTransport()
	case *http.Transport:
		config.Transport = borrowTransport(transport)
	}
	config.Repeatable = config.Repeatable || config.RetryFor > 0
	c := &Client{config: config, shared: new(sharers), clusterState: new(clusterState), firstTimeout: config.StallTimeout, http: &http.Client{
		Transport: config.Transport,
		// Do not follow redirects. Resending the request could apply a change twice, and net/http drops the API
		// key on a redirect to another domain.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	for _, address := range config.Nodes {
		node, err := parseNode(address)
		if err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, node)
	}
	c.batchBytes = newBatchLimit(largeBody, firstBatchBytes, maxBatchBytes)
	c.shortcut.off, c.shortcut.avoided = config.IgnoreLeader, map[string]time.Time{}
	if !config.InOrder {
		c.node.Store(rand.Uint32N(uint32(len(c.nodes))))
	}
	return c, nil
}

func parseNode(address string) (string, error) {
	u, err := url.Parse(address)
	if err == nil && u.User != nil {
		return "", fmt.Errorf("the API address %q has a user name, but requests are authenticated only by the API key", u.Redacted())
	}
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("the API address is %q, but it must look like http://127.0.0.1:8080", address)
	}
	u.Path = strings.TrimSuffix(strings.TrimRight(u.Path, "/"), "/v1")
	return u.String(), nil
}

const (
	// dialTimeout is short because the client can try another node.
	dialTimeout = 3 * time.Second
	// idleConns is the maximum number of idle connections to one node. It is set above any likely concurrency.
	// The high limit wastes nothing, because the pool holds only connections that were once in use at the same
	// time.
	idleConns = 10_000
	// idleTimeout is shorter than the server's idle timeout, so that a request rarely picks a connection that
	// the server is closing.
	idleTimeout = time.Minute
)

var sharedTransport = sync.OnceValue(func() http.RoundTripper {
	return NewTransport(&http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSHandshakeTimeout: dialTimeout,
		ForceAttemptHTTP2:   true,
		MaxIdleConnsPerHost: idleConns,
		IdleConnTimeout:     idleTimeout,
	})
})
