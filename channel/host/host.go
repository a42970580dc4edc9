package host

import (
	"context"
	"crypto/rand"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
)

// laterTimeout limits how long a stopping node keeps retrying the requests that mark its channels'
// deduplication keys as processed or release them.
const laterTimeout = 2 * time.Second

// Node is the part of a cluster member that channels need.
type Node interface {
	channel.Proposer
	permit.Confirmer
	DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome
	AppliedIndex() uint64 // returns the index of the last log entry in this node's own state
	Read(ctx context.Context, q fsm.Query) (fsm.QueryResult, error)
	ReadStale(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) // reads this node's own state
	// Documents returns this node's copy of the documents (replicated configurations) of one kind. The
	// returned Go channel is closed when the documents or the cluster's members change.
	Documents(kind fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{})
	// Alone reports whether the cluster has no other member.
	Alone() bool
	ClusterID() string
}

// Config configures a [Host].
type Config struct {
	Node   Node
	Stores map[string]channel.OpenStore // the functions that open a key store (a store of deduplication keys), by backend; raft and memory are built in
	Kafka  channel.StartKafka
	Name   string // the node's name, which Kafka brokers see
	// InMemory makes channels keep their deduplication keys in memory by default, while the node is the
	// cluster's only member.
	InMemory bool
	Egress   Egress
	// Open relaxes the security rules for development. A channel's steps may then contain literal secrets, and
	// may call link-local addresses and the cluster itself.
	Open bool
	// Isolated keeps channels from connecting to Kafka, external key stores and the servers of http steps.
	Isolated bool
	Logger   *slog.Logger
	Tracer   trace.Tracer // nil disables tracing
}

// Host runs the channels of a node. It is safe for concurrent use.
type Host struct {
	config     Config
	env        channel.Env
	metrics    *metrics
	memory     *channel.MemoryStore
	replicated *connection
	inMemory   *connection

	refresher *refresher

	table atomic.Pointer[table]
	// Only the goroutine that loads the channels ([Host.run]) uses these maps. An invalid connector is stored
	// as nil.
	connectors      map[string]*channel.Connector
	connectorErrors map[string]error // why each invalid connector is so
	links           map[string]*link
	previousLinks   map[location]*link // links to the key stores that channels have switched away from, but still look up older keys in

	running gate // admits deliveries until [Host.Drain]

	ownCall sync.Once // ensures that a channel's call to its own cluster is logged only once

	wake   chan struct{} // signals that the state of a connection to a key store has changed
	stop   chan struct{}
	loop   sync.WaitGroup
	ending sync.WaitGroup  // tracks Kafka consumers (ingresses) and connections to key stores until they have stopped
	ctx    context.Context // canceling it cancels every delivery
	cancel context.CancelFunc

	later     sync.WaitGroup // tracks background work that continues after a delivery's response
	laterCtx  context.Context
	stopLater context.CancelFunc
}

// table is an immutable set of channels. The Go channel in its replaced field is closed when a newer table
// takes over.
type table struct {
	channels map[string]*hosted
	source   documents
	replaced chan struct{}
}

// Start begins to load the channels that are configured.
func Start(config Config) *Host {
	if config.Isolated {
		config.Stores = nil
	}
	h := &Host{config: config, links: make(map[string]*link), wake: make(chan struct{}, 1), stop: make(chan struct{}), memory: channel.NewMemoryStore(time.Now)}
	h.previousLinks = make(map[location]*link)
	h.metrics, h.refresher = newMetrics(h), newRefresher()
	h.replicated = &connection{store: channel.NewReplicatedStore(config.Node)}
	h.inMemory = &connection{store: h.memory}
	h.env = channel.Env{
		Now: time.Now, NewOwner: newOwner, HTTP: stepClient(&h.config), Append: channel.Append(config.Node), DoAll: config.Node.DoAll,
		Channel: h.called, Observe: h.observe, Tracer: config.Tracer, Memory: h.memory, Replicated: h.replicated.store,
		Later: func(run func(context.Context)) { h.later.Go(func() { run(h.laterCtx) }) },
		Read:  config.Node.Read, Refresh: h.refresh, Confirm: config.Node.ConfirmPermit,
	}
	h.table.Store(&table{replaced: make(chan struct{})})
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.laterCtx, h.stopLater = context.WithCancel(context.Background())
	h.loop.Go(h.run)
	h.loop.Go(h.logDegraded)
	h.later.Go(func() { h.runRefreshes(h.ctx) })
	return h
}

