package server

import (
	"context"
	"io"
	"log/slog"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/cli"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/httpapi/faults"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// Config is the configuration of the serve command.
type Config struct{ settings.Config }

// Commands returns the commands that run nodes, and the helper commands for the container image.
func Commands() []*cobra.Command {
	return []*cobra.Command{devCommand(), serveCommand(), healthcheckCommand(), holdCommand(), idleCommand()}
}

func serveCommand() *cobra.Command {
	var config Config
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run one node of a cluster",
		Long: `Run one node of a cluster.

Each setting can be a flag (--node-id), an environment variable (SPOOLRAFT_NODE_ID) or a
key in the --config file (node-id: n1), in that order of precedence. Logs are written to
standard error as JSON.

A node whose --peer or --gossip is not on loopback starts only with --peer-tls and
--gossip-keys, or with --trusted-network. spoolraft cluster prepare writes such settings.

SIGTERM and SIGINT start a graceful shutdown: the node transfers leadership, stops
accepting requests, ends long polls, finishes running channel deliveries and closes its
log. A second signal exits immediately, which also loses no acknowledged data. Key and
certificate files are reloaded within seconds of a change, or on SIGHUP.

A node stays within --memory. While a node is full, the cluster rejects sends to its
largest queues, but continues to serve other queues, receives and acknowledgements.

If OTEL_EXPORTER_OTLP_ENDPOINT is set to a URL, traces are exported over OTLP/HTTP.
OTEL_TRACES_SAMPLER configures sampling.`,
		Example: `  spoolraft serve --node-id n1 --data /var/lib/spoolraft --keys /etc/spoolraft/keys \
    --peer-tls /etc/spoolraft --gossip-keys /etc/spoolraft/gossip.keys \
    --join n1.internal:7946,n2.internal:7946,n3.internal:7946 --expect 3
  spoolraft serve --config /etc/spoolraft/config.yaml`,
		Args: cobra.NoArgs,
	}
	config.AddFlags(c.Flags())
	c.RunE = func(c *cobra.Command, _ []string) error {
		if err := config.Resolve(c.Flags()); err != nil {
			return err
		}
		relaxTimers()
		return serve(c.Context(), config, c.ErrOrStderr())
	}
	return c
}

// gcPercent is the default for GOGC. Go's default of 100 uses more memory and was no faster.
const gcPercent = 75

