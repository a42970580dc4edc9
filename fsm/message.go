package fsm

// message is a stored message. It is an immutable value.
type message struct {
	payload         payloadLayout
	createdAtMs     int64
	firstVisibleMs  int64        // the start of retention (see [message.firstVisible]); 0 if stored before log version [VisibleFirst]
	dueMs           int64        // when it becomes visible, when its lease expires (0: never), or when it failed (0: unknown)
	firstReceivedMs int64        // when it was first received under log version [DeliveryOptions] or later; 0 if it has not been
	group           *Fingerprint // of [Envelope.GroupKey]; nil if ungrouped
	// change is the value that the queue's change counter had when this message last changed. A bulk job uses
	// it to exclude the messages that changed after the job's cutoff (see [Point]).
	change           uint64
	tenant           tenantID // left out of the state's hash, because tenant ids differ between nodes
	backoffMs        uint32   // if pending, the backoff to apply if the lease expires; if delayed or visible, the backoff included in dueMs
	moves            uint32
	retries          uint16
	leaseMaxRetries  uint16       // if pending, the retry limit that applies if the lease expires; if failed, the cause, a [Failure]
	state            MessageState // StateVisible includes delayed messages
	unlimitedRetries bool         // if pending, an expiry of the lease ignores leaseMaxRetries
	sheltered        bool         // whether its leases outlast its retention; never reset
	spared           bool         // whether it was ever released with [Command.KeepRetention]; see [queue.failsAtExpiry]
	// suspicion is 0 unless the message is a suspect (see receive_suspect.go), which can be postponed suspicion-1 more
	// times. In a pending message, it is the value that applies if the lease expires.
	suspicion uint8
	priority  uint8
}

func (x message) digest(number uint64) uint64 {
	d := digest(1).word(number).word(uint64(x.createdAtMs)).word(uint64(x.dueMs)).
		word(uint64(x.moves)<<32 | uint64(x.payload.sum)).
		word(uint64(x.payload.saved)<<32 | uint64(x.payload.bytes)).
		word(uint64(x.retries)<<32 | uint64(x.leaseMaxRetries)<<16 | uint64(x.state))
	if x.firstVisibleMs != 0 {
		d = d.word(uint64(x.firstVisibleMs))
	}
	if x.change != 0 {
		d = d.word(x.change).word(uint64(x.backoffMs)).flag(x.unlimitedRetries)
	}
	if x.firstReceivedMs != 0 {
		d = d.word(uint64(x.firstReceivedMs))
	}
	if x.sheltered || x.suspicion > 0 {
		d = d.flag(x.sheltered).word(uint64(x.suspicion))
	}
	if x.spared {
		d = d.flag(x.spared)
	}
	if x.priority > 0 {
		d = d.word(uint64(x.priority) << 8)
	}
	if x.group != nil {
		d = d.fingerprint(x.group)
	}
	return uint64(d)
}

// leaseOver reports whether the message's lease has expired, even if the machine has not processed that
// expiry yet.
func (x message) leaseOver(nowMs int64) bool {
	return x.state == StatePending && x.dueMs != 0 && x.dueMs <= nowMs
}

// returned returns x as an unleased message that becomes visible at visibleAtMs.
func (x message) returned(visibleAtMs int64) message {
	x.state, x.dueMs, x.leaseMaxRetries = StateVisible, visibleAtMs, 0
	x.backoffMs, x.unlimitedRetries, x.suspicion = 0, false, 0
	x.moves++
	return x
}

// recovered returns the failed message x as a message that becomes visible at visibleAtMs, with its
// retries reset.
func (x message) recovered(visibleAtMs int64) message {
	x.retries = 0
	return x.returned(visibleAtMs)
}

// failed returns x as a failed message.
func (x message) failed(atMs int64, why Failure) message {
	x.state, x.dueMs, x.leaseMaxRetries = StateFailed, atMs, uint16(why)
	x.backoffMs, x.unlimitedRetries, x.suspicion = 0, false, 0
	x.moves++
	return x
}

// failure returns why x has failed. x must be a failed message.
func (x message) failure() Failure { return Failure(x.leaseMaxRetries) }

// delivered returns x under a new lease that ends at untilMs. If untilMs is 0, the lease never ends.
func (x message) delivered(untilMs int64) message {
	x.state, x.dueMs = StatePending, untilMs
	x.moves++
	return x
}

// renewed returns x under a lease that ends at untilMs. If the message's last lease has already ended, the
// new lease continues the same delivery, so renewed subtracts the retry that the end of that lease added.
func (x message) renewed(untilMs int64) message {
	if x.state == StatePending {
		x.dueMs = untilMs
		return x
	}
	if x.state == StateVisible && x.retries > 0 {
		x.retries--
	}
	return x.delivered(untilMs)
}
