package apply

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/loss"
)

// settingEffects says for each queue setting what programs get after it has changed, or "" if they notice nothing.
var settingEffects = []struct {
	settings fsm.Field
	describe func(have, want fsm.Settings) string
}{
	{fsm.FieldLeaseTimeout, leaseEffect},
	{fsm.FieldMaxRetries | fsm.FieldUnlimitedRetries, retriesEffect},
	{fsm.FieldRetryBackoff, backoffEffect},
	{fsm.FieldDeadLetterQueue, deadLetterEffect},
	{fsm.FieldDeadLetterExpired, expiryEffect},
	{fsm.FieldDedupWindow, func(have, want fsm.Settings) string {
		return windowEffect("send", int(have.DedupWindowSeconds), int(want.DedupWindowSeconds))
	}},
	{fsm.FieldRetention, retentionEffect},
	{fsm.FieldResultRetention, resultsEffect},
	{fsm.FieldRecvRateLimit, rateEffect},
	{fsm.FieldTenantConcurrency, tenantEffect},
	{fsm.FieldPaused, func(_, _ fsm.Settings) string { return pauseEffect }},
	{fsm.FieldCoalesce, func(_, _ fsm.Settings) string { return coalesceEffect }},
}

const (
	pauseEffect    = "consumers get nothing until you run spoolraft queue resume, while sends continue and any retention keeps running"
	coalesceEffect = "a new message replaces the waiting message of its group"
	fifoEffect     = "every send of an SQS client is rejected, because a FIFO queue needs dedupWindowSeconds"
)

// effectsOfUpdate describes a queue whose settings change.
func (p *planner) effectsOfUpdate(name string, have, want fsm.Settings) (effects []string) {
	changed := differing(p.withinQuota(have), p.withinQuota(want))
	for _, row := range settingEffects {
		if changed&row.settings != 0 {
			effects = append(effects, row.describe(p.withinQuota(have), p.withinQuota(want)))
		}
	}
	if changed&fsm.FieldDedupWindow != 0 && rejectsFIFOSends(name, want) {
		effects = append(effects, fifoEffect)
	}
	return slices.DeleteFunc(effects, func(effect string) bool { return effect == "" })
}

func (p *planner) withinQuota(s fsm.Settings) fsm.Settings {
	if quota := uint32(p.spool.MaxRetentionSeconds); loss.IsShorter(quota, s.RetentionSeconds) {
		s.RetentionSeconds = quota
	}
	if quota := uint32(p.spool.MaxRetentionSeconds); quota > 0 {
		s.ResultRetentionSeconds = min(s.ResultRetentionSeconds, quota)
	}
	return s
}

// effectsOfNewQueue leaves out the settings under which a queue accepts and delivers messages as usual.
func (p *planner) effectsOfNewQueue(name string, want fsm.Settings) (effects []string) {
	if want.Paused {
		effects = append(effects, pauseEffect)
	}
	if want.Coalesce != fsm.DefaultSettings().Coalesce {
		effects = append(effects, coalesceEffect)
	}
	if rejectsFIFOSends(name, want) {
		effects = append(effects, fifoEffect)
	}
	if senders := p.spool.sendersOfNew(Object{kindQueue, name}); len(senders) > 0 {
		effects = append(effects, "its consumers start to get messages from "+strings.Join(senders, ", "))
	}
	return effects
}

func rejectsFIFOSends(name string, s fsm.Settings) bool {
	return isFIFO(name) && s.DedupWindowSeconds == 0
}

func isFIFO(name string) bool { return strings.HasSuffix(name, ":fifo") }

func (p *planner) effectsOfDeletedQueue(name string, draining []client.QueueCounts) []string {
	effects := []string{"producers and consumers get queue_not_found, so workers stop, and running jobs cannot be acked"}
	for _, q := range draining {
		if q.Settings.DeadLetterQueue == name {
			effects = append(effects, "the draining queue "+q.Name+" can no longer move its failed messages away")
		}
	}
	return append(effects, p.spool.channels.effectsOfFailure(Object{kindQueue, name}, "fails its deliveries")...)
}

func span(seconds uint32) string { return term.Span(int(seconds)) }

func leaseEffect(have, want fsm.Settings) string {
	switch {
	case want.LeaseTimeoutSeconds == 0:
		return "new leases no longer time out, so the messages of a crashed consumer stay leased until you take them back or they expire"
	case have.LeaseTimeoutSeconds == 0, want.LeaseTimeoutSeconds < have.LeaseTimeoutSeconds:
		return fmt.Sprintf("a consumer that works for more than %s without renewing loses its lease, and the message is delivered again", span(want.LeaseTimeoutSeconds))
	}
	return fmt.Sprintf("the messages of a crashed consumer wait for up to %s before they are delivered again", span(want.LeaseTimeoutSeconds))
}

