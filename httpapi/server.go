package httpapi

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// defaultMaxPayloadBytes is the largest payload unless configured otherwise.
const defaultMaxPayloadBytes = 1 << 20

// These are the limits of a connection.
const (
	maxHeaderBytes    = 64 << 10
	readHeaderTimeout = 10 * time.Second
	bodyTimeout       = 30 * time.Second
	idleTimeout       = 2 * time.Minute
	// writeTimeout starts at the end of the request headers. It must therefore cover reading the body, the
	// longest long poll, the call to the Broker and writing the response. A large transfer restarts it with
	// each piece.
	writeTimeout = bodyTimeout + maxWaitSeconds*time.Second + brokerTimeout + 30*time.Second
)

// Config configures a [Server].
type Config struct {
	Broker   Broker
	Cluster  Cluster  // nil disables the cluster endpoints
	Channels Channels // nil disables channels
	Keys     *Keys    // may be nil only with AnyKey
	AnyKey   bool     // accepts any bearer token as an API key with all scopes

	// Starting, if set, makes /readyz fail for as long as it returns an error. Requests are served meanwhile.
	Starting func() error

	SQS     *SQSConfig // nil disables the Amazon SQS API
	SQSKeys *SQSKeys   // nil if API keys have no AWS credentials

	MaxPayloadBytes int64          // 0 for defaultMaxPayloadBytes
	MaxConnections  int            // 0 for no limit
	Memory          *budget.Memory // the memory budget of the process, or nil for no limit

	// SpareConnections is the number of connections beyond MaxConnections for health checks, and for clients
	// that have yet to present an API key. There are at least [conns.SpareConnections].
	SpareConnections int
	TrustedProxies   *Proxies // nil ignores X-Forwarded-For

	Logger    *slog.Logger         // nil disables logging
	AccessLog bool                 // logs one line for each request
	Metrics   *prometheus.Registry // nil for a registry of the server's own
	Nameless  bool                 // hides the names of spools, queues and channels in the metrics
	Tracer    trace.Tracer         // nil disables tracing
	Version   string               // reported by /healthz
	Profiler  http.Handler         // serves /debug/pprof/ to admin keys; nil disables profiling

	// HideLeader omits the Spooler-Leader header from responses, so that clients do not switch from their
	// current node to the leader.
	HideLeader bool
}

// Server serves the public API. It is an [http.Handler].
type Server struct {
	broker                        Broker
	starting                      func() error // may be nil
	hideLeader                    bool
	cluster                       Cluster
	channels                      Channels
	keys                          *apikey.Store
	anyKey                        bool
	sqs                           *sqsAPI // nil if the SQS API is disabled
	maxPayloadBytes               int64
	logger                        *slog.Logger
	accessLog                     bool
	registry                      *prometheus.Registry
	metrics                       *requestMetrics
	openMetrics, fullMetrics      metricsPages
	tracer                        trace.Tracer
	profiler                      http.Handler
	clients                       *conns.Clients
	proxies                       *Proxies
	bodies, items, responses      *budget.Pool
	memory                        *budget.Memory
	assuredBodyBytes              int64 // a longer body is read only if enough memory is free
	maxBatchBytes                 int64 // limits the body of a batch request
	maxDeliveredBytes             int64 // limits the payloads of a batch response
	version                       string
	bodyTimeout, admissionTimeout time.Duration

	echo     *echo.Echo
	allow    map[string]string // the Allow header for each route's path
	requests sync.Pool

	deadlines deadlines

	rejectedAudits logCounter
	connectionLog  *log.Logger

	requestPrefix string
	requestCount  atomic.Uint64

	draining context.Context // ends when the server shuts down
	drain    context.CancelCauseFunc
}

// errDraining is the cause with which a shutdown ends the contexts of requests.
var errDraining = errors.New("the server is shutting down")

