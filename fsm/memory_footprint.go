package fsm

// These constants estimate how many bytes each kind of state adds to the heap, rounded up.
// TestFootprintCoversTheHeap compares them with measurements.
const (
	messageBytes    = 120 // the bookkeeping for a newly sent message, its payload and its deduplication key; not the payload's bytes
	groupBytes      = 240
	tenantBytes     = 152 // not including the tenant's name
	keyedLeaseBytes = 200
	receiptBytes    = 128
	reasonBytes     = 64
	movedBytes      = 240
	outputBytes     = 80 // not including its text
	callBytes       = 200
	scheduleBytes   = 700 // with what the leader keeps to run it, but without its document
)

// Footprint estimates how many bytes of memory the command adds to the state if it succeeds completely.
// The estimate ignores memory that the command frees. It also ignores memory that stored messages come to
// need through leases, retries, delays and failures, which [Machine.Reserve] already counts. For a
// publish, the estimate applies to each queue in [Result.Targets].
//
// A node adds up these estimates to decide when to measure its heap again. The estimate errs on the high
// side, so that the node measures before the heap exceeds its limit.
func (c *Command) Footprint() int {
	size := 0
	switch {
	case c.Op == OpSendInOrder:
		for i := range c.Sends() {
			size += c.Ordered.Sends[i].Footprint()
		}
	case c.Op == OpSendMany:
		size = c.Len()*messageBytes + c.DataBytes()
	case c.Op == OpAckMany:
		size = c.Len() * receiptBytes
		if c.HasResult {
			size += c.Len()*outputBytes + c.DataBytes()
		}
	case c.hasOutput():
		size = outputBytes + c.DataBytes()
	case c.Op == OpPutDocument && c.Kind == ScheduleDocument:
		size = scheduleBytes + c.DataBytes()
	case c.Adds(), c.Op == OpAckAndSend:
		size = messageBytes + c.DataBytes()
		if c.Envelope.Group() != "" {
			size += groupBytes
		}
		if name := c.Envelope.Tenant(); name != "" {
			size += tenantBytes + len(name)
		}
	case c.Op == OpReceive, c.Op == OpReceiveMany:
		if c.ReceiveKey != (Fingerprint{}) {
			size = max(1, int(c.Count))*keyedLeaseBytes + receiptBytes
		}
		if c.NoFailedState {
			size += int(c.Count) * movedBytes // A later receive may move each message that this one leases to the dead-letter queue.
		}
	case c.Op == OpDeadLetter, c.Op == OpWork:
		size = int(c.Count) * movedBytes
	}
	if c.Call != nil && c.CallItem == 0 {
		size += callBytes
	}
	if c.Repeatable {
		size += receiptBytes
	}
	if c.Reason != "" {
		size += reasonBytes + len(c.Reason)
	}
	return size
}
