package model

import (
	"cmp"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// kept is what a queue with a retention of results remembers of a message that has left it.
type kept struct {
	fsm.Finished
	output *string // the result if it has succeeded, and otherwise its last progress
}

func (q *queue) keepsResults() bool { return q.settings.ResultRetentionSeconds > 0 }

// keptUntilMs returns when a finished message of the current spool is forgotten.
func (m *Model) keptUntilMs(q *queue, k kept) int64 {
	seconds := q.settings.ResultRetentionSeconds
	if limit := m.quotas.MaxRetentionSeconds; limit > 0 {
		seconds = min(seconds, limit)
	}
	return k.KeptFromMs + int64(seconds)*1000
}

func (m *Model) forgetOldResults(q *queue) {
	q.kept = slices.DeleteFunc(q.kept, func(k kept) bool { return m.keptUntilMs(q, k) <= m.nowMs })
	if !q.keepsResults() {
		for _, msg := range q.messages {
			msg.progress = nil
		}
	}
}

// soFar describes a stored message. Its attempts are the deliveries that count as retries, and the one that is under way or was the last.
func (msg *message) soFar() kept {
	k := kept{output: msg.progress, Finished: fsm.Finished{
		Number: msg.number, Stage: fsm.StageWaiting, Tenant: msg.tenant(), Attempts: msg.retries,
		CreatedAtMs: msg.createdAtMs, StartedAtMs: msg.firstReceivedAtMs, Reason: msg.reason,
	}}
	if msg.group != "" {
		k.Group = fsm.FingerprintOf(fsm.GroupKey(msg.tenant(), msg.envelope.Group()))
	}
	if msg.state == fsm.StatePending {
		k.Stage = fsm.StageRunning
	}
	if msg.state == fsm.StateFailed {
		k.Stage = fsm.StageFailed
		k.Failure = msg.failure
		k.FinishedAtMs = msg.failedAtMs
	}
	if k.Stage != fsm.StageWaiting && k.Failure != fsm.FailedByExpiry {
		k.Attempts++
	}
	return k
}

// keepEnding remembers how a message has left a queue.
func (q *queue) keepEnding(msg *message, e ending) {
	isPlainAck := e.how == fsm.EndedAcked && e.result == nil && e.next == fsm.MessageID{}
	mayHaveDroppedResult := isPlainAck && msg.firstReceivedAtMs <= q.receivedWithoutResultsMs
	if !q.keepsResults() || e.purged || mayHaveDroppedResult {
		return
	}
	k := msg.soFar()
	k.KeptFromMs = e.atMs
	k.Next = cmp.Or(e.to, e.next)
	end := func(stage fsm.Stage, output *string) {
		k.Stage = stage
		k.output = output
		k.FinishedAtMs = e.atMs
		k.Failure = 0
		k.Reason = ""
	}
	switch {
	case e.continues:
		end(fsm.StageContinued, nil)
	case e.how == fsm.EndedAcked:
		end(fsm.StageSucceeded, e.result)
	case e.how == fsm.EndedMoved:
		end(fsm.StageMoved, msg.progress)
	case msg.state == fsm.StateFailed:
	case e.how == fsm.EndedDiscarded:
		end(fsm.StageCancelled, msg.progress)
	case e.how == fsm.EndedExpired:
		end(fsm.StageExpired, msg.progress)
	case e.how == fsm.EndedReplaced:
		end(fsm.StageReplaced, msg.progress)
	}
	q.kept = append(q.kept, k)
}

// linkRedrive lets the queue in which a dead letter has failed know where it has gone.
func (m *Model) linkRedrive(msg *message, to fsm.MessageID) {
	o := msg.origin
	if o == nil || !o.DeadLettered {
		return
	}
	for _, q := range m.queues {
		if q.number != o.ID.Queue || !q.keepsResults() {
			continue
		}
		var progress *string
		if i := slices.IndexFunc(q.kept, func(k kept) bool { return k.Number == o.ID.Message }); i >= 0 {
			progress = q.kept[i].output
			q.kept = slices.Delete(q.kept, i, i+1)
		}
		q.kept = append(q.kept, kept{output: progress, Finished: fsm.Finished{
			Number: o.ID.Message, Stage: fsm.StageMoved, Next: to, Tenant: msg.tenant(), Group: msg.soFar().Group, Attempts: o.Receives,
			CreatedAtMs: o.CreatedAtMs, StartedAtMs: o.FirstReceivedAtMs, FinishedAtMs: m.nowMs, KeptFromMs: m.nowMs,
		}})
	}
}

// purgeKept removes at most count finished messages for a job that has handled all others, and reports whether it is finished.
func (q *queue) purgeKept(j *fsm.Job, count int) (all bool) {
	purgesATenant := j.Action == fsm.ActionDiscard && j.Tenant != ""
	hasFilter := j.State != fsm.AnyState || j.ByReason != (fsm.ReasonFilter{})
	if !purgesATenant || hasFilter {
		return true
	}
	byNumber := slices.SortedFunc(slices.Values(q.kept), func(a, b kept) int { return cmp.Compare(a.Number, b.Number) })
	for _, k := range byNumber {
		if k.Number <= j.ThroughFinished || k.Number < j.Range.First || k.Number > j.AsOf.Last.Message {
			continue
		}
		if j.Tenant == k.Tenant {
			if count == 0 {
				return false
			}
			count--
			q.kept = slices.DeleteFunc(q.kept, func(other kept) bool { return other.Number == k.Number })
		}
		j.ThroughFinished = k.Number
	}
	return true
}

// resultUsage returns how many finished messages a queue keeps, and the bytes of its results and progress.
func (q *queue) resultUsage() (messages, bytes uint64) {
	for _, k := range q.kept {
		bytes += k.outputBytes()
	}
	for _, msg := range q.messages {
		bytes += msg.soFar().outputBytes()
	}
	return uint64(len(q.kept)), bytes
}

func (k kept) outputBytes() uint64 {
	if k.output == nil {
		return 0
	}
	return uint64(len(*k.output))
}

// queryFinished serves QueryFinished.
func (m *Model) queryFinished(query fsm.Query) fsm.QueryResult {
	q := m.queueNamed(query.Queue)
	if q == nil {
		return fsm.QueryResult{Code: fsm.CodeQueueNotFound}
	}
	if !q.keepsResults() {
		return fsm.QueryResult{Code: fsm.CodeResultsDisabled}
	}
	byAge := func(a, b kept) int {
		return cmp.Or(cmp.Compare(b.KeptFromMs, a.KeptFromMs), cmp.Compare(b.Number, a.Number))
	}
	cursor := kept{Finished: fsm.Finished{Number: query.AfterMessage, KeptFromMs: query.AfterMs}}
	a := fsm.QueryResult{QueueNumber: q.number}
	for _, k := range slices.SortedFunc(slices.Values(q.kept), byAge) {
		isLater := query.AfterMessage == 0 || byAge(k, cursor) > 0
		matches := cmp.Or(query.Tenant, k.Tenant) == k.Tenant && cmp.Or(query.Stage, k.Stage) == k.Stage
		isInGroup := query.Group == "" || k.Group == fsm.FingerprintOf(fsm.GroupKey(query.Tenant, query.Group))
		if isLater && matches && isInGroup {
			a.Finished = append(a.Finished, fsm.ListedFinished{Finished: k.Finished, ExpiresAtMs: m.keptUntilMs(q, k), OutputBytes: uint32(k.outputBytes())})
		}
	}
	a.Finished, a.More = page(a.Finished, query.Limit)
	return a
}

// Status follows the message that has had an id to its last stage, like [fsm.Machine.Status].
func (m *Model) Status(spool string, id fsm.MessageID) fsm.Status {
	m.enter(spool)
	s := m.statusAt(id)
	for s.Stage == fsm.StageContinued || s.Stage == fsm.StageMoved {
		earlier := s
		s = m.statusAt(s.Next)
		wasAckedOrIsGone := slices.Contains([]fsm.Stage{fsm.StageSucceeded, fsm.StageContinued, fsm.StageGone}, s.Stage)
		if s.Code == fsm.CodeOK && !s.HasOutput && !wasAckedOrIsGone {
			s.HasOutput = earlier.HasOutput
			s.Output = earlier.Output
		}
	}
	s.First = id
	return s
}

func (m *Model) statusAt(id fsm.MessageID) fsm.Status {
	s := fsm.Status{ID: id, Finished: fsm.Finished{Number: id.Message, Stage: fsm.StageGone}}
	exists := slices.ContainsFunc(m.spools, func(s *spool) bool {
		return slices.ContainsFunc(s.keyHolders(), func(q *queue) bool { return q.number == id.Queue })
	})
	if wasDeleted := !exists && id.Queue <= m.queuesMade; wasDeleted {
		return s
	}
	q := m.issuer(id)
	if q == nil {
		return fsm.Status{Code: fsm.CodeMessageNotFound}
	}
	s.Queue = q.name
	found := kept{Finished: s.Finished}
	if _, msg := m.stored(fsm.Token{Queue: id.Queue, Message: id.Message}); msg != nil {
		found = msg.soFar()
		s.Moves = msg.moves
	}
	if i := slices.IndexFunc(q.kept, func(k kept) bool { return k.Number == id.Message }); i >= 0 {
		found = q.kept[i]
		s.ExpiresAtMs = m.keptUntilMs(q, found)
	}
	s.Finished = found.Finished
	if found.output != nil {
		s.HasOutput = true
		s.Output = *found.output
	}
	if !q.keepsResults() {
		s.Code = fsm.CodeResultsDisabled
	}
	return s
}