// New returns a server, or an error if the configuration is invalid.
func New(config Config) (*Server, error) {
	s := &Server{
		broker:           config.Broker,
		starting:         config.Starting,
		hideLeader:       config.HideLeader,
		cluster:          config.Cluster,
		channels:         config.Channels,
		keys:             apikey.NewStore(config.Broker, config.Keys, config.SQSKeys),
		anyKey:           config.AnyKey,
		maxPayloadBytes:  config.MaxPayloadBytes,
		logger:           config.Logger,
		accessLog:        config.AccessLog && config.Logger != nil,
		registry:         config.Metrics,
		tracer:           config.Tracer,
		profiler:         config.Profiler,
		proxies:          config.TrustedProxies,
		version:          config.Version,
		bodyTimeout:      bodyTimeout,
		admissionTimeout: admissionTimeout,
	}
	switch {
	case s.broker == nil:
		return nil, errors.New("a broker is required")
	case config.Keys == nil && !s.anyKey:
		return nil, errors.New("API keys are required unless AnyKey is set")
	case s.maxPayloadBytes < 0 || s.maxPayloadBytes > fsm.MaxPayloadBytes:
		return nil, fmt.Errorf("the maximum payload size must be from 1 to %d bytes", fsm.MaxPayloadBytes)
	}
	if s.maxPayloadBytes == 0 {
		s.maxPayloadBytes = defaultMaxPayloadBytes
	}
	if s.logger == nil {
		s.logger = slog.New(slog.DiscardHandler)
	}
	s.connectionLog = log.New(&connectionLog{logger: s.logger}, "", 0)
	if s.registry == nil {
		s.registry = prometheus.NewRegistry()
	}
	s.bodies, s.responses = budget.NewPool(config.Memory.Limit()/bodiesDivisor), budget.NewPool(config.Memory.Limit()/responsesDivisor)
	s.items = budget.NewPool(config.Memory.Limit() / itemsDivisor)
	s.memory = config.Memory
	s.assuredBodyBytes, s.maxBatchBytes = batchLimits(s.memory, s.maxPayloadBytes)
	s.maxDeliveredBytes = config.Memory.Share(deliveredDivisor, maxDeliveredBytes)
	var err error
	if s.metrics, err = newRequestMetrics(s.registry); err != nil {
		return nil, err
	}
	if err := s.registry.Register(s.keyExpiryMetric()); err != nil {
		return nil, err
	}
	s.openMetrics, s.fullMetrics = newMetricsPages(withoutCustomers(s.registry)), newMetricsPages(s.registry)
	if config.Nameless {
		s.openMetrics = newMetricsPages(withoutNames(s.registry))
		s.fullMetrics = s.openMetrics
	}
	var id [4]byte
	_, _ = rand.Read(id[:]) // It never fails.
	s.requestPrefix = hex.EncodeToString(id[:]) + "-"
	s.requests.New = func() any { return new(request) }
	if config.SQS != nil {
		if err := s.enableSQS(config.SQS); err != nil {
			return nil, err
		}
	}
	s.draining, s.drain = context.WithCancelCause(context.Background())
	s.clients, err = conns.NewClients(conns.Config{
		HeaderTimeout:  readHeaderTimeout,
		MaxConnections: config.MaxConnections,
		Spare:          config.SpareConnections,
		Memory:         s.memory,
		Metrics:        s.registry,
	})
	if err != nil {
		return nil, err
	}
	s.memory.CountClients(func() int64 { return s.clients.Bytes() + s.bodies.Held() + s.items.Held() + s.responses.Held() })
	s.register()
	return s, nil
}

// ServeHTTP serves one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The router prefers RawPath to Path, but a RawPath with needlessly escaped characters would match no
	// route. Clear RawPath, unless it contains an escaped slash, which must not act as a separator.
	if raw := r.URL.RawPath; raw != "" && !strings.Contains(strings.ToLower(raw), "%2f") {
		u := *r.URL
		u.RawPath = ""
		copied := *r
		copied.URL = &u
		r = &copied
	}
	s.echo.ServeHTTP(w, r)
}

// Listener wraps l, so that its connections count against the limits. The server must come from HTTPServer or TLSServer.
func (s *Server) Listener(l net.Listener, server *http.Server) net.Listener {
	return s.clients.Listener(l, server.TLSConfig != nil)
}

// ConnectionBytes returns the estimate for the memory of a client's connection. Its requests are counted apart from it.
func ConnectionBytes(encrypted bool) budget.Size {
	if encrypted {
		return conns.EncryptedConnectionBytes
	}
	return conns.ConnectionBytes
}

// Counted returns a handler whose requests count against the memory budget. A program that replaces the Handler of
// HTTPServer or TLSServer wraps its own in this, once.
func (s *Server) Counted(h http.Handler) http.Handler { return s.clients.Counted(h) }

// HTTPServer returns an [http.Server] that is configured for the API. The server limits headers and idle
// connections. It has no read timeout, because a read timeout would end long polls. Calling its Shutdown
// method ends the long polls that are waiting.
func (s *Server) HTTPServer() *http.Server {
	h := &http.Server{
		Handler:           s.Counted(s),
		MaxHeaderBytes:    maxHeaderBytes,
		ReadHeaderTimeout: readHeaderTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		ConnState:         conns.ConnState,
		ConnContext:       conns.ConnContext,
		BaseContext:       func(net.Listener) context.Context { return s.draining },
		ErrorLog:          s.connectionLog,
	}
	h.RegisterOnShutdown(func() { s.drain(errDraining) })
	return h
}

// maxStreams limits the concurrent requests on one HTTP/2 connection. Each waiting long poll
// counts as one.
const maxStreams = 1000

// maxFrameBytes limits an HTTP/2 frame. A connection keeps a buffer for the longest frame that it has announced.
const maxFrameBytes = 16 << 10

// TLSServer is like HTTPServer, for use with ServeTLS. It supports HTTP/2, HTTP/1.1 and
// HTTP/1.0.
func (s *Server) TLSServer(config *tls.Config) *http.Server {
	h := s.HTTPServer()
	h.TLSConfig = config.Clone()
	h.TLSConfig.NextProtos = []string{"h2", "http/1.1", "http/1.0"} // net/http would omit HTTP/1.0.
	h.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams: maxStreams, MaxReadFrameSize: maxFrameBytes,
		MaxReceiveBufferPerConnection: conns.ConnectionWindow, MaxReceiveBufferPerStream: conns.StreamWindow,
	}
	return h
}
