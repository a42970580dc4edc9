package publish

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/filter"
)

// filters holds one version of a topic's filters in compiled form. It is never modified.
type filters struct {
	version      fsm.FilterVersion
	all          []numbered // sorted by subscription number
	onAttributes bool       // whether any filter applies to attributes
	bytes        int        // the total length of the filters' source texts
}

// numbered is a filter with the number and the queue of its subscription.
type numbered struct {
	number uint64
	queue  string
	*filter.Filter
}

func versionOf(t *fsm.TopicStats) fsm.FilterVersion {
	return fsm.FilterVersion{Topic: t.Number, Revision: t.FilterRevision}
}

func parse(s *fsm.Subscription) (*filter.Filter, error) {
	return filter.Parse(s.Filter, filter.ScopeOf(s.FilterOnPayload))
}

// checkFilters reports whether the filters that a command stores are valid.
func checkFilters(c *fsm.Command) bool {
	if c.Op != fsm.OpSubscribe {
		return !slices.ContainsFunc(c.FirstSubscribers(), func(s fsm.Subscriber) bool {
			_, err := parse(&s.Subscription)
			return err != nil
		})
	}
	if c.Subscription == nil {
		return false
	}
	_, err := parse(c.Subscription)
	return err == nil
}

// compile compiles the filters of a topic. It fails if a node with a later version stored a filter that
// this node does not understand, because guessing the filter's result could keep a message from a
// subscriber.
func compile(t *fsm.TopicStats) (*filters, error) {
	f := &filters{version: versionOf(t)}
	for _, s := range t.Subscriptions {
		if s.Filter == "" {
			continue
		}
		compiled, err := parse(&s.Subscription)
		if err != nil {
			return nil, fsm.NotAppliedError(fmt.Sprintf("this node does not understand the filter of the subscription %s: %v", s.Queue, err))
		}
		f.all = append(f.all, numbered{s.Number, s.Queue, compiled})
		f.onAttributes = f.onAttributes || !s.FilterOnPayload
		f.bytes += len(s.Filter)
	}
	slices.SortFunc(f.all, func(a, b numbered) int { return cmp.Compare(a.number, b.number) })
	return f, nil
}

// route evaluates the filters for a publish command, and records in c.Route which subscriptions do not
// match. For an ordered batch, it does so for each send. It replaces fields of c, but does not modify the
// data that those fields point to. If f is nil, the command needs no change.
//
// If isStrict is set, route returns the queue of a filter that cannot read the payload, and otherwise "". An ordered
// batch then ends before that send.
func (f *filters) route(c *fsm.Command, isStrict bool) (unreadableFor string) {
	if f == nil {
		return ""
	}
	if c.Op == fsm.OpSendInOrder {
		c.Ordered = &fsm.OrderedSends{Sends: slices.Clone(c.Sends())}
		for i := range c.Ordered.Sends {
			if queue := f.route(&c.Ordered.Sends[i], isStrict); queue != "" {
				c.Ordered.Sends = c.Ordered.Sends[:i]
				return queue
			}
		}
		return ""
	}
	route := &fsm.Route{Filters: f.version}
	if c.Route != nil {
		route.Delays = c.Route.Delays
	}
	var attributes []filter.Attribute
	if f.onAttributes {
		attributes = attributesOf(c.Envelope)
	}
	message := filter.NewMessage(attributes, c.Payload)
	message.Tenant = c.Envelope.Tenant()
	for _, s := range f.all {
		if s.Match(message) {
			continue
		}
		if isStrict && s.CannotRead(message) {
			return s.queue
		}
		route.Excluded = append(route.Excluded, s.number)
	}
	c.Route = route
	return ""
}

// tagAttributeType is the tag of a field that the SQS adapter stores with a message (see
// [fsm.Envelope.ProtocolFields]). That field holds an attribute's name, a space, and the data type that
// the attribute has in SQS and SNS.
const tagAttributeType = 'a'

func attributesOf(e fsm.Envelope) []filter.Attribute {
	var types map[string]string
	for tag, value := range e.ProtocolFields() {
		if tag != tagAttributeType {
			continue
		}
		if types == nil {
			types = make(map[string]string)
		}
		name, dataType, _ := strings.Cut(value, " ")
		types[name] = dataType
	}
	values := e.Attributes()
	attributes := make([]filter.Attribute, 0, len(values))
	for name, value := range values {
		attributes = append(attributes, filter.Attribute{Name: name, Type: types[name], Value: value})
	}
	return attributes
}

const (
	maxCachedBytes = 8 << 20 // the cache's capacity, in bytes of filter text
	entryBytes     = 256     // the bytes counted for each cached topic in addition to its filter text
)

// cache holds the newest filters that a node has compiled for each topic. The cache is not notified when a
// topic is deleted, so it drops all its entries when it is full.
type cache struct {
	mu      sync.RWMutex
	byTopic map[uint64]*filters
	bytes   int
}

// atLeast returns the cached filters of v's topic if their version is v or later, and nil otherwise.
func (c *cache) atLeast(v fsm.FilterVersion) *filters {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if f := c.byTopic[v.Topic]; f != nil && f.version.Revision >= v.Revision {
		return f
	}
	return nil
}

func (c *cache) put(f *filters) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.byTopic[f.version.Topic]; old != nil {
		c.bytes -= entryBytes + old.bytes
	}
	if c.byTopic == nil || c.bytes+entryBytes+f.bytes > maxCachedBytes {
		c.byTopic, c.bytes = make(map[uint64]*filters), 0
	}
	c.byTopic[f.version.Topic] = f
	c.bytes += entryBytes + f.bytes
}
