package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/cli"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/httpapi/faults"
	"github.com/spoolraft/spoolraft/internal/budget"
)

const (
	// maxDevNodes is the size of the largest development cluster.
	maxDevNodes = 7
	// readyTimeout bounds how long the nodes may take to find a leader.
	readyTimeout = 15 * time.Second
	readyPoll    = 10 * time.Millisecond
)

type devConfig struct {
	listen string
	nodes  int
	data   string
	faults bool
	queues string
	sqs    settings.SQS

	// fixture is set by SPOOLRAFT_DEV_FIXTURE=1, with which the clients' test fixtures start this process.
	// The cluster then prints only its first address, and stops when its standard input closes.
	fixture bool
}

func devCommand() *cobra.Command {
	var config devConfig
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a local development cluster in one process",
		Long: `Run a local development cluster in one process: a single node, or several real nodes on
consecutive ports. It accepts any API key, so keep it on the loopback interface. Data is
temporary unless --data is set. Warnings about your program's requests, queue files,
channels and schedules are printed to standard error.

--faults enables fault injection (see spoolraft faults). All nodes share the fault rules,
and --data keeps them across restarts.

If OTEL_EXPORTER_OTLP_ENDPOINT is set to a URL, traces are exported there.`,
		Example: `  spoolraft dev
  spoolraft dev --nodes 3
  spoolraft dev --faults
  spoolraft dev --sqs 127.0.0.1:9324
  spoolraft dev --listen 127.0.0.1:9000 --data ./data`,
		Args: cobra.NoArgs,
	}
	f := c.Flags()
	f.StringVar(&config.listen, "listen", "127.0.0.1:8080", "listen `address` of the API; additional nodes use the following ports")
	f.IntVar(&config.nodes, "nodes", 1, "number of nodes: 1, 3, 5 or 7")
	f.StringVar(&config.data, "data", "", "keep the data in this directory (default: a temporary one, removed on exit)")
	f.BoolVar(&config.faults, "faults", false, "enable fault injection for testing clients")
	f.StringVar(&config.queues, "queues", "", settings.QueuesUsage)
	config.sqs.AddFlags(f, "listen `address` of the Amazon SQS API, such as 127.0.0.1:9324; additional nodes use the following ports (default: off)")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if err := config.check(); err != nil {
			return err
		}
		ctx, stop := context.WithCancel(c.Context())
		defer stop()
		if config.fixture = os.Getenv("SPOOLRAFT_DEV_FIXTURE") == "1"; config.fixture {
			signal.Ignore(syscall.SIGPIPE) // The data must be removed even if the reader of the output was killed.
			go func() {
				_, _ = io.Copy(io.Discard, c.InOrStdin())
				stop()
			}()
		}
		return runDev(ctx, config, c.OutOrStdout(), c.ErrOrStderr())
	}
	return c
}

func (c devConfig) check() error {
	if !settings.ValidListen(c.listen) {
		return settings.Errorf("--listen %q must be host:port or :port", c.listen)
	}
	if c.nodes < 1 || c.nodes > maxDevNodes || c.nodes%2 == 0 {
		return settings.Errorf("--nodes %d must be 1, 3, 5 or 7", c.nodes)
	}
	return c.sqs.Check()
}

func runDev(ctx context.Context, config devConfig, stdout, stderr io.Writer) (err error) {
	ctx, cancel := untilSignal(ctx, syscall.SIGHUP) // Closing the terminal sends SIGHUP.
	defer cancel()
	queues, err := readQueues(config.queues, slog.New(slog.NewTextHandler(stderr, nil)))
	if err != nil {
		return err
	}
	listeners, err := config.listenAll()
	if err != nil {
		return exit.Failure{Err: err}
	}
	data, remove, err := config.directory()
	if err != nil {
		closeAll(listeners)
		return exit.Failure{Err: err}
	}
	defer remove()
	logs := config.logs(stderr)
	var injector *faults.Injector
	if config.faults {
		injector = faults.New(logs.quiet)
		injector.SQSAccount, injector.SQSNoRetryDedup = config.sqs.Account, !config.sqs.RetryDedup
		if config.data != "" && injector.KeepIn(data) > 0 {
			fmt.Fprintln(stderr, "The fault rules of an earlier run still apply. To remove them, run: spoolraft faults clear")
		}
	}
	nodes, err := config.start(ctx, listeners, data, queues, logs, injector)
	if err == nil {
		err = awaitReady(ctx, nodes)
	}
	if stored := storedNodes(data); errors.Is(err, errNotReady) && stored > config.nodes {
		err = fmt.Errorf("%w. %s has the data of %d nodes, so start it with --nodes %[3]d", err, data, stored)
	}
	if err == nil && ctx.Err() == nil {
		io.WriteString(stdout, config.welcome(listeners))
		err = waitAny(ctx, nodes, stderr)
	}
	if err = errors.Join(err, stopAll(nodes)); err != nil {
		return exit.Failure{Err: err}
	}
	return nil
}

