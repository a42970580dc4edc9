package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// MaxPriority is the highest priority of a message. The default is 0.
const MaxPriority = 9

// ranking is an index of the waiting messages whose priority is above 0. Their priorities have no effect on
// counts, wake-ups, expiry or the tenants' turns. They only change which message a turn delivers.
type ranking struct {
	table.Table[[3]uint64, struct{}] // by [lane], ready time and message number
}

func newRanking(epoch uint64) ranking { return ranking{table.New[[3]uint64, struct{}](epoch)} }

func (r *ranking) fork(epoch uint64) ranking { return ranking{r.Fork(epoch)} }

// lane orders messages by tenant, and then by falling priority.
func lane(id tenantID, priority uint8) uint64 { return uint64(id)<<4 | uint64(MaxPriority-priority) }

func (r *ranking) add(x *message, ready timed) {
	if x.priority > 0 {
		r.Set(&[3]uint64{lane(x.tenant, x.priority), uint64(ready.atMs), ready.number}, struct{}{})
	}
}

func (r *ranking) drop(x *message, ready timed) {
	if x.priority > 0 {
		r.Remove(table.Key{First: lane(x.tenant, x.priority), Second: uint64(ready.atMs), Third: ready.number})
	}
}

// first returns the most urgent of a tenant's messages that are ready at nowMs. It searches once more for each
// higher priority that has only delayed messages.
func (r *ranking) first(id tenantID, nowMs int64) (table.Key, bool) {
	k, ok := r.Ceiling(table.Key{First: lane(id, MaxPriority)})
	for ; ok && k.First < lane(id, 0); k, ok = r.Ceiling(table.Key{First: k.First + 1}) {
		if int64(k.Second) <= nowMs {
			return k, true
		}
	}
	return table.Key{}, false
}

// mostUrgent returns the message to deliver in the turn of x, which is the message that its tenant has had
// ready for longest. The caller must have applied all overdue expiries.
func (q *queue) mostUrgent(number uint64, x message, nowMs int64) (uint64, message) {
	best, found := q.ranked.first(x.tenant, nowMs)
	if head, ok := q.groups.ready.ranked.first(x.tenant, nowMs); ok && (!found || head.Less(best)) {
		best, found = head, true
	}
	if found && best.Third != number {
		number = best.Third
		x, _ = q.messages.get(number)
	}
	return number, x
}
