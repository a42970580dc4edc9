package fsm

import (
	"encoding/binary"
	"strings"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// A queue with [Settings.ResultRetentionSeconds] keeps a row for each message that it removes. RESULTS.md has the design.

// Stage says how far a message has got. The numeric values are part of the snapshot format.
type Stage uint8

// The stages. A [Finished] has one from StageSucceeded to StageMoved.
const (
	StageWaiting   Stage = 1
	StageRunning   Stage = 2
	StageSucceeded Stage = 3
	StageFailed    Stage = 4
	StageCancelled Stage = 5
	StageExpired   Stage = 6
	StageReplaced  Stage = 7
	StageContinued Stage = 8 // it was acked with a send to a queue
	StageMoved     Stage = 9
	StageGone      Stage = 10 // it has ended, and nothing is kept
)

// LeadsOn reports whether the work of a message goes on under [Finished.Next].
func (s Stage) LeadsOn() bool { return s == StageContinued || s == StageMoved }

// Finished describes a message that has left its queue. A time is 0 if it does not apply.
type Finished struct {
	Number       uint64
	Stage        Stage
	Tenant       string      `json:",omitempty"`
	Group        Fingerprint `json:"-"` // of its [GroupKey]; zero if it had none
	Attempts     uint32
	CreatedAtMs  int64
	StartedAtMs  int64
	FinishedAtMs int64
	KeptFromMs   int64     // when it left, which for a failed message is after it finished
	Failure      Failure   `json:",omitempty"`
	Reason       string    `json:",omitempty"`
	Next         MessageID `json:",omitzero"` // its next stage, its new id, its replacement or its publish
}

func (f *Finished) digest() uint64 {
	return uint64(digest(80).word(f.Number).word(f.packed()).fingerprint(&f.Group).text(f.Tenant).text(f.Reason).word(f.Next.Queue).word(f.Next.Message).
		word(uint64(f.CreatedAtMs)).word(uint64(f.StartedAtMs)).word(uint64(f.FinishedAtMs)).word(uint64(f.KeptFromMs)))
}

// packed returns the small fields as one column of a row.
func (f *Finished) packed() uint64 {
	return uint64(f.Attempts)<<16 | uint64(f.Failure)<<8 | uint64(f.Stage)
}

// text returns the tenant and the reason as the reference of a row. Without a reason, it shares the tenant's name.
func (f *Finished) text() string {
	if f.Reason == "" {
		return f.Tenant
	}
	return f.Tenant + tenantMark + f.Reason
}

func (f *Finished) hasGroup() bool { return f.Group != Fingerprint{} }

// placeInGroup returns the key of the message in [archive.byGroup].
func (f *Finished) placeInGroup() table.Key {
	return table.Key{First: binary.BigEndian.Uint64(f.Group[:]), Second: uint64(f.KeptFromMs), Third: f.Number}
}

type finishedRow = [11]uint64

// archive holds what a queue keeps of its finished messages, and the outputs of all its messages.
type archive struct {
	retentionMs int64                            // the setting or the spool's limit, whichever is lower
	sinceMs     int64                            // the queue's last receive before it got the setting
	rows        table.Table[finishedRow, string] // by message number
	byGroup     table.Table[[3]uint64, struct{}] // see [Finished.placeInGroup]
	byAge       timeline                         // by [Finished.KeptFromMs]
	content     uint64                           // the sum of the rows' digests
	textBytes   int                              // the sum of the rows' tenant names and reasons
	outputs     outputs
}

// fork returns a copy that can change while a stays as it is. It returns nil for nil.
func (a *archive) fork(epoch uint64) *archive {
	if a == nil {
		return nil
	}
	return &archive{a.retentionMs, a.sinceMs, a.rows.Fork(epoch), a.byGroup.Fork(epoch), a.byAge.fork(epoch), a.content, a.textBytes, a.outputs.fork(epoch)}
}

func newArchive(epoch uint64, retentionMs, sinceMs int64) *archive {
	return (&archive{retentionMs: retentionMs, sinceMs: sinceMs, outputs: newOutputs()}).fork(epoch)
}

func (a *archive) get(number uint64) (Finished, bool) {
	var r finishedRow
	text, ok := a.rows.Get(table.Key{First: number}, &r)
	if !ok {
		return Finished{}, false
	}
	return finishedIn(&r, text), true
}

func (a *archive) has(number uint64) bool {
	_, ok := a.rows.Get(table.Key{First: number}, new(finishedRow))
	return ok
}

func finishedIn(r *finishedRow, text string) Finished {
	var group Fingerprint
	binary.BigEndian.PutUint64(group[:8], r[8])
	binary.BigEndian.PutUint64(group[8:], r[9])
	tenant, reason, _ := strings.Cut(text, tenantMark)
	keptFromMs := int64(r[1])
	return Finished{
		Number: r[0], KeptFromMs: keptFromMs,
		CreatedAtMs: timeSince(keptFromMs, r[2]), StartedAtMs: timeSince(keptFromMs, r[3]), FinishedAtMs: timeSince(keptFromMs, r[4]),
		Attempts: uint32(r[5] >> 16), Failure: Failure(r[5] >> 8), Stage: Stage(r[5]), Next: MessageID{r[6], r[7]},
		Group: group, Tenant: tenant, Reason: reason,
	}
}

// add stores the row of a message that has none.
func (a *archive) add(f *Finished) {
	a.rows.Set(&finishedRow{
		f.Number, uint64(f.KeptFromMs), since(f.KeptFromMs, f.CreatedAtMs), since(f.KeptFromMs, f.StartedAtMs), since(f.KeptFromMs, f.FinishedAtMs),
		f.packed(), f.Next.Queue, f.Next.Message, binary.BigEndian.Uint64(f.Group[:8]), binary.BigEndian.Uint64(f.Group[8:]),
	}, f.text())
	if f.hasGroup() {
		place := f.placeInGroup()
		a.byGroup.Set(&[3]uint64{place.First, place.Second, place.Third}, struct{}{})
	}
	a.byAge.Set(timed{f.KeptFromMs, f.Number})
	a.content += f.digest()
	a.textBytes += len(f.Tenant) + len(f.Reason)
}

// forget removes a message's row and its output, if it has them.
func (a *archive) forget(number uint64) {
	a.outputs.remove(number)
	if f, ok := a.get(number); ok {
		a.removeRow(&f)
	}
}

func (a *archive) removeRow(f *Finished) {
	a.rows.Remove(table.Key{First: f.Number})
	a.byAge.Delete(timed{f.KeptFromMs, f.Number})
	if f.hasGroup() {
		a.byGroup.Remove(f.placeInGroup())
	}
	a.content -= f.digest()
	a.textBytes -= len(f.Tenant) + len(f.Reason)
}

// ascend yields the rows from a number on.
func (a *archive) ascend(from uint64, yield func(Finished) bool) {
	var r finishedRow
	for rows := a.rows.Seek(table.Key{First: from}); ; {
		if text, ok := rows.Next(&r); !ok || !yield(finishedIn(&r, text)) {
			return
		}
	}
}

// firstToExpire returns the oldest row with the end of its retention, which is [never] if there is none.
func (a *archive) firstToExpire() timed {
	oldest, ok := a.byAge.Min()
	if !ok {
		return timed{atMs: never}
	}
	return timed{oldest.atMs + a.retentionMs, oldest.number}
}

// emptiesAtMs returns when the last row expires. It takes the result of [queue.emptiesAtMs], because a message that
// expires leaves a row too.
func (a *archive) emptiesAtMs(lastMessageMs int64) int64 {
	newest, _ := a.byAge.Max()
	lastRowMs := max(newest.atMs, lastMessageMs)
	if lastRowMs == 0 || lastRowMs == never {
		return lastRowMs
	}
	return lastRowMs + a.retentionMs
}

func (q *queue) keepsResults() bool { return q.archive != nil }

// resultsSinceMs returns [archive.sinceMs], or 0 if the queue keeps no results.
func (q *queue) resultsSinceMs() int64 {
	if !q.keepsResults() {
		return 0
	}
	return q.archive.sinceMs
}

// predatesResults reports whether the worker of x may have been told that the queue keeps no results.
func (q *queue) predatesResults(x *message) bool {
	return q.keepsResults() && x.firstReceivedMs <= q.archive.sinceMs
}

// withTenantOf returns the send of an ack-and-send that continues the message x of a queue. Where results are kept, the
// next stage must belong to a tenant, or the purge of x's tenant would leave its result. A message with a group must
// name its own, because groups belong to tenants, and an inherited one would put it into another group.
func (m *Machine) withTenantOf(from *queue, x *message, c *Command) (*Command, Code) {
	if losesTenant := x.tenant != 0 && c.Envelope.Tenant() == ""; !losesTenant {
		return c, CodeOK
	}
	to, exists := m.peekDestination(c, m.nowMs)
	switch keepsResults := from.keepsResults() || exists && to.keepsResults(); {
	case !keepsResults:
		return c, CodeOK
	case c.Envelope.Group() != "":
		return nil, CodeGroupNeedsTenant
	}
	next := *c
	next.Envelope, _ = c.Envelope.WithTenant(from.tenants.name(x.tenant)) // A stored name is valid.
	return &next, CodeOK
}

// applyResultRetention makes the archive follow the queue's settings and its spool's limit. The caller must have
// applied the overdue expiries.
func (q *queue) applyResultRetention(sp *spool) {
	retentionMs := min(int64(q.settings.ResultRetentionSeconds)*1000, spanMs(sp.quotas.MaxRetentionSeconds))
	switch {
	case retentionMs == 0:
		q.tellAll()
		q.archive = nil
	case q.keepsResults():
		q.archive.retentionMs = retentionMs
	default:
		q.archive = newArchive(q.epoch, retentionMs, q.lastReceiveMs)
	}
}

// summary describes the stored message x as far as it has got.
func (q *queue) summary(number uint64, x *message) Finished {
	f := Finished{
		Number: number, Stage: StageWaiting, Tenant: q.tenants.name(x.tenant), Attempts: uint32(x.retries),
		CreatedAtMs: x.createdAtMs, StartedAtMs: x.firstReceivedMs, Reason: q.reason(number),
	}
	if x.group != nil {
		f.Group = *x.group
	}
	switch x.state {
	case StatePending:
		f.Stage = StageRunning
		f.Attempts++
	case StateFailed:
		f.Stage = StageFailed
		f.FinishedAtMs = x.dueMs
		f.Failure = x.failure()
		if f.Failure != FailedByExpiry {
			f.Attempts++
		}
	}
	return f
}

// stagesOfEndings has the stage of a message that had not failed.
var stagesOfEndings = [...]Stage{
	EndedAcked: StageSucceeded, EndedDiscarded: StageCancelled, EndedExpired: StageExpired, EndedMoved: StageMoved, EndedReplaced: StageReplaced,
}

// keepFinished gives a row to a message that is about to be removed.
func (q *queue) keepFinished(number uint64, x *message, d departure) {
	q.tell(number)
	q.archive.outputs.noteDeparture(number)
	if d.purged {
		q.archive.outputs.remove(number)
		return
	}
	f := q.summary(number, x)
	f.KeptFromMs = d.atMs
	f.Next = d.next
	if d.how.moves() {
		f.Next = d.to
	}
	staysFailed := f.Stage == StageFailed && d.how != EndedAcked && d.how != EndedMoved
	if !staysFailed {
		f.Stage = stagesOfEndings[d.how]
		f.FinishedAtMs = d.atMs
		f.Failure = 0
		f.Reason = ""
	}
	if d.continues {
		f.Stage = StageContinued
	}
	if f.Stage == StageSucceeded || f.Stage == StageContinued {
		q.archive.outputs.remove(number)
	}
	q.archive.add(&f)
}

// noteRedrive points the row in the queue where a dead letter failed to the message's new id.
func (m *Machine) noteRedrive(sp *spool, o *Origin, letter Finished, next MessageID) {
	q, ok := m.queues.Get(o.ID.Queue)
	if !ok || !q.keepsResults() || q.drained(m.nowMs) {
		return
	}
	q = m.own(q)
	failed, ok := q.archive.get(o.ID.Message)
	if ok && m.nowMs < failed.KeptFromMs+q.archive.retentionMs {
		q.archive.removeRow(&failed) // The progress stays.
	} else {
		q.archive.forget(o.ID.Message)
	}
	q.archive.add(&Finished{
		Number: o.ID.Message, Stage: StageMoved, Tenant: letter.Tenant, Group: letter.Group, Attempts: o.Receives, Next: next,
		CreatedAtMs: o.CreatedAtMs, StartedAtMs: o.FirstReceivedAtMs, FinishedAtMs: m.nowMs, KeptFromMs: m.nowMs,
	})
	m.count(sp, q, q.counts())
}

// purgesFinished reports whether the job is a running purge of all that a tenant has, including its finished messages.
func (j *Job) purgesFinished() bool {
	hasTenant := j.Tenant != ""
	selectsAll := j.State == AnyState && !j.ByReason.isSet()
	return j.purges() && hasTenant && selectsAll
}

// purgeFinished removes at most n rows for the purge j, and reports whether more may remain.
func (q *queue) purgeFinished(j *Job, n int) (more bool) {
	var selected []uint64
	looks := 0
	q.archive.ascend(max(j.ThroughFinished+1, j.Range.First), func(f Finished) bool {
		if f.Number > j.AsOf.Last.Message {
			return false
		}
		selects := f.Tenant == j.Tenant
		more = looks == maxLooks || selects && len(selected) == n
		if more {
			return false
		}
		looks++
		if selects {
			selected = append(selected, f.Number)
		}
		j.ThroughFinished = f.Number
		return true
	})
	for _, number := range selected {
		q.archive.forget(number)
	}
	return more
}
