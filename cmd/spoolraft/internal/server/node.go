package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/channel/kafka"
	"github.com/spoolraft/spoolraft/channel/redis"
	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/httpapi/console"
	"github.com/spoolraft/spoolraft/httpapi/faults"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
)

const (
	// The shutdown timeouts below and those of [lameDuck] add up to 32 s. A running channel delivery can extend the shutdown
	// by the delivery's timeout, so the files in deploy/ give a node 90 s to stop. Docker's default is only
	// 10 s, but resignTimeout is shorter, so the node transfers leadership before Docker kills it.
	resignTimeout = 4 * time.Second
	// drainTimeout limits how long the shutdown waits for requests in flight. It does not apply to deliveries
	// to a channel (a deduplicating request pipeline).
	drainTimeout = 10 * time.Second
	// responseTimeout is how long the shutdown waits after the last channel deliveries have ended, so that
	// their responses and Kafka commits can be sent.
	responseTimeout = 2 * time.Second
	// leaveTimeout bounds the closing of the log.
	leaveTimeout = 10 * time.Second
)

// node is one member of the cluster with its HTTP server.
type node struct {
	cluster  *cluster.Node
	files    *declarer
	channels *host.Host
	http     []*http.Server
	lameDuck lameDuck
	traces   *sdktrace.TracerProvider // nil if tracing is off
	broken   chan error               // receives the error of an HTTP server that stopped unexpectedly
	logger   *slog.Logger

	stopSchedules context.CancelFunc
}

// nodeConfig holds everything that startNode needs.
type nodeConfig struct {
	cluster  cluster.Config
	api      httpapi.Config
	injector *faults.Injector       // nil if fault injection is off
	backup   *lastBackup            // nil for a development node
	further  []prometheus.Collector // metrics in addition to the node's own
	egress   host.Egress            // the servers that channels may connect to
	dev      bool                   // whether this is a development node
	queues   []queuefile.File
	trial    bool // whether this is the only node of a development cluster

	// These loggers get what concerns the users' programs, and their queue files. They default to the cluster's logger.
	programLog, fileLog *slog.Logger
}

// startNode starts a cluster member that serves the given listeners. It takes ownership of the listeners,
// and closes them if it fails.
func startNode(ctx context.Context, all nodeConfig, at ...apiListener) (*node, error) {
	config, api := all.cluster, all.api
	config.Version, config.API = api.Version, at[0].Addr().String()
	programLog := cmp.Or(all.programLog, config.Logger)
	fileLog := cmp.Or(all.fileLog, config.Logger)
	var traces *sdktrace.TracerProvider
	if !storage.IsIsolated(config.DataDir) {
		traces = startTraces(ctx, config.NodeID, config.Version, programLog)
	}
	config.Tracer, api.Tracer = tracerOf(traces), tracerOf(traces)
	refused := newRefusedReport(config.NodeID)
	config.Note = refused.addTo(config.Note)
	member, err := cluster.Start(ctx, config)
	if err != nil {
		stopTraces(traces)
		apiListeners(at).close()
		return nil, fmt.Errorf("the node could not start: %w", err)
	}
	n := &node{cluster: member, traces: traces, broken: make(chan error, len(at)), logger: config.Logger}
	n.files = &declarer{member: member, name: config.NodeID, peers: member.PeerNames, files: all.queues, refused: refused, logger: fileLog}
	n.channels = host.Start(host.Config{
		Node: member, Stores: map[string]channel.OpenStore{channel.BackendRedis: redis.Open}, Kafka: kafka.Within(config.Memory), Name: config.NodeID,
		InMemory: all.trial, Egress: all.egress, Open: all.dev, Isolated: member.Isolated(), Logger: programLog, Tracer: config.Tracer,
	})
	schedules := schedule.NewRunner(member, programLog)
	var scheduling context.Context
	scheduling, n.stopSchedules = context.WithCancel(context.Background())
	go schedules.Run(scheduling)
	api.Broker, api.Cluster, api.Channels = member, administration{member, n.channels, all.backup}, n.channels
	api.Logger, api.Memory = programLog, config.Memory
	api.Starting = n.files.ready
	handler, err := newAPI(api, slices.Concat(member.Collectors(), n.channels.Collectors(), schedules.Collectors(), refused.collectors(), all.further))
	if err == nil {
		err = n.files.start(scheduling)
	}
	if err == nil {
		err = apiListeners(at).open()
	}
	if err != nil {
		apiListeners(at).close()
		return nil, errors.Join(fmt.Errorf("the API could not start: %w", err), n.leave(ctx))
	}
	front, sqs := http.Handler(handler), handler.SQSHandler()
	if all.injector != nil {
		var ports []*faults.Port
		for i, d := range at {
			port := faults.NewPort(d.Listener)
			ports, at[i].Listener = append(ports, port), port
		}
		front, sqs = all.injector.Wrap(front, ports...), all.injector.WrapSQS(sqs, ports...)
	}
	front = console.In(front)
	if api.AnyKey {
		front = localHosts(front)
	}
	for _, d := range at {
		server := d.server(handler, front)
		if d.sqs {
			server.Handler = handler.Counted(sqs)
		}
		n.lameDuck.watch(server)
		d.Listener = n.lameDuck.listener(d.Listener)
		n.http = append(n.http, server)
		go func() { n.broken <- d.serve(server, handler) }()
	}
	return n, nil
}

