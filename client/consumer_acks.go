package client

// A consumer's acks gather in its [slots], so that none needs a goroutine. Their first attempt goes with a receive if
// one can begin, and otherwise by itself. Whatever that does not store is retried like any other settlement.

// ack stores one ack, with retries.
func (r *consumerRun) ack(l *keptLease) {
	l.settle(l.ack())
	r.slots.settled(1)
}

func acksOf(leases []*keptLease) []Settle {
	acks := make([]Settle, len(leases))
	for i, l := range leases {
		acks[i] = l.ack()
	}
	return acks
}

// ackAll makes the first attempt at acks that no receive carries. A single one takes its own route.
func (r *consumerRun) ackAll(leases []*keptLease) {
	defer r.slots.endAcks()
	if len(leases) == 1 {
		r.ack(leases[0])
		return
	}
	ctx, cancel := withGrace(r.working, settleGrace)
	defer cancel()
	c := leases[0].client
	outcomes, _ := c.attemptBatch(ctx, c.newAttemptSchedule(), c.settleBatch(acksOf(leases)), indexes(len(leases)))
	r.concludeAcks(leases, func(i int) bool { return outcomes[i].err == nil })
}

// concludeAcks ends the leases whose acks are stored, and retries the others.
func (r *consumerRun) concludeAcks(leases []*keptLease, isStored func(i int) bool) {
	stored := 0
	for i, l := range leases {
		if isStored(i) {
			l.close()
			stored++
		} else {
			r.tasks.Go(func() { r.ack(l) })
		}
	}
	r.slots.settled(stored)
}
