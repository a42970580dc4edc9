package fsm_test

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
)

// auditor checks invariants 1 to 10, 13 and 14 of DELIVERY.md. It also checks a rule for bulk jobs: if an
// operator counts a queue's messages and then opens a job on them, the job changes only messages that were
// counted.
//
// The auditor compares listings from before and after each command, and predicts no result. It therefore
// also finds mistakes that the state machine shares with the reference implementation in package model. It
// uses that model only to generate meaningful random commands.
type auditor struct {
	*rapid.T
	machine *subject
	author  author
	view    view

	hastened  map[string]bool               // whether a job that ends delays was opened in the queue
	spared    map[fsm.MessageID]bool        // whether it was released with KeepRetention under [fsm.SparedMessages]
	notBefore map[fsm.MessageID]int64       // the earliest time of the next delivery
	backoff   map[fsm.MessageID]fsm.Backoff // the backoff settings that were in effect when the message was leased
	grants    map[queueKey]auditedGrant
	receipts  map[fsm.Command]auditedReceipt
	counts    []view // the state at each read of the queue statistics; a later job may select messages as of one of them
	jobs      map[[2]string]view
}

type queueKey struct {
	queue string
	key   fsm.Fingerprint
}

type auditedGrant struct {
	atMs   int64
	leases []fsm.Token
}

type auditedReceipt struct {
	atMs int64
	sent fsm.MessageID
}

// view is everything that queries can observe of the state machine at one time.
type view struct {
	atMs     int64
	queues   map[string]fsm.QueueStats
	totals   fsm.Totals
	messages map[fsm.MessageID]seenMessage
	jobs     map[string][]fsm.Job // by queue
}

type seenMessage struct {
	fsm.MessageInfo
	queue    string
	content  content
	stableID fsm.StableID
}

type content struct {
	payload  string
	envelope fsm.Envelope
	trace    fsm.TraceContext
}

func contentOf(c *fsm.Command) content { return content{c.Payload, c.Envelope, c.Trace} }

func (a *auditor) look(atMs int64) view {
	image := a.machine.m.ImageAt(atMs)
	stats := image.Read(fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Limit: 10})
	v := view{atMs, map[string]fsm.QueueStats{}, stats.Sum.Totals, map[fsm.MessageID]seenMessage{}, map[string][]fsm.Job{}}
	for _, q := range stats.Queues {
		v.queues[q.Name] = q
		v.jobs[q.Name] = image.Read(fsm.Query{Kind: fsm.QueryJobs, Spool: fsm.DefaultSpool, Queue: q.Name}).Jobs
		groups := map[string]bool{"": true}
		for _, x := range image.Read(fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: q.Name, Limit: 1000}).Messages {
			handle := fsm.Token{Sort: fsm.Handle, Queue: x.ID.Queue, Message: x.ID.Message, Moves: x.Moves}
			got := image.Read(fsm.Query{Kind: fsm.QueryInspect, Spool: fsm.DefaultSpool, Token: handle})
			a.require(2, got.Load() == nil && got.Code == fsm.CodeOK, "message %v cannot be read", x.ID)
			x.ExpiresAtMs = cmp.Or(x.ExpiresAtMs, math.MaxInt64) // Without a retention, no expiry can excuse a loss.
			v.messages[x.ID] = seenMessage{x, q.Name, content{got.Payload, got.Envelope, got.Trace}, got.StableID}
			groups[got.Envelope.GroupKey()] = true
		}
		a.require(2, q.Stats.Groups == uint64(len(groups)-1), "the envelopes name other groups than the %d that queue %s has", q.Stats.Groups, q.Name)
		t := q.Stats.Totals
		a.require(1, t.Added == q.Stats.Total+t.Acked+t.Discarded+t.Expired, "queue %s has %d messages after %+v", q.Name, q.Stats.Total, t)
	}
	return v
}

// advanced returns the job of a queue that has handled messages between v and the later view.
func (v view) advanced(later view, queue string) fsm.Job {
	for i, j := range v.jobs[queue] {
		if later.jobs[queue][i].Done > j.Done {
			return j
		}
	}
	return fsm.Job{}
}

// without returns the messages that are in v but not in the other view.
func (v view) without(other view) (only []seenMessage) {
	for id, x := range v.messages {
		if _, ok := other.messages[id]; !ok {
			only = append(only, x)
		}
	}
	return only
}

