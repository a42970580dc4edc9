package fsm

import (
	"encoding/binary"
	"math"
	"slices"
)

// withOptions is added to the op number of a command that has options. The [optionSet] and the options' values then
// follow the command's fields. Nodes before log version [DeliveryOptions] therefore see an unknown command instead
// of misreading it, and a command without options keeps its earlier encoding.
const withOptions = 0x80

func appendOptions(dst []byte, c *Command, set optionSet) []byte {
	dst = binary.AppendUvarint(dst, uint64(set))
	if set&optEnvelope != 0 {
		dst = appendString(dst, c.Envelope.binary)
	}
	if set&optLease != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.LeaseSeconds))
	}
	if set&optReceiveKey != 0 {
		dst = append(dst, c.ReceiveKey[:]...)
	}
	if set&optPerGroup != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.PerGroup))
	}
	if set&optDelay != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.DelaySeconds))
	}
	if set&optReason != 0 {
		dst = appendString(dst, c.Reason)
	}
	if set&optRedrive != 0 {
		dst = binary.AppendUvarint(appendBool(dst, c.ToOrigin), uint64(c.PerSecond))
	}
	if set&optChanges != 0 {
		dst = binary.AppendUvarint(dst, c.AsOf.Changes)
	}
	if set&optSettledAs != 0 {
		dst = append(dst, c.SettledAs[:]...)
	}
	if set&optAttempt != 0 {
		dst = append(dst, c.Attempt)
	}
	if set&optMetadata != 0 {
		dst = appendString(binary.AppendUvarint(dst, c.Metadata.Revision), c.Metadata.Text)
	}
	if set&optTopic != 0 {
		dst = appendRoute(appendString(dst, c.Topic), c.route())
	}
	if set&optTenant != 0 {
		dst = appendString(dst, c.Tenant)
	}
	if set&optRange != 0 {
		dst = binary.AppendUvarint(appendID(dst, MessageID{c.Range.Queue, c.Range.First}), c.Range.Last)
	}
	dst = appendSubscriptionOptions(dst, c, set)
	if set&optCompressed != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.saved))
	}
	if set&optStoresVersion != 0 {
		dst = binary.AppendUvarint(dst, c.StoresVersion)
	}
	if set&optScope != 0 {
		dst = binary.AppendUvarint(appendBool(append(dst, c.Scope.OtherKey[:]...), c.Scope.Unmarked), c.Scope.Revision)
	}
	if set&optWaited != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.WaitedMs))
	}
	if set&optDeliverAt != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.DeliverAtMs))
	}
	if set&optPriority != 0 {
		dst = append(dst, c.Priority)
	}
	if set&optAddress != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.AddressHash))
	}
	if set&optCall != 0 {
		dst = binary.AppendUvarint(appendCall(dst, c.Call), uint64(c.CallItem))
	}
	if set&optByReason != 0 {
		dst = appendBool(appendString(dst, c.ByReason.Text), c.ByReason.Partial)
	}
	if set&optSlots != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.Slots))
	}
	if set&optMaxSchedules != 0 {
		dst = binary.AppendUvarint(dst, c.Quotas.MaxSchedules)
	}
	if set&optResult != 0 {
		dst = appendString(dst, c.Payload)
	}
	return dst
}

