package mutant

const (
	auditor   = "TestInvariants"
	likeModel = "TestDeliveryIsLikeTheModel"
	moves     = "TestMovesAreLikeTheModel"
	topics    = "TestTopicsAreLikeTheModel"
	tenants   = "TestTenantRules"
	overlaps  = "TestOverlappingWorkIsLikeTheModel"
	purges    = "TestPurgesAreLikeTheModelAndHoldAtOnce"
	results   = "TestResultsAreLikeTheModel"
	released  = "TestGoldenSession26"
)

// MachineBugs lists the bugs that the tests of package fsm must find. It has at least one for each invariant in
// fsm/DELIVERY.md, in the order of the invariants.
var MachineBugs = []Bug{
	{Name: "dead-letter-lost", Test: auditor, Says: "invariant 1:", Edits: []Edit{{"fsm/job_move.go", "to.totals.Added++", "OLD; if BUG { y, _ := to.messages.get(to.nextMessage-1); to.remove(to.nextMessage-1, y, departure{how: EndedAcked, atMs: nowMs}) }"}}},
	{Name: "ack-and-send-keeps-the-input", Test: auditor, Says: "invariant 1:", Edits: []Edit{{"fsm/send.go", "from.remove(c.Token.Message, x, acked)", unless}}},
	{Name: "expired-message-deleted", Test: auditor, Says: "invariant 1:", Edits: []Edit{{"fsm/message_retention.go", "!q.failsAtExpiry(&x) {", enabled}}},
	{Name: "envelope-lost-on-disk", Test: auditor, Says: "invariant 2:", Edits: []Edit{{"fsm/payload_place.go", "end, passed := first.At+int64(first.Bytes), int64(0)", "OLD; if BUG { defer func() { for i := range n { all[i].Envelope = Envelope{} } }() }"}}},
	{Name: "leased-successor-granted", Test: "TestPerGroupStopsAtTheFirstInvisibleMessage", Says: "received", Edits: []Edit{{"fsm/queue_group.go", "x.state == StateVisible && x.dueMs <= nowMs", "OLD || BUG && x.state == StatePending"}}},
	{Name: "zero-lease-granted-twice", Test: "TestALeaseOfZeroGrantsOncePerReceive", Says: "received", Edits: []Edit{{"fsm/receive.go", "c.HasLease && c.LeaseSeconds == 0", disabled}}},
	{Name: "move-forgets-the-group", Test: auditor, Says: "invariant 2: the envelopes name other groups", Edits: []Edit{{"fsm/job_move.go", "q.remove(number, x, move)", "OLD; if BUG { x.group = nil }"}}},
	{Name: "per-group-exceeded", Test: auditor, Says: "invariant 4:", Edits: []Edit{{"fsm/receive.go", "next.run < c.PerGroup", "(OLD || BUG)"}}},
	{Name: "send-after-a-refusal", Test: auditor, Says: "invariant 5:", Edits: []Edit{{"fsm/send_ordered.go", "r.Sent = sent", "OLD; if BUG { m.send(sp, &sends[len(sends)-1]) }"}}},
	{Name: "backoff-too-short", Test: auditor, Says: "invariant 6:", Edits: []Edit{{"fsm/settle_retry.go", "return int64(half + jitter%(half+1))", "if BUG { return int64(jitter % half) }; OLD"}}},
	{Name: "release-counts-a-retry", Test: auditor, Says: "invariant 6:", Edits: []Edit{{"fsm/settle.go", "q.totals.Released++", "OLD; if y, _ := q.messages.get(number); BUG { z := y; z.retries++; q.replace(number, y, z) }"}}},
	{Name: "spent-key-granted-again", Test: auditor, Says: "invariant 7:", Edits: []Edit{{"fsm/receive_key.go", "m.receipts.has(q.receiptKey(key), nowMs)", disabled}}},
	{Name: "replay-of-an-ended-lease", Test: auditor, Says: "invariant 7:", Edits: []Edit{{"fsm/receive_key.go", "x.leaseOver(nowMs)", disabled}}},
	{Name: "receipt-ignores-the-operation", Test: auditor, Says: "invariant 8:", Edits: []Edit{{"fsm/settle_receipts.go", "request := *c.Expanded()", "OLD; if BUG { request.Op = OpAck }"}, {"fsm/settle_receipts_runs.go", "content := c.receiptKeyFor(0)", "OLD; if BUG { ack := *c; ack.Op = OpAck; c = &ack }"}}},
	{Name: "receipt-forgotten-early", Test: auditor, Says: "invariant 8:", Edits: []Edit{{"fsm/settle_receipts.go", "sent, repeats := m.findReceipt(c, m.nowMs)", "OLD; if BUG { sent, repeats = m.findReceipt(c, m.nowMs+60_000) }"}}},
	{Name: "leased-message-dead-lettered", Test: auditor, Says: "invariant 9:", Edits: []Edit{{"fsm/job_deadletter.go", "first, ok := q.firstFailure()", "OLD; if BUG && !ok { first, ok = q.pending.Min() }"}}},
	{Name: "expired-message-overtakes", Test: "TestAnExpiredMessageWaitsForItsPredecessors", Says: `received ["a2" "a3" "a1"]`, Edits: []Edit{{"fsm/job_deadletter.go", "x.failure() != FailedByExpiry", enabled}}},
	{Name: "expired-successor-never-moved", Test: "TestExpiredMessagesAreDeadLetteredInEveryState", Says: "received", Edits: []Edit{{"fsm/queue.go", "q.indexFailure(head, &successor)", unless}}},
	{Name: "successor-never-ready", Test: auditor, Says: "invariant 10:", Edits: []Edit{{"fsm/queue_group.go", "q.indexHead(next, &successor)", unless}}},
	{Name: "dead-letters-never-proposed", Test: auditor, Says: "invariant 10:", Edits: []Edit{{"fsm/machine.go", "q.hasDeadLetters()", disabled}}},
	{Name: "blocked-messages-wake-consumers", Test: auditor, Says: "invariant 10:", Edits: []Edit{{"fsm/receive_prospect.go", "if visible > 0 {", "if BUG { visible += q.messages.visible(nowMs) }; OLD"}}},
	{Name: "busy-group-starves-others", Test: likeModel, Says: "Deliveries.ID.Message is", Edits: []Edit{{"fsm/queue_group.go", "unblockedMs, _ := g.unblocked.Get(number)", "OLD; if BUG { unblockedMs = 0 }"}}},

	{Name: "dead-letters-depend-on-the-sweep", Test: likeModel, Says: "sweeps", Edits: []Edit{{"fsm/job_deadletter.go", "ok && lease.atMs <= nowMs", disabled}}},
	{Name: "expiries-depend-on-the-sweep", Test: likeModel, Says: "sweeps", Edits: []Edit{{"fsm/job_deadletter.go", "q.anyFailsAtExpiry() &&", disabled}}},
	{Name: "groups-depend-on-the-sweep", Test: likeModel, Says: "sweeps", Edits: []Edit{{"fsm/receive.go", "q.groups.len() > 0", disabled}}},
	{Name: "result-depends-on-placement", Test: likeModel, Says: "payloads elsewhere", Edits: []Edit{{"fsm/payload_store.go", "placed := r.placed(i, x)", "if BUG && x.bytes&enveloped != 0 { x.bytes -= enveloped }; OLD"}}},
	{Name: "quota-lags-within-an-entry", Test: "TestAnEntryIsLikeItsCommands", Says: "code", Edits: []Edit{{"fsm/machine.go", "sp.count(q, q.usage())", unless}}},
	{Name: "entry-leaves-a-queue-uncounted", Test: "TestAnEntryIsLikeItsCommands", Says: "hash", Edits: []Edit{{"fsm/machine.go", "m.unfinished != q {", disabled}}},
	{Name: "restore-forgets-failed-heads", Test: likeModel, Says: "FailedGroups is", Edits: []Edit{{"fsm/snapshot_builder.go", "b.m.count(sp, q, q.counts())", "OLD; if BUG { q.groups.failed = 0 }"}}},
	{Name: "snapshot-without-receive-keys", Test: likeModel, Says: "hash", Edits: []Edit{{"fsm/snapshot_image.go", "r.ReceiveKey, r.Position = lease.key, lease.position", unless}}},

	{Name: "changes-counted-before-adoption", Test: released, Says: "is released and must not change", Edits: []Edit{{"fsm/queue.go", "q.rules >= DeliveryOptions {\n\t\tq.changes++", enabled}}},
	{Name: "new-result-before-adoption", Test: released, Says: "is released and must not change", Edits: []Edit{{"fsm/settle.go", "m.rules >= DeliveryOptions {", enabled}}},
	{Name: "options-before-adoption", Test: "TestDeliveryOptionsWaitForAdoption", Says: "code", Edits: []Edit{{"fsm/version.go", "options != 0", disabled}}},
	{Name: "trace-hides-a-version", Test: "TestNeedsIsTheMaximum", Says: "needs version", Edits: []Edit{{"fsm/version.go", "v = max(v, TraceContexts)", "OLD; if BUG { return v }"}}},

	{Name: "exhausted-message-stranded", Test: auditor, Says: "invariant 13:", Edits: []Edit{{"fsm/job_deadletter.go", "q.exhausted.Len() > 0; *work--", disabled}}},
	{Name: "receive-leaves-dead-letters", Test: auditor, Says: "invariant 13:", Edits: []Edit{{"fsm/job_deadletter.go", "m.moveFailures(sp, q, to, MaxReceiveCount, work)", disabled}}},
	{Name: "move-changes-the-stable-id", Test: auditor, Says: "invariant 14:", Edits: []Edit{{"fsm/job_move.go", "to.addBirth(to.nextMessage, birth)", unless}}},
	{Name: "move-forgets-the-earlier-id", Test: moves, Says: "StableID.Queue is", Edits: []Edit{{"fsm/job_move.go", "to.keepID(to.nextMessage, stableID)", unless}}},
	{Name: "second-failure-replaces-the-origin", Test: moves, Says: "Origin.Queue is", Edits: []Edit{{"fsm/message_origin.go", "q.rules >= FirstOrigins", disabled}}},
	{Name: "late-renewal-counts-a-retry", Test: auditor, Says: "invariant 6:", Edits: []Edit{{"fsm/message.go", "x.retries--", unless}}},

	{Name: "recovery-saves-only-the-head", Test: "TestARestartOfRetentionCoversTheGroup", Says: "received", Edits: []Edit{{"fsm/message_retention_restart.go", "group == nil ||", enabled}}},
	{Name: "job-takes-a-later-change", Test: auditor, Says: "uncounted message", Edits: []Edit{{"fsm/job.go", "x.change > j.AsOf.Changes", disabled}}},
	{Name: "job-ignores-the-readers-clock", Test: auditor, Says: "uncounted message", Edits: []Edit{{"fsm/job.go", "j.State != StateDelayed ||", enabled}}},
	{Name: "purged-message-delivered", Test: purges, Says: "failed after", Edits: []Edit{{"fsm/receive.go", "\tif next.found && q.isPurged(next.number, next.x)", "OLD && !BUG"}}},
	{Name: "purged-lease-replayed", Test: purges, Says: "failed after", Edits: []Edit{{"fsm/receive.go", "m.discardPurgedLeases(sp, q, c.ReceiveKey)", unless}}},
	{Name: "purged-message-settled", Test: purges, Says: "failed after", Edits: []Edit{{"fsm/settle.go", "ok && q.discardIfPurged(c.Token.Message, x, m.nowMs)", "!BUG && OLD"}}},
	{Name: "move-passes-a-purge", Test: purges, Says: "failed after", Edits: []Edit{{"fsm/job_work.go", "len(q.jobs.purges) > 0", disabled}}},
	{Name: "dropped-call-stored-again", Test: "TestNoOrderOfAttemptsStoresAMessageTwice", Says: "first stored as", Edits: []Edit{{"fsm/send_call.go", "ticket.Calls < m.calls.Forgotten", disabled}}},
	{Name: "superseded-call-stored-again", Test: "TestNoOrderOfAttemptsStoresAMessageTwice", Says: "first stored as", Edits: []Edit{{"fsm/send_call.go", "latest.Number >= c.Call.Number", disabled}}},
	{Name: "cloned-call-dropped", Test: "TestASessionEndsItsEarlierCalls", Says: "code", Edits: []Edit{{"fsm/send_call.go", "r.ID == c.ID", "(OLD || BUG)"}}},
	{Name: "repeated-attempt-dropped", Test: likeModel, Says: "Code is 1, not", Edits: []Edit{{"fsm/send_attempts.go", "collided|c.attempt()) == 0", "OLD || BUG"}}},
	{Name: "collision-forgotten", Test: "TestAttemptsAreStoredWhenInDoubt", Says: "stored", Edits: []Edit{{"fsm/send_attempts.go", "m.noteAttempts(q, c, invocation{first, earlier.seen | collided})", unless}}},
	{Name: "late-ack-after-a-second-receive", Test: "TestALateAckDeletesUntilTheNextReceive", Says: "code", Edits: []Edit{{"fsm/settle.go", "x.moves == c.Token.Moves+1", "(OLD || BUG)"}}},
	{Name: "purge-depends-on-the-sweep", Test: "TestAPurgeKeepsOnlyTheQueue", Says: "stats", Edits: []Edit{
		{"fsm/queue_manage.go", "q.sweep(m.nowMs, never)\n", "if !BUG { OLD }\n"},
		{"fsm/machine_catchup.go", "case OpPurge:\n\t\treturn", "OLD BUG ||"},
	}},
	{Name: "metadata-overwritten", Test: likeModel, Says: "Code is 0, not 29", Edits: []Edit{{"fsm/queue_manage.go", "c.Metadata.Revision != q.metadata.Revision", disabled}}},
	{Name: "first-receive-overwritten", Test: likeModel, Says: "FirstReceivedAtMs is", Edits: []Edit{{"fsm/receive.go", "cmp.Or(x.firstReceivedMs, nowMs)", "OLD; if BUG { after.firstReceivedMs = nowMs }"}}},
	{Name: "gap-reported-as-gone", Test: "TestIDsInAGapAreNotReportedAsGone", Says: "found", Edits: []Edit{{"fsm/snapshot_succeed.go", "slices.ContainsFunc(q.gaps, inGap)", "(!BUG && OLD)"}}},

	// These bugs break the rules of fsm/TENANTS.md.
	{Name: "busier-tenant-served-first", Test: tenants, Says: "tenant rule 1:", Edits: []Edit{{"fsm/version_earlier_rules_tenant.go", "!ok || named.key().Less(unnamed.key())", enabled}}},
	{Name: "group-run-exceeds-the-limit", Test: tenants, Says: "tenant rule 2:", Edits: []Edit{{"fsm/receive.go", "!q.limited(q.load(next.x.tenant))", "(BUG || OLD)"}}},
	{Name: "late-renewal-exceeds-the-limit", Test: "TestALateRenewalNeedsAFreeSlot", Says: "code 0, want 20", Edits: []Edit{{"fsm/settle.go", "m.hasFreeSlot(sp, q, x.tenant)", enabled}}},
	{Name: "delayed-tenant-hides-others", Test: tenants, Says: "tenant rule 3:", Edits: []Edit{{"fsm/version_earlier_rules_tenant.go", "if named.atMs > nowMs {", "OLD if BUG && !ok { break }"}}},
	{Name: "tenant-ignores-visibility-order", Test: tenants, Says: "tenant rule 4:", Edits: []Edit{{"fsm/tenant.go", "lessTimed(ready, t.candidate)", "OLD || BUG && ready.atMs == t.candidate.atMs"}}},
	{Name: "tenants-share-a-group", Test: "TestAGroupBelongsToItsTenant", Says: "the stats are", Edits: []Edit{{"fsm/send.go", "x.group = new(FingerprintOf(GroupKey(tenant, group)))", "OLD; if BUG { x.group = new(FingerprintOf(group)) }"}}},
	{Name: "grant-noted-before-adoption", Test: "TestGoldenSession27", Says: "is released and must not change", Edits: []Edit{{"fsm/receive.go", "q.rules >= Tenants", "(BUG || OLD)"}}},
	{Name: "served-tenant-keeps-its-turn", Test: "TestOneConsumerServesTenantsInRotation", Says: "the rotation is", Edits: []Edit{{"fsm/tenant.go", "t.moveTurnBack(grantedMs)", unless}}},
	{Name: "tenant-outlives-its-messages", Test: tenants, Says: "tenant rule 7:", Edits: []Edit{{"fsm/tenant.go", "t.waiting+t.pending+t.failed == 0", disabled}}},
	{Name: "move-forgets-the-tenant", Test: tenants, Says: "tenant rule 8:", Edits: []Edit{{"fsm/job_move.go", "&x, deadLetter), q.tenants.name(x.tenant)", `OLD; if BUG { tenant = "" }`}}},
	{Name: "turns-depend-on-the-sweep", Test: "TestTenantsAreLikeTheModel", Says: "sweeps", Edits: []Edit{{"fsm/tenant_turn.go", "ok && q.gone(x, nowMs)", disabled}}},
	{Name: "snapshot-without-turn-times", Test: "TestTenantsAreLikeTheModel", Says: "the saved hash", Edits: []Edit{{"fsm/snapshot_builder.go", "r.TurnMs != 0", disabled}}},
	{Name: "limited-tenants-wake-consumers", Test: tenants, Says: "invariant 10:", Edits: []Edit{{"fsm/tenant_turn.go", "limit == 0 {", enabled}}},
	{Name: "expiry-frees-a-slot-unnoticed", Test: "TestAFreeSlotWakesConsumers", Says: "sleep through the free slot", Edits: []Edit{{"fsm/machine.go", "q.settings.TenantConcurrency > 0", disabled}}},

	{Name: "purge-looks-like-acks", Test: "TestASearchNeverMistakesALossForAnAck", Says: "acked", Edits: []Edit{{"fsm/queue_manage.go", "q.trail.completeFrom = q.nextMessage", unless}}},
	{Name: "dropped-row-looks-like-acks", Test: "TestAFullTrailForgetsButIsNeverWrong", Says: "the search says", Edits: []Edit{{"fsm/queue_trail_limit.go", "t.completeFrom = max(t.completeFrom, row.Last+1)", unless}}},
	{Name: "forgotten-copy-looks-acked", Test: "TestAFullTrailOfCopiesForgetsButIsNeverWrong", Says: "the search says", Edits: []Edit{{"fsm/topic_losses.go", "t.topic.completeFrom = publish.Message + 1", unless}}},
	{Name: "running-message-is-replaced", Test: "TestASendDuringARunRunsAfterIt", Says: "want 2", Edits: []Edit{{"fsm/send_coalesce.go", "old.moves > 0", disabled}}},
	{Name: "redrive-undoes-newer-work", Test: "TestABrokenHandlerMakesDeadLettersThatUndoNothing", Says: "received", Edits: []Edit{{"fsm/send_coalesce.go", "born.before(q.birth(last, &x))", disabled}}},

	{Name: "long-job-starves-its-tenant", Test: "TestTheWaitDoesNotDependOnBacklogs", Says: "still waits", Edits: []Edit{{"fsm/tenant_scheduler.go", "q.schedule.Turns%waitTurns == waitTurns-1", disabled}}},
	{Name: "hanging-tenant-takes-the-last-slot", Test: "TestHangingTenantsLeaveTheLastSlot", Says: "had no slot", Edits: []Edit{{"fsm/tenant_scheduler.go", "!q.canSpare(t)", disabled}}},
	{Name: "slow-jobs-cost-nothing", Test: "TestSlowJobsLeaveTimeForQuickOnes", Says: "less than", Edits: []Edit{{"fsm/tenant_share.go", "x.moves == 1", disabled}}},
	{Name: "scarce-rate-shared-by-time", Test: "TestAScarceRateIsSharedByCount", Says: "less than", Edits: []Edit{{"fsm/tenant_share.go", "q.notePace(nowMs)", unless}}},
	{Name: "retention-frees-a-running-slot", Test: "TestOverload", Says: "handlers at once", Edits: []Edit{{"fsm/message_retention.go", "x.sheltered = true", unless}}},
	{Name: "spared-message-deleted", Test: "TestASparedMessageIsDeadLetteredAtItsExpiry", Says: "dead letters", Edits: []Edit{{"fsm/message_retention.go", "x.spared &&", disabled}}},
	{Name: "outage-shrinks-batches", Test: "TestResponsesGrowAgainOnceSuspectsAreAcked", Says: "the sizes", Edits: []Edit{{"fsm/receive_suspect.go", "p.SinceMs != 0 &&", disabled}}},
	{Name: "suspects-run-together", Test: "TestAFatalMessageFailsAlone", Says: "failed and", Edits: []Edit{{"fsm/receive_suspect.go", "x.suspicion == 1", enabled}}},

	{Name: "follower-expires-behind-a-distant-head", Test: "TestADistantMessageAndItsFollowersWaitThroughMovesAndRestarts", Says: "the queue has", Edits: []Edit{{"fsm/send_coalesce.go", "q.retainBehind(&x, nowMs)", unless}}},
	{Name: "expired-lease-loses-its-priority", Test: "TestAMessageStaysUrgent", Says: "received", Edits: []Edit{{"fsm/receive.go", "takesTurns || q.prioritized > 0", "OLD && !BUG"}}},
	{Name: "move-forgets-the-priority", Test: "TestAMessageStaysUrgent", Says: "received", Edits: []Edit{{"fsm/job_move.go", "newer, outdated := to.newerThan", "if BUG { moved.priority = 0 }; OLD"}}},
	{Name: "priority-ignores-the-delay", Test: "TestHigherPrioritiesGoFirstAndEqualOnesInOrder", Says: "later", Edits: []Edit{{"fsm/receive_priority.go", "int64(k.Second) <= nowMs", "OLD || BUG"}}},
	{Name: "reminders-run-with-the-backoffs", Test: "TestRunningAllNowLeavesWhatIsWantedLater", Says: "received", Edits: []Edit{{"fsm/settle_runnow.go", "!x.inBackoff()", disabled}}},
	{Name: "running-now-resets-the-retries", Test: "TestRunningNowChangesOnlyTheDueTime", Says: "the message is", Edits: []Edit{{"fsm/settle_runnow.go", "after := x", "OLD; if BUG { after.retries = 0 }"}}},

	// These bugs break the invariants of topics in fsm/DESIGN.md.
	{Name: "copy-for-an-excluded-queue", Test: topics, Says: "Targets is", Edits: []Edit{{"fsm/topic_publish.go", "c.excludes(s) {\n\t\t\ts.Filtered++", disabled}}},
	{Name: "rejected-publish-claims-its-key", Test: topics, Says: "Topics.DedupKeys is", Edits: []Edit{{"fsm/send.go", "copies, r = m.checkCopies(q, c); r.Code != CodeOK {", "OLD if BUG && c.Keyed { q.remember(dedupClaim{key: c.Key, message: 1, atMs: m.nowMs}) }"}}},
	{Name: "unsubscribing-forgets-the-keys", Test: topics, Says: "Topics.DedupKeys is", Edits: []Edit{{"fsm/topic_subscription.go", "t.subscriptions = slices.Delete(t.subscriptions, i, i+1)", "OLD; if BUG { q.clearKeys() }"}}},
	{Name: "changed-filter-keeps-its-revision", Test: topics, Says: "Code is 56", Edits: []Edit{{"fsm/topic_subscription.go", "next.Filter != was.Filter", "OLD && (!BUG || was.Filter == \"\" || next.Filter == \"\")"}}},
	{Name: "stale-item-published", Test: topics, Says: "Code is 0, not 56", Edits: []Edit{{"fsm/topic_publish.go", "s.route().Filters != t.filterVersion()", disabled}}},
	{Name: "copies-out-of-order", Test: topics, Says: "Publication.ID.Message is", Edits: []Edit{{"fsm/topic_publish.go", "q = m.own(q)", "OLD; if BUG && len(targets) > 0 && number > 1 { number, shares = number^1, false }"}}},
	{Name: "receipt-depends-on-the-route", Test: topics, Says: "Code is 20, not 1\n", Edits: []Edit{{"fsm/settle_receipts.go", "request.Route = nil", unless}}},
	{Name: "quota-counts-one-copy", Test: topics, Says: "Code is 0, not 23", Edits: []Edit{{"fsm/send.go", "r = sp.checkQuotas(c, copies, less)\n\tif", "if BUG { copies = min(copies, 1) }; OLD"}}},
	{Name: "topic-keys-depend-on-the-sweep", Test: topics, Says: "Topics.DedupKeys is", Edits: []Edit{{"fsm/send_dedup_claim.go", ".atMs > atMs", "OLD || BUG"}}},
	{Name: "move-forgets-the-publication", Test: topics, Says: "Publication is nil", Edits: []Edit{{"fsm/job_move.go", "to.addCopy(to.nextMessage, c)", unless}}},
	{Name: "shared-payload-outlives-its-copies", Test: topics, Says: "belongs to no message", Edits: []Edit{{"fsm/topic_publication.go", "q.shared.use(c.id, -1)", unless}}},
	{Name: "dead-lettered-copy-not-counted", Test: topics, Says: "DeadLettered is", Edits: []Edit{{"fsm/topic_publish.go", "s.DeadLettered++", unless}}},
	{Name: "raise-revives-expired-messages", Test: "TestMachineIsLikeTheModel", Says: "never sweeps", Edits: []Edit{{"fsm/message_retention_raise.go", "startMs < q.raise.firstSavedMs()", disabled}}},
	{Name: "continued-restart-dropped", Test: likeModel, Says: "never sweeps", Edits: []Edit{{"fsm/message_retention_restart.go", "next, x, stored := q.continueRestart()", "OLD; if BUG && m.catchUpWork == 1 { q.restart = Restart{} }"}}},
	{Name: "receive-continues-without-work", Test: "TestTinyReceiveLimits", Says: "failed after", Edits: []Edit{{"fsm/receive.go", "!q.applyOverdue(r.nowMs, r.work)", "OLD && !BUG"}}},
	{Name: "permit-for-an-absent-document-never-stale", Test: "TestMachineIsLikeTheModel", Says: "not 59", Edits: []Edit{{"fsm/document_permit.go", "d.version != listed.Version", "OLD && !(BUG && listed.Version == 0)"}}},
	{Name: "skipped-copy-not-counted", Test: topics, Says: "Skipped is", Edits: []Edit{{"fsm/topic_publish.go", "s.Skipped++", unless}}},

	// These bugs remove each guard of catchUpFor in turn.
	skipsCatchUp("OpRecover", "never sweeps"),
	skipsCatchUp("OpWork", "never sweeps"),
	skipsCatchUp("OpSetQuotas", unbounded),
	skipsCatchUp("OpUpdateSpool", unbounded),
	skipsCatchUp("OpDeleteSpool", unbounded),
	skipsCatchUp("OpCreateQueue", unbounded),
	skipsCatchUp("OpUpdateQueue", unbounded),
	skipsCatchUp("OpUpdateThisQueue", unbounded),
	skipsCatchUp("OpPurge", unbounded),
	skipsCatchUp("OpSend", unbounded),
	skipsCatchUp("OpSendInOrder", unbounded),
	skipsCatchUp("OpSendMany", unbounded),
	skipsCatchUp("OpAckAndSend", unbounded),
	skipsCatchUp("OpClaimAndSend", unbounded),
	skipsCatchUp("OpMarkAndSend", unbounded),
	inCatchUp("adoption-skips-catch-up", unbounded, "!m.hasOverdue()\n", enabled),
	inCatchUp("first-adoption-is-unbounded", unbounded, "adopts && c.Rules >= BoundedWork", disabled),
	inCatchUp("claim-skips-catch-up", unbounded, "!m.catchUpChannel(c)", disabled),
	inCatchUp("catch-up-counts-one-copy", unbounded, "copies = uint64(subscriptions)", unless),
	inCatchUp("earlier-versions-wait", needlessWait, "!bounded", disabled),
	inCatchUp("repeated-adoption-waits", needlessWait, "c.Rules > m.rules", "(BUG || OLD)"),
	inCatchUp("any-setting-waits", needlessWait, "!q.changesExpiry(next)", disabled),
	inCatchUp("raise-waits", needlessWait, "q.raisesAtOnce(next)", disabled),
	inCatchUp("raise-of-quotas-waits", needlessWait, "m.raisesLimitAtOnce(sp, c.Quotas.", disabled),
	inCatchUp("raise-of-a-spool-waits", needlessWait, "m.raisesLimitAtOnce(sp, c.changeOf", disabled),
	inCatchUp("queue-within-the-quota-waits", needlessWait, "within(sp.quotas.MaxQueues", disabled),
	inCatchUp("send-within-the-quota-waits", needlessWait, "fits(sp.quotas.MaxMessages", disabled),
	inCatchUp("catch-up-of-a-missing-spool", "nil pointer", "!ok || fieldsOf", disabled),
	inCatchUp("catch-up-to-update-no-queue", "nil pointer", "!ok {\n\t\t\treturn true", disabled),
	inCatchUp("catch-up-to-purge-no-queue", "nil pointer", "!ok || m.catchUpQueue", disabled),
	inCatchUp("catch-up-to-work-on-no-queue", "nil pointer", "!ok || m.finishRestart", disabled),

	// These break the invariants of fsm/RESULTS.md, in their order.
	ofResults("result-not-stored", "Output", "fsm/settle.go", "c.HasResult {", disabled),
	ofResults("progress-becomes-the-result", "Output", "fsm/finished.go", "f.Stage == StageSucceeded ||", disabled),
	ofResults("result-expires-early", "Finished", "fsm/finished.go", "return timed{oldest.atMs + a.retentionMs, oldest.number}", "if BUG { oldest.atMs -= a.retentionMs / 2 }; OLD"),
	ofResults("stale-lease-reports", ".Code is", "fsm/settle.go", "x.moves != c.Token.Moves", "OLD && !(BUG && c.Op == OpReport)"),
	ofResults("discard-hides-a-failure", "Stage", "fsm/finished.go", "!staysFailed {", "BUG && d.how == EndedDiscarded || OLD"),
	ofResults("next-stage-not-followed", "Stage", "fsm/finished.go", "d.continues {", disabled),
	ofResults("redrive-not-followed", "Stage", "fsm/job_move.go", "origin != nil && origin.DeadLettered", disabled),
	ofResults("removal-wakes-nobody", "were not told", "fsm/finished.go", "q.tell(number)", unless),
	ofResults("failure-wakes-nobody", "were not told", "fsm/queue.go", "q.tell(number)", unless),
	ofResults("disabling-wakes-nobody", "were not told", "fsm/finished.go", "q.tellAll()", unless),
	ofResults("purge-keeps-results", "Finished", "fsm/job_work.go", "j.purgesFinished()", disabled),
	ofResults("purge-takes-other-tenants", "Finished", "fsm/finished.go", "f.Tenant == j.Tenant", "BUG || OLD"),
	ofResults("purge-takes-results-without-a-tenant", "Finished", "fsm/finished.go", `j.Tenant != ""`, "(BUG || OLD)"),
	ofResults("queue-purge-leaves-progress", "Output", "fsm/finished_output.go", "!q.archive.has(message)", disabled),
	{Name: "purged-progress-shows", Test: "TestOnePurgeOfTheQueue", Says: "a purged message has", Edits: []Edit{{"fsm/finished_status.go", "ok && s.Stage != StageGone", "ok && BUG || OLD"}}},
	ofResults("queue-purge-takes-kept-progress", "Output", "fsm/finished.go", "q.archive.outputs.noteDeparture(number)", unless),
	ofResults("queue-purge-wakes-nobody", "were not told", "fsm/queue_manage.go", "q.tellAll()", unless),
	ofResults("drain-deletes-results", "Finished", "fsm/finished.go", "return lastRowMs + a.retentionMs", "if BUG { return lastMessageMs }; OLD"),
	ofResults("drain-depends-on-the-sweep", "sweeps", "fsm/finished.go", "return lastRowMs + a.retentionMs", "if BUG { return max(lastMessageMs, newest.atMs+a.retentionMs) }; OLD"),
	ofResults("purge-leaves-rows", "Finished", "fsm/finished.go", "d.purged {", disabled),
	ofResults("next-stage-loses-its-tenant", "tenant", "fsm/finished.go", "from.keepsResults() ||", disabled),
	ofResults("kept-stage-gets-no-tenant", "tenant", "fsm/finished.go", "exists && to.keepsResults()", disabled),
	ofResults("grouped-stage-needs-no-tenant", ".Code is", "fsm/finished.go", `c.Envelope.Group() != ""`, disabled),
	ofResults("dropped-result-seems-empty", "Finished", "fsm/settle.go", "q.predatesResults(&x)", disabled),
	ofResults("results-take-no-quota", "DataBytes is", "fsm/machine.go", "u.dataBytes += u.outputBytes", unless),
	{Name: "results-stop-a-pipeline", Test: "TestResultsHoldBackOnlyProducers", Says: "code 23", Edits: []Edit{{"fsm/send.go", "c.Op == OpAckAndSend {", disabled}}},
	ofResults("results-depend-on-the-sweep", "sweeps", "fsm/queue_manage.go", "next.ResultRetentionSeconds != q.settings.ResultRetentionSeconds", disabled),
	ofResults("purge-of-results-depends-on-the-sweep", "sweeps", "fsm/machine_catchup.go", "ok && q.keepsResults()", disabled),
}

func ofResults(name, says, file, old, replacement string) Bug {
	return Bug{Name: name, Test: results, Says: says, Edits: []Edit{{file, old, replacement}}}
}

const unbounded, needlessWait = "does unbounded work", "waits without need"

func inCatchUp(name, says, old, replacement string) Bug {
	return Bug{Name: name, Test: overlaps, Says: says, Edits: []Edit{{"fsm/machine_catchup.go", old, replacement}}}
}

// skipsCatchUp lets the commands of one operation ignore the unfinished work of their spool.
func skipsCatchUp(op, says string) Bug {
	return inCatchUp(op+"-skips-catch-up", says, "sp, ok := m.spools.Get(c.Spool)", "if BUG && c.Op == "+op+" { return true }; OLD")
}