func serve(ctx context.Context, config Config, stderr io.Writer) error {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	ctx, cancel := untilSignal(ctx)
	defer cancel()
	reload := hangups()
	api := httpapi.Config{
		AnyKey:          config.InsecureAnyKey,
		MaxPayloadBytes: int64(config.MaxPayload),
		SQS:             sqsAPI(config.SQS),
		TrustedProxies:  config.Proxies,
		AccessLog:       config.AccessLog,
		Nameless:        !config.MetricsNames,
		Version:         cli.Version,
	}
	logger := slog.New(slog.NewJSONHandler(stderr, &slog.HandlerOptions{Level: config.LogLevel})).With("node", config.NodeID)
	gossipListen, unresolved := config.gossipAddress(thisMachine)
	if err := config.checkPorts(gossipListen); err != nil {
		return err
	}
	queues, err := readQueues(config.Queues, logger)
	if err != nil {
		return err
	}
	secrets, err := config.openSecrets()
	if err != nil {
		return settings.Errorf("%v", err)
	}
	limit := budget.Find(config.Memory)
	api.MaxConnections, api.SpareConnections = connectionLimits(config.MaxConnections, limit.Size, config.Security.TLS != "")
	api.Keys, api.SQSKeys = secrets.keys, secrets.sqs
	apiListeners, err := config.listen(secrets)
	if err != nil {
		return exit.Failure{Err: err}
	}
	if most := api.MaxConnections; most < config.MaxConnections {
		logger.Info("lowered the connection limit below --max-connections to fit the memory budget or the open file limit", "connections", most)
	}
	if config.UnusedData != "" {
		logger.Warn("the data directory in the configuration file is not used, because a flag or a variable names another one", "unused", config.UnusedData, "used", config.Data)
	}
	for _, name := range config.Misspelt {
		logger.Warn("ignored an environment variable that is not a known setting", "name", name)
	}
	for _, name := range config.Emptied {
		logger.Warn("a security setting is empty, which turns that protection off; is a shell variable unset?", "name", name)
	}
	for _, warning := range secrets.warnings {
		logger.Warn(warning)
	}
	if config.InsecureAnyKey {
		logger.Warn("authentication is off: any key has full access; use this for local development only")
	}
	if config.Pprof {
		api.Profiler = startProfiler()
	}
	var injector *faults.Injector
	if config.Faults {
		logger.Warn("fault injection is on: any admin key can make requests to this node fail; use this for testing only")
		injector = faults.New(logger)
		injector.SQSAccount, injector.SQSNoRetryDedup = config.SQS.Account, !config.SQS.RetryDedup
		injector.KeepIn(config.Data)
		api.HideLeader = true // A client that learned the leader's address would send its requests there, and so bypass this node's fault rules.
	}
	logger.Info("memory budget set", "limit", limit.Size, "from", limit.From)
	member := config.cluster(secrets, logger)
	member.Gossip.Listen = gossipListen
	backup := loadLastBackup(config.Data, logger)
	files := newFileStatus(config.NodeID, secrets, backup)
	member.Memory, member.Note = budget.Start(limit), files.note
	n, err := startNode(ctx, nodeConfig{cluster: member, api: api, injector: injector, backup: backup, queues: queues, egress: config.Egress, further: files.collectors()}, apiListeners...)
	if err != nil {
		return exitError(err)
	}
	go secrets.watch(ctx, reload, logger, func() { files.update(n.cluster.Notes()) })
	peer, gossip := n.cluster.Ports()
	addresses := []any{"api", apiListeners.urls(false), "peer", peer, "gossip", gossip}
	for _, url := range apiListeners.urls(true) {
		addresses = append(addresses, "sqs", url)
	}
	logger.Info("listening", addresses...)
	if hasName(gossip) { // A private or isolated node has replaced the name.
		logger.Warn("gossip listens on all interfaces, and not only on the host in --gossip: to listen on one address, give --gossip the IP address at which the other nodes reach this one",
			"gossip", gossip, "reason", unresolved)
	}
	failed := n.wait(ctx)
	if failed == nil {
		logger.Info("stopping")
	}
	left := n.stop()
	switch {
	case failed != nil:
		return exitError(failed)
	case left != nil:
		return exit.Failure{Err: left}
	}
	logger.Info("stopped")
	return nil
}

func (c *Config) cluster(secrets *secrets, logger *slog.Logger) cluster.Config {
	config := cluster.Config{
		NodeID:        c.NodeID,
		DataDir:       c.Data,
		PeerListen:    c.Peer,
		Private:       c.Private,
		Advertise:     c.Advertise,
		Gossip:        discovery.GossipConfig{Listen: c.Gossip, Join: c.Join},
		Expect:        c.Expect,
		LogStore:      c.LogStore,
		Quotas:        c.Quotas,
		Clock:         testClock(),
		SnapshotBytes: testBytes(snapshotBytes),
		SegmentBytes:  int(testBytes(segmentBytes)),
		ScrubRate:     int64(c.ScrubRate),
		Logger:        logger,
	}
	config.ManualBootstrap, config.ManualUpgrade = c.Bootstrap == "manual", c.Upgrade == "manual"
	if c.ScrubRate == 0 {
		config.ScrubRate = -1
	}
	if secrets.peers != nil {
		config.Credentials = secrets.peers
	}
	if secrets.gossip != nil {
		config.Gossip.Keys = secrets.gossip.keys
	}
	return config
}