func (d *decoder) options(c *Command) {
	bits := d.Uvarint()
	if bits > allOptions {
		d.later("a command option")
	}
	set := optionSet(bits)
	if set&optEnvelope != 0 {
		c.Envelope = d.envelope()
	}
	if set&optLease != 0 {
		c.HasLease, c.LeaseSeconds = true, d.Uint32()
	}
	if set&optReceiveKey != 0 {
		copy(c.ReceiveKey[:], d.Fixed(len(c.ReceiveKey)))
	}
	if set&optPerGroup != 0 {
		c.PerGroup = d.Uint32()
	}
	if set&optDelay != 0 {
		c.HasDelay, c.DelaySeconds = true, d.Uint32()
	}
	if set&optReason != 0 {
		c.Reason = d.String(MaxPayloadBytes) // Decode even a reason that is too long, because rejecting it is the state machine's job.
	}
	c.Repeatable, c.RestartRetention = set&optRepeatable != 0, set&optRestartRetention != 0
	c.KeepRetention = set&optKeepRetention != 0
	c.KeepPlace = set&optKeepPlace != 0
	c.Guard = set&optGuard != 0
	if set&optRedrive != 0 && c.JobOrder != nil {
		c.ToOrigin, c.PerSecond = d.Bool(), d.Uint32()
	}
	if set&optChanges != 0 && c.JobOrder != nil {
		c.AsOf.Changes = d.Uvarint()
	}
	if set&optSettledAs != 0 {
		copy(c.SettledAs[:], d.Fixed(len(c.SettledAs)))
	}
	c.Late, c.NoFailedState = set&optLate != 0, set&optNoFailedState != 0
	if set&optAttempt != 0 {
		c.Attempt = d.Byte()
	}
	if set&optMetadata != 0 {
		// Accept a text longer than MaxMetadataBytes here, because rejecting it is the state machine's job.
		c.Metadata = &Metadata{Revision: d.Uvarint(), Text: d.String(MaxPayloadBytes)}
	}
	if set&optTopic != 0 {
		c.Topic, c.Route = d.String(MaxTopicNameBytes), d.route()
	}
	if set&optTenant != 0 && c.JobOrder != nil {
		c.Tenant = d.String(MaxPayloadBytes) // Decode even a name that is too long, because rejecting it is the state machine's job.
	}
	if set&optRange != 0 && c.JobOrder != nil {
		c.Range = IDRange{d.Uvarint(), d.Uvarint(), d.Uvarint()}
	}
	d.subscriptionOptions(c, set)
	if set&optCompressed != 0 {
		c.saved = d.Uint32()
		d.expect(c.saved <= MaxPayloadBytes)
	}
	if set&optStoresVersion != 0 {
		c.StoresVersion = d.Uvarint()
	}
	if set&optScope != 0 {
		c.Scope = new(KeyScope)
		copy(c.Scope.OtherKey[:], d.Fixed(len(c.Scope.OtherKey)))
		c.Scope.Unmarked, c.Scope.Revision = d.Bool(), d.Uvarint()
	}
	if set&optWaited != 0 {
		c.WaitedMs = d.Uint32()
	}
	c.MayAbandon = set&optMayAbandon != 0
	if set&optDeliverAt != 0 {
		c.DeliverAtMs = int64(d.Uvarint()) // Rejecting a time that is out of range is the state machine's job.
	}
	if set&optPriority != 0 {
		c.Priority = d.Byte()
	}
	c.RunNow = set&optRunNow != 0
	if c.JobOrder != nil {
		c.IncludeLater = set&optIncludeLater != 0
	}
	if set&optAddress != 0 {
		c.AddressHash = d.Uint32()
	}
	if set&optCall != 0 {
		c.Call = d.call()
		item := d.Uvarint()
		d.expect(item <= math.MaxUint16)
		c.CallItem = uint16(item)
	}
	if set&optByReason != 0 && c.JobOrder != nil {
		c.ByReason = ReasonFilter{d.String(MaxPayloadBytes), d.Bool()} // Rejecting a text that is too long is the state machine's job.
	}
	if set&optSlots != 0 {
		c.Slots = d.Uint32()
	}
	if set&optMaxSchedules != 0 {
		c.Quotas.MaxSchedules = d.Uvarint()
	}
	if set&optResult != 0 {
		c.HasResult = true
		c.Payload = d.payload()
	}
	d.expect(set != 0 && set == c.options())
}

func appendCall(dst []byte, c *Call) []byte {
	dst = append(dst, c.Session[:]...)
	for _, v := range [...]uint64{c.Number, c.ID, c.Ticket.Cluster, c.Ticket.Calls} {
		dst = binary.AppendUvarint(dst, v)
	}
	return dst
}

func (d *decoder) call() *Call {
	c := new(Call)
	copy(c.Session[:], d.Fixed(len(c.Session)))
	c.Number, c.ID = d.Uvarint(), d.Uvarint()
	c.Ticket = Ticket{Cluster: d.Uvarint(), Calls: d.Uvarint()}
	return c
}

