package fsm_test

import "github.com/spoolraft/spoolraft/fsm"

var (
	fullEnvelope  = envelope("customer-7", map[string]string{"tenant": "acme", "é": ""})
	retrySettings = fsm.Settings{RetryBackoff: fsm.Backoff{InitialSeconds: 300, MaxSeconds: 604_800}, DeadLetterQueue: "wide", UnlimitedRetries: true}
)

// deliveryCommands returns commands that need log version 27. They succeed if they are applied after those
// from laterCommands.
func deliveryCommands() []namedCommand {
	in := func(op fsm.Op, c fsm.Command) fsm.Command {
		c.Op, c.Spool = op, fsm.DefaultSpool
		return c
	}
	lease := func(message uint64) fsm.Token {
		return fsm.Token{Sort: fsm.Lease, Queue: 3, Message: message, Moves: 1}
	}
	grouped := in(fsm.OpSend, fsm.Command{Queue: "jobs", Payload: "p", Envelope: fullEnvelope})
	traced := grouped
	traced.Trace, traced.Envelope = aTrace(1), envelope("", map[string]string{"a": "b"})
	retries := fsm.Patch{Set: fsm.FieldRetryBackoff | fsm.FieldDeadLetterQueue | fsm.FieldUnlimitedRetries, To: retrySettings}
	return []namedCommand{
		{"adopt version 27", fsm.AdoptRules(27, false)},
		{"create with retry settings", in(fsm.OpCreateQueue, fsm.Command{Queue: "jobs", Patch: retries})},
		{"send with an envelope", grouped},
		{"send in order", fsm.SendInOrder([]fsm.Command{grouped, traced, grouped, grouped, grouped, grouped})},
		{"receive with a key and a lease", in(fsm.OpReceiveMany, fsm.Command{
			Queue: "jobs", Count: 6, MaxBytes: 1_000, PerGroup: 300, ReceiveKey: aKey(), HasLease: true, LeaseSeconds: 31_536_000,
		})},
		{"receive with a lease of zero", in(fsm.OpReceive, fsm.Command{Queue: "jobs", HasLease: true})},
		{"renew with a length", in(fsm.OpRenew, fsm.Command{Token: lease(1), HasLease: true, LeaseSeconds: 300})},
		{"repeatable ack", in(fsm.OpAck, fsm.Command{Token: lease(1), Repeatable: true})},
		{"nack with a delay and a reason", in(fsm.OpNack, fsm.Command{Token: lease(2), HasDelay: true, DelaySeconds: 300, Reason: "timeout", Repeatable: true})},
		{"fail with a reason", in(fsm.OpFail, fsm.Command{Token: lease(4), Reason: "é"})},
		{"fail without a reason", in(fsm.OpFail, fsm.Command{Token: lease(5), Repeatable: true})},
		{"repeatable ack and send", in(fsm.OpAckAndSend, fsm.Command{Token: lease(6), Queue: "wide", Payload: "p", Envelope: fullEnvelope, Repeatable: true})},
		{"dead-letter", in(fsm.OpDeadLetter, fsm.Command{Queue: "jobs", Count: 1})},
		{"recover with new retention", in(fsm.OpRecover, fsm.Command{Token: fsm.Token{Sort: fsm.Handle, Queue: 3, Message: 5, Moves: 2}, RestartRetention: true})},
		{"open a paced redrive", in(fsm.OpOpenJob, fsm.Command{Queue: "wide", Name: "back", JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, ToOrigin: true, PerSecond: 300}})},
		{"open a job as of a change", in(fsm.OpOpenJob, fsm.Command{Queue: "jobs", Name: "again", RestartRetention: true, JobOrder: &fsm.JobOrder{
			Action: fsm.ActionRecover, State: fsm.StateFailed, AsOf: fsm.Point{Last: fsm.MessageID{Queue: 3, Message: 7}, AtMs: 1_900_000_000_000, Changes: 300},
		}})},
		{"remove retry settings", in(fsm.OpUpdateQueue, fsm.Command{Queue: "jobs", Patch: fsm.Patch{Set: retries.Set}})},
		{"claim for another owner", fsm.Command{Op: fsm.OpClaim, Name: "charges", Key: fsm.Fingerprint{27}, Owner: alice, WindowSeconds: 300, LapseMs: 1_000, MaxKeys: 1_000}},
		{"settle a claim as another owner", fsm.Command{Op: fsm.OpSettleClaim, Name: "charges", Key: fsm.Fingerprint{27}, Owner: alice, WindowSeconds: 300, SettledAs: bob}},
		{"create with metadata", in(fsm.OpCreateQueue, fsm.Command{Queue: "tagged", Metadata: &fsm.Metadata{Text: "é"}, Patch: fsm.Patch{
			Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 300},
		}})},
		{"send an attempt", in(fsm.OpSend, fsm.Command{Queue: "tagged", Keyed: true, Key: aKey(), Attempt: 2, Envelope: fullEnvelope.WithProtocolData("\x00\xff")})},
		{"receive for a late ack", in(fsm.OpReceive, fsm.Command{Queue: "tagged", HasLease: true})},
		{"late ack", in(fsm.OpAck, fsm.Command{Token: fsm.Token{Sort: fsm.Lease, Queue: 4, Message: 1, Moves: 1}, Late: true})},
		{"purge", in(fsm.OpPurge, fsm.Command{Queue: "tagged"})},
	}
}

