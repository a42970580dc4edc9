package fsm

import "strings"

// The resources that a node can run out of.
const (
	OnMemory = "memory"
	OnDisk   = "disk"
)

// FullNode identifies a node that is short of memory or disk space. A follower cannot reject log entries, so
// the leader protects it, by rejecting commands that would grow the state instead of proposing them. See [Machine.Grows].
type FullNode struct {
	Name string
	On   string // OnMemory or OnDisk
	// KeysOf is set if the node lacks memory only for more deduplication keys of this [Holder].
	KeysOf string
	// Holder is the recipient of the command that holds too much, if there is one. It is never in another spool.
	Holder string
	Holds  string // its [Holding.Contents]
	IsFed  bool   // the Holder is not the recipient, but the recipient passes its messages on to it
}

// In a result, keysOf precedes [FullNode.KeysOf], holds precedes [FullNode.Holds], and fed marks [FullNode.IsFed].
const (
	keysOf = " with the deduplication keys of the "
	holds  = " holds "
	fed    = "fed "
)

// Refusal returns the result for a command that was not proposed because the node f is full. The result
// reuses [CodeSpoolFull] and existing fields, because a node of an earlier version may have to forward the result.
func (f *FullNode) Refusal() Result {
	r := Result{Code: CodeSpoolFull, Quota: QuotaDataBytes, Payload: f.On + " " + f.Name}
	if f.KeysOf != "" {
		r.Payload += keysOf + f.KeysOf
	}
	if f.Holder != "" {
		holder, rest := f.Holder, holds+f.Holds
		if f.IsFed {
			holder = fed + holder
		}
		r.Reason = holder + rest
		if len(r.Reason) > MaxReasonBytes {
			r.Reason = holder[:MaxReasonBytes-len(rest)-len("...")] + "..." + rest
		}
	}
	return r
}

// FullNode returns the node whose lack of space caused the command's rejection, or nil if the
// result has another cause.
func (r *Result) FullNode() *FullNode {
	on, name, ok := strings.Cut(r.Payload, " ")
	if r.Code != CodeSpoolFull || !ok {
		return nil
	}
	f := &FullNode{On: on}
	f.Name, f.KeysOf, _ = strings.Cut(name, keysOf)
	if at := strings.LastIndex(r.Reason, holds); at >= 0 { // A queue may have the name "holds".
		f.Holder, f.Holds = r.Reason[:at], r.Reason[at+len(holds):]
		f.Holder, f.IsFed = strings.CutPrefix(f.Holder, fed)
	}
	return f
}

func (f *FullNode) String() string {
	if f.KeysOf != "" {
		return "the node " + f.Name + " has no memory for more deduplication keys of the " + f.KeysOf + " until some expire or the node gets more memory"
	}
	text := "the node " + f.Name + " has too little " + f.On + " left"
	if f.Holder != "" {
		text += ", and the " + f.Holder + holds + f.Holds
	}
	if f.IsFed {
		text += " and gets messages from this queue"
	}
	return text
}

// Advice tells a client why its request was rejected, and what to do.
func (f *FullNode) Advice() string {
	var holding string
	if f.Holder != "" {
		holding = "The " + f.Holder + holds + f.Holds + ", and may take no more of what is left. "
	}
	if f.IsFed {
		holding += "This request's queue passes messages on to it, as later stages, dead letters or moves, so its sends are rejected too. "
	}
	if f.KeysOf != "" {
		return "The node " + f.Name + " has too little memory for more deduplication keys of the " + f.KeysOf + ", so nothing was stored. " + holding +
			"Consuming messages frees no keys. Wait for keys to expire or give that node more memory, and then retry. " +
			"A shorter deduplication window needs fewer keys, but changing it forgets the current ones."
	}
	advice := "The node " + f.Name + " has too little " + f.On + " left, so nothing was stored. " + holding +
		"Consume messages, keep results for less time or give that node more " + f.On + ", and then retry. The cluster's status names the largest holders."
	if f.On == OnMemory {
		advice += " If it says that connections and requests take the memory, use fewer of those instead."
	}
	return advice
}

// Stores reports whether the command needs room on the nodes: it [Command.Adds] or [Command.Exchanges].
func (c *Command) Stores() bool { return c.Adds() || c.Exchanges() }

// Exchanges reports whether the command stores something in place of a message that it acks.
func (c *Command) Exchanges() bool { return c.Op == OpAckAndSend || c.HasResult }

// Adds reports whether the command's purpose is to add state. It reports false for a command that also
// removes something, and for the nodes' own records (a [KeyStoresDocument] or a [DeclarationsDocument]).
// It also reports false for writing an API key, because an operator may need a new key in order to free
// space.
func (c *Command) Adds() bool {
	switch c.Op {
	case OpSend, OpSendInOrder, OpSendMany, OpClaim, OpClaimAndSend, OpMarkAndSend, OpCreateQueue, OpCreateSpool, OpCreateTopic, OpSubscribe, OpReport:
		return true
	case OpPutDocument:
		return c.Kind != APIKeyDocument && c.Kind != KeyStoresDocument && c.Kind != DeclarationsDocument
	case OpUpdateThisQueue, OpUpdateTopic:
		return c.Metadata != nil
	}
	return false
}

