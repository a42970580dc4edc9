package effort_test

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// scenario is something that users do to a backlog.
type scenario struct {
	name     string
	before   []fsm.Command // applied before time passes, and not measured
	commands func(*backlog) []fsm.Command
}

func (s scenario) adopts() bool { return s.commands(&backlog{})[0].Op == fsm.OpAdoptRules }

// isRecent reports whether the scenario is impossible before the log version [fsm.BoundedWork].
func (s scenario) isRecent() bool {
	return slices.ContainsFunc(s.commands(&backlog{}), func(c fsm.Command) bool { return c.Needs() >= fsm.BoundedWork })
}

func always(commands ...fsm.Command) func(*backlog) []fsm.Command {
	return func(*backlog) []fsm.Command { return slices.Clone(commands) }
}

func onLease(c fsm.Command) func(*backlog) []fsm.Command {
	return func(b *backlog) []fsm.Command {
		c.Token = b.lease
		return []fsm.Command{c}
	}
}

func job(order fsm.JobOrder) func(*backlog) []fsm.Command {
	return always(
		fsm.Command{Op: fsm.OpOpenJob, Queue: "q", Name: "j", JobOrder: &order, RestartRetention: order.State == fsm.StateFailed},
		fsm.Command{Op: fsm.OpWork, Queue: "q", Count: batch}, fsm.Command{Op: fsm.OpStopJob, Queue: "q", Name: "j"},
	)
}

func bundled(c fsm.Command) fsm.Command {
	c.Spool = spool
	bundle, _ := fsm.Bundled([]fsm.Command{c, c}, 1<<20)
	return bundle
}

func keepResults(seconds uint32) fsm.Command {
	return update(fsm.FieldResultRetention, fsm.Settings{ResultRetentionSeconds: seconds})
}

