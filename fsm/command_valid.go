package fsm

// valid reports whether a command's fields are within their bounds. The API handlers already reject
// invalid requests, with more helpful errors. This check protects the state regardless of what proposed
// the command.
func (c *Command) valid() bool {
	has, options := fieldsOf(c.Op), c.options()
	switch {
	case has == 0,
		has&hasQueue != 0 && options&optTopic == 0 && !ValidName(c.Queue),
		options&optTopic != 0 && (c.Queue != "" || !ValidTopicName(c.Topic) || !c.Route.Valid()),
		has&hasTopic != 0 && !ValidTopicName(c.Topic),
		has&hasTopicPatch != 0 && !c.TopicPatch.AppliedTo(TopicSettings{}).valid(),
		has&hasSubscription != 0 && (!c.Subscription.validFor(c.Queue) || c.Metadata != nil && !validSubscriptionMetadata(c.Metadata.Text)),
		has&hasDelay != 0 && c.DelaySeconds > MaxDelaySeconds,
		has&hasPayload != 0 && c.sentBytes() > MaxPayloadBytes,
		has&hasPatch != 0 && !c.Patch.Valid(),
		has&hasRules != 0 && (c.Rules <= BaseVersion || c.Patch.Set&^baseFields != 0), // An upgrade command can set new defaults for queue settings, but only for the settings of BaseVersion.
		has&hasRules != 0 && c.Patch.needs() > c.Rules,
		has&hasTime != 0 && c.AtMs < 0,
		has&hasCount != 0 && (c.Count < 1 || c.Count > MaxReceiveCount),
		has&hasMaxBytes != 0 && c.MaxBytes > MaxPayloadBytes,
		has&(hasDocument|hasClaim|hasMark|hasName) != 0 && !ValidName(c.Name),
		has&hasDocument != 0 && !c.Kind.known(),
		has&hasWindow != 0 && (c.WindowSeconds < 1 || c.WindowSeconds > MaxClaimWindowSeconds),
		has&hasLapse != 0 && (c.LapseMs < 1 || c.LapseMs > MaxClaimLapseMs),
		has&hasMaxKeys != 0 && c.MaxKeys < 1,
		has&hasMark != 0 && !c.validMark(),
		has&hasOnce != 0 && (c.WindowSeconds > MaxClaimWindowSeconds || c.WindowSeconds > 0 && c.MaxKeys < 1),
		has&hasJob != 0 && !c.validJob(),
		has&hasBundle != 0 && c.bundle().count == 0,
		has&hasOrdered != 0 && !c.validSends(),
		has&hasPatch != 0 && c.Patch.Set&FieldDeadLetterQueue != 0 && c.Patch.To.DeadLetterQueue == c.Queue,
		options&optEnvelope != 0 && !c.Envelope.validTenantLabel(),
		options&optDeliverAt != 0 && (c.DeliverAtMs < 0 || c.DeliverAtMs > maxTimeMs),
		options&optPriority != 0 && c.Priority > MaxPriority,
		options&optRunNow != 0 && (c.DelaySeconds > 0 || c.RestartRetention),
		options&optSubscribers != 0 && !c.Subscribers.valid(),
		options&optLease != 0 && c.LeaseSeconds > MaxLeaseTimeoutSeconds,
		options&optPerGroup != 0 && c.PerGroup > MaxReceiveCount,
		options&optDelay != 0 && c.DelaySeconds > MaxDelaySeconds,
		options&optReason != 0 && !validReason(c.Reason),
		options&optAttempt != 0 && c.Attempt > MaxAttempt,
		options&optResult != 0 && (c.Late || len(c.Payload) > MaxPayloadBytes),
		options&optCall != 0 && options&optAttempt != 0, // Both would change the table of calls.
		options&optCall != 0 && int(c.CallItem)+c.Len() > MaxCallItems,
		options&optMetadata != 0 && (!c.Metadata.valid() || c.Op == OpUpdateThisQueue && c.UID == ""),
		c.Op == OpPutDocument && len(c.Payload) > MaxDocumentBytes,
		(c.Op == OpUpdateQueue || c.Op == OpUpdateThisQueue) && c.Patch.Set == 0 && options&optMetadata == 0,
		c.Op == OpCreateSpool && !ValidName(c.Spool),
		c.Op == OpUpdateSpool && (c.QuotaFields == 0 || c.QuotaFields&^allQuotaFields != 0),
		c.Op == OpDeleteSpool && c.Spool == DefaultSpool,
		len(c.UID) > maxUIDBytes:
		return false
	}
	return true
}

// validMark reports whether the fields that update a mark are valid. A mark is a channel's stored read
// position in a source such as a Kafka partition. Offset must not overflow when it is advanced.
//
// An OpMoveMark with Generation 0 only assigns the mark to a new reader. That reader does not know the
// position yet, so After (the expected position) and Offset (the new position) must be 0.
func (c *Command) validMark() bool {
	return c.Offset <= maxOffset && (c.Generation > 0 || c.Op == OpMoveMark && c.After == 0 && c.Offset == 0)
}

func (c *Command) validJob() bool {
	j := c.job()
	return j.valid() && c.To != c.Queue && c.AsOf.AtMs >= 0
}

// takes reports whether op accepts the given sort of token. A [Lease] identifies one delivery of a
// message, and a [Handle] identifies a message without leasing it.
func (op Op) takes(sort TokenSort) bool {
	switch op {
	case OpDiscard:
		return sort == Lease || sort == Handle
	case OpRecover:
		return sort == Handle
	default:
		return sort == Lease
	}
}
