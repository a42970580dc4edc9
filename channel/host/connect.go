package host

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	openTimeout   = 5 * time.Second
	probeInterval = 10 * time.Second // the interval between tests of a connected store
	firstRetry    = time.Second
	lastRetry     = 30 * time.Second
)

// connection is an open store of deduplication keys.
type connection struct {
	store     channel.Store
	close     func() error          // nil for a store that is never closed
	lastError atomic.Pointer[error] // the error of the latest health probe or key lookup, or nil if it succeeded

	evictions atomic.Pointer[evictions] // the store's latest report of keys that it dropped before their deduplication window ended; nil if there is none

	// gate keeps the store open while deliveries use the connection. When the connection is replaced, the gate
	// is shut, and admits no new deliveries.
	gate
}

// setHealth records the result of the latest health probe or key lookup in the deduplication store.
func (c *connection) setHealth(err error) {
	if err != nil {
		c.lastError.Store(&err)
	} else {
		c.lastError.Store(nil)
	}
}

// end rejects new deliveries on the connection, waits for the running ones to finish, and then closes the
// store.
func (c *connection) end() {
	if c.shut() {
		_ = c.close()
	}
}

// link manages the connection to an external store, including the attempts to establish it.
type link struct {
	version uint64 // the version of the connector, which is the configuration document that describes the store
	cancel  context.CancelFunc
	h       *Host
	probe   func(context.Context, channel.Store) error // tests the store
	tried   chan struct{}                              // closed when the first attempt to connect has ended
	// connector is set only on a link to a [previousStore]: a store that a channel has switched away from, but
	// still checks for keys that have not expired. It holds the name of a connector that still points to that
	// store, or "" if there is no such connector.
	connector atomic.Value

	mu   sync.Mutex
	conn *connection // nil until the link is connected
	err  error       // the error of the latest attempt to connect
}

func (l *link) state() (*connection, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn, l.err
}

// failure returns the latest error from connecting to the external store or from using it. It returns nil
// if the connection works or has not been tried.
func (l *link) failure() error {
	conn, err := l.state()
	if conn != nil {
		if lastError := conn.lastError.Load(); lastError != nil {
			return *lastError
		}
	}
	return err
}

// end stops the link's attempts to connect to its external store, and its health probes. If the link has a
// connection, that connection is closed after the last delivery that uses it.
func (l *link) end() {
	l.cancel()
	if c, _ := l.state(); c != nil {
		l.h.ending.Go(c.end)
	}
}

// connect starts a [link], which manages the connection to an external store of deduplication keys, for
// each new or changed connector (a store's configuration). It keeps the links of unchanged connectors, and
// returns the links that are now obsolete.
func (h *Host) connect(documents []fsm.DocumentInfo) (replaced []*link) {
	h.connectors = make(map[string]*channel.Connector, len(documents))
	h.connectorErrors = map[string]error{}
	kept := make(map[string]*link)
	for _, d := range documents {
		c, err := channel.ParseConnector([]byte(d.Document))
		if err != nil {
			h.connectors[d.Name] = nil // the connector exists but is invalid
			h.connectorErrors[d.Name] = err
			continue
		}
		h.connectors[d.Name] = c
		open := h.config.Stores[c.Backend]
		if open == nil {
			continue
		}
		if was := h.links[d.Name]; was != nil && was.version == d.Version {
			kept[d.Name] = was
			continue
		}
		kept[d.Name] = h.startLink(c, open, probeWrites)
		kept[d.Name].version = d.Version
	}
	for name, was := range h.links {
		if kept[name] != was {
			replaced = append(replaced, was)
		}
	}
	h.links = kept
	return replaced
}

func (h *Host) startLink(c *channel.Connector, open channel.OpenStore, probe func(context.Context, channel.Store) error) *link {
	ctx, cancel := context.WithCancel(context.Background())
	l := &link{cancel: cancel, h: h, probe: probe, tried: make(chan struct{})}
	h.ending.Go(func() { l.dial(ctx, c, open) })
	return l
}

func probeWrites(ctx context.Context, s channel.Store) error { return channel.Try(ctx, s, newOwner) }

