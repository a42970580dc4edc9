package model

import (
	"regexp"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
)

var name = regexp.MustCompile(`^[A-Za-z0-9_:-]{1,128}$`)

// wellFormed reports whether the fields of a command are within the documented bounds. The spool that the
// command addresses must exist.
func (m *Model) wellFormed(c *fsm.Command) bool {
	wide := m.rules >= 26
	if c.DelaySeconds > 604_800 || len(c.Payload)+c.Envelope.Len() > 32<<20 {
		return false
	}
	if c.Trace.String() != "" && !wide {
		return false
	}
	if m.rules < 27 && usesDeliveryOptions(c) {
		return false
	}
	if m.rules < 28 && (c.NoFailedState || c.Topic != "" || c.Envelope.Tenant() != "" || c.JobOrder != nil && (c.Tenant != "" || c.Range != fsm.IDRange{})) {
		return false
	}
	if s := c.Subscription; m.rules < 29 && (c.AnyQueue || len(c.FirstSubscribers()) > 0 || s != nil && (s.DeadLetterQueue != "" || s.Unordered)) {
		return false
	}
	if m.rules < 34 && (c.KeepPlace || c.Envelope.Tenant() != "" && c.Envelope.Group() != "") {
		return false
	}
	if m.rules < 35 && (c.Guard || c.HasResult || c.Op == fsm.OpReport) || c.HasResult && c.Late {
		return false
	}
	if m.rules < 30 && (c.KeepRetention || c.StoresVersion != 0) {
		return false
	}
	if m.rules < 31 && (scoped(c) || c.WaitedMs > 0 || c.AddressHash != 0 || c.MayAbandon) {
		return false
	}
	if c.DeliverAtMs < 0 || c.DeliverAtMs > 1<<50 || m.rules < 31 && c.DeliverAtMs != 0 {
		return false
	}
	endsDelays := c.Op == fsm.OpOpenJob && c.Action == fsm.ActionRecover && c.State == fsm.StateDelayed
	if m.rules < 31 && (c.RunNow || endsDelays) || c.RunNow && (c.DelaySeconds > 0 || c.RestartRetention) {
		return false
	}
	if c.Priority > 9 || m.rules < 31 && c.Priority != 0 {
		return false
	}
	if c.Op == fsm.OpReceiveMany && c.Slots > 0 && m.rules < 34 {
		return false
	}
	if c.Op == fsm.OpOpenJob && c.JobOrder != nil && c.ByReason != (fsm.ReasonFilter{}) && m.rules < 34 {
		return false
	}
	if c.Op == fsm.OpSend && c.Call != nil && (m.rules < 34 || c.CallItem >= 1_000 || c.Keyed && c.Attempt > 0) {
		return false
	}
	if c.LeaseSeconds > 31_536_000 || c.PerGroup > 1_000 || len(c.Reason) > 256 || !utf8.ValidString(c.Reason) {
		return false
	}
	if c.Patch.Set&fsm.FieldDeadLetterQueue != 0 && c.Patch.To.DeadLetterQueue == c.Queue {
		return false
	}
	if c.Attempt > 16 || c.Metadata != nil && (len(c.Metadata.Text) > 65_536 || !utf8.ValidString(c.Metadata.Text)) {
		return false
	}
	switch c.Op {
	case fsm.OpCreateQueue:
		return name.MatchString(c.Queue) && wellFormedPatch(c.Patch, m.rules)
	case fsm.OpUpdateThisQueue:
		changes := c.Metadata == nil && c.Patch.Set != 0 || c.Metadata != nil && c.UID != ""
		return wide && name.MatchString(c.Queue) && wellFormedPatch(c.Patch, m.rules) && changes
	case fsm.OpUpdateQueue:
		return name.MatchString(c.Queue) && wellFormedPatch(c.Patch, m.rules) && c.Patch.Set != 0
	case fsm.OpSendInOrder:
		for _, item := range c.Sends() {
			if item.Op != fsm.OpSend || item.Spool != c.Spool || item.Queue != c.Queue || item.Topic != c.Topic || !m.wellFormed(&item) {
				return false
			}
		}
		return len(c.Sends()) >= 1 && len(c.Sends()) <= 1_000
	case fsm.OpReceiveMany:
		return name.MatchString(c.Queue) && c.Count >= 1 && c.Count <= 1_000 && c.MaxBytes <= 32<<20
	case fsm.OpOpenJob:
		return wide && name.MatchString(c.Queue) && name.MatchString(c.Name) && wellFormedJob(c)
	case fsm.OpStopJob:
		return wide && name.MatchString(c.Queue) && name.MatchString(c.Name)
	case fsm.OpWork, fsm.OpDeadLetter:
		return wide && name.MatchString(c.Queue) && c.Count >= 1 && c.Count <= 1_000 && c.MaxBytes <= 32<<20
	case fsm.OpClaimAndSend:
		return wellFormedDestination(c) && wellFormedClaim(c) && c.MaxKeys >= 1
	case fsm.OpMarkAndSend:
		keyless := c.WindowSeconds == 0
		return wide && wellFormedDestination(c) && name.MatchString(c.Name) && (keyless || wellFormedClaim(c) && c.MaxKeys >= 1) &&
			c.Generation > 0 && c.Offset < 1<<63
	case fsm.OpSend, fsm.OpAckAndSend:
		return wellFormedDestination(c)
	case fsm.OpCreateTopic, fsm.OpUpdateTopic, fsm.OpDeleteTopic, fsm.OpSubscribe, fsm.OpUnsubscribe:
		return wellFormedForTopic(c)
	case fsm.OpDeleteQueue, fsm.OpPurge, fsm.OpReceive:
		return name.MatchString(c.Queue)
	default:
		return true
	}
}

