package httpapi

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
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

	"github.com/spoolraft/spoolraft/budget"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/sigv4"
	"github.com/spoolraft/spoolraft/httpapi/plain"
)

// DefaultMaxPayloadBytes is the largest payload unless configured otherwise.
const DefaultMaxPayloadBytes = 1 << 20

// Limits of a connection.
const (
	maxHeaderBytes    = 64 << 10
	readHeaderTimeout = 10 * time.Second
	bodyTimeout       = 30 * time.Second
	idleTimeout       = 2 * time.Minute
	// writeTimeout runs from the end of the headers, so that it covers a body,
	// the longest wait, what the Broker may take, and the answer.
	writeTimeout = bodyTimeout + maxWaitSeconds*time.Second + callTimeout + 30*time.Second
	// closingTimeout is how long a shutdown leaves to clients that are reading the
	// answers of parked calls.
	closingTimeout = 5 * time.Second
)

// Config is what a [Server] is made of.
type Config struct {
	Broker   Broker
	Cluster  Cluster  // nil: there are no calls about it
	Channels Channels // nil: there are none
	Keys     *Keys    // nil only with AnyKey
	AnyKey   bool     // every bearer key has every scope

	SQS     *SQSConfig // nil: the Amazon SQS API is off
	SQSKeys *SQSKeys   // nil: API keys have no AWS credentials

	MaxPayloadBytes int64          // 0: DefaultMaxPayloadBytes
	MaxConnections  int            // 0: no bound
	Memory          *budget.Memory // what the process may use; nil: no limit

	Logger    *slog.Logger         // nil: log nothing
	AccessLog bool                 // a line a request
	Metrics   *prometheus.Registry // nil: one of its own
	Nameless  bool                 // whoever asks for the metrics learns no names of spools, queues and channels
	Tracer    trace.Tracer         // nil: no call is traced
	Version   string               // for /healthz
	Profiler  http.Handler         // serves /debug/pprof/ to admin keys; nil: profiling is off

	// HideLeader omits the leader header from responses, so that clients stay at their node.
	HideLeader bool
}

// Server answers the public API. It is an [http.Handler].
type Server struct {
	broker                          Broker
	delivery                        DeliveryBroker
	leader                          LeaderBroker // nil: responses have no leader header
	cluster                         Cluster
	channels                        Channels
	keys                            *apikey.Store
	anyKey                          bool
	sqs                             *sqsAPI // nil: it is off
	maxPayloadBytes                 int64
	logger                          *slog.Logger
	accessLog                       bool
	registry                        *prometheus.Registry
	metrics                         *requestMetrics
	metricsPlain, metricsCompressed *metricsPage
	tracer                          trace.Tracer
	profiler                        http.Handler
	clients                         *plain.Clients
	bodies, answers                 *budget.Pool
	maxDeliveredBytes               int64 // payloads of one answer, beyond one message
	version                         string
	bodyTimeout                     time.Duration
	parkAfter                       time.Duration

	echo  *echo.Echo
	allow map[string]string // by path of a route
	calls sync.Pool

	deadlines deadlines

	ignoredKeyWarned atomic.Pointer[time.Time] // when Idempotency-Key was last logged

	requestPrefix string
	requestCount  atomic.Uint64

	draining context.Context // over once the server shuts down
	drain    context.CancelCauseFunc
}

// errDraining is why a request's context ends at shutdown.
var errDraining = errors.New("the server is shutting down")

