package host

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// plan is all that a loaded channel depends on. Where it stays the same, so does
// the channel.
type plan struct {
	version uint64      // of the channel's document
	conn    *connection // nil: none is needed, or there is none
	trouble trouble     // with its connector
	loading bool        // the connector is being tried for the first time

	generation uint64 // of its [storeHistory]
}

// same compares what decides, and not in what words a connector fails.
func (p plan) same(o plan) bool {
	p.trouble.detail, o.trouble.detail = "", ""
	return p == o
}

// hosted is a channel as this node runs it, or does not.
type hosted struct {
	plan
	name       string
	config     *channel.Config  // nil: this version does not understand it
	channel    *channel.Channel // nil: quarantined, or loading
	previous   []previousStore
	since      time.Time
	ingress    channel.Ingress // nil: deliveries come over HTTP alone
	ingressErr error
	tryAgain   time.Time // to start the ingress; zero: it runs, or there is none
	failure    atomic.Pointer[failure]
	stepTold   atomic.Int64 // when the log last said that a step failed, in Unix nanoseconds
}

// parse reads a channel's configuration, unless it is as it was.
func parse(d fsm.DocumentInfo, was *hosted) *channel.Config {
	if was != nil && was.version == d.Version {
		return was.config
	}
	config, _ := channel.Parse([]byte(d.Document))
	return config
}

// plan says how a channel would be loaded now.
func (h *Host) plan(d fsm.DocumentInfo, config *channel.Config) plan {
	p := plan{version: d.Version}
	switch {
	case config == nil:
		_, err := channel.Parse([]byte(d.Document))
		p.trouble = trouble{"its configuration needs a different version of spoolraft", err.Error()}
	case config.Signature.Missing() != nil:
		p.trouble = trouble{"a signature secret is missing or invalid on this node", config.Signature.Missing().Error()}
	case config.Deduplication != nil:
		p.conn, p.trouble = h.storeOf(config.Deduplication)
		p.loading = p.conn == nil && p.trouble == trouble{}
		// Memory knows none of the connector's keys, so deny must not fall back to it.
		if p.trouble.reason != "" && h.config.Node.Alone() && !config.Deduplication.Deny {
			p.conn = h.inMemory
		}
	}
	return p
}

// newHosted loads a channel, or quarantines it.
func (h *Host) newHosted(name string, p plan, config *channel.Config, previous []previousStore) *hosted {
	x := &hosted{plan: p, name: name, config: config, previous: previous, since: time.Now()}
	if config == nil || p.loading || p.trouble.reason != "" && p.conn == nil {
		return x
	}
	var store channel.Store
	if p.conn != nil {
		store = p.conn.store
	}
	ch := channel.New(name, config, store, &h.env)
	if config.Deduplication != nil {
		ch.Consult(h.otherStores(x))
	}
	if config.Kafka != nil {
		if x.ingress, x.ingressErr = h.consume(name, config, ch, x); x.ingressErr != nil {
			x.tryAgain = time.Now().Add(lastRetry)
			return x
		}
	}
	x.channel = ch
	return x
}

// consume starts to bring the records of a topic to a channel.
func (h *Host) consume(name string, config *channel.Config, ch *channel.Channel, x *hosted) (channel.Ingress, error) {
	if h.config.Kafka == nil {
		return nil, errors.New("this node does not support Kafka")
	}
	in := channel.Intake{Channel: name, Node: h.config.Name, Logger: h.config.Logger.With("channel", name), HTTP: h.env.HTTP, Concurrency: config.MaxConcurrency, Deliver: func(ctx context.Context, d *channel.Delivery) ([]byte, error) {
		return h.through(ctx, x.conn, ch, d)
	}}
	in.ForwardHeaders = append([]string{"Content-Encoding"}, config.ForwardHeaders...)
	if ch.ReadsOnce() {
		in.Read, in.DeliverAll = ch.Read, h.throughAll
	}
	if config.Deduplication != nil {
		in.KeyHeader = config.Deduplication.Header
	}
	return guarded(h, func() (channel.Ingress, error) { return h.config.Kafka(config.Kafka, h.withCluster(in, ch)) })
}

// end lets a channel go that was replaced.
func (h *Host) end(x *hosted) {
	if x.ingress != nil {
		h.ending.Go(func() { x.ingress.Stop(h.ctx) })
	}
}

// quarantined is why the channel is not loaded, "" where it is or is about to be.
func (x *hosted) quarantined() (reason, detail string) {
	switch {
	case x.channel != nil || x.loading:
		return "", ""
	case x.ingressErr != nil:
		return "its Kafka topic cannot be consumed", x.ingressErr.Error()
	default:
		return x.trouble.reason, x.trouble.detail
	}
}

// tell logs what became of a channel, where that is news.
func (h *Host) tell(was, now *hosted) {
	log := h.config.Logger.With("channel", now.name)
	reason, detail := now.quarantined()
	var before string
	if was != nil {
		before, _ = was.quarantined()
	}
	fellBack, fallsBack := was != nil && was.channel != nil && was.trouble.reason != "", now.channel != nil && now.trouble.reason != ""
	switch {
	case reason != "" && reason != before:
		log.Error("a channel is quarantined and rejects deliveries until the cause is fixed", "reason", reason, "detail", detail)
	case fallsBack && !fellBack:
		log.Warn("a channel keeps its keys in this node's memory until its connector works", "reason", now.trouble.reason, "detail", now.trouble.detail)
	case now.channel != nil && (before != "" || fellBack):
		log.Info("a channel has recovered and accepts deliveries as configured")
	}
}