// predecessors returns the stored messages that come before x in its group.
func (v view) predecessors(x seenMessage) (ids []fsm.MessageID) {
	for id, other := range v.messages {
		ours, theirs := x.content.envelope, other.content.envelope
		sameGroup := ours.Group() != "" && ours.Group() == theirs.Group() && ours.Tenant() == theirs.Tenant()
		if sameGroup && id.Queue == x.ID.Queue && id.Message < x.ID.Message {
			ids = append(ids, id)
		}
	}
	return ids
}

func (v view) holds(lease fsm.Token) bool {
	x := v.messages[idOf(lease)]
	return x.State == fsm.StatePending && x.Moves == lease.Moves
}

func idOf(t fsm.Token) fsm.MessageID { return fsm.MessageID{Queue: t.Queue, Message: t.Message} }

func leaseOf(d fsm.Delivery) fsm.Token {
	return fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}
}

func (a *auditor) require(invariant int, holds bool, format string, args ...any) {
	if !holds {
		a.Helper()
		a.Fatalf("invariant %d: "+format, append([]any{invariant}, args...)...)
	}
}

// step applies an entry with at most one command and audits what it changed.
func (a *auditor) step(nowMs int64, cs ...fsm.Command) (r fsm.Result) {
	b := fsm.Batch{NowMs: nowMs, Commands: cs}
	a.author.preview.Apply(b)
	var c fsm.Command
	if results := a.machine.apply(a.T, a.machine.m.AppliedIndex()+1, b); len(cs) > 0 {
		c, r = cs[0], results[0]
		a.author.remember(c, r)
	}
	before, after := a.view, a.look(a.machine.m.NowMs())
	a.view = after
	if c.Op == fsm.OpReceive && r.Code == fsm.CodeOK {
		r.Deliveries = []fsm.Delivery{{ID: r.ID, Moves: r.Moves, Payload: r.Payload, Envelope: r.Envelope, Trace: r.Trace}}
	}
	before = a.auditPurged(before, after, &c, &r)
	a.auditStorage(before, after, &c, &r)
	a.auditIDs(before, after, &c)
	if c.Op == fsm.OpReceiveMany && c.NoFailedState {
		before = a.auditClearing(before, after, &c, &r)
	}
	if c.Op == fsm.OpReceive || c.Op == fsm.OpReceiveMany {
		a.auditReceive(before, &c, &r)
	}
	a.auditRetries(before, after, &c, &r)
	if c.Repeatable && c.Token.Sort == fsm.Lease {
		a.auditSettlement(before, after, c, &r)
	}
	a.auditJob(before, after, &c, &r)
	a.auditTenants(before, after)
	a.auditProspects()
	return r
}

// auditPurged checks the messages that a command has discarded on behalf of a purge, and returns the earlier view
// without them.
func (a *auditor) auditPurged(before, after view, c *fsm.Command, r *fsm.Result) view {
	if c.Op == fsm.OpWork || c.Op == fsm.OpOpenJob || a.machine.m.Rules() < fsm.PromptPurges {
		return before
	}
	rest := before
	rest.messages = maps.Clone(before.messages)
	for _, x := range before.without(after) {
		found := a.machine.m.ImageAt(after.atMs).Read(fsm.Query{Kind: fsm.QueryTrail, Spool: fsm.DefaultSpool, IDs: []fsm.MessageID{x.ID}}).Found
		discarded := slices.ContainsFunc(found, func(f fsm.Found) bool { return f.ID == x.ID && f.Ended.How == fsm.EndedDiscarded })
		onRequest := r.Code == fsm.CodeOK && (c.Op == fsm.OpDiscard || c.Op == fsm.OpPurge)
		if !discarded || onRequest {
			continue
		}
		countedBy := func(j fsm.Job) bool {
			i := slices.IndexFunc(before.jobs[x.queue], func(was fsm.Job) bool { return was.ID == j.ID })
			ofTenant := j.Tenant == "" || j.Tenant == x.content.envelope.Tenant()
			count := a.jobs[[2]string{x.queue, j.ID}]
			inState := j.State == fsm.AnyState || count.messages[x.ID].State == j.State || x.ExpiresAtMs <= count.atMs
			return j.Action == fsm.ActionDiscard && j.Done > before.jobs[x.queue][i].Done && ofTenant && inState && x.ID.Message <= j.AsOf.Last.Message
		}
		a.require(1, slices.ContainsFunc(after.jobs[x.queue], countedBy), "message %v was discarded without a purge", x.ID)
		delete(rest.messages, x.ID)
	}
	return rest
}