func (d *decoder) envelope() Envelope {
	e := Envelope{d.String(MaxPayloadBytes)}
	d.expect(e.wellFormed())
	return e
}

// orderedSends reads the items of an [OpSendInOrder], which cannot be nested.
func (d *decoder) orderedSends() *OrderedSends {
	d.expect(!d.nested)
	d.nested = true
	sends := d.commands(nil)
	d.nested = false
	return &OrderedSends{sends}
}

// extended reports whether the result has a field that log version [DeliveryOptions] or a later one
// introduced. The encoding of results has no flag bit left for these fields. An extended result is
// therefore marked by an encoded id of zero, and its real id and the new fields follow at the end.
func (r *Result) extended() bool {
	if r.Ungrouped || r.Suspect || r.Keeps || r.hasIdentity() || r.hasPriorities() || r.hasSchedules() {
		return true
	}
	if r.AtMs != 0 || r.Backoff || r.Stored || r.Collision || len(r.Sent) > 0 || r.Envelope.Len() > 0 || r.Reason != "" || r.Origin != nil || r.Holder != (Owner{}) {
		return true
	}
	for i := range r.Deliveries {
		if x := &r.Deliveries[i]; x.Envelope.Len() > 0 || x.Reason != "" || x.Origin != nil || x.FirstReceivedAtMs != 0 || x.StableID != (StableID{}) {
			return true
		}
	}
	return r.concernsTopics()
}

func appendExtension(dst []byte, r *Result) []byte {
	dst = appendBool(binary.AppendUvarint(appendID(dst, r.ID), uint64(r.AtMs)), r.Backoff)
	dst = appendBool(appendBool(dst, r.Stored), r.Collision)
	dst = appendDetails(dst, r.Envelope, r.Reason, r.Origin)
	for i := range r.Deliveries {
		x := &r.Deliveries[i]
		dst = binary.AppendUvarint(appendDetails(dst, x.Envelope, x.Reason, x.Origin), uint64(x.FirstReceivedAtMs))
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Sent)))
	for _, s := range r.Sent {
		dst = appendBool(appendID(dst, s.ID), s.Duplicate)
	}
	end := len(dst)
	dst = append(dst, 0)
	switch {
	case r.Holder != Owner{}:
		dst[end] = endsWithHolder
		dst = append(dst, r.Holder[:]...)
	case r.hasStableIDs():
		dst[end] = endsWithStableIDs
		for i := range r.Deliveries {
			dst = appendID(dst, MessageID(r.Deliveries[i].StableID))
		}
	}
	if r.concernsTopics() {
		dst[end] |= endsWithTopics
		dst = appendTopicResult(dst, r)
	}
	if r.Ungrouped {
		dst[end] |= endsUngrouped
	}
	if r.hasIdentity() {
		dst[end] |= endsWithIdentity
		dst = appendIdentity(dst, r)
	}
	if r.hasPriorities() {
		dst[end] |= endsWithPriorities
		dst = append(dst, r.Priority)
		for i := range r.Deliveries {
			dst = append(dst, r.Deliveries[i].Priority)
		}
	}
	if r.hasSchedules() {
		dst[end] |= endsWithSchedules
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, r.Spool.Quotas.MaxSchedules), r.Spool.Schedules)
	}
	if r.hasMore() {
		dst[end] |= endsWithMore
		dst = appendBool(appendBool(dst, r.Suspect), r.Keeps)
		for _, s := range r.Sent {
			dst = binary.AppendUvarint(dst, uint64(s.Copies))
		}
	}
	return dst
}

// These flags say which optional parts follow an extended result. No result has both a [Result.Holder] and
// a [StableID].
const (
	endsWithHolder     = 1
	endsWithStableIDs  = 2
	endsWithTopics     = 4
	endsWithIdentity   = 8
	endsUngrouped      = 16
	endsWithPriorities = 32
	endsWithSchedules  = 64
	endsWithMore       = 128 // the fields of log version 35
)

func (r *Result) hasMore() bool {
	return r.Suspect || r.Keeps || slices.ContainsFunc(r.Sent, func(s Sent) bool { return s.Copies > 0 })
}