func deliveryResults() []namedResult {
	id, atMs := fsm.MessageID{Queue: 7, Message: 300}, int64(1_700_000_000_123)
	origin := &fsm.Origin{Queue: "orders", FailedAtMs: atMs, Retries: 3, Failure: fsm.FailedByNack, Reason: "é", ID: id, CreatedAtMs: atMs - 1}
	origin.DeadLettered, origin.Receives, origin.FirstReceivedAtMs = true, 300, atMs-1
	return []namedResult{
		{"created with retry settings", fsm.Result{Queue: &fsm.QueueInfo{Name: "jobs", State: fsm.QueueActive, Settings: retrySettings}}},
		{"renewed at a time", fsm.Result{LeaseExpiresAtMs: atMs + 30_000, AtMs: atMs}},
		{"received with details", fsm.Result{
			ID: id, Moves: 1, CreatedAtMs: atMs, Trace: aTrace(1), Payload: "x", AtMs: atMs, Backoff: true, Envelope: fullEnvelope, Reason: "timeout", Origin: origin,
		}},
		{"received many with details", fsm.Result{AtMs: atMs, Deliveries: []fsm.Delivery{
			{ID: id, Moves: 1, CreatedAtMs: atMs, Envelope: fullEnvelope, Reason: "timeout", Origin: origin}, {ID: id, Moves: 3, CreatedAtMs: atMs, FirstReceivedAtMs: atMs},
		}}},
		{"receive key spent", fsm.Result{Code: fsm.CodeReceiveKeySpent}},
		{"sent in order until full", fsm.Result{Code: fsm.CodeSpoolFull, Quota: fsm.QuotaMessages, Max: 300, Sent: []fsm.Sent{{ID: id, Duplicate: true}, {ID: id}}}},
		{"duplicate with its holder", fsm.Result{Code: fsm.CodeDuplicate, Holder: alice}},
		{"stale but stored", fsm.Result{Code: fsm.CodeStaleToken, Stored: true}},
		{"stored after a collision", fsm.Result{ID: id, Collision: true}},
	}
}

// withSessionOptions adds options of log version 27 to one of the commands that the TestGoldenSession
// tests generate. An operation ignores the options that it does not support.
func withSessionOptions(c fsm.Command, below func(int) int) fsm.Command {
	sometimes := func() bool { return below(3) == 0 }
	c.Envelope = envelope([]string{"", "g", "h"}[below(3)], []map[string]string{nil, {"a": "b"}}[below(2)])
	c.Reason, c.ReceiveKey, c.PerGroup = []string{"", "why"}[below(2)], fsm.Fingerprint{byte(below(2) * below(100))}, uint32(below(4))
	c.HasLease, c.LeaseSeconds, c.HasDelay, c.Repeatable, c.RestartRetention = sometimes(), uint32(below(20)), sometimes(), sometimes(), sometimes()
	c.Late, c.Attempt = sometimes(), uint8(below(2)*below(4))
	if sometimes() {
		c.Metadata = &fsm.Metadata{Text: "m", Revision: uint64(below(2))}
	}
	if sometimes() {
		c.Patch.Set |= fsm.FieldRetryBackoff | fsm.FieldDeadLetterQueue | fsm.FieldUnlimitedRetries
		c.Patch.To.RetryBackoff = fsm.Backoff{InitialSeconds: uint32(1 + below(4)), MaxSeconds: 40}
		c.Patch.To.DeadLetterQueue, c.Patch.To.UnlimitedRetries = []string{"a", "b"}[below(2)], sometimes()
	}
	if c.JobOrder != nil && c.Action == fsm.ActionMove {
		c.ToOrigin, c.PerSecond = c.To == "", uint32(below(3))
	}
	if c.Op == fsm.OpSendInOrder {
		c.Op = fsm.OpSend
		return fsm.SendInOrder([]fsm.Command{c, c})
	}
	return c
}
