package fsm

import (
	"slices"
	"strings"
)

// Reach holds the queues and topics that a limited API key may use. A nil Reach has all of them.
type Reach struct{ Queues, Topics Patterns }

// Patterns selects names. A pattern is a name, or a prefix followed by *.
type Patterns []string

// ValidPattern reports whether text is a pattern whose names pass the function valid.
func ValidPattern(text string, valid func(name string) bool) bool {
	return text == "*" || valid(strings.TrimSuffix(text, "*"))
}

// Has reports whether the patterns select a name. Given a pattern, it reports whether one of them selects all of its names.
func (p Patterns) Has(name string) bool {
	for _, pattern := range p {
		if prefix, isPrefix := strings.CutSuffix(pattern, "*"); name == pattern || isPrefix && strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// within returns the patterns of p that select nothing beyond other.
func (p Patterns) within(other Patterns) Patterns {
	return slices.DeleteFunc(slices.Clone(p), func(pattern string) bool { return !other.Has(pattern) })
}

// intersect relies on the fact that two patterns have no name in common, unless one has all names of the other.
func (p Patterns) intersect(other Patterns) Patterns {
	both := append(p.within(other), other.within(p)...)
	slices.Sort(both)
	return slices.Compact(both)
}

// HasQueue reports whether r has a queue.
func (r *Reach) HasQueue(name string) bool { return r == nil || r.Queues.Has(name) }

// HasTopic reports whether r has a topic.
func (r *Reach) HasTopic(name string) bool { return r == nil || r.Topics.Has(name) }

// Intersect returns the queues and topics that both have.
func (r *Reach) Intersect(other *Reach) *Reach {
	switch {
	case r == nil:
		return other
	case other == nil:
		return r
	}
	return &Reach{r.Queues.intersect(other.Queues), r.Topics.intersect(other.Topics)}
}

// Covers reports whether r has everything that other has.
func (r *Reach) Covers(other *Reach) bool {
	if r == nil || other == nil {
		return r == nil
	}
	lacksQueue := func(pattern string) bool { return !r.Queues.Has(pattern) }
	lacksTopic := func(pattern string) bool { return !r.Topics.Has(pattern) }
	return !slices.ContainsFunc(other.Queues, lacksQueue) && !slices.ContainsFunc(other.Topics, lacksTopic)
}

// trim removes from the result of a search what lies outside r.
func (r *Reach) trim(a *QueryResult) {
	if r == nil {
		return
	}
	isOutside := func(f Found) bool { return !r.HasQueue(f.Queue) }
	if slices.ContainsFunc(a.Found, isOutside) || slices.ContainsFunc(a.LostCopies, isOutside) {
		a.OtherCopiesAcked = false
	}
	a.Found = slices.DeleteFunc(a.Found, isOutside)
	a.LostCopies = slices.DeleteFunc(a.LostCopies, isOutside)
	a.FromChannels = slices.DeleteFunc(a.FromChannels, isOutside)
	a.Publishes = slices.DeleteFunc(a.Publishes, func(p FoundPublish) bool { return !r.HasTopic(p.Topic) })
}

// QueueName returns the name of the queue that has a number in a spool, or "" if there is none.
func (m *Machine) QueueName(spool string, number uint64) string {
	if q, ok := m.queues.Get(number); ok && q.spool == spool {
		return q.name
	}
	return ""
}