// dial retries until it is connected, and then monitors the connection until ctx ends.
func (l *link) dial(ctx context.Context, c *channel.Connector, open channel.OpenStore) {
	for wait := firstRetry; ; wait = min(2*wait, lastRetry) {
		store, err := guarded(l.h, func() (channel.RemoteStore, error) { return openStore(ctx, c, open, l.probe) })
		var conn *connection
		if err == nil {
			conn = &connection{store: store, close: store.Close}
			conn.checkEvictions(ctx)
		}
		l.mu.Lock()
		l.conn, l.err = conn, err
		l.mu.Unlock()
		if wait == firstRetry {
			close(l.tried)
		}
		if err == nil && ctx.Err() != nil { // the link was stopped during the attempt
			l.conn.end()
			return
		}
		l.h.requestReload()
		if err == nil {
			l.monitor(ctx, l.conn)
			return
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

var errNoSecret = errors.New("the URL is incomplete")

// unfitError marks the error of a store that responds but cannot store deduplication keys.
type unfitError struct{ error }

func (e unfitError) Unwrap() error { return e.error }

func openStore(ctx context.Context, c *channel.Connector, open channel.OpenStore, probe func(context.Context, channel.Store) error) (channel.RemoteStore, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	address, err := c.Address()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoSecret, err)
	}
	store, err := open(ctx, address)
	if err != nil {
		return nil, err
	}
	if err = probe(ctx, store); err != nil {
		_ = store.Close()
		return nil, unfitError{err}
	}
	return store, nil
}

// monitor tests a connected store periodically. A store can lose the ability to store keys while it still
// responds. Without these tests, such a failure could go unnoticed for hours on an idle channel.
func (l *link) monitor(ctx context.Context, c *connection) {
	for {
		select {
		case <-time.After(probeInterval):
		case <-ctx.Done():
			return
		}
		try, cancel := context.WithTimeout(ctx, openTimeout)
		err := l.probe(try, c.store)
		c.checkEvictions(try)
		cancel()
		c.setHealth(err)
	}
}

// problem describes why a channel cannot use its connector. The reason is safe to show to anyone. The
// detail is only for operators, because it can contain addresses.
type problem struct{ reason, detail string }

// storeOf returns the connection to a channel's key store. If it returns neither a connection
// nor a problem, the first attempt to connect is still running.
func (h *Host) storeOf(d *channel.Deduplication) (*connection, problem) {
	alone := h.config.Node.Alone()
	name := d.Connector
	if name == "" {
		if alone && h.config.InMemory {
			return h.inMemory, problem{}
		}
		return h.replicated, problem{}
	}
	c, exists := h.connectors[name]
	switch {
	case !exists:
		return nil, problem{reason: fmt.Sprintf("its connector %s does not exist", name)}
	case c == nil:
		return nil, problem{fmt.Sprintf("its connector %s is not a valid key store", name), h.connectorErrors[name].Error()}
	case c.Backend == channel.BackendRaft:
		return h.replicated, problem{}
	case c.Backend == channel.BackendMemory && alone:
		return h.inMemory, problem{}
	case c.Backend == channel.BackendMemory:
		return nil, problem{reason: fmt.Sprintf("its connector %s keeps keys in the memory of one node, but this cluster has several nodes", name)}
	case h.config.Isolated:
		return nil, problem{reason: fmt.Sprintf("its connector %s is an outside system, and %s", name, isolatedCopy)}
	case h.links[name] == nil:
		return nil, problem{reason: fmt.Sprintf("its connector %s needs the %s backend, which this node does not support", name, c.Backend)}
	}
	conn, err := h.links[name].state()
	var unfit unfitError
	switch {
	case conn != nil || err == nil:
		return conn, problem{}
	case errors.Is(err, channel.ErrAccessDenied):
		return nil, problem{fmt.Sprintf("its connector %s has wrong credentials or lacks a permission", name), err.Error()}
	case errors.Is(err, errNoSecret):
		return nil, problem{fmt.Sprintf("its connector %s needs a secret that this node lacks", name), err.Error()}
	case errors.As(err, &unfit):
		return nil, problem{fmt.Sprintf("its connector %s cannot store keys", name), describe(err)}
	default:
		return nil, problem{fmt.Sprintf("its connector %s is unreachable", name), describe(err)}
	}
}

// describe returns a readable description of a store's error.
func describe(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprintf("no response within %v", openTimeout)
	}
	return err.Error()
}
