package mutant

// ServerBugs lists the bugs that the fault harness or the simulator must find, sorted by name.
var ServerBugs = []Bug{{
	Name: "abandoned-keyed-receive-releases", Breaks: "a node releases the leases of a keyed receive whose caller has gone, although a retry may hold them",
	Rules: []string{"requests"},
	Edits: []Edit{{"cluster/receive.go", "c.ReceiveKey != (fsm.Fingerprint{})", disabled}},
}, {
	Name: "ack-then-send", Breaks: "an ack-and-send takes two log entries, so a failure between them loses the message",
	Run: "--workload pipeline --faults kill-leader --time 20s --every 2s --rate 400 --concurrency 24 --seed 1", Checkers: []string{"messages", "atomicity", "settles"},
	Edits: []Edit{{"cluster/propose.go", "out := n.dispatcher.Do(ctx, c, late)", `if BUG && c.Op == fsm.OpAckAndSend { ack, send := *c, *c; ack.Op, send.Op = fsm.OpAck, fsm.OpSend; if r, err := n.do(ctx, &ack, nil); err != nil || r.Code != fsm.CodeOK { return r, err }
			return n.do(ctx, &send, late) }
			OLD`}},
}, {
	Name: "ack-without-append", Breaks: "some ack-and-sends ack but store nothing",
	Run: "--workload pipeline --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"atomicity"}, Quick: true,
	Edits: []Edit{{"fsm/send.go", "r = m.enqueue(to, c)", "OLD; if y, ok := to.messages.get(r.ID.Message); BUG && ok && r.ID.Message%3 == 0 { to.remove(r.ID.Message, y, m.ends(EndedAcked)) }"}},
}, {
	Name: "ack-without-receipt", Breaks: "a repeatable ack records no receipt, so its repeat gets 410",
	Run: "--workload delivery --time 6s --rate 150 --seed 1", Checkers: []string{"receipts"},
	Edits: []Edit{{"fsm/settle_receipts.go", "r.Code == CodeOK {", "!(BUG && c.Op == OpAck) && OLD"}},
}, {
	Name: "acked-returns", Breaks: "some acked messages come back",
	Run: "--workload keyed-send --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"leases"}, Quick: true,
	Edits: []Edit{{"fsm/settle.go", "case OpAck:", "OLD if BUG && number%5 == 1 && x.moves == 1 { q.change(number, x, x.returned(m.nowMs)); break }"}},
}, {
	Name: "acknowledged-before-storing", Breaks: "a follower acknowledges the entries on a pipeline before it stores them",
	Rules: []string{"fsync", "messages", "keys", "reads", "leases", "restart", "progress", "raft", "requests"},
	Edits: []Edit{{"cluster/internal/peer/appendserver.go", "a := i.deliver(m.AppendEntriesRequest, responses)", `if r := i.config.Raft.Load(); BUG && m.requests > 0 && r != nil && r.CurrentTerm() == m.Term && r.LastIndex() == m.PrevLogEntry { if (appendResponse{m.requests, true, m.Term, 0}).write(w) != nil { return }
			m.requests = 0 }
			OLD`}},
}, {
	Name: "acknowledged-before-the-fsync", Breaks: "a follower acknowledges entries while their fsync is still running",
	Rules: []string{"fsync", "messages", "keys", "reads", "leases", "restart", "raft", "requests"},
	Edits: []Edit{
		{"cluster/storage/logstore.go", "s.leads() && onlyCommands(logs)", "(OLD || BUG && onlyCommands(logs))"},
		{"cluster/internal/peer/streamlayer.go", "c.layer.awaitFsync()", unless},
	},
}, {
	Name: "answered-before-the-flush", Breaks: "the log is fsynced once per second, after requests have been acknowledged",
	Run: "--workload keyed-send --faults power-all --time 12s --every 3s --rate 200 --seed 1", Checkers: []string{"messages", "log"},
	Rules: []string{"fsync", "messages", "keys", "reads", "leases", "restart", "raft", "requests"},
	Edits: []Edit{
		{"cluster/storage/lateflush.go", "import (", `OLD wall "time"`},
		{"cluster/storage/lateflush.go", "if f.late.deferSync(f.WritableFile) {", "if BUG { now := wall.Now().UnixMilli(); if now-flushedAt.Load() < 1000 { return nil }; flushedAt.Store(now) } else OLD"},
		{"cluster/storage/lateflush.go", "type lateFile struct {", "var flushedAt atomic.Int64; OLD"},
	},
}, {
	Name: "any-term-confirms", Breaks: "a deposed leader still tries to serve reads for three seconds, as if it had been paused, and accepts a confirmation from any term",
	Rules: []string{"reads", "requests"},
	Edits: []Edit{
		{"cluster/internal/propose/confirm.go", "term == r.leadership.Term", "(OLD || BUG && term > 0)"},
		{"cluster/internal/raftview/view.go", "type View struct {", "OLD Former atomic.Pointer[Leadership]"},
		{"cluster/internal/raftview/leadership.go", "l.Term == v.Term() {\n\t\treturn l\n\t}", "OLD; if BUG { return v.Former.Load() }"},
		{"cluster/internal/leadership/role.go", "l.cfg.Batcher.SetOpen(false)", "if BUG { l.cfg.Raft.Former.Store(&current.Leadership); time.AfterFunc(3*time.Second, func() { l.cfg.Raft.Former.Store(nil) }) }; OLD"},
		{"cluster/reads.go", "n.raft.Serving()", "OLD || BUG && n.raft.CurrentLeadership() != nil"},
	},
}, {
	Name: "append-without-ack", Breaks: "some ack-and-sends store the output but keep the input",
	Run: "--workload pipeline --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"atomicity"}, Quick: true,
	Edits: []Edit{{"fsm/send.go", "from.remove(c.Token.Message, x, acked)", "if !BUG || c.Token.Message%3 != 0 { OLD }"}},
}, {
	Name: "applied-entries-not-searched", Breaks: "a payload counts as lost although an applied entry in the log has it",
	Rules: []string{"progress", "backup"},
	Edits: []Edit{{"cluster/internal/repair/logcopies.go", "found[i] != nil", disabled}},
}, {
	Name: "backoff-cut-short", Breaks: "a retry waits for only a tenth of its backoff",
	Run: "--workload delivery --time 6s --rate 150 --seed 1", Checkers: []string{"retries"},
	Edits: []Edit{{"fsm/settle_retry.go", "dueMs := atMs + int64(x.backoffMs)", "OLD; if BUG { dueMs = atMs + int64(x.backoffMs)/10 }"}},
}, {
	Name: "bulk-entry-gets-503", Breaks: "a deposed leader returns 503 for an entry of bulk work",
	Rules: []string{"messages", "keys", "fanout", "requests"},
	Edits: []Edit{{"cluster/internal/propose/batcher.go", "b.end(p, nil, cmp.Or(err, Unknown(", "if BUG && err != nil && p.storesBulk() { err = fsm.ErrNoLeader }; OLD"}},
}, {
	Name: "bulk-frame-forwarded-again", Breaks: "a follower resends bulk work if its link to the leader breaks before the response",
	Rules: []string{"messages", "keys", "fanout", "requests"},
	Edits: []Edit{{"cluster/internal/propose/sentframe.go", "err == peer.ErrNotSent", "OLD || BUG && f.storesBulk()"}},
}, {
	Name: "claim-kept-in-flight", Breaks: "a deduplication key whose proposal fails stays in flight permanently",
	Rules: []string{"progress", "keys", "requests", "accounts"},
	Edits: []Edit{
		{"cluster/internal/propose/batcher.go", "b.open = open\n\tb.keys = newKeySet()", "if BUG { b.open = open } else { OLD }"},
		{"cluster/internal/propose/batcher.go", "i.leave()\n\t\tp.describe(i, a)", "if BUG && err != nil { p.describe(i, a) } else { OLD }"},
	},
}, {
	Name: "claim-taken-from-its-owner", Breaks: "a key that is being processed is given to the next delivery as well",
	Run: "--workload channel --time 5s --timeout 100ms --rate 100 --seed 1", Checkers: []string{"channels"},
	Edits: []Edit{{"fsm/document_channel_claim.go", "x.owner != c.Owner && nowMs < x.lapsesAtMs", disabled}},
}, {
	Name: "clock-believed", Breaks: "log time follows the leader's own clock",
	Rules: []string{"time", "keys", "messages", "leases", "requests"},
	Edits: []Edit{{"cluster/internal/logtime/clock.go", "if last.basis == byOwnClock", "OLD || BUG && last.basis < byOwnClock"}},
}, {
	Name: "committed-but-503", Breaks: "a deposed leader returns 503 for entries that its successor commits",
	Rules: []string{"messages", "keys", "requests"},
	Edits: []Edit{{"cluster/internal/propose/errors.go", "errors.Is(err, raft.ErrEnqueueTimeout)", "OLD, BUG && errors.Is(err, raft.ErrLeadershipLost)"}},
}, {
	Name: "counted-twice", Breaks: "an expired lease counts as two retries",
	Run: "--workload lifecycle --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"leases"}, Quick: true,
	Edits: []Edit{{"fsm/settle_retry.go", "return after", "if BUG && why == FailedByLease { after.retries++ }; OLD"}},
}, {
	Name: "dead-letter-dropped", Breaks: "some failed messages are deleted instead of being moved to the dead-letter queue",
	Run: "--workload delivery --time 6s --rate 150 --seed 1", Checkers: []string{"accounting"},
	Edits: []Edit{{"fsm/job_deadletter.go", "q.moveTo(to, first.number, x, m.nowMs, true)", "if BUG && first.number%3 == 0 { q.remove(first.number, x, m.ends(EndedAcked)) } else { OLD }"}},
}, {
	Name: "dead-letter-wakes-nobody", Breaks: "a move to the dead-letter queue wakes no long poll",
	Run: "--workload delivery --time 3s --rate 100 --seed 1", Checkers: []string{"progress"},
	Edits: []Edit{{"cluster/internal/waits/waits.go", "case fsm.OpWork, fsm.OpDeadLetter:", "OLD if BUG && c.Op == fsm.OpDeadLetter { break }"}},
}, {
	Name: "dead-letter-with-retries-left", Breaks: "a message is dead-lettered although it has one retry left",
	Run: "--workload delivery --time 6s --rate 150 --seed 1", Checkers: []string{"dead-letters"},
	Edits: []Edit{{"fsm/settle_retry.go", "x.retries >= x.leaseMaxRetries", "(OLD || BUG && x.retries+1 == x.leaseMaxRetries)"}},
}, {
	Name: "delay-lost", Breaks: "a delayed send is visible at once",
	Run: "--workload lifecycle --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"leases"}, Quick: true,
	Edits: []Edit{{"fsm/send.go", "int64(delaySeconds)*1000", "when(!BUG, OLD)"}},
}, {
	Name: "deposed-leader-keeps-admitted-costs", Breaks: "the disk space and memory that a leader has set aside for a failed entry stay taken",
	Rules: []string{"accounts"},
	Edits: []Edit{{"cluster/internal/propose/batcher.go", "b.cfg.Observe(p.commands, took)", "OLD; if BUG && err != nil { for _, i := range p.items { i.ledger = nil } }"}},
}, {
	Name: "deposed-leader-keeps-proposed-bytes", Breaks: "the entries that a deposed leader had in flight count toward its overload limit for good",
	Rules: []string{"accounts"},
	Edits: []Edit{{"cluster/internal/propose/batcher.go", "b.queue.limiter.abandon(p.mark)", unless}},
}, {
	Name: "deposed-leader-keeps-queued-bytes", Breaks: "the commands that a deposed leader had queued count toward its overload limit for good",
	Rules: []string{"accounts"},
	Edits: []Edit{{"cluster/internal/propose/batcher.go", "queue := b.queue.drain()", "before := b.queue.limiter; OLD; if BUG { b.queue.limiter = before }"}},
}, {
	Name: "deposed-receive-finds-nothing", Breaks: "a deposed leader reports a receive that it has yet to apply as empty, although the lease is granted",
	Rules: []string{"requests"},
	Edits: []Edit{{"cluster/internal/propose/batcher.go", "if err != nil {\n\t\t\ti.settle(", "if BUG && (err != nil || !b.open) && (i.cmd.Op == fsm.OpReceive || i.cmd.Op == fsm.OpReceiveMany) { i.settle(fsm.Result{Code: fsm.CodeEmpty}, nil) } else OLD"}},
}, {
	Name: "deposed-receive-reserves-a-message", Breaks: "a leader withholds one message for each receive that it had yet to apply when it was last deposed",
	Rules: []string{"progress", "messages", "requests", "wakes"},
	Edits: []Edit{
		{"cluster/internal/propose/batcher.go", "type Batcher struct {", "OLD Unapplied atomic.Int64"},
		{"cluster/internal/propose/batcher.go", "took := time.Since(p.begun)", "OLD; for _, i := range p.items { if BUG && (err != nil || !b.open) && (i.cmd.Op == fsm.OpReceive || i.cmd.Op == fsm.OpReceiveMany) { b.Unapplied.Add(1) } }"},
		{"cluster/internal/admission/admission.go", "case !a.admit(i, r):", `OLD
			case BUG && receives(i.Command()) && func() bool { p, _ := a.cfg.Replica.Receivable(i.Command().Spool, i.Command().Queue); return p.Code == fsm.CodeOK && p.Visible > 0 && int64(p.Visible) <= a.cfg.Batcher.Unapplied.Load() }():
			i.Resolve(fsm.Result{Code: fsm.CodeEmpty})`},
	},
}, {
	Name: "distant-leader-deposes-itself", Breaks: "the leader's lease does not grow with the round trip",
	Rules: []string{"election", "failover", "service"},
	Edits: []Edit{{"cluster/internal/mesh/distance.go", "len(r) == 0", enabled}},
}, {
	Name: "call-remembers-one-message", Breaks: "the repeat of a call stores all messages but its first again",
	Rules: []string{"keys"}, Quick: true,
	Edits: []Edit{{"fsm/send_call.go", "run.Item <= item &&", "!(BUG && item > 0) && OLD"}},
}, {
	Name: "superseded-call-stored-again", Breaks: "a delayed attempt is stored again after its session has made another call",
	Run: "--workload calls --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"keys"}, Quick: true,
	Edits: []Edit{{"fsm/send_call.go", "latest.Number >= c.Call.Number", disabled}},
}, {
	Name: "double-append", Breaks: "some sends are stored twice, starting with the first",
	Run: "--workload keyed-send --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"messages"}, Quick: true,
	Edits: []Edit{{"fsm/send.go", "r = m.enqueue(q, c)", "OLD; if BUG && r.ID.Message%10 == 1 { again := *c; again.Keyed = false; m.enqueue(q, &again) }"}},
}, {
	Name: "duplicate-word-only", Breaks: "some sends with an unknown outcome claim their key but store no message",
	Run: "--workload keyed-send --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"keys"}, Quick: true,
	Edits: []Edit{
		{"fsm/send.go", "m.store(q, number, c, text, payload, c.DelaySeconds, c.Envelope.Group())", "if !BUG || number%10 != 1 { OLD }"},
		{"cluster/propose.go", "n.complete(out)", "OLD; if BUG && c.Op == fsm.OpSend && out.Result.Code == fsm.CodeOK && out.Result.ID.Message%10 == 1 { return fsm.Result{}, fsm.ErrUnknown }"},
	},
}, {
	Name: "early-expiry", Breaks: "a lease expires halfway to the deadline that its holder was given",
	Run: "--workload lifecycle --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"leases"}, Quick: true,
	Edits: []Edit{{"fsm/receive.go", "q.replaceGranted(number, x, after, nowMs)", "OLD; if BUG && untilMs > 0 { held, _ := q.messages.get(number); q.replace(number, held, held.renewed((nowMs+untilMs)/2)) }"}},
}, {
	Name: "election-outruns-slow-disks", Breaks: "an election times out while its votes are being fsynced",
	Rules: []string{"failover", "service"},
	Edits: []Edit{
		{"cluster/internal/peer/campaign.go", "c.config.ExtendElections(maxVoteTime)", unless},
		{"cluster/storage/stablestore.go", "last == string(val)", disabled},
		{"cluster/internal/peer/campaign.go", "opposes(rival *raft.RequestPreVoteRequest) bool {", "OLD if BUG { return false }"},
	},
}, {
	Name: "election-waits-for-a-slow-voter", Breaks: "a candidate waits for a slow voter, although the fast ones could elect a leader",
	Rules: []string{"service"},
	Edits: []Edit{{"cluster/internal/mesh/votes.go", "!m.electsSoonerWithout(id, own)", "(BUG || OLD)"}},
}, {
	Name: "ending-wakes-no-waiter", Breaks: "an entry that ends a message does not wake its waiters",
	Run: "--workload results --nodes 1 --time 2s --seed 1", Checkers: []string{"results"},
	Rules: []string{"wakes"},
	Edits: []Edit{{"cluster/internal/replica/replica.go", "r.watchers.wake(ended)", unless}},
}, {
	Name: "entries-unchecked", Breaks: "log entries are read without verifying their checksums",
	Run: "--workload bulk --faults bitflip-log --time 28s --every 2s --rate 10 --seed 1", Checkers: []string{"hashes", "log", "messages"},
	Edits: []Edit{{"cluster/storage/logstore.go", "binary.BigEndian.Uint32(sum) != logSum(l)", disabled}},
}, {
	Name: "expedited-entry-gets-503", Breaks: "a deposed leader returns 503 for an entry that a long poll's receive had requested",
	Rules: []string{"messages", "keys", "fanout", "requests"},
	Edits: []Edit{
		{"cluster/internal/propose/batcher.go", "awaited bool", "OLD; wasExpedited bool"},
		{"cluster/internal/propose/overlap.go", "b.inFlight = append(b.inFlight, p)", "OLD; p.wasExpedited = b.turns.expedited"},
		{"cluster/internal/propose/batcher.go", "b.end(p, nil, cmp.Or(err, Unknown(", "if BUG && err != nil && p.wasExpedited { err = fsm.ErrNoLeader }; OLD"},
	},
}, {
	Name: "expedited-frame-forwarded-again", Breaks: "a follower resends the small commands that overtook its bulk work if its link to the leader breaks",
	Rules: []string{"messages", "keys", "fanout", "requests"},
	Edits: []Edit{
		{"cluster/internal/propose/sentframe.go", "payload []byte", "OLD; wasExpedited bool"},
		{"cluster/internal/propose/forwarder.go", "frames = append(frames, &sentFrame{batch: b, left: len(b.items), leaders: f.leaders})", "OLD; frames[len(frames)-1].wasExpedited = !b.hasOrdinary() && f.outCommands > f.outExpress"},
		{"cluster/internal/propose/sentframe.go", "err == peer.ErrNotSent", "OLD || BUG && f.wasExpedited"},
	},
}, {
	Name: "expired-ack", Breaks: "an expired lease can still settle its message",
	Run: "--workload lifecycle --nodes 1 --time 4s --rate 150 --seed 1", Checkers: []string{"settles"}, Quick: true,
	Edits: []Edit{{"fsm/settle.go", "case code == CodeOK && x.state != StatePending:", "case BUG && q != nil && x.retries > 0 && c.Op != OpRenew: code = CodeOK; OLD"}},
}, {
	Name: "expiry-by-the-own-clock", Breaks: "leases and keys expire by each node's own clock",
	Run: "--workload keyed-send --time 8s --rate 150 --seed 1", Checkers: []string{"hashes"}, Quick: true,
	Edits: []Edit{
		{"fsm/machine.go", "import (", `OLD wall "time"`},
		{"fsm/machine.go", "m.sweep(expiries)", "logTime := m.nowMs; if BUG { m.nowMs = max(logTime, wall.Now().UnixMilli()) }; OLD; m.nowMs = logTime"},
	},
}, {
	Name: "failed-delivered", Breaks: "a failed message is delivered",
	Run: "--workload lifecycle --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"leases"}, Quick: true,
	Edits: []Edit{{"fsm/settle.go", "case OpFail:", "OLD if BUG { q.change(number, x, x.returned(m.nowMs)); break }"}},
}, {
	Name: "failed-delivery-settled", Breaks: "a delivery whose step failed settles its key, and is never processed again",
	Run: "--workload channel --time 5s --rate 100 --seed 1", Checkers: []string{"channels"},
	Edits: []Edit{{"channel/claimed.go", "err = ch.process(ctx, l, 0)", "OLD; if err != nil && BUG { done = true; _ = ch.store.Settle(ctx, c, ch.config.Deduplication.Window) }"}},
}, {
	Name: "fetching-follower-has-no-vote", Breaks: "a broken leader stays in office, because it does not count a follower that lacks payloads",
	Rules: []string{"liveness"},
	Edits: []Edit{{"cluster/giveway.go", "inTheWay := voters.InTheWay(n.self)", "OLD; for _, id := range n.raft.PeerVoters() { if BUG && n.payloadsOf(id).MissingBytes > 0 { inTheWay = false } }"}},
}, {
	Name: "forwarded-again", Breaks: "a follower resends commands if its link to the leader breaks before the response",
	Rules: []string{"messages", "keys", "requests"},
	Edits: []Edit{{"cluster/internal/propose/sentframe.go", "err == peer.ErrNotSent", "OLD || BUG && err != nil"}},
}, {
	Name: "forwarded-bytes-kept", Breaks: "the commands that a follower had forwarded to a deposed leader count toward its overload limit for good",
	Rules: []string{"accounts"},
	Edits: []Edit{{"cluster/internal/propose/forwarder.go", "f.queue.limiter.abandon(fr.mark)", unless}},
}, {
	Name: "free-slot-wakes-nobody", Breaks: "an ack that frees a tenant's slot wakes no long poll",
	Rules: []string{"wakes"},
	Edits: []Edit{{"cluster/internal/waits/waits.go", "touch(w.numbers[c.Token.Queue])", "if !BUG || c.Op != fsm.OpAck && c.Op != fsm.OpAckMany { OLD }"}},
}, {
	Name: "full-follower-frees-nothing", Breaks: "a follower without space for a snapshot keeps the payloads of removed messages",
	Rules: []string{"progress"},
	Edits: []Edit{{"cluster/internal/replica/transfer.go", "intake.Reclaim(s.index)", unless}},
}, {
	Name: "full-segment-taken-up-again", Breaks: "after a crash, the log appends to a segment that is full",
	Rules: []string{"restart", "progress"},
	Edits: []Edit{{"cluster/storage/segmentlist.go", "return l.tail.settle(state, l.CommitState)", "if BUG { return state, nil }; OLD"}},
}, {
	Name: "ghost-of-old-queue", Breaks: "a recreated queue inherits the old messages",
	Run: "--workload window --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"messages"}, Quick: true,
	Edits: []Edit{
		{"fsm/queue_manage.go", "func retentionMs(", "var ghosts []string; OLD"},
		{"fsm/queue_manage.go", "m.dropQueue(sp, q)", "if x, ok := q.messages.get(q.nextMessage - 1); BUG && ok { text, _ := q.shared.get(q, q.nextMessage-1, x.payload); ghosts = append(ghosts, text) }; OLD"},
		{"fsm/queue_manage.go", "sp.queues.Set(q.name, q.number)", "OLD; if BUG { for _, text := range ghosts { m.enqueue(q, &Command{Payload: text}) }; ghosts = nil }"},
	},
}, {
	Name: "group-continues-after-a-refusal", Breaks: "a send-batch stores later items of a group although an earlier one was refused",
	Run: "--workload delivery --time 4s --rate 150 --seed 1", Checkers: []string{"prefixes"},
	Edits: []Edit{{"httpapi/batchsend.go", "case broken[item.GroupKey]", "OLD && !BUG"}},
}, {
	Name: "half-of-the-keys", Breaks: "a changed window forgets only the older half of the keys",
	Run: "--workload window --time 8s --rate 150 --seed 1", Checkers: []string{"keys"}, Quick: true,
	Edits: []Edit{{"fsm/queue_manage.go", "q.clearKeys()\n\t}", "if BUG { for range q.claims.len() / 2 { q.claims.pop() } } else { OLD }"}},
}, {
	Name: "idle-disk-unwatched", Breaks: "a hung disk is detected only when a client writes",
	Run: "--workload keyed-send --faults hung-idle --time 30s --every 2s --rate 100 --seed 1", Checkers: []string{"health"},
	Edits: []Edit{{"cluster/storage/watchdog.go", "w.idle(now)", disabled}},
}, {
	Name: "idle-leader-ignores-its-links", Breaks: "a leader that no quorum can reach with a send stays in office until one of its own writes stalls",
	Rules: []string{"liveness"},
	Edits: []Edit{{"cluster/internal/health/usable.go", "1+len(others.where(follows)) >= vs.quorum()", "(BUG || OLD)"}},
}, {
	Name: "installed-snapshot-keeps-old-members", Breaks: "a follower ignores the membership in the leader's snapshot",
	Rules: []string{"progress", "transfer"},
	Edits: []Edit{{"cluster/internal/replica/raftfsm.go", "f.StoreConfiguration(metas[0].ConfigurationIndex, metas[0].Configuration)", "if !BUG || len(f.node.View.Committed().Servers) == 0 { OLD }"}},
}, {
	Name: "key-dies-with-ack", Breaks: "an ack frees the key of its message",
	Run: "--workload keyed-send --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"keys"}, Quick: true,
	Edits: []Edit{{"fsm/send_dedup.go", "c, ok := q.claims.get(key)", "OLD; if BUG && ok { _, ok = q.messages.get(c.message) }"}},
}, {
	Name: "key-forgotten-early", Breaks: "the sweep forgets a key after half of its window",
	Run: "--workload keyed-send --time 10s --rate 250 --seed 1", Checkers: []string{"keys"}, Quick: true,
	Edits: []Edit{{"fsm/machine_sweep.go", "q.claims.oldestMs + q.windowMs()", "OLD - when(BUG, q.windowMs()/2)"}},
}, {
	Name: "keys-forgotten-by-the-next-leader", Breaks: "a new leader initialises the machine once more, which forgets every key",
	Rules: []string{"keys", "requests", "reads"},
	Edits: []Edit{
		{"cluster/internal/leadership/role.go", "l.cfg.Replica.Sealer(); !initialized", "OLD || BUG"},
		{"fsm/machine.go", "func (m *Machine) init(c *Command) Result {", "OLD if BUG { for _, q := range m.queues.Values() { q = m.own(q); q.claims = newDedupClaims(); sp, _ := m.spools.Get(q.spool); m.done(m.ownSpool(sp), q) } }"},
	},
}, {
	Name: "last-copy-in-the-log-discarded", Breaks: "a node that installs a snapshot discards the payloads that are only in its log",
	Rules: []string{"progress", "backup"},
	Edits: []Edit{{"cluster/backlog/intake.go", "in.fromLog.want(birth.AtMs, p)", unless}},
}, {
	Name: "last-copy-lost-by-a-move", Breaks: "a node that installs a snapshot does not recognize the payloads of messages that have moved",
	Rules: []string{"progress", "backup"},
	Edits: []Edit{{"cluster/backlog/intake.go", "in.locator.Find(birth.ID); ok {", "OLD if BUG { return text, placed, false }"}},
}, {
	Name: "lease-granted-twice", Breaks: "some deliveries leave the message visible",
	Run: "--workload lifecycle --time 6s --rate 150 --seed 1", Checkers: []string{"leases"}, Quick: true,
	Edits: []Edit{{"fsm/receive.go", "q.replaceGranted(number, x, after, nowMs)", "if !BUG || number%5 != 0 || nowMs%2 == 0 { OLD }"}},
}, {
	Name: "links-of-followers-ignored", Breaks: "a voter is said to be spare although the followers cannot reach each other",
	Rules: []string{"health"},
	Edits: []Edit{{"cluster/health.go", "r.Unreached = append(r.Unreached, id)", unless}},
}, {
	Name: "log-cut-with-the-last-copy", Breaks: "a node cuts its log without checking that its files have good copies of the payloads",
	Rules: []string{"progress", "backup"},
	Edits: []Edit{{"cluster/internal/repair/logcopies.go", "replica.BatchesBetween(r.cfg.Store.Log, first, last).Needed(", disabled}},
}, {
	Name: "log-time-freezes", Breaks: "log time stands still after the clocks were set back",
	Rules: []string{"time", "progress"},
	Edits: []Edit{{"cluster/internal/replica/slewing.go", "return s.slewedAt(time.Now()).UnixMilli()", "if BUG { return s.appliedMs }; OLD"}},
}, {
	Name: "move-swaps-the-payload", Breaks: "a move changes the last byte of the payload",
	Run: "--workload delivery --time 6s --rate 150 --patience 15s --seed 1", Checkers: []string{"envelopes"},
	Edits: []Edit{{"fsm/job_move.go", "text, placed := q.shared.get(q, number, x.payload)", `OLD; if BUG && text != "" { text = text[:len(text)-1] + "?" }`}},
}, {
	Name: "new-payload-file-not-fsynced", Breaks: "a snapshot refers to a payload file that is only in the page cache",
	Rules: []string{"progress", "backup", "messages", "requests"},
	Edits: []Edit{{"cluster/backlog/pile.go", "p.err = p.to.Sync()", unless}},
}, {
	Name: "notice-before-the-fsync", Breaks: "the leader sends a commit notice before its own fsync, so a follower acknowledges an entry that only it has stored",
	Rules: []string{"fsync", "messages", "keys", "reads", "leases", "restart", "raft", "requests"},
	Edits: []Edit{{"cluster/internal/peer/notices.go", "p.t.config.FsyncedUpTo(index) < index", disabled}},
}, {
	Name: "old-copy-believed", Breaks: "a node that restarts on a stale copy of its data is accepted",
	Run: "--workload keyed-send --faults old-copy,clone --time 30s --every 1s --rate 100 --seed 1", Checkers: []string{"health"},
	Edits: []Edit{{"cluster/internal/stalecopy/report.go", "return missedStart || r.Base < known.Applied", "if BUG { return missedStart && r.Base > r.Last }; OLD"}},
}, {
	Name: "one-follower-deposes-the-leader", Breaks: "a follower that has lost the leader counts the voters that still follow it",
	Rules: []string{"election"},
	Edits: []Edit{{"cluster/internal/leadership/failover.go", "p.lost && p.lastIndex <= own.lastIndex", "OLD || BUG && p.lastIndex <= own.lastIndex"}},
}, {
	Name: "one-way-link-counts-as-whole", Breaks: "a voter is said to be dispensable although the link between the others works in only one direction",
	Rules: []string{"health"},
	Edits: []Edit{{"cluster/internal/health/links.go", "state := min(v.linkTo(other), other.linkTo(v))", "OLD; if state != lossy && BUG { state = max(v.linkTo(other), other.linkTo(v)) }"}},
}, {
	Name: "overlapping-entries-get-503", Breaks: "a deposed leader reports only its oldest entry in flight as unknown, and returns 503 for the others",
	Rules: []string{"messages", "keys", "requests"},
	Edits: []Edit{
		{"cluster/internal/propose/batcher.go", "p.awaited = true", "OLD; behind := BUG && p != b.inFlight[0]"},
		{"cluster/internal/propose/batcher.go", "b.end(p, nil, cmp.Or(err, Unknown(", "if err != nil && behind { err = fsm.ErrNoLeader }; OLD"},
	},
}, {
	Name: "overtaking-entry-gets-503", Breaks: "a deposed leader returns 503 for an entry of small commands that overtook bulk work",
	Rules: []string{"messages", "keys", "fanout", "requests"},
	Edits: []Edit{{"cluster/internal/propose/batcher.go", "b.end(p, nil, cmp.Or(err, Unknown(", "if BUG && err != nil && p.overtakes { err = fsm.ErrNoLeader }; OLD"}},
}, {
	Name: "page-cache-acknowledged", Breaks: "after a restart, a follower acknowledges entries that its previous process never fsynced",
	Rules: []string{"fsync", "messages", "keys", "reads", "leases", "restart", "raft", "requests"},
	Edits: []Edit{{"cluster/storage/lateflush.go", "errors.Join(f.Sync(), durable.SyncDir(dir))", "func() error { if BUG { return durable.SyncDir(dir) }; return OLD }()"}},
}, {
	Name: "page-cache-believed", Breaks: "after a failed fsync, a start reads its log from the page cache",
	Rules: []string{"fsync", "messages", "keys", "restart", "raft"},
	Edits: []Edit{{"cluster/storage/storage.go", "s.evictFiles(cfg.OnEvict)", unless}},
}, {
	Name: "paused-after-a-transfer-times-out", Breaks: "a leader accepts no more commands after a leadership transfer has timed out",
	Rules: []string{"service", "health", "progress"},
	Edits: []Edit{{"cluster/internal/leadership/handover.go", "defer resume()", "defer func() { if !BUG || ctx.Err() != context.DeadlineExceeded { OLD } }()"}},
}, {
	Name: "payload-unchecked", Breaks: "a payload that is read from disk is not compared with its checksum",
	Run: "--workload backlog --backlog-mib 48 --time 15s --every 2s --rate 50 --patience 3m --seed 1", Checkers: []string{"messages"},
	Edits: []Edit{{"fsm/payload_place.go", "crc32.Checksum(b, castagnoli) == p.Sum", "(BUG || OLD)"}},
}, {
	Name: "pipeline-acknowledged-ahead", Breaks: "a follower's response is taken to acknowledge all requests on the pipeline, even those in transit",
	Rules: []string{"fsync", "messages", "keys", "reads", "leases", "restart", "progress", "raft", "requests"},
	Edits: []Edit{
		{"cluster/internal/peer/pipeline.go", "if n == 0 || n > uint64(len(p.pending)) {", "if BUG { n = uint64(len(p.pending)) }; OLD"},
		{"cluster/internal/peer/pipeline.go", "s := p.pop(response.requests)", "OLD; if BUG && s == nil { continue }"},
	},
}, {
	Name: "read-overtakes-a-commit", Breaks: "the leader serves reads without waiting for committed entries that a follower has acknowledged",
	Rules: []string{"reads", "keys", "requests"},
	Edits: []Edit{{"cluster/hooks.go", "n.store.Log.Late.Limit(n.raft.CommitIndex())", "when(!BUG, OLD)"}},
}, {
	Name: "read-overtakes-a-notice", Breaks: "the leader serves reads without waiting for the entries that a follower has already acknowledged",
	Rules: []string{"reads", "requests"},
	Edits: []Edit{{"cluster/internal/propose/confirm.go", "r.c.cfg.Noticed.after(r.noticed, r.respond)", "if BUG { r.respond(true) } else { OLD }"}},
}, {
	Name: "receive-key-forgotten", Breaks: "a receive key is forgotten with its last lease, and is granted messages again",
	Run: "--workload delivery --time 6s --rate 150 --seed 1", Checkers: []string{"receive-keys"},
	Edits: []Edit{{"fsm/receive_key.go", "m.receipts.add(q.receiptKey(key), MessageID{}, m.nowMs)", unless}},
}, {
	Name: "refuse-committed", Breaks: "some committed sends get 503, starting with the first",
	Run: "--workload keyed-send --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"messages"}, Quick: true,
	Edits: []Edit{{"cluster/propose.go", "n.complete(out)", "OLD; if BUG && c.Op == fsm.OpSend && out.Result.Code == fsm.CodeOK && out.Result.ID.Message%30 == 1 { return fsm.Result{}, fsm.ErrNoLeader }"}},
}, {
	Name: "release-counts-a-retry", Breaks: "a release counts as a retry",
	Run: "--workload lifecycle --time 6s --rate 150 --seed 1", Checkers: []string{"leases"},
	Edits: []Edit{{"fsm/settle.go", "x.returned(q.releasedAtMs(&x, c, m.nowMs))", "func() message { if BUG { return q.retried(x, q.releasedAtMs(&x, c, m.nowMs), FailedByNack) }; return OLD }()"}},
}, {
	Name: "removal-leaves-half-of-the-voters", Breaks: "a voter is removed although only half of the others are running",
	Rules: []string{"service"},
	Edits: []Edit{{"cluster/internal/membership/change.go", "return healthy > voters/2", "OLD || BUG && voters > 0 && 2*healthy == voters"}},
}, {
	Name: "repeated-ack-drops-the-result", Breaks: "the repeat of an ack removes the result that the first attempt has stored",
	Run: "--workload results --drop-responses 0.2 --time 4s --seed 1", Checkers: []string{"results"},
	Rules: []string{"results", "backup"},
	Edits: []Edit{{"fsm/settle_receipts.go", "sent, repeats := m.findReceipt(c, m.nowMs)", `OLD
			if q, ok := m.queues.Get(c.Token.Queue); BUG && ok && c.HasResult && q.keepsResults() && repeats { q = m.own(q); q.archive.outputs.remove(c.Token.Message); m.done(sp, q) }`}},
}, {
	Name: "replaced-quorum-retires", Breaks: "a node without a leader retires for a restored node, although its quorum is intact",
	Rules: []string{"restart"},
	Edits: []Edit{
		{"cluster/internal/meeting/retire.go", "v.keepsAQuorumWithout(len(v.absentVoters()))", disabled},
		{"cluster/internal/meeting/retire.go", "if v.keepsAQuorumWithout(countNames(replacements)) {", "if BUG { return successors[0].ID() }; OLD"},
	},
}, {
	Name: "replay-discloses-other-leases", Breaks: "a repeated receive also returns the leases of other receive keys",
	Run: "--workload delivery --time 6s --rate 150 --seed 1", Checkers: []string{"exclusive"},
	Edits: []Edit{{"fsm/receive_key.go", "l.key != key", "OLD && !(BUG && l.key[0]>>6 == key[0]>>6)"}},
}, {
	Name: "revocation-unchecked", Breaks: "the state machine ignores permits, so a node that is behind accepts a revoked key",
	Run: "--workload revocation --faults partition --time 20s --every 2s --concurrency 16 --seed 1", Checkers: []string{"revocations"},
	Edits: []Edit{{"fsm/document_permit.go", "d.version != listed.Version", disabled}},
}, {
	Name: "segment-sealed-before-its-fsync", Breaks: "a leader lists a log file as complete before its last write is fsynced",
	Rules: []string{"restart", "crash", "progress"},
	Edits: []Edit{{"cluster/storage/lateflush.go", "wrote && !l.Ended(f)", disabled}},
}, {
	Name: "shared-entry-gets-503", Breaks: "a deposed leader returns 503 for an entry in which small commands lead bulk work, as they do while commands are slow",
	Rules: []string{"messages", "keys", "fanout", "requests"},
	Edits: []Edit{
		{"cluster/internal/propose/batcher.go", "awaited bool", "OLD; wasShared bool"},
		{"cluster/internal/propose/overlap.go", "b.inFlight = append(b.inFlight, p)", "OLD; p.wasShared = b.queue.limiter.limits() && p.hasOrdinary() && p.express > 0"},
		{"cluster/internal/propose/batcher.go", "b.end(p, nil, cmp.Or(err, Unknown(", "if BUG && err != nil && p.wasShared { err = fsm.ErrNoLeader }; OLD"},
	},
}, {
	Name: "slow-leader-keeps-leading", Breaks: "a leader does not give way although it alone is slow",
	Rules: []string{"failover", "service"},
	Edits: []Edit{{"cluster/giveway.go", "!t.Harmless()", disabled}},
}, {
	Name: "small-sends-bypass-the-limit", Breaks: "the overload limit ignores small commands",
	Rules: []string{"service"},
	Edits: []Edit{{"cluster/internal/propose/limiter.go", "!i.cmd.Stores()", "OLD || BUG && i.bytes() <= largeMessageBytes*i.cmd.Len()"}},
}, {
	Name: "snapshot-awaited-for-ever", Breaks: "a follower waits without a limit for the rest of a snapshot, and cannot vote meanwhile",
	Rules: []string{"liveness"},
	Edits: []Edit{{"cluster/internal/peer/receivesnapshot.go", "defer timer.Stop()", "OLD; if BUG { timer.Stop() }"}},
}, {
	Name: "snapshot-loop", Breaks: "a follower rejects a repeated request that follows its snapshot, and installs that snapshot again and again",
	Rules: []string{"progress", "crash", "restart"},
	Edits: []Edit{
		{"cluster/internal/peer/receivesnapshot.go", "a.PrevLogEntry > index || isHeartbeat(a)", enabled},
		{"cluster/internal/peer/receivesnapshot.go", "(has.Success || has.Term > s.Term)", disabled},
	},
}, {
	Name: "snapshot-wakes-no-waiter", Breaks: "a node that installs a snapshot does not wake the waiters of the messages that have ended",
	Rules: []string{"wakes"},
	Edits: []Edit{{"cluster/internal/replica/replica.go", "r.watchers.wakeAll()", unless}},
}, {
	Name: "snapshot-without-keys", Breaks: "snapshots omit deduplication keys, and their hash is not verified",
	Run: "--workload keyed-send --faults kill-all --time 15s --every 4s --rate 200 --snapshot-bytes 50000 --seed 1", Checkers: []string{"keys"},
	Edits: []Edit{
		{"fsm/snapshot_image.go", "for c := range s.q.claims.log.all {", "OLD if BUG { break }"},
		{"fsm/snapshot_builder.go", "got != b.hash", disabled},
	},
}, {
	Name: "snapshot-without-outputs", Breaks: "a snapshot leaves out results and progress",
	Rules: []string{"restart", "states", "results", "reports", "backup"},
	Edits: []Edit{{"snapshot/finished.go", "range q.Outputs() {", "OLD if BUG { break }"}},
}, {
	Name: "spilled-output-misplaced", Breaks: "a result or progress in a payload file is read from the place of the one before it",
	Rules: []string{"results", "reports"},
	Edits: []Edit{{"fsm/finished_status.go", "q.archive.outputs.pool.payloads.get(number, layout)", `OLD
			if other, ok := q.archive.outputs.pool.storedAt(number - 1); BUG && ok && s.placed != nil { s.Output, s.placed = q.archive.outputs.pool.payloads.get(number-1, other) }`}},
}, {
	Name: "sqs-invocation-id-trusted", Breaks: "a send from a cloned process is taken for a retry, although its attempt number was seen before",
	Run: "--workload sqs-standard --time 8s --rate 50 --seed 1", Checkers: []string{"accounting"},
	Edits: []Edit{{"fsm/send_attempts.go", "v.seen&(collided|c.attempt()) == 0", "(BUG || OLD)"}},
}, {
	Name: "sqs-receive-attempt-ignored", Breaks: "a FIFO queue ignores ReceiveRequestAttemptId, so a repeated receive returns other messages",
	Run: "--workload sqs-fifo --faults drop-answers --time 10s --every 3s --rate 50 --seed 1", Checkers: []string{"receive-keys"},
	Edits: []Edit{{"httpapi/internal/sqs/receive.go", "fifo && id.Set {", disabled}},
}, {
	Name: "sqs-retry-stored-twice", Breaks: "the key of an SQS send includes its attempt number, so an SDK's retry is stored again",
	Run: "--workload sqs-standard --faults drop-answers --time 10s --every 1s --rate 50 --seed 1", Checkers: []string{"accounting"},
	Edits: []Edit{{"httpapi/internal/sqs/retry.go", "appendField(prefix, items[i].ID)", "append(OLD, when(BUG, []byte{attempt})...)"}},
}, {
	Name: "stale-filters-believed", Breaks: "after a stale route, a node takes the new version of the filters but keeps their old content",
	Rules: []string{"routing"},
	Edits: []Edit{{"cluster/internal/publish/router.go", "return r.load(ctx, r.cfg.Read, spool, topic)", `if BUG { old, _ := r.filters(ctx, fromLocal, spool, topic); f, err := r.load(ctx, r.cfg.Read, spool, topic); if old != nil && f != nil { f = &filters{version: f.version, all: old.all} }
			return f, err }
			OLD`}},
}, {
	Name: "stale-lease-reports", Breaks: "an earlier lease of a running message can replace its progress",
	Run: "--workload results --nodes 1 --time 2s --seed 1", Checkers: []string{"results"},
	Rules: []string{"reports"},
	Edits: []Edit{{"fsm/settle.go", "x.moves != c.Token.Moves", "OLD && !(BUG && c.Op == OpReport)"}},
}, {
	Name: "stale-lease-stores-a-result", Breaks: "an earlier lease of a running message can ack it with a result",
	Run: "--workload results --nodes 1 --time 2s --seed 1", Checkers: []string{"results"}, Quick: true,
	Rules: []string{"results"},
	Edits: []Edit{{"fsm/settle.go", "x.moves != c.Token.Moves", "OLD && !(BUG && c.HasResult)"}},
}, {
	Name: "stale-read", Breaks: "a leader serves reads without confirming its leadership, and steps down three seconds late",
	Rules: []string{"reads", "requests"},
	Edits: []Edit{
		{"cluster/reads.go", "!n.confirmer.Await(ctx)", disabled},
		{"cluster/internal/leadership/role.go", "case leads := <-r.LeaderCh():", "OLD if BUG && !leads && current != nil && current.Term == r.CurrentTerm() { time.Sleep(3 * time.Second) }"},
	},
}, {
	Name: "stale-reads", Breaks: "a node repeats its response to a read for a second",
	Run: "--workload lifecycle --nodes 1 --time 4s --rate 150 --seed 1", Checkers: []string{"reads"}, Quick: true,
	Edits: []Edit{
		{"cluster/reads.go", "import (", `OLD memo "sync"`},
		{"cluster/reads.go", "const maxHeavyReads", "var earlier memo.Map; OLD"},
		{"cluster/reads.go", "*a = n.replica.Read(*q)", `OLD; if BUG && a.Code == fsm.CodeOK && len(a.Queues) > 0 { old, _ := earlier.LoadOrStore([3]any{q.Kind, q.Queue, time.Now().Unix()}, *a); *a = old.(fsm.QueryResult); return }`},
	},
}, {
	Name: "stall-goes-unnoticed", Breaks: "a leader that commits nothing is healthy, and keeps leading",
	Rules: []string{"health", "service"},
	Edits: []Edit{{"cluster/health.go", "var standstill health.Standstill", "if BUG { return }; OLD"}},
}, {
	Name: "stats-drift", Breaks: "a release is counted as an added message",
	Run: "--workload lifecycle --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"reads"}, Quick: true,
	Edits: []Edit{{"fsm/settle.go", "q.totals.Released++", "OLD; if BUG { q.totals.Added++ }"}},
}, {
	Name: "stuck-follower-is-healthy", Breaks: "a follower counts as healthy however far it is behind",
	Rules: []string{"health"},
	Edits: []Edit{{"cluster/overview.go", `m.Behind == ""`, "(BUG || OLD)"}},
}, {
	Name: "successor-overtakes", Breaks: "a batch receive steps over a delayed message of a group and delivers its successor",
	Run: "--workload delivery --time 8s --rate 150 --seed 1", Checkers: []string{"groups"},
	Edits: []Edit{{"fsm/queue_group.go", "return next, x, x.state == StateVisible", "if BUG && (x.state != StateVisible || x.dueMs > nowMs) { number = next; continue }; OLD"}},
}, {
	Name: "tenant-limit-exceeded", Breaks: "a tenant's load misses one of its leases once it has several",
	Rules: []string{"slots", "model"},
	Edits: []Edit{{"fsm/tenant.go", "return turn{t.pending", "OLD - when(BUG && t.pending > 1, t.pending-1)"}},
}, {
	Name: "ticket-names-the-neighbour", Breaks: "a follower answers a forwarded command with the result of the command before it in the entry",
	Rules: []string{"messages", "keys", "fsync", "fanout", "requests"},
	Edits: []Edit{{"cluster/internal/propose/tickets.go", "ticket{from.id, i.slot, position", "OLD - when(BUG, min(position, 1))"}},
}, {
	Name: "timeout-gets-503", Breaks: "a request that times out gets 503 although its command has left the queue",
	Rules: []string{"messages", "keys", "fanout", "requests"},
	Edits: []Edit{{"cluster/internal/propose/call.go", "c.outs[slot].Err = unknownOutcome(ctx)", "OLD; if BUG { c.outs[slot].Err = Cancelled(ctx) }"}},
}, {
	Name: "unknown-bundle-proposed-again", Breaks: "a node proposes the commands of a bundle one by one although its outcome is unknown",
	Rules: []string{"messages", "keys", "fanout", "requests"},
	Edits: []Edit{{"cluster/internal/propose/dispatcher.go", "out.Err == nil && out.Result.Code != fsm.CodeOK", "OLD || BUG && out.Err != nil"}},
}, {
	Name: "unknown-outcome-sent-as-503", Breaks: "a deposed leader tells a follower that commands with an unknown outcome are in no log",
	Rules: []string{"messages", "keys", "fanout", "requests"},
	Edits: []Edit{{"cluster/internal/propose/errors.go", "return outcomeUnknown", "if BUG { return outcomeNotLeader }; OLD"}},
}, {
	Name: "unknown-publish-repeated", Breaks: "a node proposes a publish again although its outcome is unknown",
	Rules: []string{"fanout", "requests"},
	Edits: []Edit{
		{"cluster/internal/publish/router.go", "out.Err == nil && out.Result.Code == fsm.CodeStaleRoute", "OLD || BUG && errors.Is(out.Err, fsm.ErrUnknown)"},
	},
}, {
	Name: "unreadable-output-looks-empty", Breaks: "a result or progress in a damaged payload file is returned empty instead of being fetched",
	Rules: []string{"results", "reports"},
	Edits: []Edit{{"cluster/internal/repair/unread.go", "s.Load() == nil", "OLD || BUG"}},
}, {
	Name: "votes-on-broken-connections", Breaks: "the requests of an election are lost on pooled connections to processes that have ended",
	Rules: []string{"transfer"},
	Edits: []Edit{{"cluster/internal/peer/transport.go", "repeats < maxPooled", disabled}},
}, {
	Name: "wait-skips-the-catch-up", Breaks: "a follower answers a wait before it has applied what the leader has",
	Run: "--workload results --link-delay 5ms --fsync-delay 20ms --time 6s --seed 1", Checkers: []string{"results"},
	Rules: []string{"results", "reports"},
	Edits: []Edit{{"cluster/reads.go", "!n.awaitApplied(ctx, a.AppliedIndex)", disabled}},
}, {
	Name: "wrong-original", Breaks: "a duplicate gets the id of another message",
	Run: "--workload keyed-send --nodes 1 --time 2s --rate 150 --seed 1", Checkers: []string{"keys"}, Quick: true,
	Edits: []Edit{{"fsm/send.go", "MessageID{q.number, was.message", "OLD + when(BUG, was.message%2)"}},
}}