// auditStorage accounts for every message that was added or removed.
func (a *auditor) auditStorage(before, after view, c *fsm.Command, r *fsm.Result) {
	gone, came := before.without(after), after.without(before)
	expected := map[content]int{}
	accept := func(id fsm.MessageID, send *fsm.Command) {
		expected[contentOf(send)]++
		a.notBefore[id] = max(after.atMs+int64(send.DelaySeconds)*1000, send.DeliverAtMs)
		a.require(1, after.messages[id].ID == id, "accepted message %v is not stored", id)
	}
	if (c.Op == fsm.OpSend || c.Op == fsm.OpAckAndSend) && r.Code == fsm.CodeOK {
		accept(r.ID, c)
	}
	refused := false
	for i := range c.Sends() {
		item := r.Item(i)
		a.require(5, !refused || item.Code == fsm.CodePredecessorFailed, "item %d follows a refused one", i)
		if refused = item.Code > fsm.CodeDuplicate; item.Code == fsm.CodeOK {
			accept(item.ID, &c.Sends()[i])
		}
	}
	if c.Op == fsm.OpSendInOrder {
		a.require(5, len(came) <= len(r.Sent), "%d messages were stored for a prefix of %d", len(came), len(r.Sent))
	}
	settled := r.Code == fsm.CodeOK && (c.Op == fsm.OpAck || c.Op == fsm.OpDiscard || c.Op == fsm.OpAckAndSend)
	if _, stored := after.messages[idOf(c.Token)]; settled {
		a.require(1, !stored, "settled message %v is still stored", idOf(c.Token))
	}
	expiresAtMs := func(x seenMessage) int64 {
		if r.Code == fsm.CodeOK && x.ID == idOf(c.Token) && x.ExpiresAtMs == x.LeaseExpiresAtMs {
			// The lease was sheltered, and the command has ended it or set another deadline.
			return max(r.LeaseExpiresAtMs, x.CreatedAtMs+1000*int64(before.queues[x.queue].EffectiveRetentionSeconds))
		}
		return x.ExpiresAtMs
	}
	if c.Op == fsm.OpRelease && c.KeepRetention && r.Code == fsm.CodeOK && a.machine.m.Rules() >= fsm.SparedMessages {
		a.spared[idOf(c.Token)] = true
	}
	for _, x := range gone {
		settings := before.queues[x.queue].Settings
		switch kept := settings.DeadLetterExpired || a.spared[x.ID] && settings.DeadLetterQueue != ""; {
		case expiresAtMs(x) <= after.atMs && !kept, settled && x.ID == idOf(c.Token), c.Op == fsm.OpPurge && c.Queue == x.queue:
		case c.Op == fsm.OpDeadLetter, c.Op == fsm.OpReceiveMany && c.NoFailedState:
			a.require(9, x.State == fsm.StateFailed, "message %v was dead-lettered in state %d", x.ID, x.State)
			a.require(9, x.Failure != fsm.FailedByExpiry || len(after.predecessors(x)) == 0, "expired message %v overtook its group", x.ID)
			expected[x.content]++
		case c.Op == fsm.OpWork && before.advanced(after, c.Queue).Action == fsm.ActionMove:
			expected[x.content]++
		default:
			a.require(1, c.Op == fsm.OpWork, "message %v was lost", x.ID)
		}
	}
	if c.Op == fsm.OpDeadLetter {
		counted := after.totals.DeadLettered - before.totals.DeadLettered
		a.require(9, len(came) == len(gone) && counted == uint64(len(gone)), "%d left, %d arrived and %d were counted", len(gone), len(came), counted)
	}
	total := 0
	for _, n := range expected {
		total += n
	}
	a.require(1, len(came) == total, "%d messages appeared instead of %d", len(came), total)
	for _, x := range came {
		expected[x.content]--
		a.require(2, expected[x.content] >= 0, "message %v arrived as %+v", x.ID, x.content)
	}
	for id, x := range after.messages {
		was, ok := before.messages[id]
		a.require(2, !ok || was.content == x.content, "message %v changed from %+v to %+v", id, was.content, x.content)
	}
}

