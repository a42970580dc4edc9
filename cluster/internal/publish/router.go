package publish

import (
	"context"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/filter"
)

// retryTimeout is how long a publish is retried while its topic's filters keep changing.
const retryTimeout = 3 * time.Second

const errFiltersChange fsm.NotAppliedError = "the filters of the topic kept changing while the message was routed"

// Config connects a [Router] to its node. All fields must be set.
type Config struct {
	// LocalVersion returns the version of a topic's filters in this node's state.
	LocalVersion func(spool, topic string) fsm.FilterVersion
	// ReadStale queries this node's state, which may be behind the leader's.
	ReadStale Reader
	// Read queries the current state of the cluster.
	Read Reader
	// Propose proposes commands in order and returns their outcomes.
	Propose func(context.Context, []fsm.Command) []fsm.Outcome
}

// Router proposes commands, and adds a [fsm.Route] to those that publish. It is safe for
// concurrent use.
type Router struct {
	cfg   Config
	cache cache
}

// New returns a router that has not yet compiled any filters.
func New(cfg Config) *Router { return &Router{cfg: cfg} }

// Reader runs a query.
type Reader func(context.Context, fsm.Query) (fsm.QueryResult, error)

// Concerns reports whether any of the commands names a topic. If so, the commands must pass through a
// [Router].
func Concerns(cs []fsm.Command) bool {
	for i := range cs {
		if cs[i].Topic != "" {
			return true
		}
	}
	return false
}

// Do proposes the commands and returns an outcome for each.
func (r *Router) Do(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	outs, open := make([]fsm.Outcome, len(cs)), make([]int, len(cs))
	for i := range open {
		open[i] = i
	}
	begun := time.Now()
	open = r.attempt(ctx, fromLocal, cs, open, outs)
	for len(open) > 0 {
		if open = r.attempt(ctx, fromLeader, cs, open, outs); time.Since(begun) > retryTimeout {
			break
		}
	}
	return outs
}

// Preview adds the route that this node's filters give a publish, without proposing it. If the filters
// cannot be read, the route excludes no subscription.
func (r *Router) Preview(ctx context.Context, c *fsm.Command) {
	if f, err := r.filters(ctx, fromLocal, c.Spool, c.Topic); err == nil {
		f.route(c, false)
	}
}

// Publishes reports whether a command sends a message to a topic, as opposed to managing one.
func Publishes(c *fsm.Command) bool {
	switch c.Op {
	case fsm.OpSend, fsm.OpSendInOrder, fsm.OpAckAndSend, fsm.OpClaimAndSend, fsm.OpMarkAndSend:
		return c.Topic != ""
	}
	return false
}

// source says whose filters an attempt uses.
type source uint8

const (
	fromLocal  source = iota // the newest that this node knows
	fromLeader               // the current ones
)

// attempt routes and proposes the commands of cs whose indexes are listed in open, and stores their
// outcomes in outs. It returns the indexes of the commands that must be routed again, because they were
// routed with outdated filters. It leaves out those that a later command may have overtaken, which fail as
// not applied.
func (r *Router) attempt(ctx context.Context, from source, cs []fsm.Command, open []int, outs []fsm.Outcome) (stale []int) {
	var topics onceEach
	routed, indexes := make([]fsm.Command, 0, len(open)), make([]int, 0, len(open))
	refusals := map[int]fsm.Outcome{} // for the first send that was cut from each ordered batch
	isStrict := filter.IsStrict(ctx)
	for _, i := range open {
		c := cs[i]
		if !checkFilters(&c) {
			outs[i] = fsm.Outcome{Result: fsm.Result{Code: fsm.CodeInvalidCommand}}
			continue
		}
		if Publishes(&c) {
			f, err := topics.get(ctx, r, from, c.Spool, c.Topic)
			if err != nil {
				outs[i] = fsm.Outcome{Err: err}
				continue
			}
			switch queue := f.route(&c, isStrict); {
			case queue == "":
			case from == fromLocal: // The filter may be gone, and no command will be applied that could reveal that.
				return open
			case len(c.Sends()) == 0:
				outs[i] = unreadable(queue)
				continue
			default:
				refusals[i] = unreadable(queue)
			}
		}
		routed, indexes = append(routed, c), append(indexes, i)
	}
	if len(routed) == 0 {
		return nil
	}
	for n, out := range r.cfg.Propose(ctx, routed) {
		if out.Err == nil && out.Result.Code == fsm.CodeStaleRoute {
			stale, out = append(stale, indexes[n]), fsm.Outcome{Err: errFiltersChange}
		} else if mayHaveEffect(&out) {
			stale = nil
		}
		if refusal, wasCut := refusals[indexes[n]]; wasCut && out.Err == nil && out.Result.Code == fsm.CodeOK {
			out.Extend(refusal)
		}
		outs[indexes[n]] = out
	}
	return stale
}

func unreadable(queue string) fsm.Outcome {
	return fsm.Outcome{Result: fsm.Result{Code: fsm.CodeUnreadablePayload, Queue: &fsm.QueueInfo{Name: queue}}}
}

// mayHaveEffect reports whether a command has changed the state, or may still do so. An ordered batch can
// store some of its sends before it is rejected.
func mayHaveEffect(out *fsm.Outcome) bool {
	if out.Err != nil {
		return errors.Is(out.Err, fsm.ErrUnknown)
	}
	return out.Result.Code == fsm.CodeOK || len(out.Result.Sent) > 0
}

// onceEach caches the subscription filters of each topic while a batch of commands is routed, so that each
// topic is looked up only once.
type onceEach []lookup

type lookup struct {
	spool, topic string
	filters      *filters
	err          error
}

func (o *onceEach) get(ctx context.Context, r *Router, from source, spool, topic string) (*filters, error) {
	for _, l := range *o {
		if l.spool == spool && l.topic == topic {
			return l.filters, l.err
		}
	}
	f, err := r.filters(ctx, from, spool, topic)
	*o = append(*o, lookup{spool, topic, f, err})
	return f, err
}

// filters returns the filters of a topic, or nil if it has none.
func (r *Router) filters(ctx context.Context, from source, spool, topic string) (*filters, error) {
	if from == fromLeader {
		return r.load(ctx, r.cfg.Read, spool, topic)
	}
	version := r.cfg.LocalVersion(spool, topic)
	if version == (fsm.FilterVersion{}) {
		return nil, nil
	}
	if f := r.cache.atLeast(version); f != nil {
		return f, nil
	}
	return r.load(ctx, r.cfg.ReadStale, spool, topic)
}

// load reads a topic and returns its compiled filters. It returns nil if the topic has no filters or
// cannot be found. The command is then proposed unchanged, and the state machine decides its result.
func (r *Router) load(ctx context.Context, read Reader, spool, topic string) (*filters, error) {
	a, err := read(ctx, fsm.Query{Kind: fsm.QueryTopic, Spool: spool, Topic: topic})
	if err != nil || a.Code != fsm.CodeOK || a.Topics[0].FilterRevision == 0 {
		return nil, err
	}
	t := &a.Topics[0]
	if f := r.cache.atLeast(versionOf(t)); f != nil {
		return f, nil
	}
	f, err := compile(t)
	if err == nil {
		r.cache.put(f)
	}
	return f, err
}
