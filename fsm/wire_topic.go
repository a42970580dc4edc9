package fsm

import (
	"encoding/binary"
	"slices"
)

// The flags of an encoded [TopicPatch], which say which values follow.
const (
	patchesWindow       = 1
	patchesRequireMatch = 2
)

// appendTopicFields appends the fields of the commands that manage topics.
func appendTopicFields(dst []byte, c *Command, has fieldSet) []byte {
	if has&hasTopic != 0 {
		dst = appendString(dst, c.Topic)
	}
	if has&hasTopicPatch != 0 {
		dst = appendTopicPatch(dst, c.TopicPatch)
	}
	if has&hasRevision != 0 {
		dst = binary.AppendUvarint(dst, c.Version)
	}
	if has&hasSubscription != 0 {
		dst = appendBool(dst, c.Subscription != nil)
		if s := c.Subscription; s != nil {
			dst = appendBool(appendBool(appendString(dst, s.Filter), s.FilterOnPayload), s.SNSEnvelope)
		}
	}
	return dst
}

func (d *decoder) topicFields(c *Command, has fieldSet) {
	if has&hasTopic != 0 {
		c.Topic = d.String(MaxTopicNameBytes)
	}
	if has&hasTopicPatch != 0 {
		c.TopicPatch = d.topicPatch()
	}
	if has&hasRevision != 0 {
		c.Version = d.Uvarint()
	}
	if has&hasSubscription != 0 && d.Bool() {
		// Decode even a filter that is too long, because rejecting it is the state machine's job.
		c.Subscription = &Subscription{Filter: d.String(MaxPayloadBytes), FilterOnPayload: d.Bool(), SNSEnvelope: d.Bool()}
	}
}

func appendSubscriptionOptions(dst []byte, c *Command, set optionSet) []byte {
	if set&optSubscription != 0 {
		dst = appendBool(appendString(dst, c.Subscription.DeadLetterQueue), c.Subscription.Unordered)
	}
	if set&optSubscribers != 0 {
		dst = binary.AppendUvarint(dst, uint64(len(*c.Subscribers)))
		for _, s := range *c.Subscribers {
			dst = appendBool(appendBool(appendString(appendString(dst, s.Queue), s.Filter), s.FilterOnPayload), s.SNSEnvelope)
			dst = appendBool(appendString(dst, s.DeadLetterQueue), s.Unordered)
		}
	}
	return dst
}

// subscriptionOptions decodes even texts and lists that are too long, which the state machine then rejects.
func (d *decoder) subscriptionOptions(c *Command, set optionSet) {
	if set&optSubscription != 0 && c.Subscription != nil {
		c.Subscription.DeadLetterQueue, c.Subscription.Unordered = d.String(MaxPayloadBytes), d.Bool()
	}
	c.AnyQueue = set&optAnyQueue != 0
	if set&optSubscribers != 0 {
		c.Subscribers = new(Subscribers)
		for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
			*c.Subscribers = append(*c.Subscribers, Subscriber{d.String(MaxPayloadBytes), Subscription{
				Filter: d.String(MaxPayloadBytes), FilterOnPayload: d.Bool(), SNSEnvelope: d.Bool(),
				DeadLetterQueue: d.String(MaxPayloadBytes), Unordered: d.Bool(),
			}})
		}
	}
}

func appendTopicPatch(dst []byte, p *TopicPatch) []byte {
	flags := len(dst)
	dst = append(dst, 0)
	if p != nil && p.DedupWindowSeconds != nil {
		dst[flags] |= patchesWindow
		dst = binary.AppendUvarint(dst, uint64(*p.DedupWindowSeconds))
	}
	if p != nil && p.RequireMatch != nil {
		dst[flags] |= patchesRequireMatch
		dst = appendBool(dst, *p.RequireMatch)
	}
	return dst
}