// auditIDs checks that each [fsm.StableID] is unique. It also checks that a message keeps its stable id
// when it is moved, and when the cluster upgrades to log version [fsm.StableIDs].
func (a *auditor) auditIDs(before, after view, c *fsm.Command) {
	known, seen := map[fsm.StableID]content{}, map[fsm.StableID]bool{}
	for _, x := range before.messages {
		known[cmp.Or(x.stableID, fsm.EarlierID(x.ID, x.Origin))] = x.content
	}
	for id, x := range after.messages {
		if x.stableID == (fsm.StableID{}) {
			continue
		}
		_, stayed := before.messages[id]
		sent := !stayed && (c.Op == fsm.OpSend || c.Op == fsm.OpSendInOrder || c.Op == fsm.OpAckAndSend)
		was, ok := known[x.stableID]
		a.require(14, !seen[x.stableID] && ok != sent && (sent || was == x.content), "message %v has the stable id %v", id, x.stableID)
		seen[x.stableID] = true
	}
}

// auditClearing checks a receive that has NoFailedState set, an option that keeps messages from staying in
// the failed state. Before such a receive leases anything, it must dead-letter or retry as many failed
// messages as it can. auditClearing returns the state that a query would have seen after the failed
// messages were handled, but before anything was leased.
func (a *auditor) auditClearing(before, after view, c *fsm.Command, r *fsm.Result) view {
	settings, cleared := before.queues[c.Queue].Settings, before
	cleared.messages = maps.Clone(before.messages)
	_, hasTarget := before.queues[settings.DeadLetterQueue]
	_, mayReplay := a.grants[queueKey{c.Queue, c.ReceiveKey}]
	ran := (r.Code == fsm.CodeOK || r.Code == fsm.CodeEmpty) && !settings.Paused && !mayReplay
	finished := ran && !fsm.ReceiveRanOutOfWork(a.machine.m)
	for id, x := range before.messages {
		switch now, stored := after.messages[id]; {
		case x.queue != c.Queue || x.State != fsm.StateFailed:
		case !stored:
			delete(cleared.messages, id)
		case now.Moves != x.Moves:
			a.require(13, x.Failure == fsm.FailedByLease && !hasTarget, "failed message %v was retried", id)
			x.State, x.Retries, x.Moves, a.notBefore[id] = fsm.StateVisible, x.Retries+1, x.Moves+1, 0
			x.VisibleAtMs = after.atMs
			cleared.messages[id] = x
		default:
			a.require(13, !finished || x.Failure != fsm.FailedByLease && (!hasTarget || x.Failure == fsm.FailedByExpiry), "message %v is still failed", id)
		}
	}
	return cleared
}

func (a *auditor) auditReceive(before view, c *fsm.Command, r *fsm.Result) {
	var leases []fsm.Token
	for _, d := range r.Deliveries {
		leases = append(leases, leaseOf(d))
		a.require(2, before.messages[d.ID].content == content{d.Payload, d.Envelope, d.Trace}, "message %v was delivered with other content", d.ID)
	}
	key := queueKey{c.Queue, c.ReceiveKey}
	if g, ok := a.grants[key]; ok && r.Code != fsm.CodeInvalidCommand {
		live := slices.DeleteFunc(slices.Clone(g.leases), func(lease fsm.Token) bool { return !before.holds(lease) })
		if c.Op == fsm.OpReceive {
			live = live[:min(len(live), 1)]
		}
		if len(live) > 0 || before.atMs < g.atMs+120_000 {
			a.require(7, slices.Equal(leases, live) && (len(live) > 0 || r.Code == fsm.CodeReceiveKeySpent), "a replay gave code %d and %v instead of %v", r.Code, leases, live)
			return
		}
	}
	var granted []fsm.MessageID
	for _, d := range r.Deliveries {
		x := before.messages[d.ID]
		a.require(3, x.State != fsm.StatePending && !slices.Contains(granted, d.ID), "message %v has a second lease", d.ID)
		a.require(6, x.State == fsm.StateVisible && a.notBefore[d.ID] <= before.atMs, "message %v was delivered early", d.ID)
		earlier := before.predecessors(x)
		a.require(4, len(earlier) < max(1, int(c.PerGroup)), "message %v is beyond the limit per group", d.ID)
		for _, id := range earlier {
			a.require(4, slices.Contains(granted, id), "message %v overtook %v", d.ID, id)
		}
		granted = append(granted, d.ID)
		a.backoff[d.ID] = before.queues[c.Queue].Settings.RetryBackoff
	}
	a.auditTurns(before, c, r)
	if len(leases) > 0 && c.ReceiveKey != (fsm.Fingerprint{}) {
		a.grants[key] = auditedGrant{before.atMs, leases}
	}
}

