// Package explain puts the causes of waiting messages into words. The console and the command line both show
// these sentences, so they name neither buttons nor commands.
package explain

import (
	"fmt"
	"math"
	"strconv"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// Explanation says what holds messages back, and what to do about it.
type Explanation struct {
	Cause    string `json:"cause"`
	Severity string `json:"severity"`
	Label    string `json:"label"`
	Title    string `json:"title,omitempty"`
	Detail   string `json:"detail,omitempty"`
	Advice   string `json:"advice"`
}

var severityNames = [...]string{
	fsm.SeverityNormal: "normal", fsm.SeverityNotice: "notice", fsm.SeverityWarning: "warning", fsm.SeverityError: "error",
}

const takeBack = "If its consumer is gone, take the lease back. The job may then run twice."

// remedies has the words that are the same for every queue with a cause.
var remedies = map[fsm.Cause]struct{ label, advice string }{
	fsm.CausePaused:            {"paused", "Resume the queue to deliver its messages."},
	fsm.CauseDraining:          {"draining", "Consume or discard any messages, and let any kept results expire."},
	fsm.CauseNoDeadLetterQueue: {"dead-letter queue missing", "Create the dead-letter queue again, or change the setting."},
	fsm.CauseDeadLetterDrains:  {"dead-letter queue draining", "Create it again once it is gone, or change the setting."},
	fsm.CauseFailed:            {"failed messages", "Read their reasons, and then recover or discard them."},
	fsm.CauseDeadLetters:       {"dead letters", "Read their reasons, and then redrive or discard them."},
	fsm.CauseGroupFailed:       {"group blocked by a failure", "Recover or discard the failed messages."},
	fsm.CauseGroupLeased:       {"group behind a lease", takeBack},
	fsm.CauseGroupDelayed:      {"group behind a delay", "Wait for the group's first message, run it now or discard it."},
	fsm.CauseGroupOrder:        {"group order", "Each is delivered once the messages before it are settled."},
	fsm.CauseLeased:            {"long lease", takeBack},
	fsm.CauseUnacked:           {"finishes nothing", "Read the failure reasons, and the consumers' logs."},
	fsm.CauseDebounced:         {"a group never runs", "Shorten the delay, add consumers, or use a queue that throttles."},
	fsm.CauseRateLimit:         {"rate limit", "Raise the receive rate limit if the consumers can take more."},
	fsm.CauseTenantLimit:       {"tenant limit", "Raise the tenant concurrency, or take back any lost lease."},
	fsm.CauseNoConsumer:        {"no consumer", "Start a consumer, or check that yours uses this queue and spool."},
	fsm.CauseBusyConsumers:     {"consumers behind", "If the wait is too long, add consumers, and check that none of them hangs."},
	fsm.CausePriorities:        {"passed by priorities", "Add consumers, or give urgent work its own queue."},
	fsm.CauseSuspect:           {"leases keep expiring", "Check whether the message crashes its consumer or needs a longer lease."},
	fsm.CauseRetrying:          {"waiting to retry", "Read the failure reason. After a fix, you can run the message now."},
	fsm.CauseDelayed:           {"delayed", "Wait until a message is due, or run it now."},
}

// Cause explains what all findings with the cause and the severity of f have in common.
func Cause(f *fsm.Finding) Explanation {
	words := remedies[f.Cause]
	return Explanation{Cause: string(f.Cause), Severity: severityNames[f.Severity], Label: words.label, Advice: words.advice}
}

// Finding explains a finding about a queue, which was made at nowMs.
func Finding(f *fsm.Finding, q *fsm.QueueStats, nowMs int64) Explanation {
	e := Cause(f)
	e.Title, e.Detail = describe(f, q, nowMs)
	return e
}

func describe(f *fsm.Finding, q *fsm.QueueStats, nowMs int64) (title, detail string) {
	waited := span(nowMs - f.SinceMs)
	ready := fmt.Sprintf("%s ready, and the first has waited for %s.", messagesAre(f.Count), waited)
	switch f.Cause {
	case fsm.CausePaused:
		return "This queue is paused.", "It accepts sends but delivers no messages."
	case fsm.CauseDraining:
		return "This queue is draining.", "It rejects sends and will be deleted once it has no messages and no kept results."
	case fsm.CauseNoDeadLetterQueue:
		return "The dead-letter queue " + f.Name + " does not exist.", "Failed messages stay in this queue."
	case fsm.CauseDeadLetterDrains:
		return "The dead-letter queue " + f.Name + " is draining.", "Failed messages stay in this queue."
	case fsm.CauseFailed:
		return plural(f.Count, "message has", "messages have") + " failed.", fateOfFailed(f, nowMs)
	case fsm.CauseDeadLetters:
		return "This queue holds dead letters.", plural(f.Count, "message was", "messages were") + " moved here after a failure."
	case fsm.CauseGroupFailed:
		return plural(f.Count, "ordered group is", "ordered groups are") + " blocked.", "A group waits behind its failed message."
	case fsm.CauseGroupOrder:
		return "Messages wait for their turn in a group.", messagesAre(f.Count) + " behind an earlier message of the same group."
	case fsm.CauseUnacked:
		return "This queue finishes nothing.", "It delivers messages, but none was acked in the last " + waited + "."
	case fsm.CauseDebounced:
		return "A debounced group does not get to run.", fmt.Sprintf("New sends have postponed the group %s%s by at least %s.", f.Name, OfTenant(f.Tenant), waited)
	case fsm.CauseRateLimit:
		return "The rate limit holds messages back.", ready + " " + describeRate(q.Settings.RecvRateLimit, f.UntilMs-nowMs)
	case fsm.CauseTenantLimit:
		return "A tenant is at its limit.", fmt.Sprintf("%s %s in flight, and the limit is %d. The next has waited for %s.",
			tenantHas(f.Name), plural(f.Count, "message", "messages"), q.Settings.TenantConcurrency, waited)
	case fsm.CauseNoConsumer:
		return "No consumer is active.", ready + " None is in flight, and none was received in the last minute."
	case fsm.CauseBusyConsumers:
		return "Messages wait for a free consumer.", ready + " " + describeConsumers(&q.Stats, nowMs)
	}
	return describeExample(f, nowMs)
}

// OfTenant returns the words that follow the name of a group to say whose it is. They are empty without a tenant.
func OfTenant(name string) string {
	if name == "" {
		return ""
	}
	return " of the tenant " + name
}

// describeExample describes a finding that names a message.
func describeExample(f *fsm.Finding, nowMs int64) (title, detail string) {
	m := f.Message
	id := format.ID(m.ID)
	waited := span(nowMs - f.SinceMs)
	due := span(m.VisibleAtMs - nowMs)
	inAll := " The queue has " + plural(f.Count, "delayed message", "delayed messages") + "."
	switch f.Cause {
	case fsm.CauseGroupLeased:
		return "A group waits behind a lease.", fmt.Sprintf("%s It holds up %s. %s", describeLease(f, nowMs), behind(f), leaseEnd(m, nowMs))
	case fsm.CauseGroupDelayed:
		return "A group waits behind a delayed message.", fmt.Sprintf("Message %s is due in %s%s. It holds up %s, and has done so for %s.", id, due, forRetry(m), behind(f), waited)
	case fsm.CauseLeased:
		return messagesAre(f.Count) + " in flight.", describeLease(f, nowMs) + " " + leaseEnd(m, nowMs)
	case fsm.CausePriorities:
		return "Messages with a higher priority go first.", fmt.Sprintf("Message %s has priority %d, and has waited for %s.", id, m.Priority, waited)
	case fsm.CauseSuspect:
		return "A message waits because its lease expired.", fmt.Sprintf("Message %s may be crashing its consumers, so it is kept apart from others like it. It is due in %s%s.", id, due, forRetry(m)) + inAll
	case fsm.CauseRetrying:
		return "Messages wait for their next attempt.", fmt.Sprintf("Message %s was delivered before. After its backoff or delay, it is due in %s%s.", id, due, forRetry(m)) + inAll
	}
	return "Messages are delayed.", fmt.Sprintf("Message %s is due in %s.", id, due) + inAll
}

func fateOfFailed(f *fsm.Finding, nowMs int64) string {
	switch {
	case f.Severity == fsm.SeverityNormal:
		return "Failed messages move to the dead-letter queue."
	case f.UntilMs == 0:
		return "A failed message is not delivered again."
	}
	return "A failed message is not delivered again. The retention of the first ends in " + span(f.UntilMs-nowMs) + "."
}

func describeRate(limit fsm.RateLimit, waitMs int64) string {
	micros := limit.IntervalMicros
	switch {
	case micros == 0: // The settings come from another read than the finding.
		return "The limit has just changed."
	case micros < 1e6:
		perSecond := math.Round(1e8/float64(micros)) / 100
		return "The queue delivers " + strconv.FormatFloat(perSecond, 'f', -1, 64) + " a second."
	}
	interval := span(int64(micros / 1000))
	if micros < 60e6 {
		interval = strconv.FormatFloat(float64(micros/1000)/1000, 'f', -1, 64) + "s"
	}
	return fmt.Sprintf("The queue delivers one every %s, and the next in %s.", interval, span(waitMs))
}

func describeConsumers(s *fsm.Stats, nowMs int64) string {
	inFlight := messagesAre(s.Pending) + " in flight"
	if s.LastReceiveMs == 0 {
		return inFlight + "."
	}
	return inFlight + ", and the last delivery was " + span(nowMs-s.LastReceiveMs) + " ago."
}

func tenantHas(name string) string {
	if name == "" {
		return "The messages without a tenant count as one tenant, which has"
	}
	return "The tenant " + name + " has"
}

func behind(f *fsm.Finding) string {
	if f.Count == fsm.MaxCountedBehind {
		return "at least " + number(f.Count) + " messages"
	}
	return plural(f.Count, "message", "messages")
}

// describeLease gives only a lower bound for the age of a lease that is not a message's first.
func describeLease(f *fsm.Finding, nowMs int64) string {
	subject := "Message " + format.ID(f.Message.ID)
	age := span(nowMs - f.SinceMs)
	switch {
	case f.Message.Moves == 1:
		return subject + " has been in flight for " + age + "."
	case f.Severity == fsm.SeverityWarning:
		return subject + " has been in flight for at least " + age + "."
	}
	return subject + " is in flight again, and this lease may be recent."
}

func leaseEnd(m *fsm.MessageInfo, nowMs int64) string {
	if m.LeaseExpiresAtMs == 0 {
		return "Its lease never expires."
	}
	return "Unless it is renewed, its lease ends in " + span(m.LeaseExpiresAtMs-nowMs) + "."
}

func forRetry(m *fsm.MessageInfo) string {
	if m.Retries == 0 {
		return ""
	}
	return " for retry " + strconv.Itoa(int(m.Retries))
}