// New returns a server, or what is wrong with the configuration.
func New(config Config) (*Server, error) {
	s := &Server{
		broker:          config.Broker,
		delivery:        deliveryBrokerOf(config.Broker),
		cluster:         config.Cluster,
		channels:        config.Channels,
		keys:            apikey.NewStore(config.Broker, config.Keys, config.SQSKeys),
		anyKey:          config.AnyKey,
		maxPayloadBytes: config.MaxPayloadBytes,
		logger:          config.Logger,
		accessLog:       config.AccessLog && config.Logger != nil,
		registry:        config.Metrics,
		tracer:          config.Tracer,
		profiler:        config.Profiler,
		version:         config.Version,
		bodyTimeout:     bodyTimeout,
		parkAfter:       parkAfter,
	}
	switch {
	case s.broker == nil:
		return nil, errors.New("a broker is required")
	case config.Keys == nil && !s.anyKey:
		return nil, errors.New("API keys are required unless AnyKey is set")
	case s.maxPayloadBytes < 0 || s.maxPayloadBytes > fsm.MaxPayloadBytes:
		return nil, fmt.Errorf("the maximum payload size must be from 1 to %d bytes", fsm.MaxPayloadBytes)
	}
	if !config.HideLeader {
		s.leader, _ = s.broker.(LeaderBroker)
	}
	if s.maxPayloadBytes == 0 {
		s.maxPayloadBytes = DefaultMaxPayloadBytes
	}
	if s.logger == nil {
		s.logger = slog.New(slog.DiscardHandler)
	}
	if s.registry == nil {
		s.registry = prometheus.NewRegistry()
	}
	s.bodies, s.answers = budget.NewPool(config.Memory.Limit()/bodiesPart), budget.NewPool(config.Memory.Limit()/answersPart)
	s.maxDeliveredBytes = config.Memory.Share(deliveredPart, maxDeliveredBytes)
	var err error
	if s.metrics, err = newRequestMetrics(s.registry); err != nil {
		return nil, err
	}
	var shown prometheus.Gatherer = s.registry
	if config.Nameless {
		shown = withoutNames(shown)
	}
	s.metricsPlain, s.metricsCompressed = newMetricsPage(shown, "identity"), newMetricsPage(shown, "gzip")
	var id [4]byte
	_, _ = rand.Read(id[:]) // never fails
	s.requestPrefix = hex.EncodeToString(id[:]) + "-"
	s.calls.New = func() any { return new(call) }
	if config.SQS != nil {
		if err := s.enableSQS(config.SQS); err != nil {
			return nil, err
		}
	}
	s.draining, s.drain = context.WithCancelCause(context.Background())
	s.clients, err = plain.NewClients(plain.Config{
		Times:          plain.Times{Header: readHeaderTimeout, Idle: idleTimeout, Write: writeTimeout, Closing: closingTimeout, LastCalls: callTimeout},
		MaxConnections: config.MaxConnections,
		Headers:        append([]string{headerDelay, headerDedupString, headerDedupHash, headerLease, headerHandle, headerQueue, headerAttributes, headerGroup, headerReason}, sigv4.Headers...),
		Logger:         s.logger,
		Metrics:        s.registry,
		Draining:       s.draining,
		Drain:          func() { s.drain(errDraining) },
	})
	if err != nil {
		return nil, err
	}
	s.register()
	return s, nil
}

// ServeHTTP answers one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The router looks at the escaped path where there is one. Escapes that stand
	// for themselves must not hide a route; an escaped slash must not make one.
	if raw := r.URL.RawPath; raw != "" && !strings.Contains(strings.ToLower(raw), "%2f") {
		u := *r.URL
		u.RawPath = ""
		copied := *r
		copied.URL = &u
		r = &copied
	}
	s.echo.ServeHTTP(w, r)
}

// Listener returns l for server, which is one of HTTPServer's or TLSServer's: plain requests
// are answered by its Handler without it.
func (s *Server) Listener(l net.Listener, server *http.Server) net.Listener {
	return s.clients.Listener(l, server)
}

// HTTPServer returns an [http.Server] that suits the API: limits on headers and
// idle connections, and none on a request's whole time, since receives wait.
// Its Shutdown ends waiting receives.
func (s *Server) HTTPServer() *http.Server {
	h := &http.Server{
		Handler:           s,
		MaxHeaderBytes:    maxHeaderBytes,
		ReadHeaderTimeout: readHeaderTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		ConnState:         plain.ConnState,
		ConnContext:       plain.ConnContext,
		BaseContext:       func(net.Listener) context.Context { return s.draining },
		ErrorLog:          slog.NewLogLogger(s.logger.Handler(), slog.LevelWarn),
	}
	h.RegisterOnShutdown(func() { s.drain(errDraining) })
	return h
}

// maxStreams is how many calls a client may have under way on one connection of
// HTTP/2. Waiting receives take one each.
const maxStreams = 1000

// TLSServer returns an [http.Server] as HTTPServer does, whose ServeTLS answers
// HTTP/2, HTTP/1.1 and HTTP/1.0.
func (s *Server) TLSServer(config *tls.Config) *http.Server {
	h := s.HTTPServer()
	h.TLSConfig = config.Clone()
	h.TLSConfig.NextProtos = []string{"h2", "http/1.1", "http/1.0"} // net/http leaves out the last
	h.HTTP2 = &http.HTTP2Config{MaxConcurrentStreams: maxStreams}
	return h
}