// auditRetries checks each message's count of retries. It also records in a.notBefore when the message may
// be delivered next.
func (a *auditor) auditRetries(before, after view, c *fsm.Command, r *fsm.Result) {
	if c.Op == fsm.OpOpenJob && r.Code == fsm.CodeOK && c.Action == fsm.ActionRecover && c.State == fsm.StateDelayed {
		a.hastened[c.Queue] = true
	}
	for id, x := range after.messages {
		was, ok := before.messages[id]
		if !ok {
			a.require(6, x.Retries == 0, "new message %v has retries", id)
			continue
		}
		named, backoff := r.Code == fsm.CodeOK && id == idOf(c.Token), before.queues[x.queue].Settings.RetryBackoff
		if named && c.Op == fsm.OpRenew {
			if was.State == fsm.StateVisible || was.State == fsm.StateDelayed { // The lease had expired, which counted as a retry. The renewal resumes that delivery and takes the retry back.
				was.Retries -= min(was.Retries, 1)
			}
			was.State, a.backoff[id], a.notBefore[id] = fsm.StatePending, backoff, 0
		}
		if mayRunNow := named && c.RunNow || c.Op == fsm.OpWork && c.Queue == x.queue && a.hastened[x.queue]; mayRunNow && x.State == fsm.StateVisible {
			a.notBefore[id] = 0
		}
		retry := func(atMs int64, b fsm.Backoff) {
			if x.State != fsm.StateFailed {
				a.notBefore[id] = atMs + 500*min(int64(b.MaxSeconds), int64(b.InitialSeconds)<<min(was.Retries, 20))
				was.Retries++
			}
		}
		switch {
		case x.Moves == was.Moves || x.State == fsm.StatePending:
		case x.Failure == fsm.FailedByExpiry && named && c.Op == fsm.OpRelease: // It ended a sheltered lease.
		case x.Failure == fsm.FailedByExpiry: // The retention ended. Moves counts state changes; if it grew by two, a lease expired first, which counts as a retry.
			was.Retries += min(x.Moves-was.Moves-1, 1)
		case was.State == fsm.StateFailed: // A command recovered the failed message, which resets its retries.
			was.Retries, a.notBefore[id] = 0, after.atMs+int64(c.DelaySeconds)*1000
		case named && c.Op == fsm.OpNack:
			if retry(after.atMs, backoff); c.HasDelay {
				a.notBefore[id] = after.atMs + int64(c.DelaySeconds)*1000
			}
		case named && c.Op != fsm.OpRenew:
			a.notBefore[id] = after.atMs + int64(c.DelaySeconds)*1000
		case c.HasLease: // The message is not leased although c set a lease time, so that time was zero and the lease ended at once.
			retry(after.atMs, a.backoff[id])
		default:
			retry(was.LeaseExpiresAtMs, a.backoff[id])
		}
		a.require(6, x.Retries == was.Retries, "message %v has %d retries instead of %d", id, x.Retries, was.Retries)
	}
}

func (a *auditor) auditSettlement(before, after view, c fsm.Command, r *fsm.Result) {
	effect := before.holds(c.Token) && !after.holds(c.Token)
	if c.Late {
		effect = before.messages[idOf(c.Token)].State != after.messages[idOf(c.Token)].State
	}
	a.require(8, effect == (r.Code == fsm.CodeOK), "code %d, although the effect is %v", r.Code, effect)
	c.Trace, c.Reason = fsm.TraceContext{}, ""
	receipt, applied := a.receipts[c]
	switch {
	case effect:
		a.receipts[c] = auditedReceipt{after.atMs, r.ID}
	case r.Code == fsm.CodeDuplicate:
		a.require(8, applied && r.ID == receipt.sent, "a settlement that did not happen is reported as done, with message %v", r.ID)
	case r.Code == fsm.CodeStaleToken:
		a.require(8, !applied || receipt.atMs+120_000 <= after.atMs, "a settlement that happened is reported as stale")
	}
}

