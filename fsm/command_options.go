package fsm

import "math/bits"

// optionSet is a set of the optional fields that log version [DeliveryOptions] and later versions added to
// existing commands.
type optionSet uint64

// The options, in the order of their encoding. The numbers are part of the log format.
const (
	optEnvelope optionSet = 1 << iota
	optLease
	optReceiveKey
	optPerGroup
	optDelay
	optReason
	optRepeatable
	optRestartRetention
	optRedrive // ToOrigin, PerSecond
	optChanges // AsOf.Changes
	optSettledAs
	optLate
	optAttempt
	optMetadata
	optNoFailedState
	optTopic  // Topic, Route
	optTenant // JobOrder.Tenant
	optRange
	optSubscription // Subscription.DeadLetterQueue, Subscription.Unordered
	optAnyQueue
	optSubscribers
	optCompressed
	optKeepRetention
	optStoresVersion
	optScope
	optWaited
	optMayAbandon
	optDeliverAt
	optPriority
	optRunNow
	optIncludeLater
	optAddress
	optCall // Call, CallItem
	optByReason
	optSlots
	optKeepPlace
	optMaxSchedules
	optGuard
	optResult // HasResult, Payload

	allOptions = 1<<iota - 1
)

// optionTable declares each option, in the order of the bits. No cluster accepts an option without a row.
//
// The encodings are in wire_options.go. As functions in these rows, they would move every command to the heap.
var optionTable = [...]struct {
	option  optionSet
	since   Version // the log version that introduced it
	bundled bool    // whether a command that has it may join a [Bundle]
}{
	{option: optEnvelope, since: DeliveryOptions, bundled: true},
	{option: optLease, since: DeliveryOptions},
	{option: optReceiveKey, since: DeliveryOptions},
	{option: optPerGroup, since: DeliveryOptions},
	{option: optDelay, since: DeliveryOptions},
	{option: optReason, since: DeliveryOptions},
	{option: optRepeatable, since: DeliveryOptions, bundled: true},
	{option: optRestartRetention, since: DeliveryOptions},
	{option: optRedrive, since: DeliveryOptions},
	{option: optChanges, since: DeliveryOptions},
	{option: optSettledAs, since: DeliveryOptions},
	{option: optLate, since: DeliveryOptions, bundled: true},
	{option: optAttempt, since: DeliveryOptions},
	{option: optMetadata, since: DeliveryOptions},
	{option: optNoFailedState, since: VisibilityTimeouts},
	{option: optTopic, since: Topics},
	{option: optTenant, since: Tenants},
	{option: optRange, since: JobRanges},
	{option: optSubscription, since: SubscriptionOptions},
	{option: optAnyQueue, since: SubscriptionOptions},
	{option: optSubscribers, since: SubscriptionOptions},
	{option: optCompressed, since: Compression},
	{option: optKeepRetention, since: Refusals},
	{option: optStoresVersion, since: FencedClaims},
	{option: optScope, since: KeyScopes},
	{option: optWaited, since: AbandonedLeases},
	{option: optMayAbandon, since: AbandonedLeases},
	{option: optDeliverAt, since: DeliveryTimes},
	{option: optPriority, since: Priorities},
	{option: optRunNow, since: EndedDelays},
	{option: optIncludeLater, since: EndedDelays},
	{option: optAddress, since: AbandonedLeases},
	{option: optCall, since: Calls},
	{option: optByReason, since: ReasonJobs},
	{option: optSlots, since: FetchingAhead},
	{option: optKeepPlace, since: FetchingAhead},
	{option: optMaxSchedules, since: ManySchedules},
	{option: optGuard, since: GuardedAttempts},
	{option: optResult, since: Results},
}

// needs returns the highest log version of the options, or 0 if there are none.
func (o optionSet) needs() (v Version) {
	for ; o != 0; o &= o - 1 {
		bit := bits.TrailingZeros64(uint64(o))
		if bit >= len(optionTable) {
			return LastVersion + 1
		}
		v = max(v, optionTable[bit].since)
	}
	return v
}

// bundledOptions are the options that may join a bundle. [Command.Needs] does not look inside a bundle, so none of
// them is later than the log version [Bundles].
var bundledOptions = func() (set optionSet) {
	for _, row := range optionTable {
		set |= row.option.when(row.bundled && row.since <= Bundles)
	}
	return set
}()