func newAPI(api httpapi.Config, ours []prometheus.Collector) (_ *httpapi.Server, err error) {
	if api.Metrics, err = registry(ours); err != nil {
		return nil, err
	}
	return httpapi.New(api)
}

func registry(ours []prometheus.Collector) (*prometheus.Registry, error) {
	r := prometheus.NewRegistry()
	for _, c := range append(ours, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})) {
		if err := r.Register(c); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// ready returns nil if the node serves, and its queue files have been tried.
func (n *node) ready() error { return cmp.Or(n.cluster.Ready(), n.files.ready()) }

// wait returns nil when ctx ends, or an error when the node can no longer run.
func (n *node) wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case err := <-n.cluster.Failed():
		if errors.Is(err, storage.ErrRemoved) {
			return err
		}
		return fmt.Errorf("this node cannot continue: %w", err)
	case err := <-n.broken:
		return fmt.Errorf("the API stopped: %w", err)
	}
}

// stop shuts the node down gracefully. It transfers leadership before it closes the API, so
// that no request is cut off.
func (n *node) stop() error {
	resigning, resigned := context.WithTimeout(context.Background(), resignTimeout)
	n.cluster.Resign(resigning)
	resigned()
	if n.channels.Any() { // The clients of queues retry, so they do not justify a slower shutdown.
		n.lameDuck.run()
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer time.AfterFunc(drainTimeout, func() {
		// Before closing the servers, wait until the channels (processing pipelines) have finished their running
		// deliveries. An interrupted delivery would be repeated, although one of its steps, such as an HTTP
		// request, may already have succeeded.
		if n.channels.Drain() {
			time.Sleep(responseTimeout)
		}
		cancel()
	}).Stop()
	if err := shutdown(ctx, n.http); err != nil {
		n.logger.Warn("requests were still in flight when the API closed", "error", err)
		for _, s := range n.http {
			s.Close()
		}
	}
	return n.leave(ctx)
}

// leave closes the channels and then the cluster node. The channels close first, because they need the
// cluster to record the outcome of the deduplication keys that they have claimed. The "draining" context
// limits how long the channels may take to close.
func (n *node) leave(draining context.Context) error {
	n.stopSchedules()
	n.channels.Close(draining)
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	err := n.cluster.Shutdown(ctx)
	stopTraces(n.traces)
	if err != nil {
		return fmt.Errorf("the node did not close cleanly; its data is safe: %w", err)
	}
	return nil
}

// exitError wraps a node's error so that the command exits with the right code.
func exitError(err error) error {
	if errors.Is(err, storage.ErrRemoved) {
		return removal{err}
	}
	return exit.Failure{Err: err}
}

// removal is the error of a node that is no longer a member of its cluster.
type removal struct{ err error }

func (r removal) Error() string { return r.err.Error() }
func (r removal) Unwrap() error { return r.err }

// ExitCode returns a dedicated code, so that a supervisor can avoid restarting the node.
func (removal) ExitCode() int { return exit.Removed }

// listen opens a TCP listener. Its errors name the flag that sets the address.
func listen(address, flag string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, listenError(address, flag, err)
	}
	return l, nil
}

func listenError(address, flag string, err error) error {
	if errors.Is(err, addressInUse) {
		return fmt.Errorf("%s is in use: stop the process that listens there, or choose another address with --%s", address, flag)
	}
	return fmt.Errorf("cannot listen on %s (--%s): %w", address, flag, reason(err))
}

// reason returns the innermost error of a failed listen.
func reason(err error) error {
	var number syscall.Errno
	var dns *net.DNSError
	switch {
	case errors.As(err, &number):
		return number
	case errors.As(err, &dns):
		return errors.New(dns.Err)
	default:
		return err
	}
}