func retriesEffect(have, want fsm.Settings) string {
	switch {
	case have.UnlimitedRetries && want.UnlimitedRetries:
		return ""
	case want.UnlimitedRetries:
		return "a message that keeps failing is retried until it succeeds or expires, and holds up its group meanwhile"
	case have.UnlimitedRetries, want.MaxRetries < have.MaxRetries:
		return fmt.Sprintf("a message fails for good when its attempt number %d fails, or its next one if it is already beyond that", want.MaxRetries+1)
	}
	return fmt.Sprintf("consumers get a failing message up to %d times, but messages that have already failed stay failed", want.MaxRetries+1)
}

func backoffEffect(_, want fsm.Settings) string {
	if want.RetryBackoff == (fsm.Backoff{}) {
		return "a message is retried at once and can use up its retries quickly, unless its consumer gives a delay, as spoolraft's workers do"
	}
	return fmt.Sprintf("a message waits for up to %s before its first retry, and for up to %s before later ones",
		span(want.RetryBackoff.InitialSeconds), span(want.RetryBackoff.MaxSeconds))
}

func deadLetterEffect(have, want fsm.Settings) string {
	switch {
	case want.DeadLetterQueue == "":
		return "failed messages stay in the queue and block their groups, and the consumers of " + have.DeadLetterQueue + " no longer get them"
	case have.DeadLetterQueue == "":
		return "failed messages, including the stored ones, move to " + want.DeadLetterQueue + ", and the later messages of their groups are then delivered"
	}
	return "failed messages move to " + want.DeadLetterQueue + ", and earlier dead letters stay in " + have.DeadLetterQueue
}

func expiryEffect(have, want fsm.Settings) string {
	if want.DeadLetterExpired {
		return "the consumers of " + want.DeadLetterQueue + " also get any message that expires"
	}
	return "the consumers of " + have.DeadLetterQueue + " no longer get any message that expires"
}

// windowEffect describes a changed deduplication window of a queue or a topic.
func windowEffect(request string, have, want int) string {
	switch {
	case want == 0:
		return fmt.Sprintf("every %s with a deduplication key is rejected with dedup_disabled, and the retries of AWS SDKs are no longer deduplicated", request)
	case have == 0:
		return fmt.Sprintf("a %s may have a deduplication key, and is not stored again if it is repeated within %s", request, term.Span(want))
	}
	return fmt.Sprintf("the retry of an earlier %s is stored again, and later ones are recognized for %s", request, term.Span(want))
}

func retentionEffect(have, want fsm.Settings) string {
	switch {
	case want.RetentionSeconds == 0:
		return "messages no longer expire, so they count toward the spool's quotas until someone settles them"
	case loss.IsShorter(want.RetentionSeconds, have.RetentionSeconds):
		return fmt.Sprintf("consumers have only %s to ack a message before it expires", span(want.RetentionSeconds))
	}
	return fmt.Sprintf("consumers get messages that have waited for up to %s, and those count toward the spool's quotas meanwhile", span(want.RetentionSeconds))
}

func resultsEffect(have, want fsm.Settings) string {
	switch {
	case want.ResultRetentionSeconds == 0:
		return "waits and progress reports get results_disabled, and workers no longer store results"
	case have.ResultRetentionSeconds == 0:
		return fmt.Sprintf("finished messages and their results count toward the spool's quotas for %s, and spoolraft work stores its commands' output instead of printing it", span(want.ResultRetentionSeconds))
	}
	return fmt.Sprintf("senders can read a result for %s after its message has finished", span(want.ResultRetentionSeconds))
}

func rateEffect(_, want fsm.Settings) string {
	limit := want.RecvRateLimit
	if limit == (fsm.RateLimit{}) {
		return "consumers get messages, including any backlog, as fast as they can receive them"
	}
	return fmt.Sprintf("all consumers together get one message every %s after a burst of %d, and further receives wait or get rate_limited",
		time.Duration(limit.IntervalMicros)*time.Microsecond, limit.Burst)
}

func tenantEffect(_, want fsm.Settings) string {
	if want.TenantConcurrency == 0 {
		return "one tenant's messages can occupy every consumer"
	}
	return fmt.Sprintf("consumers get at most %d of a tenant's messages at a time, and all messages without a tenant count as one tenant", want.TenantConcurrency)
}