// when returns o if used is true, and the empty set otherwise.
func (o optionSet) when(used bool) optionSet {
	if used {
		return o
	}
	return 0
}

// options returns the options that are set in the command and that its operation supports.
func (c *Command) options() optionSet {
	switch c.Op {
	case OpSend:
		return c.messageOptions() | optAttempt.when(c.isAttempt()) | optScope.when(c.hasScope()) | optCall.when(c.Call != nil)
	case OpSendMany:
		return optCall.when(c.Call != nil)
	case OpAckMany:
		return optResult.when(c.HasResult)
	case OpSendInOrder:
		return optTopic.when(c.Topic != "")
	case OpCreateQueue, OpUpdateThisQueue, OpUpdateTopic:
		return optMetadata.when(c.Metadata != nil)
	case OpCreateTopic:
		return optMetadata.when(c.Metadata != nil) | optSubscribers.when(len(c.FirstSubscribers()) > 0)
	case OpSubscribe:
		return optMetadata.when(c.Metadata != nil) | optSubscription.when(c.Subscription.hasOptions()) | optAnyQueue.when(c.AnyQueue)
	case OpClaimAndSend:
		return c.messageOptions() | optStoresVersion.when(c.StoresVersion != 0)
	case OpMarkAndSend:
		return c.messageOptions()
	case OpAckAndSend:
		return c.messageOptions() | optRepeatable.when(c.Repeatable)
	case OpReceive, OpReceiveMany:
		many := c.Op == OpReceiveMany
		return optLease.when(c.HasLease) | optReceiveKey.when(c.ReceiveKey != Fingerprint{}) |
			optPerGroup.when(many && c.PerGroup > 1) | optNoFailedState.when(many && c.NoFailedState) | optSlots.when(many && c.Slots > 0) |
			optWaited.when(c.WaitedMs > 0) | optMayAbandon.when(c.MayAbandon) | optAddress.when(c.AddressHash != 0) | optGuard.when(c.Guard)
	case OpRenew:
		return optLease.when(c.HasLease) | optLate.when(c.Late && c.NoFailedState) | optNoFailedState.when(c.NoFailedState) | optGuard.when(c.Guard)
	case OpRelease:
		return optRepeatable.when(c.Repeatable && c.Token.Sort == Lease) | optKeepPlace.when(c.KeepPlace) |
			optKeepRetention.when(c.KeepRetention) | optReason.when(c.KeepRetention && c.Reason != "")
	case OpAck:
		return optRepeatable.when(c.Repeatable && c.Token.Sort == Lease) | optLate.when(c.Late) | optResult.when(c.HasResult)
	case OpDiscard:
		return optRepeatable.when(c.Repeatable && c.Token.Sort == Lease)
	case OpNack, OpFail:
		return optRepeatable.when(c.Repeatable) | optReason.when(c.Reason != "") | optDelay.when(c.Op == OpNack && c.HasDelay)
	case OpSetQuotas, OpCreateSpool:
		return optMaxSchedules.when(c.Quotas.MaxSchedules > 0)
	case OpUpdateSpool:
		return optMaxSchedules.when(c.Quotas.MaxSchedules > 0 || c.QuotaFields&FieldMaxSchedules != 0)
	case OpSettleClaim:
		return optSettledAs.when(c.SettledAs != Owner{})
	case OpRecover:
		return optRestartRetention.when(c.RestartRetention) | optRunNow.when(c.RunNow)
	case OpOpenJob:
		return optRestartRetention.when(c.RestartRetention) | optRedrive.when(c.JobOrder != nil && (c.ToOrigin || c.PerSecond > 0)) |
			optChanges.when(c.JobOrder != nil && c.AsOf.Changes > 0) | optTenant.when(c.JobOrder != nil && c.Tenant != "") |
			optRange.when(c.JobOrder != nil && c.Range != IDRange{}) | optIncludeLater.when(c.JobOrder != nil && c.IncludeLater) |
			optByReason.when(c.JobOrder != nil && c.ByReason.isSet())
	}
	return 0
}

// messageOptions returns the options that all commands which store a message have in common.
func (c *Command) messageOptions() optionSet {
	return optEnvelope.when(c.Envelope.Len() > 0) | optTopic.when(c.Topic != "") | optCompressed.when(c.saved > 0) |
		optDeliverAt.when(c.DeliverAtMs != 0) | optPriority.when(c.Priority > 0)
}