// usesDeliveryOptions reports whether a command uses anything that version 27 added.
func usesDeliveryOptions(c *fsm.Command) bool {
	if j := c.JobOrder; j != nil && (j.ToOrigin || j.PerSecond > 0 || j.AsOf.Changes > 0) {
		return true
	}
	// Repeatable asks the cluster to remember a command's outcome, but only if the command ends a lease. An
	// ack, release or discard whose token is not a lease ignores the flag, so the flag does not count as a use
	// of version 27 there.
	ignored := c.Token.Sort != fsm.Lease && (c.Op == fsm.OpAck || c.Op == fsm.OpRelease || c.Op == fsm.OpDiscard)
	return c.Op >= fsm.OpSendInOrder || c.Envelope.Len() > 0 || c.Reason != "" || c.ReceiveKey != fsm.Fingerprint{} ||
		c.PerGroup > 1 || c.HasLease || c.HasDelay || c.Repeatable && !ignored || c.RestartRetention ||
		c.Late || c.Attempt > 0 || c.Metadata != nil
}

// wellFormedPatch reports whether a patch of queue settings is within bounds. Version 26
// widened the bounds and added pausing, version 27 added the retry settings, and version 28 the
// settings for expiry and tenants.
func wellFormedPatch(p fsm.Patch, rules fsm.Version) bool {
	wide := rules >= 26
	lease, retries, retention := uint64(43_200), uint64(1_000), uint64(1_209_600)
	if wide {
		lease, retries, retention = 31_536_000, 65_535, 31_536_000
	}
	noRetention := rules >= 34 && p.To.RetentionSeconds == 0
	within := func(f fsm.Field, v, least, most uint64) bool {
		return p.Set&f == 0 || least <= v && v <= most
	}
	rate := p.To.RecvRateLimit
	noRate := rate == fsm.RateLimit{}
	backoff := p.To.RetryBackoff
	noBackoff := backoff == fsm.Backoff{}
	return p.Set < firstUnknownField(rules) &&
		within(fsm.FieldResultRetention, uint64(p.To.ResultRetentionSeconds), 0, 31_536_000) &&
		within(fsm.FieldCoalesce, uint64(p.To.Coalesce), 0, 2) &&
		within(fsm.FieldTenantConcurrency, uint64(p.To.TenantConcurrency), 0, 1_000_000) &&
		(noBackoff || within(fsm.FieldRetryBackoff, uint64(backoff.InitialSeconds), 1, uint64(backoff.MaxSeconds))) &&
		within(fsm.FieldRetryBackoff, uint64(backoff.MaxSeconds), 0, 604_800) &&
		(p.Set&fsm.FieldDeadLetterQueue == 0 || p.To.DeadLetterQueue == "" || name.MatchString(p.To.DeadLetterQueue)) &&
		within(fsm.FieldLeaseTimeout, uint64(p.To.LeaseTimeoutSeconds), 0, lease) &&
		within(fsm.FieldMaxRetries, uint64(p.To.MaxRetries), 0, retries) &&
		within(fsm.FieldDedupWindow, uint64(p.To.DedupWindowSeconds), 0, 604_800) &&
		(noRetention || within(fsm.FieldRetention, uint64(p.To.RetentionSeconds), 60, retention)) &&
		(noRate || within(fsm.FieldRecvRateLimit, rate.IntervalMicros, 1, 3_600_000_000)) &&
		(noRate || within(fsm.FieldRecvRateLimit, rate.Burst, 1, 1_000_000))
}

func firstUnknownField(rules fsm.Version) fsm.Field {
	switch {
	case rules >= 35:
		return 8192
	case rules >= 30:
		return 4096
	case rules >= 28:
		return 2048
	case rules == 27:
		return 512
	case rules == 26:
		return 64
	}
	return 32
}

var scheduleID = regexp.MustCompile(`^::schedule:[0-9a-f]{32}:`)

// wellFormedUnspooled is like [Model.wellFormed], but for the commands that belong to no spool. These
// commands act on configuration documents, and on a channel's deduplication keys and stored read
// positions.
func (m *Model) wellFormedUnspooled(c *fsm.Command) bool {
	if !name.MatchString(c.Name) {
		return false
	}
	kind := c.Kind == fsm.ChannelDocument || c.Kind == fsm.ConnectorDocument || c.Kind == fsm.APIKeyDocument ||
		c.Kind == fsm.KeyStoresDocument && m.rules >= 28 || c.Kind == fsm.ScheduleDocument && m.rules >= 29 ||
		c.Kind == fsm.DeclarationsDocument && m.rules >= 35
	switch c.Op {
	case fsm.OpPutDocument:
		if c.Kind == fsm.ChannelDocument || c.Kind == fsm.ScheduleDocument {
			kind = (c.Kind == fsm.ScheduleDocument) == (m.rules >= 29 && scheduleID.MatchString(c.Name))
		}
		return kind && len(c.Payload) <= 65_536
	case fsm.OpDeleteDocument:
		return kind
	case fsm.OpClaim:
		return wellFormedClaim(c) && c.LapseMs >= 1 && c.LapseMs <= 86_400_000 && c.MaxKeys >= 1
	case fsm.OpSettleClaim:
		return wellFormedClaim(c) && (m.rules >= 27 || c.SettledAs == fsm.Owner{})
	case fsm.OpMoveMark:
		return m.rules >= 26 && c.Offset < 1<<63 && (c.Generation > 0 || c.After == 0 && c.Offset == 0)
	default:
		return true
	}
}

func wellFormedClaim(c *fsm.Command) bool {
	return name.MatchString(c.Name) && c.WindowSeconds >= 1 && c.WindowSeconds <= 604_800
}
