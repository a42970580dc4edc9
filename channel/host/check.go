package host

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// Check is called before a channel's configuration is stored. It returns a [*channel.ConfigError] if the
// configuration contains a literal secret or a malformed path, or would stop a channel that works. A channel that is new or broken may
// still lack what it depends on. It returns the error of a read if there is no leader.
func (h *Host) Check(name string, config *channel.Config) error {
	if malformed := config.MalformedPath(); malformed != nil {
		return malformed
	}
	if err := h.checkWrittenSecret(name, config); err != nil {
		return err
	}
	if err := h.refreshForChange(); err != nil {
		return err
	}
	x := h.table.Load().channels[name]
	if !h.works(x) {
		return nil
	}
	obstacle := h.obstacleOf(name, config)
	if obstacle == nil && connectorOf(config) != connectorOf(x.config) {
		obstacle = h.connectorObstacle(config)
	}
	if obstacle != nil {
		return wouldStop(name, obstacle)
	}
	return nil
}

// CheckConnector is called before a connector's configuration is stored. It returns a [*channel.ConfigError] if
// that would stop a channel that works.
func (h *Host) CheckConnector(name string, connector *channel.Connector) error {
	if err := h.refreshForChange(); err != nil {
		return err
	}
	t := h.table.Load()
	user := slices.IndexFunc(t.source.channels, func(d fsm.DocumentInfo) bool {
		x := t.channels[d.Name]
		return connectorOf(x.config) == name && !h.fallsBack(x.config) && h.works(x)
	})
	if user < 0 {
		return nil
	}
	if err := h.tryConnector(connector); err != nil {
		return wouldStop(t.source.channels[user].Name, &channel.ConfigError{Path: "$", What: "the connector does not work: " + describe(err)})
	}
	return nil
}

// refreshForChange loads the current channels. Without a leader it fails as the change itself would, with an error
// that wraps [fsm.ErrNotApplied] or [fsm.ErrClosed].
func (h *Host) refreshForChange() error {
	_, err := h.config.Node.Read(h.ctx, emptyQuery)
	if err == nil {
		h.refresh(h.ctx)
	}
	return err
}

func wouldStop(name string, obstacle *channel.ConfigError) error {
	return &channel.ConfigError{Path: obstacle.Path, What: fmt.Sprintf("would stop the working channel %s, because %s", name, obstacle.What)}
}

// works reports whether this node knows of nothing that stops a channel's deliveries.
func (h *Host) works(x *hosted) bool {
	if x == nil || x.channel == nil {
		return false
	}
	storeFails := x.conn != nil && x.conn.lastError.Load() != nil
	return !storeFails && h.obstacleOf(x.name, x.config) == nil
}

// obstacleOf returns the first field, other than the connector, that would make a channel fail on this node.
func (h *Host) obstacleOf(name string, config *channel.Config) *channel.ConfigError {
	if missing := config.MissingSecret(); missing != nil {
		return missing
	}
	for i, step := range config.Steps {
		if err := h.tryStep(name, step); err != nil {
			return &channel.ConfigError{Path: fmt.Sprintf("$.steps[%d]", i), What: err.Error()}
		}
	}
	return nil
}

func (h *Host) tryStep(name string, step channel.Step) error {
	switch {
	case step.Enqueue != nil:
		return h.findTarget(step.Enqueue)
	case step.Call != nil:
		return h.tryCall(name, step.Call.Channel, map[string]bool{})
	}
	u, _ := url.Parse(step.HTTP.URL) // The parser has accepted it.
	return h.config.forbids(u)
}

// findTarget returns an error if the leader lacks a step's queue or topic. A failed read proves nothing.
func (h *Host) findTarget(to *channel.EnqueueStep) error {
	kind, q := "queue", fsm.Query{Kind: fsm.QueryQueue, Spool: to.Spool, Queue: to.Queue}
	if to.Topic != "" {
		kind, q = "topic", fsm.Query{Kind: fsm.QueryTopic, Spool: to.Spool, Topic: to.Topic}
	}
	switch a, _ := h.config.Node.Read(h.ctx, q); a.Code {
	case fsm.CodeSpoolNotFound:
		return fmt.Errorf("the spool %s does not exist", to.Spool)
	case fsm.CodeSpoolSuspended:
		return fmt.Errorf("the spool %s is suspended", to.Spool)
	case fsm.CodeQueueNotFound, fsm.CodeTopicNotFound:
		return fmt.Errorf("the %s %s does not exist in the spool %s", kind, cmp.Or(to.Topic, to.Queue), to.Spool)
	}
	return nil
}

// tryCall returns an error if a call from the channel named caller would fail, directly or in a further call.
func (h *Host) tryCall(caller, called string, seen map[string]bool) (err error) {
	x := h.table.Load().channels[called]
	switch {
	case called == caller:
		return errors.New("the channel would call itself")
	case x == nil:
		return fmt.Errorf("the channel %s does not exist", called)
	case x.channel == nil && !x.loading:
		return fmt.Errorf("the channel %s is quarantined", called)
	case seen[called]:
		return nil
	}
	seen[called] = true
	for _, step := range x.config.Steps {
		if step.Call != nil {
			err = h.tryCall(caller, step.Call.Channel, seen)
		} else {
			err = h.tryStep(called, step)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func connectorOf(config *channel.Config) string {
	if config == nil || config.Deduplication == nil {
		return ""
	}
	return config.Deduplication.Connector
}

// connectorObstacle returns an error if the configuration's connector would quarantine its channel.
func (h *Host) connectorObstacle(config *channel.Config) *channel.ConfigError {
	const path = "$.deduplication.connector"
	name, all := connectorOf(config), h.table.Load().source.connectors
	if name == "" || h.fallsBack(config) {
		return nil
	}
	at := slices.IndexFunc(all, func(d fsm.DocumentInfo) bool { return d.Name == name })
	if at < 0 {
		return &channel.ConfigError{Path: path, What: "the connector " + name + " does not exist"}
	}
	connector, err := channel.ParseConnector([]byte(all[at].Document))
	if err == nil {
		err = h.tryConnector(connector)
	}
	if err != nil {
		return &channel.ConfigError{Path: path, What: "the connector " + name + " does not work: " + describe(err)}
	}
	return nil
}

// tryConnector tests a store on a connection of its own.
func (h *Host) tryConnector(c *channel.Connector) error {
	if c.Backend == channel.BackendMemory && !h.config.Node.Alone() {
		return errors.New("it keeps keys in the memory of one node, but this cluster has several nodes")
	}
	open := h.config.Stores[c.Backend]
	if open == nil {
		return nil
	}
	store, err := guarded(h, func() (channel.RemoteStore, error) { return openStore(h.ctx, c, open, probeWrites) })
	if err == nil {
		_ = store.Close() // The test has succeeded.
	}
	return err
}

// fallsBack reports whether a channel with deduplication keeps its keys in memory while its connector is unusable.
func (h *Host) fallsBack(config *channel.Config) bool {
	return h.config.Node.Alone() && !config.Deduplication.Deny
}