// devLogs are the loggers of a development cluster. It prints the warnings that concern the user's program and files.
// Its own workings, such as elections, print only errors.
type devLogs struct{ user, quiet *slog.Logger }

func (c devConfig) logs(stderr io.Writer) devLogs {
	from := func(level slog.Level) *slog.Logger {
		return slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: level}))
	}
	quiet := from(slog.LevelError)
	if c.fixture {
		return devLogs{user: quiet, quiet: quiet}
	}
	return devLogs{user: from(slog.LevelWarn), quiet: quiet}
}

// listenAll opens the ports of all nodes, so that a port in use is detected before any node
// starts. Each node's first listener serves the native API.
func (c devConfig) listenAll() ([]apiListeners, error) {
	all := make([]apiListeners, c.nodes)
	err := listenInRow(all, c.listen, "listen", false)
	if err == nil && c.sqs.Listen != "" {
		err = listenInRow(all, c.sqs.Listen, "sqs", true)
	}
	if err != nil {
		closeAll(all)
		return nil, err
	}
	return all, nil
}

// listenInRow adds one listener to each node, on consecutive ports that start at the port in address. If
// that port is 0, the operating system picks a free port for each node.
func listenInRow(all []apiListeners, address, flag string, sqs bool) error {
	host, portText, _ := net.SplitHostPort(address)
	first, _ := strconv.Atoi(portText)
	if first > 0 && first+len(all)-1 > 65_535 {
		return fmt.Errorf("%d consecutive ports do not fit above %d: choose a lower port with --%s", len(all), first, flag)
	}
	for i := range all {
		port := 0
		if first > 0 {
			port = first + i
		}
		l, err := listen(net.JoinHostPort(host, strconv.Itoa(port)), flag)
		if err != nil {
			return err
		}
		all[i] = append(all[i], apiListener{Listener: l, sqs: sqs})
	}
	return nil
}

func closeAll(all []apiListeners) {
	for _, ds := range all {
		ds.close()
	}
}

// directory returns the data directory, and a function that removes it if it is temporary.
func (c devConfig) directory() (data string, remove func(), err error) {
	if c.data != "" {
		return c.data, func() {}, nil
	}
	data, err = os.MkdirTemp("", "spoolraft-dev-")
	if err != nil {
		return "", nil, fmt.Errorf("cannot create a temporary directory: %w", err)
	}
	return data, func() { os.RemoveAll(data) }, nil
}

func devNodeID(index int) string { return "n" + strconv.Itoa(index+1) }

// storedNodes counts the nodes that have a directory in data.
func storedNodes(data string) (count int) {
	for ; count < maxDevNodes; count++ {
		if _, err := os.Stat(filepath.Join(data, devNodeID(count))); err != nil {
			break
		}
	}
	return count
}

