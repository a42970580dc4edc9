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
)

// laterTimeout bounds what a node that ends still tries to tell stores.
const laterTimeout = 2 * time.Second

// Node is what channels need of a member of the cluster.
type Node interface {
	channel.Proposer
	DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome
	Rules() fsm.Version // that the cluster has adopted
	Read(ctx context.Context, q fsm.Query) (fsm.Answer, error)
	// Documents are this node's own, with a channel that is closed once they, or
	// the members, have changed.
	Documents(kind fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{})
	// Alone reports whether the cluster has no other member.
	Alone() bool
	ClusterID() string
	// Upgraded reports whether the cluster was founded by the first release, and goes on
	// with what is refused since.
	Upgraded() bool
}

// Config is what a [Host] is made of.
type Config struct {
	Node   Node
	Stores map[string]channel.OpenStore // by backend, beside raft and memory
	Kafka  channel.StartKafka
	Name   string // of the node, for the brokers of Kafka
	// InMemory has a node that is alone remember keys in its process where a channel
	// names no connector.
	InMemory bool
	Egress   Egress
	// Open has steps call everybody, with secrets that are written out: for trying out.
	Open   bool
	Logger *slog.Logger
	Tracer trace.Tracer // nil: no delivery is traced
}

// Host runs the channels of a node. It is safe for concurrent use.
type Host struct {
	config     Config
	env        channel.Env
	metrics    *metrics
	memory     *channel.MemoryStore
	replicated *connection
	inMemory   *connection

	table atomic.Pointer[table]
	// By name, the loop's own. A connector that can't be read is nil.
	connectors    map[string]*channel.Connector
	links         map[string]*link
	previousLinks map[location]*link // to the stores that channels have left

	running gate // admits deliveries until [Host.Drain]

	ownCall sync.Once // to warn of

	wake   chan struct{} // a link has news
	stop   chan struct{}
	loop   sync.WaitGroup
	ending sync.WaitGroup  // ingresses and connections on their way out
	ctx    context.Context // of every delivery
	cancel context.CancelFunc

	later     sync.WaitGroup // what is left to do for deliveries that have their answers
	laterCtx  context.Context
	stopLater context.CancelFunc
}

// table is the channels as they are until it is replaced.
type table struct {
	channels map[string]*hosted
	replaced chan struct{}
}

// Start begins to load the channels that are configured.
func Start(config Config) *Host {
	h := &Host{config: config, links: make(map[string]*link), wake: make(chan struct{}, 1), stop: make(chan struct{}), memory: channel.NewMemoryStore(time.Now)}
	h.previousLinks = make(map[location]*link)
	h.metrics = newMetrics(h)
	h.replicated = &connection{store: channel.NewReplicatedStore(config.Node)}
	h.inMemory = &connection{store: h.memory}
	h.env = channel.Env{
		Now: time.Now, NewOwner: newOwner, HTTP: stepClient(&h.config), Append: channel.Append(config.Node), DoAll: config.Node.DoAll, Rules: config.Node.Rules,
		Channel: h.called, Observe: h.observe, Tracer: config.Tracer, Memory: h.memory, Replicated: h.replicated.store,
		Later: func(run func(context.Context)) { h.later.Go(func() { run(h.laterCtx) }) },
	}
	h.table.Store(&table{replaced: make(chan struct{})})
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.laterCtx, h.stopLater = context.WithCancel(context.Background())
	h.loop.Go(h.run)
	h.loop.Go(h.tellDegraded)
	return h
}

func newOwner() (o fsm.Owner) {
	_, _ = rand.Read(o[:]) // never fails
	return o
}

// run loads the channels, and does so again whenever something has changed.
func (h *Host) run() {
	for {
		// Histories come first, so that none is newer than the configuration it is compared with.
		histories, changed := h.config.Node.Documents(fsm.KeyStoresDocument)
		channels, _ := h.config.Node.Documents(fsm.ChannelDocument)
		connectors, _ := h.config.Node.Documents(fsm.ConnectorDocument)
		replaced := h.connect(connectors)
		var again <-chan time.Time // one timer, however often channels are loaded
		if due := h.load(channels, h.newRecorder(histories)); !due.IsZero() {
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

// rouse has the loop look again.
func (h *Host) rouse() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// load replaces the table. Channels that stay as they were are kept. It returns when one
// is to be tried again, if any is.
func (h *Host) load(documents []fsm.DocumentInfo, histories *recorder) (due time.Time) {
	old := h.table.Load()
	now := &table{channels: make(map[string]*hosted, len(documents)), replaced: make(chan struct{})}
	dueBy := func(t time.Time) {
		if !t.IsZero() && (due.IsZero() || t.Before(due)) {
			due = t
		}
	}
	linksInUse := make(map[location]*link)
	for _, d := range documents {
		was := old.channels[d.Name]
		config := parse(d, was)
		history := histories.update(d.Name, config)
		previous := h.connectPrevious(history, linksInUse)
		next := h.plan(d, config)
		next.generation = history.Generation
		same := was != nil && was.plan.same(next)
		x := was
		if !same || was.channel == nil && !time.Now().Before(was.tryAgain) {
			x = h.newHosted(d.Name, next, config, previous)
			if same && x.channel == nil {
				x.since = was.since
			}
			h.tell(was, x)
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

// Drain rejects new deliveries and waits for the running ones, which their channels' timeouts
// bound. It reports whether there were any.
func (h *Host) Drain() (waited bool) {
	if waited = h.running.busy(); waited {
		h.config.Logger.Info("the shutdown waits for running channel deliveries")
	}
	h.running.shut()
	return waited
}

// Close ends the loading, then the ingresses, and then, where ctx is over or nobody
// is left, every delivery. Those over HTTP are the server's to end first.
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