func scenarios() []scenario {
	quota := func(quotas fsm.Quotas) []fsm.Command { return []fsm.Command{{Op: fsm.OpSetQuotas, Quotas: quotas}} }
	deadLetters := update(fsm.FieldDeadLetterQueue|fsm.FieldDeadLetterExpired, fsm.Settings{DeadLetterQueue: "other", DeadLetterExpired: true})
	inSpool, attempt := keyed("new"), keyed("attempt")
	inSpool.Spool, attempt.Attempt = spool, 1
	urgent := plain("")
	urgent.Priority, urgent.DeliverAtMs = fsm.MaxPriority, 1
	mark := fsm.Command{Op: fsm.OpMoveMark, Name: "c"}
	marked := claim(fsm.OpMarkAndSend, "marked")
	marked.Generation, marked.MaxKeys = 1, 2
	sends := always(
		keyed("new"), attempt, send("g", ""), send("", "a"), bundled(plain("")), fsm.SendInOrder([]fsm.Command{inSpool}),
		fsm.Command{Op: fsm.OpSend, Topic: "t"}, claim(fsm.OpClaimAndSend, "sent"), mark, marked,
	)
	receives := always(
		fsm.Command{Op: fsm.OpReceive, Queue: "q", ReceiveKey: fsm.FingerprintOf("r")},
		fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: batch, PerGroup: batch, MaxBytes: 1 << 20},
	)
	return []scenario{
		{name: "initialize", commands: always(fsm.Command{Op: fsm.OpInit})},
		{name: "adopt a version", commands: always(fsm.AdoptRules(fsm.LastVersion, false))},
		{name: "resume", commands: func(b *backlog) []fsm.Command { return []fsm.Command{{Op: fsm.OpResume, AtMs: b.nowMs + 1}} }},
		{name: "send", commands: sends},
		{name: "send with a priority and a time", commands: always(urgent)},
		{"send at a quota of messages", quota(fsm.Quotas{MaxMessages: 1}), sends},
		{"send at a quota of keys", quota(fsm.Quotas{MaxDedupKeys: 1}), sends},
		{"ack and send at a quota", quota(fsm.Quotas{MaxDataBytes: 1}), onLease(fsm.Command{Op: fsm.OpAckAndSend, Queue: "other", Payload: "xx"})},
		{name: "receive", commands: receives},
		{"receive with a tenant limit", []fsm.Command{update(fsm.FieldTenantConcurrency, fsm.Settings{TenantConcurrency: 1})}, receives},
		{"dead-letter", []fsm.Command{deadLetters}, always(fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: batch})},
		{name: "ack and send", commands: onLease(fsm.Command{Op: fsm.OpAckAndSend, Queue: "other"})},
		{name: "ack", commands: onLease(fsm.Command{Op: fsm.OpAck, Repeatable: true})},
		{name: "ack many", commands: func(b *backlog) []fsm.Command {
			return []fsm.Command{bundled(fsm.Command{Op: fsm.OpAck, Token: b.lease})}
		}},
		{"ack with a result", []fsm.Command{keepResults(hour)}, onLease(fsm.Command{Op: fsm.OpAck, HasResult: true, Payload: "r"})},
		{"report progress", []fsm.Command{keepResults(hour)}, onLease(fsm.Command{Op: fsm.OpReport, Payload: "p"})},
		{"purge a tenant's results", []fsm.Command{keepResults(100 * hour)}, job(fsm.JobOrder{Action: fsm.ActionDiscard, Tenant: "a"})},
		{"change the retention of results", []fsm.Command{keepResults(100 * hour)}, always(keepResults(1), keepResults(hour), keepResults(0))},
		{name: "nack", commands: onLease(fsm.Command{Op: fsm.OpNack})},
		{name: "release", commands: onLease(fsm.Command{Op: fsm.OpRelease, DelaySeconds: 1})},
		{name: "fail", commands: onLease(fsm.Command{Op: fsm.OpFail})},
		{name: "discard", commands: onLease(fsm.Command{Op: fsm.OpDiscard})},
		{name: "renew", commands: onLease(fsm.Command{Op: fsm.OpRenew, Late: true, NoFailedState: true})},
		{name: "recover", commands: func(b *backlog) []fsm.Command {
			return []fsm.Command{{Op: fsm.OpRecover, Token: b.handle, RestartRetention: true}, {Op: fsm.OpReceive, Queue: "q"}}
		}},
		{name: "recover twice", commands: func(b *backlog) []fsm.Command {
			again := job(fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateFailed})(b)
			return append([]fsm.Command{{Op: fsm.OpRecover, Token: b.handle, DelaySeconds: 60}}, again...)
		}},
		{name: "recover in a job", commands: job(fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateFailed})},
		{name: "run now", commands: func(b *backlog) []fsm.Command {
			firstOfBacklog := fsm.Token{Sort: fsm.Handle, Queue: b.handle.Queue, Message: b.handle.Message + 1}
			return []fsm.Command{{Op: fsm.OpRecover, Token: firstOfBacklog, RunNow: true}, {Op: fsm.OpReceive, Queue: "q"}}
		}},
		{name: "end backoffs in a job", commands: job(fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateDelayed})},
		{name: "end all delays in a job", commands: job(fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateDelayed, IncludeLater: true})},
		{name: "move in a job", commands: job(fsm.JobOrder{Action: fsm.ActionMove, State: fsm.StateVisible, To: "other"})},
		{name: "discard in a job", commands: job(fsm.JobOrder{Action: fsm.ActionDiscard, Tenant: "a"})},
		{name: "purge", commands: always(fsm.Command{Op: fsm.OpPurge, Queue: "q"})},
		{name: "change the retention", commands: always(
			update(fsm.FieldRetention, fsm.Settings{RetentionSeconds: 60}), update(fsm.FieldRetention, fsm.Settings{RetentionSeconds: 4 * hour}),
		)},
		{name: "raise the retention twice", commands: always(
			update(fsm.FieldRetention, fsm.Settings{RetentionSeconds: 2 * hour}), update(fsm.FieldRetention, fsm.Settings{RetentionSeconds: 4 * hour}),
		)},
		{name: "raise the retention", commands: always(update(fsm.FieldRetention, fsm.Settings{RetentionSeconds: 100 * hour}))},
		{name: "lower and raise a spool's retention", commands: always(limitRetention(60), limitRetention(0))},
		{name: "change other settings", commands: always(
			deadLetters, update(fsm.FieldDedupWindow, fsm.Settings{}), update(fsm.FieldTenantConcurrency, fsm.Settings{TenantConcurrency: 1}),
			fsm.Command{Op: fsm.OpUpdateThisQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldPaused, To: fsm.Settings{Paused: true}}},
		)},
		{name: "create a queue", commands: always(fsm.Command{Op: fsm.OpCreateQueue, Queue: "new"})},
		{"create a queue at the quota", quota(fsm.Quotas{MaxQueues: 1}), always(fsm.Command{Op: fsm.OpCreateQueue, Queue: "new"})},
		{name: "delete a queue", commands: always(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true}, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})},
		{name: "limit a spool's retention", commands: always(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxRetentionSeconds: 60}}, fsm.Command{Op: fsm.OpSetQuotas})},
		{name: "suspend a spool", commands: always(fsm.Command{Op: fsm.OpUpdateSpool, QuotaFields: fsm.FieldSuspended, Suspended: true})},
		{name: "delete spools", commands: always(
			fsm.Command{Op: fsm.OpCreateSpool, Spool: "new"}, fsm.Command{Op: fsm.OpDeleteSpool, Spool: "new"}, fsm.Command{Op: fsm.OpDeleteSpool},
		)},
		{name: "use a full channel", commands: always(
			claim(fsm.OpClaim, "new"), claim(fsm.OpSettleClaim, "1"), claim(fsm.OpReleaseClaim, "2"),
		)},
		{name: "change a channel", commands: always(
			fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "c"}, fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ChannelDocument, Name: "c"},
		)},
		{name: "change topics", commands: always(
			fsm.Command{Op: fsm.OpCreateTopic, Topic: "new"}, fsm.Command{Op: fsm.OpSubscribe, Topic: "new", Queue: "q", Subscription: &fsm.Subscription{}},
			fsm.Command{Op: fsm.OpUpdateTopic, Topic: "t", TopicPatch: &fsm.TopicPatch{DedupWindowSeconds: new(uint32(hour))}},
			fsm.Command{Op: fsm.OpUnsubscribe, Topic: "t", Queue: "q"}, fsm.Command{Op: fsm.OpDeleteTopic, Topic: "t"},
		)},
	}
}
