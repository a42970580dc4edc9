package fsm

// maxExpiredPassed limits how many expired messages at the end of a group [queue.retainBehind] removes.
const maxExpiredPassed = 32

// retainBehind starts the retention of the new message x no earlier than that of the last message of its
// group. Otherwise x could expire while it waits behind a message that is due next month.
func (q *queue) retainBehind(x *message, nowMs int64) {
	if x.group == nil || q.rules < DeliveryTimes {
		return
	}
	if mayStartLater := q.lateCount > 0 || q.restart.pending(); !mayStartLater {
		return
	}
	for range maxExpiredPassed {
		number := q.groups.members.last(x.group)
		if number == 0 {
			return
		}
		if last, stored, _ := q.live(number, nowMs); stored {
			x.firstVisibleMs = max(x.firstVisibleMs, last.firstVisible())
			return
		}
	}
}