func (a *auditor) auditJob(before, after view, c *fsm.Command, r *fsm.Result) {
	if c.Op == fsm.OpOpenJob && r.Code == fsm.CodeOK {
		i := slices.IndexFunc(a.counts, func(v view) bool { return v.queues[c.Queue].Stats.AsOf == c.AsOf })
		if a.jobs[[2]string{c.Queue, c.Name}] = before; c.AsOf != (fsm.Point{}) {
			a.jobs[[2]string{c.Queue, c.Name}] = a.counts[i]
		}
	}
	if c.Op != fsm.OpWork {
		return
	}
	job := before.advanced(after, c.Queue)
	count := a.jobs[[2]string{c.Queue, job.ID}]
	for id, x := range before.messages {
		// Skip the messages that the job did not change. Also skip the messages that had already expired when the
		// operator counted the queue's messages, because the count could not include them.
		if now, stored := after.messages[id]; stored && now.Moves == x.Moves || x.ExpiresAtMs <= count.atMs {
			continue
		}
		counted, last := count.messages[id], count.queues[c.Queue].Stats.AsOf.Last
		if id.Message > last.Message || job.State != fsm.AnyState && counted.State != job.State {
			a.Fatalf("uncounted message: job %+v touched %v, which was in state %d", job, id, counted.State)
		}
	}
}

// auditProspects checks the predictions of [fsm.Machine.Receivable] and [fsm.Machine.NextTasks]. They tell
// the leader when to wake consumers, and when to move failed messages to a dead-letter queue.
func (a *auditor) auditProspects() {
	m, deliverable, failed := a.machine.m, map[string]bool{}, map[string]bool{}
	for _, x := range a.view.messages {
		deliverable[x.queue] = deliverable[x.queue] || a.view.grantable(x)
		failed[x.queue] = failed[x.queue] || x.State == fsm.StateFailed && (x.Failure != fsm.FailedByExpiry || len(a.view.predecessors(x)) == 0)
	}
	dueMs, due := m.NextDueMs()
	if due && dueMs <= m.NowMs() {
		// An expiry is overdue. The leader would propose an entry to apply it before relying on Receivable or
		// NextTasks.
		return
	}
	for name, q := range a.view.queues {
		code := m.Receivable(fsm.DefaultSpool, name, m.NowMs()).Code
		if !q.Settings.Paused && code != fsm.CodeRateLimited {
			a.require(10, deliverable[name] == (code == fsm.CodeOK), "queue %s: deliverable is %v, but consumers hear code %d", name, deliverable[name], code)
		}
		if failed[name] && q.Settings.DeadLetterQueue != "" {
			tasks, _ := m.NextTasks(q.Stats.AsOf.Last.Queue-1, m.NowMs())
			a.require(10, len(tasks) > 0 && tasks[0].Op == fsm.OpDeadLetter && tasks[0].Queue == name, "queue %s has dead letters, but the tasks are %s", name, show(tasks))
		}
	}
}

// command draws a command. It never deletes a queue or changes retention, because the auditor does not
// track such changes.
func (a *auditor) command() fsm.Command {
	c := a.author.command(a.T)
	switch {
	case c.Op == fsm.OpOpenJob:
		if c.AsOf = (fsm.Point{}); len(a.counts) > 0 {
			c.AsOf = a.counts[len(a.counts)-1-rapid.IntRange(0, len(a.counts)-1).Draw(a.T, "count")].queues[c.Queue].Stats.AsOf
		}
	case c.Op == fsm.OpDeleteQueue, c.Op == fsm.OpSetQuotas, c.Op >= fsm.OpPutDocument && c.Op <= fsm.OpMarkAndSend:
		return a.command()
	}
	if c.Patch.Set &^= fsm.FieldRetention; c.Spool != fsm.DefaultSpool {
		return a.command()
	}
	return c
}