func (d *decoder) topicPatch() *TopicPatch {
	flags := d.Byte()
	if flags == 0 {
		return nil
	}
	d.expect(flags <= patchesWindow|patchesRequireMatch)
	p := new(TopicPatch)
	if flags&patchesWindow != 0 {
		p.DedupWindowSeconds = new(d.Uint32())
	}
	if flags&patchesRequireMatch != 0 {
		p.RequireMatch = new(d.Bool())
	}
	return p
}

func appendRoute(dst []byte, r Route) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, r.Filters.Topic), r.Filters.Revision)
	dst = binary.AppendUvarint(appendNumbers(dst, r.Excluded), uint64(len(r.Delays)))
	for _, delay := range r.Delays {
		dst = binary.AppendUvarint(appendString(dst, delay.Queue), uint64(delay.Seconds))
	}
	return dst
}

// route decodes a [Route]. It returns nil if the route is the zero value.
func (d *decoder) route() *Route {
	filters, excluded := FilterVersion{d.Uvarint(), d.Uvarint()}, d.numbers()
	var delays []QueueDelay
	for n := d.perSubscription(); n > 0 && d.Err == nil; n-- {
		delays = append(delays, QueueDelay{d.name(""), d.Uint32()})
	}
	if filters == (FilterVersion{}) && excluded == nil && delays == nil {
		return nil
	}
	return &Route{filters, excluded, delays}
}

// perSubscription reads the length of a list that has at most one item for each subscription.
func (d *decoder) perSubscription() uint64 {
	n := d.Uvarint()
	d.expect(n <= MaxSubscriptions)
	return n
}

func appendNumbers(dst []byte, numbers []uint64) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(numbers)))
	for _, number := range numbers {
		dst = binary.AppendUvarint(dst, number)
	}
	return dst
}

func (d *decoder) numbers() (numbers []uint64) {
	for n := d.perSubscription(); n > 0 && d.Err == nil; n-- {
		numbers = append(numbers, d.Uvarint())
	}
	return numbers
}

// concernsTopics reports whether the result has a field that log version [Topics] introduced.
func (r *Result) concernsTopics() bool {
	return r.Topic != nil || len(r.Targets) > 0 || r.Publication != nil ||
		slices.ContainsFunc(r.Deliveries, func(d Delivery) bool { return d.Publication != nil })
}

func appendTopicResult(dst []byte, r *Result) []byte {
	dst = appendBool(appendNumbers(dst, r.Targets), r.Topic != nil)
	if t := r.Topic; t != nil {
		dst = binary.AppendUvarint(appendString(appendString(dst, t.Name), t.UID), t.Number)
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(t.CreatedAtMs)), uint64(t.Settings.DedupWindowSeconds))
		dst = appendBool(dst, t.Settings.RequireMatch)
	}
	dst = appendPublication(dst, r.Publication)
	for i := range r.Deliveries {
		dst = appendPublication(dst, r.Deliveries[i].Publication)
	}
	return dst
}

func (d *decoder) topicResult(r *Result) {
	r.Targets = d.numbers()
	if d.Bool() {
		r.Topic = &TopicInfo{
			Name: d.String(MaxTopicNameBytes), UID: d.String(maxUIDBytes), Number: d.Uvarint(), CreatedAtMs: d.Int63(),
			Settings: TopicSettings{DedupWindowSeconds: d.Uint32(), RequireMatch: d.Bool()},
		}
	}
	r.Publication = d.publication()
	for i := range r.Deliveries {
		r.Deliveries[i].Publication = d.publication()
	}
	d.expect(r.concernsTopics())
}

func appendPublication(dst []byte, p *Publication) []byte {
	if dst = appendBool(dst, p != nil); p == nil {
		return dst
	}
	dst = binary.AppendUvarint(appendID(appendString(dst, p.Topic), p.ID), p.Form())
	return appendID(binary.AppendUvarint(dst, uint64(p.AtMs)), MessageID(p.StableID))
}

func (d *decoder) publication() *Publication {
	if !d.Bool() {
		return nil
	}
	p := PublicationOf(d.String(MaxTopicNameBytes), d.id(), d.Uvarint())
	p.AtMs, p.StableID = d.Int63(), StableID(d.id())
	return p
}