// start starts one node for each set of listeners. If a node fails, the error is returned together with
// the nodes that are already running.
func (c devConfig) start(ctx context.Context, listeners []apiListeners, data string, queues []queuefile.File, logs devLogs, injector *faults.Injector) ([]*node, error) {
	limit := budget.Find(0)
	hub, memory := discovery.NewHub(), budget.Start(limit)
	sqs := sqsAPI(c.sqs)
	var nodes []*node
	for i, l := range listeners {
		id := devNodeID(i)
		fileLog := logs.quiet
		if i == 0 { // All nodes have the same files.
			fileLog = logs.user
		}
		n, err := startNode(ctx, nodeConfig{cluster: cluster.Config{
			NodeID:     id,
			DataDir:    filepath.Join(data, id),
			PeerListen: "127.0.0.1:0",
			Discovery:  hub.Service(),
			Expect:     len(listeners),
			Memory:     memory,
			Logger:     logs.quiet.With("node", id),
		}, api: httpapi.Config{AnyKey: true, SQS: sqs, Version: cli.Version, MaxConnections: connectionsAllowed(0, limit.Size, false) / len(listeners)}, injector: injector, queues: queues, dev: true,
			programLog: logs.user.With("node", id), fileLog: fileLog.With("node", id), trial: len(listeners) == 1}, l...)
		if err != nil {
			closeAll(listeners[i+1:])
			return nodes, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// awaitReady waits until every node is ready or ctx ends.
func awaitReady(ctx context.Context, nodes []*node) error {
	ctx, cancel := context.WithTimeoutCause(ctx, readyTimeout, errNotReady)
	defer cancel()
	poll := time.NewTicker(readyPoll)
	defer poll.Stop()
	for _, n := range nodes {
		for n.ready() != nil {
			select {
			case <-poll.C:
			case err := <-n.cluster.Failed():
				return fmt.Errorf("a node failed: %w", err)
			case <-ctx.Done():
				if context.Cause(ctx) == errNotReady {
					return fmt.Errorf("%w: %w", errNotReady, n.ready())
				}
				return nil
			}
		}
	}
	return nil
}

var errNotReady = errors.New("the nodes did not become ready")

// waitAny waits until a node fails, or returns nil when ctx ends. If a node is removed from the
// cluster, the others keep running.
func waitAny(ctx context.Context, nodes []*node, stderr io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type end struct {
		n   *node
		err error
	}
	ended := make(chan end, len(nodes))
	for _, n := range nodes {
		go func() { ended <- end{n, n.wait(ctx)} }()
	}
	for range nodes {
		e := <-ended
		if !errors.Is(e.err, storage.ErrRemoved) {
			return e.err
		}
		fmt.Fprintln(stderr, e.err)
		if err := e.n.stop(); err != nil {
			return err
		}
	}
	return nil
}

func stopAll(nodes []*node) error {
	ended := make(chan error, len(nodes))
	for _, n := range nodes {
		go func() { ended <- n.stop() }()
	}
	var err error
	for range nodes {
		err = errors.Join(err, <-ended)
	}
	return err
}

// welcome returns the startup message, with the nodes' addresses and example commands.
func (c devConfig) welcome(listeners []apiListeners) string {
	urls := make([]string, len(listeners))
	for i, l := range listeners {
		urls[i] = "http://" + reachable(l[0].Addr().String())
	}
	if c.fixture {
		return urls[0] + "\n"
	}
	var b strings.Builder
	where := "temporary data"
	if c.data != "" {
		where = "data in " + c.data
	}
	fmt.Fprintf(&b, "spoolraft is ready: %s, any key, %s. Press Ctrl-C to stop.\n\n", plural(len(urls), "node"), where)
	for _, url := range urls {
		fmt.Fprintf(&b, "  %s\n", url)
	}
	if strings.HasPrefix(c.listen, "127.0.0.1:") {
		b.WriteString("\nIn a container, add --listen :8080 to reach it through a published port.\n")
	}
	fmt.Fprintf(&b, `
In a browser: %[1]s/console/

To use the CLI or curl, run this in another terminal:

  export SPOOLER_API=%[1]s
  export SPOOLER_KEY=dev

Create a queue that remembers deduplication keys for an hour:

  curl -X PUT $SPOOLER_API/v1/spools/default/queues/orders -H "Authorization: Bearer $SPOOLER_KEY" -d '{"dedupWindowSeconds":3600}'

Send a message, then retry it%[3]s as if the response had been lost:

  curl -i $SPOOLER_API/v1/spools/default/queues/orders/send -H "Authorization: Bearer $SPOOLER_KEY" -H 'Spooler-Dedup-String: order-1' -d 'hello'
  curl -i %[2]s/v1/spools/default/queues/orders/send -H "Authorization: Bearer $SPOOLER_KEY" -H 'Spooler-Dedup-String: order-1' -d 'hello'

The first send returns 201 and the retry 200 with the same ID: the message is stored once.
`, urls[0], urls[len(urls)-1], map[bool]string{true: " at another node"}[len(urls) > 1])
	if c.sqs.Listen != "" {
		b.WriteString(sqsWelcome(listeners))
	}
	if c.faults {
		b.WriteString(faultsWelcome)
	}
	return b.String()
}

const faultsWelcome = `
WARNING: fault injection is on. To drop the responses of three in ten sends:

  spoolraft faults add drop --operation send --probability 0.3

To list and remove the fault rules:

  spoolraft faults list
  spoolraft faults clear
`

// reachable returns the address at which a local client can dial a listener.
func reachable(address string) string {
	host, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err == nil && ip != nil && ip.IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return address
}

func plural(n int, word string) string {
	if n == 1 {
		return "1 " + word
	}
	return strconv.Itoa(n) + " " + word + "s"
}
