package main

// bug is a deliberate defect that the tests must detect, in the form of one edit of package fsm. In the
// replacement text, OLD stands for the original text, and BUG for a condition that is true while this bug
// is switched on.
type bug struct {
	name           string
	test, says     string // the test that must fail, and a part of its output
	file, old, new string
}

const (
	auditor   = "TestInvariants"
	likeModel = "TestDeliveryIsLikeTheModel"
	moves     = "TestMovesAreLikeTheModel"
	topics    = "TestTopicsAreLikeTheModel"
	tenants   = "TestTenantRules"
	released  = "TestGoldenSession26"
)

// Edits that several bugs share.
const (
	unless   = "if !BUG { OLD }"
	disabled = "!BUG && OLD"
)

// bugs lists the deliberate defects that the tests must detect. It has at least one for each invariant in
// DELIVERY.md, in the order of the invariants.
var bugs = []bug{
	{"dead-letter-lost", auditor, "invariant 1:", "job.go", "to.totals.Added++", "OLD; if BUG { y, _ := to.messages.get(to.nextMessage-1); to.remove(to.nextMessage-1, y, nowMs) }"},
	{"ack-and-send-keeps-the-input", auditor, "invariant 1:", "send.go", "from.remove(c.Token.Message, x, m.nowMs)", unless},
	{"expired-message-deleted", auditor, "invariant 1:", "retention.go", "!q.settings.DeadLetterExpired {", "BUG || OLD"},
	{"envelope-lost-on-disk", auditor, "invariant 2:", "place.go", "d.placed.layout.split(text)", "OLD; if BUG { d.Envelope = Envelope{} }"},
	{"leased-successor-granted", auditor, "invariant 3:", "group.go", "x.state == StateVisible && x.dueMs <= nowMs", "OLD || BUG && x.state == StatePending"},
	{"zero-lease-granted-twice", "TestALeaseOfZeroGrantsOncePerReceive", "received", "receive.go", "c.HasLease && c.LeaseSeconds == 0", disabled},
	{"move-forgets-the-group", auditor, "invariant 2: the envelopes name other groups", "job.go", "q.remove(number, x, nowMs)", "OLD; if BUG { x.group = nil }"},
	{"per-group-exceeded", auditor, "invariant 4:", "receive.go", "run < c.PerGroup", "(OLD || BUG)"},
	{"send-after-a-refusal", auditor, "invariant 5:", "ordered.go", "r.Sent = sent", "OLD; if BUG { m.send(sp, &sends[len(sends)-1]) }"},
	{"backoff-too-short", auditor, "invariant 6:", "retry.go", "return int64(half + jitter%(half+1))", "if BUG { return int64(jitter % half) }; OLD"},
	{"release-counts-a-retry", auditor, "invariant 6:", "settle.go", "q.totals.Released++", "OLD; if y, _ := q.messages.get(number); BUG { z := y; z.retries++; q.replace(number, y, z) }"},
	{"spent-key-granted-again", auditor, "invariant 7:", "receivekey.go", "m.receipts.has(q.receiptKey(key), nowMs)", disabled},
	{"replay-of-an-ended-lease", auditor, "invariant 7:", "receivekey.go", "x.leaseOver(nowMs)", disabled},
	{"receipt-ignores-the-operation", auditor, "invariant 8:", "receipts.go", "request := *c", "OLD; if BUG { request.Op = OpAck }"},
	{"receipt-forgotten-early", auditor, "invariant 8:", "receipts.go", "m.receipts.has(key, m.nowMs) {\n\t\treturn Result{Code: CodeDuplicate, ID", "!(BUG && !m.receipts.has(key, m.nowMs+60_000)) && OLD"},
	{"leased-message-dead-lettered", auditor, "invariant 9:", "deadletter.go", "first, ok := q.firstFailure()", "OLD; if BUG && !ok { first, ok = q.pending.Min() }"},
	{"expired-message-overtakes", "TestAnExpiredMessageWaitsForItsPredecessors", "want", "deadletter.go", "x.failure() != FailedByExpiry", "BUG || OLD"},
	{"expired-successor-never-moved", "TestExpiredMessagesAreDeadLetteredInEveryState", "received", "queue.go", "q.indexFailure(head, &successor)", unless},
	{"successor-never-ready", auditor, "invariant 10:", "group.go", "g.indexHead(next, &successor)", unless},
	{"dead-letters-never-proposed", auditor, "invariant 10:", "machine.go", "q.hasDeadLetters()", disabled},
	{"blocked-messages-wake-consumers", auditor, "invariant 10:", "receive.go", "if visible > 0 {", "if BUG { visible += q.messages.visible(nowMs) }; OLD"},
	{"busy-group-starves-others", likeModel, "want", "group.go", "unblockedMs, _ := g.unblocked.Get(number)", "OLD; if BUG { unblockedMs = 0 }"},

	{"dead-letters-depend-on-the-sweep", likeModel, "sweeps", "deadletter.go", "ok && lease.atMs <= nowMs", disabled},
	{"expiries-depend-on-the-sweep", likeModel, "sweeps", "deadletter.go", "q.settings.DeadLetterExpired &&", "!BUG && OLD"},
	{"groups-depend-on-the-sweep", likeModel, "sweeps", "receive.go", "q.groups.len() > 0", disabled},
	{"result-depends-on-placement", likeModel, "payloads elsewhere", "payloads.go", "placed := r.placed(i, x)", "if BUG && x.bytes&enveloped != 0 { x.bytes -= enveloped }; OLD"},
	{"quota-lags-within-an-entry", "TestAnEntryIsLikeItsCommands", "code", "machine.go", "sp.count(q, q.usage())", unless},
	{"entry-leaves-a-queue-uncounted", "TestAnEntryIsLikeItsCommands", "hash", "machine.go", "m.unfinished != q {", disabled},
	{"restore-forgets-failed-heads", likeModel, "FailedGroups", "builder.go", "b.m.count(sp, q, q.counts())", "OLD; if BUG { q.groups.failed = 0 }"},
	{"snapshot-without-receive-keys", likeModel, "hash", "image.go", "r.ReceiveKey, r.Position = lease.key, lease.position", unless},

	{"changes-counted-before-adoption", released, "is released and must not change", "queue.go", "q.rules >= DeliveryOptions {\n\t\tq.changes++", "BUG || OLD"},
	{"new-result-before-adoption", released, "is released and must not change", "settle.go", "m.rules >= DeliveryOptions {", "BUG || OLD"},
	{"options-before-adoption", "TestDeliveryOptionsWaitForAdoption", "code", "version.go", "options != 0", disabled},
	{"trace-hides-a-version", "TestNeedsIsTheMaximum", "needs version", "version.go", "v = max(v, TraceContexts)", "OLD; if BUG { return v }"},

	{"exhausted-message-stranded", auditor, "invariant 13:", "deadletter.go", "q.exhausted.Len() > 0; *work--", disabled},
	{"receive-leaves-dead-letters", auditor, "invariant 13:", "deadletter.go", "m.moveFailures(sp, q, to, MaxReceiveCount, work)", disabled},
	{"move-changes-the-stable-id", auditor, "invariant 14:", "job.go", "to.addBirth(to.nextMessage, birth)", unless},
	{"move-forgets-the-earlier-id", moves, "want", "job.go", "to.keepID(to.nextMessage, stableID)", unless},
	{"second-failure-replaces-the-origin", moves, "want", "origin.go", "q.rules >= FirstOrigins", disabled},
	{"late-renewal-counts-a-retry", auditor, "invariant 6:", "message.go", "x.retries--", unless},

	{"recovery-saves-only-the-head", "TestARestartOfRetentionCoversTheGroup", "received", "retention.go", "group == nil ||", "BUG || OLD"},
	{"job-takes-a-later-change", auditor, "uncounted message", "job.go", "x.change > j.AsOf.Changes", disabled},
	{"job-ignores-the-readers-clock", auditor, "uncounted message", "job.go", "j.State != StateDelayed ||", "BUG || OLD"},
	{"repeated-attempt-dropped", likeModel, `got  {"Code":1,"ID"`, "attempts.go", "collided|c.attempt()) == 0", "OLD || BUG"},
	{"collision-forgotten", "TestAttemptsAreStoredWhenInDoubt", "stored", "attempts.go", "q.invocations.set(first, q.invocations.get(first)|collided)", unless},
	{"late-ack-after-a-second-receive", "TestALateAckDeletesUntilTheNextReceive", "code", "settle.go", "x.moves == c.Token.Moves+1", "(OLD || BUG)"},
	{"purge-depends-on-the-sweep", "TestAPurgeKeepsOnlyTheQueue", "stats", "queues.go", "q.sweep(m.nowMs, never)\n", "if !BUG { OLD }\n"},
	{"metadata-overwritten", likeModel, "want", "queues.go", "c.Metadata.Revision != q.metadata.Revision", disabled},
	{"first-receive-overwritten", likeModel, "FirstReceivedAtMs", "receive.go", "cmp.Or(x.firstReceivedMs, nowMs)", "OLD; if BUG { after.firstReceivedMs = nowMs }"},
	{"gap-reported-as-gone", "TestIDsInAGapAreNotReportedAsGone", "found", "succeed.go", "slices.ContainsFunc(q.gaps, inGap)", "(!BUG && OLD)"},

	// These bugs break the rules of TENANTS.md.
	{"busier-tenant-served-first", tenants, "tenant rule 1:", "turn.go", "!ok || named.key().less(unnamed.key())", "BUG || OLD"},
	{"group-run-exceeds-the-limit", tenants, "tenant rule 2:", "receive.go", "!q.limited(q.load(0))", "(BUG || OLD)"},
	{"late-renewal-exceeds-the-limit", "TestALateRenewalNeedsAFreeSlot", "code 0, want 20", "settle.go", "m.hasFreeSlot(sp, q, x.tenant)", "BUG || OLD"},
	{"delayed-tenant-hides-others", tenants, "tenant rule 3:", "turn.go", "if named.atMs > nowMs {", "OLD if BUG && !ok { break }"},
	{"tenant-ignores-visibility-order", tenants, "tenant rule 4:", "tenant.go", "lessTimed(at, t.candidate)", "OLD || BUG && at.atMs == t.candidate.atMs"},
	{"grant-noted-before-adoption", "TestGoldenSession27", "is released and must not change", "receive.go", "q.rules >= Tenants", "(BUG || OLD)"},
	{"served-tenant-keeps-its-turn", "TestOneConsumerServesTenantsInRotation", "the rotation is", "tenant.go", "t.postpone(grantedMs)", unless},
	{"tenant-outlives-its-messages", tenants, "tenant rule 7:", "tenant.go", "t.waiting+t.pending+t.failed == 0", disabled},
	{"move-forgets-the-tenant", tenants, "tenant rule 8:", "job.go", "q.tenants.name(x.tenant)", `OLD; if BUG { tenant = "" }`},
	{"turns-depend-on-the-sweep", "TestTenantsAreLikeTheModel", "sweeps", "turn.go", "ok && q.gone(x, nowMs)", disabled},
	{"snapshot-without-turn-times", "TestTenantsAreLikeTheModel", "the saved hash", "builder.go", "r.TurnMs != 0", disabled},
	{"limited-tenants-wake-consumers", tenants, "invariant 10:", "turn.go", "limit == 0 {", "BUG || OLD"},
	{"expiry-frees-a-slot-unnoticed", "TestAFreeSlotWakesConsumers", "sleep through the free slot", "machine.go", "q.settings.TenantConcurrency > 0", disabled},

	// These bugs break the invariants of topics in DESIGN.md.
	{"copy-for-an-excluded-queue", topics, "Targets", "publish.go", "c.excludes(s) {\n\t\t\ts.Filtered++", "!BUG && OLD"},
	{"rejected-publish-claims-its-key", topics, "want", "send.go", "copies, r = m.checkCopies(q, c); r.Code != CodeOK {", "OLD if BUG && c.Keyed { q.remember(c.Key, 1, m.nowMs) }"},
	{"unsubscribing-forgets-the-keys", topics, "want", "subscription.go", "t.subscriptions = slices.Delete(t.subscriptions, i, i+1)", "OLD; if BUG { q.clearKeys() }"},
	{"changed-filter-keeps-its-revision", topics, "want", "subscription.go", "next.Filter != was.Filter", "OLD && (!BUG || was.Filter == \"\" || next.Filter == \"\")"},
	{"stale-item-published", topics, "want", "publish.go", "s.route().Filters != t.filterVersion()", disabled},
	{"copies-out-of-order", topics, "Publication", "publish.go", "q = m.own(q)", "OLD; if BUG && len(targets) > 0 && number > 1 { number ^= 1 }"},
	{"receipt-depends-on-the-route", topics, "want", "receipts.go", "request.Route = nil", unless},
	{"quota-counts-one-copy", topics, "want", "send.go", "r = sp.checkQuotas(c, copies, less)\n\tif", "if BUG { copies = min(copies, 1) }; OLD"},
	{"topic-keys-depend-on-the-sweep", topics, "DedupKeys", "read_topic.go", ".atMs > atMs", "OLD || BUG"},
	{"move-forgets-the-publication", topics, "Publication", "job.go", "to.addCopy(to.nextMessage, c)", unless},
	{"skipped-copy-not-counted", topics, "Skipped", "publish.go", "s.Skipped++", unless},
}