func (r *Result) hasSchedules() bool {
	return r.Spool != nil && (r.Spool.Quotas.MaxSchedules > 0 || r.Spool.Schedules > 0)
}

func (r *Result) hasPriorities() bool {
	for i := range r.Deliveries {
		if r.Deliveries[i].Priority > 0 {
			return true
		}
	}
	return r.Priority > 0
}

func (r *Result) hasStableIDs() bool {
	return len(r.Deliveries) > 0 && r.Deliveries[0].StableID != StableID{}
}

func (d *decoder) extension(r *Result) {
	r.ID, r.AtMs, r.Backoff = d.id(), d.Int63(), d.Bool()
	r.Stored, r.Collision = d.Bool(), d.Bool()
	r.Envelope, r.Reason, r.Origin = d.details()
	for i := range r.Deliveries {
		x := &r.Deliveries[i]
		x.Envelope, x.Reason, x.Origin = d.details()
		x.FirstReceivedAtMs = d.Int63()
	}
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		r.Sent = append(r.Sent, Sent{ID: d.id(), Duplicate: d.Bool()})
	}
	end := d.Byte()
	const independent = endsWithTopics | endsWithIdentity | endsUngrouped | endsWithPriorities | endsWithSchedules | endsWithMore
	switch end &^ independent {
	case endsWithHolder:
		copy(r.Holder[:], d.Fixed(len(r.Holder)))
		d.expect(r.Holder != Owner{})
	case endsWithStableIDs:
		for i := range r.Deliveries {
			r.Deliveries[i].StableID = StableID(d.id())
		}
		d.expect(r.hasStableIDs())
	default:
		d.expect(end&^independent == 0)
	}
	if end&endsWithTopics != 0 {
		d.topicResult(r)
	}
	if end&endsWithIdentity != 0 {
		d.identity(r)
	}
	if end&endsWithPriorities != 0 {
		r.Priority = d.Byte()
		for i := range r.Deliveries {
			r.Deliveries[i].Priority = d.Byte()
		}
		d.expect(r.hasPriorities())
	}
	if end&endsWithSchedules != 0 && r.Spool != nil {
		r.Spool.Quotas.MaxSchedules = d.Uvarint()
		r.Spool.Schedules = d.Uvarint()
	}
	d.expect(r.hasSchedules() == (end&endsWithSchedules != 0))
	if end&endsWithMore != 0 {
		r.Suspect = d.Bool()
		r.Keeps = d.Bool()
		for i := range r.Sent {
			r.Sent[i].Copies = int(d.Int63())
		}
		d.expect(r.hasMore())
	}
	r.Ungrouped = end&endsUngrouped != 0
	d.expect(r.extended())
}

func appendDetails(dst []byte, e Envelope, reason string, o *Origin) []byte {
	dst = appendBool(appendString(appendString(dst, e.binary), reason), o != nil)
	if o == nil {
		return dst
	}
	dst = binary.AppendUvarint(appendString(dst, o.Queue), uint64(o.FailedAtMs))
	dst = append(binary.AppendUvarint(dst, uint64(o.Retries)), byte(o.Failure))
	dst = binary.AppendUvarint(appendID(appendString(dst, o.Reason), o.ID), uint64(o.CreatedAtMs))
	return binary.AppendUvarint(binary.AppendUvarint(appendBool(dst, o.DeadLettered), uint64(o.Receives)), uint64(o.FirstReceivedAtMs))
}

func (d *decoder) details() (e Envelope, reason string, o *Origin) {
	e, reason = d.envelope(), d.String(MaxReasonBytes)
	if d.Bool() {
		o = &Origin{
			Queue: d.name(""), FailedAtMs: d.Int63(), Retries: d.Uint32(), Failure: Failure(d.Byte()),
			Reason: d.String(MaxReasonBytes), ID: d.id(), CreatedAtMs: d.Int63(),
			DeadLettered: d.Bool(), Receives: d.Uint32(), FirstReceivedAtMs: d.Int63(),
		}
	}
	return e, reason, o
}

func appendID(dst []byte, id MessageID) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, id.Queue), id.Message)
}

func (d *decoder) id() MessageID { return MessageID{d.Uvarint(), d.Uvarint()} }