// countAndDiscard counts the messages, as an operator would, and then runs a job that discards those
// counted as delayed or those counted as failed. The count uses a clock that is ahead of log time, which
// is the time of the last applied entry. Some messages are therefore counted as visible although they are
// still delayed in log time, and the job must not discard them.
func (a *auditor) countAndDiscard() {
	count := a.look(a.view.atMs + oneOf[int64](a.T, "ahead", 2_000, 62_000))
	a.counts = append(a.counts, count)
	order := &fsm.JobOrder{Action: fsm.ActionDiscard, State: oneOf(a.T, "state", fsm.StateDelayed, fsm.StateFailed), AsOf: count.queues["a"].Stats.AsOf}
	a.step(a.view.atMs, fsm.Command{Op: fsm.OpOpenJob, Spool: fsm.DefaultSpool, Queue: "a", Name: "count" + strconv.Itoa(len(a.counts)), JobOrder: order})
	a.step(a.view.atMs, fsm.Command{Op: fsm.OpWork, Spool: fsm.DefaultSpool, Queue: "a", Count: 1_000})
}

// drain receives and acks messages until a receive fails with work to spare. It then checks that no deliverable
// message remains.
func (a *auditor) drain(queue string) {
	nowMs := a.view.atMs
	open := fsm.Patch{Set: fsm.FieldPaused | fsm.FieldRecvRateLimit}
	a.step(nowMs, fsm.Command{Op: fsm.OpUpdateQueue, Spool: fsm.DefaultSpool, Queue: queue, Patch: open})
	for range 10_000 {
		r := a.step(nowMs, fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: queue})
		if r.Code == fsm.CodeOK {
			a.step(nowMs, fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool, Token: leaseOf(r.Deliveries[0])})
		} else if !fsm.ReceiveRanOutOfWork(a.machine.m) {
			break
		}
	}
	for _, x := range a.view.messages {
		a.require(10, x.queue != queue || !a.view.grantable(x), "message %v is never delivered", x.ID)
	}
}

func TestInvariants(t *testing.T) { fsm.CheckProperty(t, func(t *rapid.T) { audit(t, false, 0) }) }

func TestTinyReceiveLimits(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) { audit(t, oneOf(t, "tenants", true, false), oneOf(t, "receive limit", 1, 2)) })
}

// audit applies and checks random commands, with or without tenants. A receive limit of 0 is the default.
func audit(t *rapid.T, tenants bool, receiveLimit int) {
	a := &auditor{
		T: t, machine: newSubject("machine", oneOf(t, "sweep", 0, noSweep)), author: author{preview: model.New(), delivery: true, tenants: tenants},
		spared: map[fsm.MessageID]bool{}, notBefore: map[fsm.MessageID]int64{}, backoff: map[fsm.MessageID]fsm.Backoff{}, grants: map[queueKey]auditedGrant{},
		receipts: map[fsm.Command]auditedReceipt{}, jobs: map[[2]string]view{}, hastened: map[string]bool{},
	}
	a.author.adapter = oneOf(t, "adapter", false, false, true)
	a.machine.lean = oneOf(t, "lean", 0, 2)
	a.machine.receiveLimit = receiveLimit
	a.machine.take(a.machine.m)
	setup := append(firstCommands(), deliverySetup(t)...)
	if tenants {
		setup = append(setup, tenantSetup(t)...)
		if oneOf(t, "tenants have groups", true, false) {
			setup = append(setup, tenantGroupSetup(t)...)
		}
	}
	for _, c := range setup {
		a.step(1_000_000, c)
	}
	for range 80 {
		switch oneOf(t, "step", "command", "command", "command", "command", "command", "command", "command", "time", "count", "job", "restart") {
		case "command":
			a.step(a.view.atMs, a.command())
		case "time":
			a.step(clock(t, a.author.preview, a.view.atMs))
		case "count": // an operator counts the messages, with a clock that can be ahead of log time
			a.counts = append(a.counts, a.look(a.view.atMs+oneOf[int64](t, "ahead", 0, 0, 2_000, 6_000)))
		case "job":
			a.countAndDiscard()
		case "restart":
			a.machine.take(a.machine.restored(t))
		}
	}
	a.drain("a")
}