// Grows reports whether c would make the state larger. Call it only for a command that [Command.Stores].
//
// A command does not grow the state if it is a repeat, if it replaces something at least as large, or if
// it will be rejected anyway. For an OpSendInOrder, Grows examines only the first send, because rejecting
// the command is equivalent to rejecting that send.
func (m *Machine) Grows(nowMs int64, c *Command) bool {
	nowMs = max(nowMs, m.nowMs)
	there := false
	switch c.Op {
	case OpSend:
		switch q, ok := m.peekDestination(c, nowMs); {
		case !ok, m.isRecalled(c):
			return false
		case c.isAttempt():
			there = m.invoked(q, c, nowMs).isRetriedBy(c)
		case c.Keyed:
			return m.addsKey(nowMs, c)
		}
	case OpUpdateThisQueue:
		q, ok := m.peek(c.Spool, c.Queue, nowMs)
		return ok && c.DataBytes() > len(q.metadata.Text)
	case OpCreateTopic:
		_, there = m.peekTopic(c.Spool, c.Topic)
	case OpUpdateTopic:
		t, ok := m.peekTopic(c.Spool, c.Topic)
		return ok && c.DataBytes() > len(t.metadata.Text)
	case OpSubscribe:
		t, ok := m.peekTopic(c.Spool, c.Topic)
		return ok && t.topic.growsBy(c)
	case OpSendInOrder:
		return len(c.Sends()) > 0 && m.Grows(nowMs, &c.Sends()[0])
	case OpAckAndSend:
		q, ok := m.queues.Get(c.Token.Queue)
		if !ok {
			return false
		}
		x, ok := q.messages.get(c.Token.Message)
		copies, to := m.receivers(c, nowMs)
		return ok && (copies > 1 || copies == 1 && m.shared.multiplies(q, c.Token.Message, to) || c.outgrows(x.payload) || c.Keyed && m.addsKey(nowMs, c))
	case OpAck, OpReport:
		return m.outputGrows(c)
	case OpClaim, OpClaimAndSend:
		ch, ok := m.channels.Get(c.Name)
		if !ok {
			return false
		}
		there = ch.claims.has(c, nowMs)
	case OpMarkAndSend:
		if s, ok := m.schedules.byID.Get(c.Name); ok {
			return s.version == c.Generation && c.Offset >= s.next
		}
		ch, ok := m.channels.Get(c.Name)
		if !ok {
			return false
		}
		// x is the channel's stored read position in the source. The command c expects that position to be
		// c.After, but the check below deliberately ignores c.After. A mismatch does not make a rejection certain,
		// because commands for earlier records may still advance the position to c.After before c is applied.
		x, _ := ch.marks.bySource.Get(mark{source: c.Source})
		there = x.generation != c.Generation || c.Offset < x.next || c.WindowSeconds > 0 && ch.claims.has(c, nowMs)
	case OpCreateQueue:
		_, there = m.peek(c.Spool, c.Queue, nowMs)
	case OpCreateSpool:
		_, there = m.spools.Get(c.Spool)
	case OpPutDocument:
		was, exists := m.document(c.Kind, c.Name)
		enlargesSchedule := c.Kind == ScheduleDocument && scheduledMessageOf(c.Payload).size() > scheduledMessageOf(was.text).size()
		there = exists && !enlargesSchedule
	}
	return !there
}

// receivers returns the number of queues that would get the command's message. It also returns one of
// those queues.
func (m *Machine) receivers(c *Command, nowMs int64) (count uint64, one *queue) {
	switch q, ok := m.peekDestination(c, nowMs); {
	case !ok:
		return 0, nil
	case q.topic != nil:
		return m.targets(q, c, nowMs)
	default:
		return 1, q
	}
}

// growsBy reports whether an OpSubscribe would add a subscription or enlarge one.
func (t *topic) growsBy(c *Command) bool {
	was, _, found := t.find(c.Queue)
	size := len(was.Filter)
	if c.Metadata != nil {
		size += len(was.Metadata)
	}
	return c.expects(was.Revision) && (!found || c.DataBytes() > size)
}

// addsKey reports whether the destination queue or topic would store the command's deduplication key as a
// new key.
func (m *Machine) addsKey(nowMs int64, c *Command) bool {
	q, ok := m.peekDestination(c, nowMs)
	if !ok || q.settings.DedupWindowSeconds == 0 {
		return false
	}
	_, known := q.original(c, nowMs)
	return !known
}