func newOwner() (o fsm.Owner) {
	_, _ = rand.Read(o[:]) // never fails
	return o
}

// run loads the channels. It loads them again when the stored configuration, the cluster's members or the
// state of a connection to a key store changes, and at the time that [Host.load] returns.
func (h *Host) run() {
	for {
		_, changed := h.config.Node.Documents(fsm.ConnectorDocument) // It signals changes of every kind.
		source := h.newest()
		replaced := h.connect(source.connectors)
		var again <-chan time.Time // a single timer serves all channels
		if due := h.load(source); !due.IsZero() {
			again = time.After(time.Until(due))
		}
		for _, l := range replaced {
			l.end()
		}
		select {
		case <-changed:
		case <-h.wake:
		case <-again:
		case <-h.stop:
			return
		}
	}
}

// requestReload makes the loading goroutine run again.
func (h *Host) requestReload() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// load builds a new table of channels from the documents, reusing the channels that have not changed. It
// returns the time at which load must be called again, or the zero time.
func (h *Host) load(source documents) (due time.Time) {
	old, histories := h.table.Load(), h.newRecorder(source.histories)
	now := &table{channels: make(map[string]*hosted, len(source.channels)), source: source, replaced: make(chan struct{})}
	dueBy := func(t time.Time) {
		if !t.IsZero() && (due.IsZero() || t.Before(due)) {
			due = t
		}
	}
	linksInUse := make(map[location]*link)
	for _, d := range source.channels {
		was := old.channels[d.Name]
		config := parse(d, was)
		history := histories.update(d.Name, config)
		previous := h.connectPrevious(history, linksInUse)
		next := h.plan(d, config)
		next.generation, next.store = history.Generation, history.Current
		same := was != nil && was.plan.same(next)
		x := was
		if !same || was.channel == nil && !time.Now().Before(was.tryAgain) {
			x = h.newHosted(d.Name, next, config, previous)
			if same && x.channel == nil {
				x.since = was.since
			}
			h.logChange(was, x)
		}
		now.channels[d.Name] = x
		dueBy(x.tryAgain)
		for _, s := range previous {
			dueBy(s.until)
		}
	}
	h.table.Store(now)
	close(old.replaced)
	for name, x := range now.channels {
		if x != old.channels[name] && x.channel != nil {
			h.env.Later(x.channel.HandOver)
		}
	}
	for name, was := range old.channels {
		if now.channels[name] != was {
			h.end(was)
		}
		if now.channels[name] == nil {
			h.memory.Forget(name)
			h.metrics.forget(name)
		}
	}
	for at, l := range h.previousLinks {
		if linksInUse[at] == nil {
			l.end()
		}
	}
	h.previousLinks = linksInUse
	if histories.dropUnused(); histories.failed {
		dueBy(time.Now().Add(firstRetry))
	}
	return due
}

// Drain rejects new deliveries and waits for the running deliveries to end. The channels' timeouts bound
// that wait. Drain reports whether any delivery was running.
func (h *Host) Drain() (waited bool) {
	if waited = h.running.busy(); waited {
		h.config.Logger.Info("the shutdown waits for running channel deliveries")
	}
	h.running.shut()
	return waited
}

// Close stops loading channels and stops the ingresses. It cancels the remaining deliveries
// when the ingresses have stopped or ctx ends. The caller must finish HTTP deliveries first.
func (h *Host) Close(ctx context.Context) {
	close(h.stop)
	h.loop.Wait()
	links := slices.AppendSeq(slices.Collect(maps.Values(h.links)), maps.Values(h.previousLinks))
	for _, l := range links {
		l.cancel()
	}
	for _, x := range h.table.Load().channels {
		h.end(x)
	}
	defer context.AfterFunc(ctx, h.cancel)()
	h.ending.Wait()
	h.cancel()
	defer time.AfterFunc(laterTimeout, h.stopLater).Stop()
	h.later.Wait()
	h.stopLater()
	for _, l := range links {
		l.end()
	}
	h.ending.Wait()
}
